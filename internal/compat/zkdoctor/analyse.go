// Package zkdoctor examines a Kafka cluster in ZooKeeper mode, or a klamm cluster, from outside. A pure analysis of
// snapshots of the coordination tree and of the brokers' answers returns findings, each with evidence and a safe next
// step.
//
// The tree is read twice, and only problems in both snapshots count. So a topic that is just being created or deleted
// is not reported. Only Apply writes to the store: it carries out a plan of repairs.
package zkdoctor

import (
	"cmp"
	"slices"
	"time"

	"klamm/internal/klammapi/finding"
)

// Observation is the input of the analysis.
type Observation struct {
	First *Snapshot
	// Second was taken a while after First; nil for a single snapshot, which also shows problems that exist only for a
	// moment.
	Second *Snapshot
	// Brokers has the answers of the brokers; nil if they were not asked.
	Brokers *Answers
	// LogDirs has the contents of the log dirs on this machine.
	LogDirs []LogDir
	// DeletionGrace is how long a deletion without a visible obstacle may take before it is reported as stuck; 0 for
	// DefaultDeletionGrace.
	DeletionGrace time.Duration
}

// DefaultDeletionGrace is enough for large topics on slow disks.
const DefaultDeletionGrace = time.Minute

// Analyse returns the findings, the worst first.
func Analyse(o Observation) []finding.Finding {
	v := o.view(o.First)
	if moved := v.moved(); moved != nil {
		return moved
	}
	findings := append(v.examine(), v.disks(o.LogDirs)...)
	if o.Second != nil {
		earlier := v
		v = o.view(o.Second)
		findings = finding.Lasting(findings, append(v.examine(), v.disks(o.LogDirs)...))
		findings = withMoves(findings, v.controllerMoves(earlier))
	}
	slices.SortStableFunc(findings, func(a, b finding.Finding) int {
		return cmp.Or(a.Severity.Compare(b.Severity), cmp.Compare(a.Code, b.Code), cmp.Compare(a.Subject, b.Subject))
	})
	return findings
}

// view decodes a snapshot.
func (o Observation) view(s *Snapshot) *view {
	v := newView(s)
	v.grace, v.answers = cmp.Or(o.DeletionGrace, DefaultDeletionGrace), o.Brokers
	return v
}

// withMoves adds the findings about elections between the two snapshots. With several elections, /controller and its
// epoch in one snapshot can be of different terms, so the other findings about the controller are dropped.
func withMoves(findings, moves []finding.Finding) []finding.Finding {
	if len(moves) > 0 {
		findings = slices.DeleteFunc(findings, func(f finding.Finding) bool {
			return f.Subject == "controller" && f.Code != "epoch-from-the-future" && f.Code != "kraft-migration"
		})
	}
	return append(findings, moves...)
}

// examine returns the findings of one snapshot.
func (v *view) examine() []finding.Finding {
	out := slices.Clone(v.broken)
	out = append(out, v.controller()...)
	out = append(out, v.registrations()...)
	for _, name := range v.order {
		out = append(out, v.examineTopic(v.topics[name])...)
	}
	out = append(out, v.requests()...)
	out = append(out, v.notifications()...)
	out = append(out, v.ownNodes()...)
	out = append(out, v.ignoredACLs()...)
	if v.answers != nil {
		out = append(out, v.compare()...)
	}
	return out
}

// examineTopic checks one name.
func (v *view) examineTopic(t *topic) []finding.Finding {
	switch {
	case t.node == nil && t.marker != nil:
		return v.orphanMarker(t)
	case t.node == nil:
		return v.orphanConfig(t)
	case !t.decoded:
		return nil // reported as unreadable
	case t.marker != nil:
		return v.deletion(t)
	}
	var out []finding.Finding
	out = append(out, v.initialisation(t)...)
	out = append(out, v.leadership(t)...)
	out = append(out, v.consistency(t)...)
	return append(out, v.reassignment(t)...)
}
