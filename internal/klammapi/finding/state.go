package finding

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// State is the state of a cluster, from which Findings finds problems.
type State struct {
	Brokers    []klammapi.Broker
	Standings  []klammapi.Standing       // of the brokers that report one
	Partitions *klammapi.PartitionCounts // nil if unknown
	Deletions  []klammapi.Deletion       // nil if unknown
	Recoveries []klammapi.Recovery
	Groups     []klammapi.Group
	Trash      []klammapi.DeletedTopic
	AtRisk     klammapi.TopicsAtRisk
	Held       klammapi.HeldTopics
	Noted      []klammapi.NotedLogs
	Version    klammapi.ClusterVersion // the zero value if unknown
	// LeftThrottle is the rate in bytes a second to which brokers limit copies although no partition is being moved; 0 for
	// none.
	LeftThrottle klammapi.Bytes
	// Awaited has the partitions whose reassignments wait for a broker, and OnRetired the replicas that stay on one.
	Awaited, OnRetired map[int32]int
	// Clients has at least those with a problem. HidesClients leaves their names out, for readers without a login.
	Clients      []klammapi.Client
	HidesClients bool
	ClientGaps   []string         // sentences about why Clients may lack some
	Connect      klammapi.Connect // only tools read it, with the permissions of their user
	// Unknown names the parts of the state whose requests have failed, each with the reason.
	Unknown []string
}

// Findings returns the problems, the worst first. It is pure.
func (s State) Findings() []Finding {
	return slices.DeleteFunc(s.FindingsWithInfo(), func(f Finding) bool { return f.Severity == Info })
}

// FindingsWithInfo is like Findings, but also returns those that need no action.
func (s State) FindingsWithInfo() []Finding {
	out := slices.Concat(s.securityFindings(), s.membershipFindings(), s.partitionFindings(), s.voterFindings(),
		s.diskFindings(), s.storeFindings(), s.engineFindings(), s.trashFindings(), s.limitFindings(), heldFindings(s.Held),
		s.internalTopicFindings(), s.ruleFindings(), s.standInFindings(),
		BucketFindings(s.Bucket()), BucketHealthFindings(s.Bucket()))
	if s.LeftThrottle > 0 {
		out = append(out, Finding{Code: "throttle-left", Severity: Warning, Subject: "cluster",
			What:  fmt.Sprintf("A throttle of %s/s is still set, although no reassignment is running.", s.LeftThrottle),
			Means: "Replicas outside the ISR take longer to catch up.",
			Ends:  "The throttle stays until you remove it.", Next: "klamm reassign throttle off"})
	}
	if len(s.Unknown) > 0 && !slices.ContainsFunc(s.Brokers, func(b klammapi.Broker) bool { return b.Silent }) {
		out = append(out, Finding{Code: "no-response", Severity: Warning, Subject: "cluster",
			What:  "The cluster has not responded to the requests for " + strings.Join(s.Unknown, "; ") + ".",
			Means: "The controller or the metadata store may hang, and there may be other problems.",
			Next:  "klamm controller describe"})
	}
	for _, d := range s.Deletions {
		if len(d.Reasons) > 0 {
			waits, ends := d.Reasons[0].Sentences()
			if id := d.Reasons[0].Broker; id != nil && slices.Contains(s.Version.Gone(), *id) {
				ends = fmt.Sprintf("Broker %d was removed, so finish the deletion without it.", *id)
			}
			out = append(out, Finding{Code: "deletion-waits", Severity: Warning, Subject: "topic " + d.Topic, What: fmt.Sprintf("The deletion of %s waits.", d.Topic),
				Means: waits + " Clients no longer see the topic; its files still take disk space.", Ends: ends,
				Next: shell.Command("klamm deletion why", d.Topic)})
		}
	}
	out = slices.Concat(out, s.releaseFindings(), s.newGroupFindings(), s.wayBackFindings(), s.placementFindings(),
		s.redundancyFindings(), s.rackFindings(), s.groupFindings(), s.comparisonFindings(), s.settingFindings(),
		s.clientFindings(), s.connectFindings())
	for _, n := range s.Noted {
		out = slices.Concat(out, notedFindings(n, s.Groups), taskFindings(n), schemaFindings(n))
	}
	slices.SortStableFunc(out, func(a, b Finding) int { return a.Severity.Compare(b.Severity) })
	return out
}
