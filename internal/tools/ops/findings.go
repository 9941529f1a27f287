package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"klamm/internal/protocol/klammapi"
)

// Severity ranks findings.
type Severity string

// The severities. With an error, some data cannot be read or written, or the cluster does not react. A warning should
// be examined. Information needs no action.
const (
	SeverityInfo    Severity = "info"
	SeverityWarning Severity = "warning"
	SeverityError   Severity = "error"
)

// Finding is a problem in a cluster.
type Finding struct {
	Code     string   `json:"code"` // the kind; docs/reference/findings.md lists all
	Severity Severity `json:"severity"`
	Subject  string   `json:"subject"` // "broker 5", "topic orders", "cluster"
	What     string   `json:"what"`
	Means    string   `json:"means"` // the effect on users of the cluster
	Ends     string   `json:"ends"`  // whether and how it ends by itself
	Next     string   `json:"next"`  // the next step, a command
	// Evidence names the affected files, if the finding is about some.
	Evidence []Evidence `json:"evidence,omitempty"`
}

// Evidence is a place with a description of its content.
type Evidence struct {
	Where string `json:"where"`
	Value string `json:"value"`
}

// State is the state of a cluster, from which Findings finds problems.
type State struct {
	Brokers    []Broker
	Partitions *PartitionCounts // nil if unknown
	Deletions  []Deletion       // nil if unknown
	Recoveries []Recovery
	Groups     []Group
	Trash      []DeletedTopic
	Rules      TrashRules
	Held       HeldTopics
	Noted      []NotedLogs
	// LeftThrottle is the rate in bytes a second to which brokers limit copies although no partition is being moved; 0 for
	// none.
	LeftThrottle Bytes
}

// HeldTopics are topics whose records brokers neither delete nor compact, because the settings are in doubt.
type HeldTopics struct {
	Unknown []string `json:"unknown"` // the settings cannot be read
	Earlier []string `json:"earlier"` // the retention in the coordination store is an earlier one than before
}

// askAnswering asks the brokers that are neither away nor silent for a resource. It leaves out those that fail, such as
// those of Apache Kafka.
func askAnswering[T any](ctx context.Context, c *Client, of []Broker, path string) (answers []T) {
	var ids []int32
	for _, b := range of {
		if b.Address != AwayAddress && !b.Silent {
			ids = append(ids, b.ID)
		}
	}
	var mu sync.Mutex
	c.askEach(ctx, ids, klammapi.Request{Path: path}, func(_ int32, answer func(any) error) {
		var one T
		if answer(&one) == nil {
			mu.Lock()
			defer mu.Unlock()
			answers = append(answers, one)
		}
	})
	return answers
}

// heldTopics merges the brokers' answers.
func (c *Client) heldTopics(ctx context.Context, of []Broker) (out HeldTopics) {
	for _, some := range askAnswering[HeldTopics](ctx, c, of, "/held") {
		out.Unknown, out.Earlier = append(out.Unknown, some.Unknown...), append(out.Earlier, some.Earlier...)
	}
	for _, topics := range []*[]string{&out.Unknown, &out.Earlier} {
		slices.Sort(*topics)
		*topics = slices.Compact(*topics)
	}
	return out
}

// Examine asks the brokers for the state of the cluster. Only a klamm controller reports deletions; the rest works with
// Kafka's brokers, too.
func (c *Client) Examine(ctx context.Context) (State, error) {
	var s State
	var err error
	if s.Brokers, err = c.BrokerList(ctx); err != nil {
		return s, err
	}
	if s.Partitions, err = c.Counts(ctx); err != nil {
		return s, err
	}
	if s.Partitions.Leaderless > 0 {
		s.Recoveries = c.Recoveries(ctx)
	}
	if c.Ask(ctx, "/deletions", &s.Deletions) != nil {
		s.Deletions = nil
	}
	s.Trash, _ = c.DeletedTopics(ctx) // Kafka's brokers have no trash
	s.Rules = c.TrashRules(ctx)
	s.Held = c.heldTopics(ctx, s.Brokers)
	s.Noted = c.notedLogs(ctx, s.Brokers)
	s.LeftThrottle = c.LeftThrottle(ctx, s.Brokers)
	s.Groups, _ = c.Groups(ctx, "") // users without permission on groups still get the rest
	return s, nil
}

// DiskFull is the used share of a disk from which it is reported.
const DiskFull = 0.85

// AwayAddress is the address of a broker that has copies but is down.
const AwayAddress = "away"

// manyBehind is the number of waiting records from which a group without members is reported.
const manyBehind = 10_000

// Findings returns the problems, the worst first. It is pure.
func (s State) Findings() []Finding {
	return slices.DeleteFunc(s.FindingsWithInfo(), func(f Finding) bool { return f.Severity == SeverityInfo })
}

// FindingsWithInfo is like Findings, but also returns those that need no action.
func (s State) FindingsWithInfo() []Finding {
	out := slices.Concat(s.controllerFindings(), s.partitionFindings(), s.diskFindings(), s.trashFindings(), s.Held.findings())
	if s.LeftThrottle > 0 {
		out = append(out, Finding{Code: "throttle-left", Severity: SeverityWarning, Subject: "cluster", What: fmt.Sprintf("A throttle of %s/s is left from moves that have ended.", s.LeftThrottle),
			Means: "Copies that fall behind take longer to catch up.", Ends: "It does not end by itself.", Next: "klamm reassign throttle off"})
	}
	for _, d := range s.Deletions {
		if len(d.Reasons) > 0 {
			waits, ends := d.Reasons[0].Sentences()
			out = append(out, Finding{Code: "deletion-waits", Severity: SeverityWarning, Subject: "topic " + d.Topic, What: fmt.Sprintf("The deletion of %s waits.", d.Topic),
				Means: waits + " Clients no longer see the topic; its files still take disk space.", Ends: ends, Next: "klamm deletion why " + d.Topic})
		}
	}
	out = append(out, s.groupFindings()...)
	for _, n := range s.Noted {
		out = append(out, n.findings()...)
	}
	order := []Severity{SeverityError, SeverityWarning, SeverityInfo}
	slices.SortStableFunc(out, func(a, b Finding) int { return slices.Index(order, a.Severity) - slices.Index(order, b.Severity) })
	return out
}

func (s State) groupFindings() (out []Finding) {
	for _, g := range s.Groups {
		if g.Members == 0 && g.Behind > manyBehind {
			out = append(out, Finding{Code: "group-without-members", Severity: SeverityWarning, Subject: "group " + g.Name, What: fmt.Sprintf("Group %s has no members.", g.Name),
				Means: fmt.Sprintf("%s records wait in %s.", g.Behind, g.SomeTopics()), Ends: "It ends when the group's consumers run again, or the group is deleted.",
				Next: "klamm group show " + g.Name})
		}
		if f := g.Falling; f != nil {
			behind := Plural(int(g.Behind), "record")
			if g.Age > 0 {
				behind = g.Age.String()
			}
			out = append(out, Finding{Code: "group-falls-behind", Severity: SeverityWarning, Subject: "group " + g.Name, What: fmt.Sprintf("Group %s is %s behind, and falling further.", g.Name, behind),
				Means: f.Why(g.Members), Ends: "It ends when the group reads faster, or when fewer records arrive.", Next: "klamm group show " + g.Name})
		}
	}
	return out
}

func (s State) controllerFindings() []Finding {
	if slices.ContainsFunc(s.Brokers, func(b Broker) bool { return b.Controller }) {
		return nil
	}
	return []Finding{{Code: "no-controller", Severity: SeverityError, Subject: "cluster", What: "No broker is the controller.",
		Means: "Topics cannot be created or deleted, and partitions of a broker that fails get no new leader.",
		Ends:  "An election normally ends this within seconds. If it lasts, the brokers cannot reach the coordination store. Their logs have the reason.", Next: "klamm broker list"}}
}

func (s State) diskFindings() []Finding {
	var out []Finding
	for _, b := range s.Brokers {
		subject := fmt.Sprintf("broker %d", b.ID)
		if b.Silent {
			out = append(out, Finding{Code: "broker-silent", Severity: SeverityWarning, Subject: subject, What: fmt.Sprintf("Broker %d does not answer.", b.ID),
				Means: "It is registered, but too slow or stuck. Clients of the partitions that it leads wait.", Ends: "If it stays silent, other brokers lead its partitions within seconds.",
				Next: "klamm broker list"})
		}
		if b.Dirs != "" {
			out = append(out, Finding{Code: "log-dir-failed", Severity: SeverityError, Subject: subject, What: fmt.Sprintf("Broker %d has a failed log dir: %s.", b.ID, b.Dirs),
				Means: "Other brokers lead its partitions. Partitions without another copy are offline.", Ends: "It does not end by itself. Repair the disk and restart the broker.", Next: "klamm broker list"})
		}
		if total := float64(b.Free) + float64(b.Bytes); b.Free >= 0 && b.Bytes > 0 && float64(b.Bytes)/total > DiskFull {
			out = append(out, Finding{Code: "disk-nearly-full", Severity: SeverityWarning, Subject: subject, What: fmt.Sprintf("Broker %d has only %s left on its disks.", b.ID, b.Free),
				Means: "When a disk is full, the broker cannot write records.", Ends: "It ends only if old records expire faster than new ones are written. Reduce the retention, or move partitions to other brokers.", Next: "klamm topic list"})
		}
	}
	return out
}

func (s State) leaderlessFinding(partitions int) Finding {
	f := Finding{Code: "no-leader", Severity: SeverityError, Subject: "cluster", What: Plural(partitions, "partition") + " cannot be read or written.",
		Means: "No broker that is here is known to have all records.", Next: "klamm partition list --leaderless",
		Ends: "It ends by itself when the other brokers with copies return. If they are lost, accept the loss with klamm partition elect --unclean."}
	if len(s.Recoveries) > 0 {
		f.Means, f.Ends = s.Recoveries[0].String(), "It ends by itself when these brokers return. The command for the election is klamm partition elect --unclean."
	}
	return f
}

func (s State) partitionFindings() []Finding {
	if s.Partitions == nil {
		return nil
	}
	var out []Finding
	others := " Clients use the copies on other brokers."
	if n := s.Partitions.Leaderless; n > 0 {
		others = ""
		out = append(out, s.leaderlessFinding(n))
	}
	for _, id := range slices.Sorted(maps.Keys(s.Partitions.Brokers)) {
		missing, subject := s.Partitions.Brokers[id].Behind, fmt.Sprintf("broker %d", id)
		switch {
		case missing == 0:
		case slices.ContainsFunc(s.Brokers, func(b Broker) bool { return b.ID == id && b.Address == AwayAddress }):
			out = append(out, Finding{Code: "broker-down", Severity: SeverityWarning, Subject: subject, What: fmt.Sprintf("Broker %d is away.", id),
				Means: "It has copies of " + Plural(missing, "partition") + "." + others, Ends: "It ends by itself when the broker returns and its copies have caught up.", Next: fmt.Sprintf("klamm broker show %d", id)})
		default:
			out = append(out, Finding{Code: "replicas-behind", Severity: SeverityWarning, Subject: subject, What: fmt.Sprintf("Broker %d is behind with %s.", id, Plural(missing, "partition")),
				Means: "These partitions lack one complete copy.", Ends: "It normally ends by itself. If it does not, the broker's disk or network is too slow.", Next: "klamm partition list --behind"})
		}
	}
	if n := s.Partitions.LastCopy; n > 0 {
		out = append(out, Finding{Code: "one-copy-left", Severity: SeverityWarning, Subject: "cluster", What: "Only one complete copy is left of " + Plural(n, "partition") + ".",
			Means: "If its broker failed now, they could not be written until it returned.", Ends: "It ends by itself when the other copies have caught up.", Next: "klamm partition list --behind"})
	}
	return out
}

// trashAhead is how many percent before the limit the trash is reported.
const trashAhead = 5

// Threatens reports whether a disk of a broker is so full that its deleted topics are removed, or will soon be.
func (r TrashRules) Threatens(b Broker) bool {
	return b.Total > 0 && r.Percent > 0 && b.fullestDisk() >= r.Percent-trashAhead
}

// trashFindings reports deleted topics that will soon be removed from a full disk.
func (s State) trashFindings() []Finding {
	var out []Finding
	for _, b := range s.Brokers {
		if !s.Rules.Threatens(b) {
			continue
		}
		used := b.fullestDisk()
		here := slices.DeleteFunc(slices.Clone(s.Trash), func(d DeletedTopic) bool { return d.On[b.ID] <= 0 })
		if len(here) == 0 {
			continue
		}
		first := slices.MinFunc(here, func(a, b DeletedTopic) int { return a.DeletedAt.Compare(b.DeletedAt) })
		out = append(out, Finding{Code: "trash-gives-way", Severity: SeverityWarning, Subject: fmt.Sprintf("broker %d", b.ID),
			What:  fmt.Sprintf("A disk of broker %d is %.0f %% full: deleted topics are removed from %.0f %% on.", b.ID, used, s.Rules.Percent),
			Means: fmt.Sprintf("%s is removed first, and cannot be restored after that. Other topics are not affected.", first.Topic),
			Ends:  "It ends when the disks have more free space.", Next: "klamm trash list"})
	}
	return out
}

func (h HeldTopics) findings() (out []Finding) {
	if n := len(h.Unknown); n > 0 {
		out = append(out, Finding{Code: "settings-unknown", Severity: SeverityWarning, Subject: "topic " + h.Unknown[0], What: "The settings of " + Plural(n, "topic") + " cannot be read.",
			Means: "Brokers neither delete nor compact the records, for example of " + h.Unknown[0] + ". The disks may become full.",
			Ends:  "It ends when the coordination store returns the settings. The brokers' logs have the reason.", Next: "klamm topic show " + h.Unknown[0]})
	}
	if n := len(h.Earlier); n > 0 {
		out = append(out, Finding{Code: "retention-in-doubt", Severity: SeverityWarning, Subject: "topic " + h.Earlier[0],
			What:  "The coordination store has an earlier retention of " + Plural(n, "topic") + " than before.",
			Means: "Brokers neither delete nor compact the records, for example of " + h.Earlier[0] + ". The disks may become full.",
			Ends:  "It does not end by itself. Set the retention of each topic again, whatever the value.", Next: "klamm topic set " + h.Earlier[0] + " retention.ms=..."})
	}
	return out
}
