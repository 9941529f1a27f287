package zkdoctor

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/coord"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
)

// requests checks the requests of tools to the controller in nodes: elections and reassignments.
func (v *view) requests() []finding.Finding {
	return append(v.electionRequest(), v.reassignmentRequest()...)
}

// electionRequest checks /admin/preferred_replica_election.
func (v *view) electionRequest() []finding.Finding {
	n := v.node(coord.PreferredElectionPath)
	if n == nil {
		return nil
	}
	tps, err := coord.DecodePreferredElection(n.Data)
	if err != nil {
		return []finding.Finding{v.unreadable(n.Path, err)}
	}
	var unknown, never, good []cluster.TopicPartition
	for _, tp := range tps {
		switch t := v.topics[tp.Topic]; {
		case !v.exists(tp.Topic) || t.partitions[tp.Partition] == nil:
			unknown = append(unknown, tp)
		case t.partitions[tp.Partition].stateNode == nil:
			never = append(never, tp)
		default:
			good = append(good, tp)
		}
	}
	f := finding.Finding{
		Code: "election-pending", Severity: finding.Info, Subject: n.Path,
		What: fmt.Sprintf("A preferred leader election was requested for %s, and the controller has not answered.",
			count(len(tps), "partition")),
		Evidence: v.seeAll(n.Path),
		Means:    "The controller removes the node after the election.",
		Next:     "Check again in a minute. If it remains, there is no controller, or it is blocked.",
	}
	switch {
	case len(never) > 0:
		f.Code, f.Severity = "election-crash-loop", finding.Error
		f.What = fmt.Sprintf("A preferred leader election was requested for partitions that never had a leader: %s.",
			list(never))
		f.Evidence = append(f.Evidence, v.see(coord.TopicPath(never[0].Topic)), v.see(coord.PartitionStatePath(never[0])))
		f.Means = "Every Kafka controller fails on it at the start of its term and resigns. So elections follow each other until the node is removed."
		f.Next = "Run `klamm doctor repair`, which removes them from the node."
	case len(unknown) > 0:
		f.Code, f.Severity = "election-of-unknown", finding.Warning
		f.What = fmt.Sprintf("A preferred leader election was requested for partitions that do not exist or are "+
			"being deleted: %s.", list(unknown))
		f.Means = "The controller normally removes the node after the election. It is blocked, or there is none. While the node exists, no other election can be requested in this way."
		f.Next = "Run `klamm doctor repair`, which removes them from the node."
	}
	if len(good) < len(tps) {
		f.Repair = []finding.Repair{v.reduce(n, len(good) > 0, coord.EncodePreferredElection(good), "without "+list(append(never, unknown...)))}
	}
	return []finding.Finding{f}
}

// reassignmentRequest checks /admin/reassign_partitions.
func (v *view) reassignmentRequest() []finding.Finding {
	n := v.node(coord.ReassignPartitionsPath)
	if n == nil {
		return nil
	}
	targets, err := coord.DecodeReassignment(n.Data)
	if err != nil {
		return []finding.Finding{v.unreadable(n.Path, err)}
	}
	good := maps.Clone(targets)
	var unknown []cluster.TopicPartition
	for tp := range targets {
		t := v.topics[tp.Topic]
		if !v.exists(tp.Topic) || t.partitions[tp.Partition] == nil || t.partitions[tp.Partition].assignment == nil {
			unknown = append(unknown, tp)
			delete(good, tp)
		}
	}
	slices.SortFunc(unknown, cluster.TopicPartition.Compare)
	f := finding.Finding{
		Code: "reassignment-pending", Severity: finding.Info, Subject: n.Path,
		What:     fmt.Sprintf("A tool requested a reassignment of %s, and it has not completed.", count(len(targets), "partition")),
		Evidence: v.seeAll(n.Path),
		Means:    "The controller removes the node when all reassignments have completed.",
		Next:     "You only need to act if it does not complete.",
	}
	if len(unknown) > 0 {
		f.Code, f.Severity = "reassignment-of-unknown", finding.Warning
		f.What = fmt.Sprintf("A tool requested a reassignment of partitions that do not exist or are being deleted: %s.", list(unknown))
		f.Means = "They cannot be moved, so the request never completes. While the node exists, no other reassignment can be requested in this way, and its topics are not deleted."
		f.Next = "Run `klamm doctor repair`, which removes them from the node."
		f.Repair = []finding.Repair{v.reduce(n, len(good) > 0, coord.EncodeReassignment(good), "without "+list(unknown))}
	}
	return []finding.Finding{f}
}

// list returns the names of the first partitions, and the number of the others.
func list(tps []cluster.TopicPartition) string {
	const most = 5
	var text []string
	for _, tp := range tps[:min(most, len(tps))] {
		text = append(text, tp.String())
	}
	if more := len(tps) - most; more > 0 {
		text = append(text, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(text, ", ")
}

// notifications finds notifications that no controller has read.
func (v *view) notifications() []finding.Finding {
	if len(v.live) == 0 {
		return nil
	}
	var out []finding.Finding
	for _, r := range []struct{ root, code, what, next string }{
		{coord.LogDirEventPath, "log-dir-event-unread", "A broker reported a failed log dir",
			"kafka-log-dirs shows which dir of which broker has failed. "},
		{coord.ISRChangePath, "isr-change-unread", "Leaders reported changes of their ISR", ""},
	} {
		var paths []string
		for _, name := range v.names[r.root] {
			paths = append(paths, r.root+"/"+name)
		}
		if len(paths) == 0 {
			continue
		}
		out = append(out, finding.Finding{
			Code: r.code, Severity: finding.Warning, Subject: r.root,
			What:     fmt.Sprintf("%s, but no controller has read this: %s.", r.what, count(len(paths), "notification")),
			Evidence: v.seeAll(paths...),
			Means:    "The controller removes a notification after reading it. It is blocked, or there is none.",
			Next:     r.next + "See controller.log, and restart the broker that is the controller.",
		})
	}
	return out
}

// ownNodes reports klamm's records for absent brokers.
func (v *view) ownNodes() []finding.Finding {
	var out []finding.Finding
	for _, broker := range v.names[coord.LeftoversPath] {
		root := coord.LeftoversPath + "/" + broker
		var paths []string
		for _, name := range v.names[root] {
			path := root + "/" + name
			if _, err := coord.DecodeLeftover(v.nodes[path].Data); err != nil {
				out = append(out, v.unreadable(path, err))
				continue
			}
			paths = append(paths, path)
		}
		id, err := strconv.Atoi(broker)
		if len(paths) == 0 || err != nil {
			continue
		}
		f := finding.Finding{
			Code: "leftovers", Severity: finding.Info, Subject: "broker " + broker,
			What:     fmt.Sprintf("Broker %s must remove its replicas of %s whose deletion completed without it.", broker, count(len(paths), "topic")),
			Evidence: v.seeAll(paths...),
			Means:    "klamm's controller completed the deletion while the broker was down, and recorded the replicas to remove. klamm's brokers remove them at their next start; Kafka's brokers do not.",
			Next:     "No action is needed if the broker runs klamm when it returns.",
		}
		if v.isLive(cluster.BrokerID(id)) {
			f.Severity = finding.Warning
			f.Next = "The broker is registered, but has not removed them: see its log for the dir that cannot be removed. If it runs Kafka, remove the directories by hand while it is stopped."
		}
		out = append(out, f)
	}
	return out
}
