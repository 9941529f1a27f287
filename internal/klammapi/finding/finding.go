// Package finding describes the problems of a cluster: their type, the catalogue of all kinds, and the rules that find
// them in what brokers report. The doctor, the console, the web API and the metrics all use it. The rules for the tree
// in ZooKeeper are in package doctor, because their input is different.
package finding

import (
	"slices"

	"klamm/internal/klammapi"
)

// Severity ranks findings.
type Severity string

// The severities. With an error, some data cannot be read or written, or the cluster does not react. A warning should
// be examined. Information needs no action.
const (
	Info    Severity = "info"
	Warning Severity = "warning"
	Error   Severity = "error"
)

// Compare orders severities, the worst first.
func (s Severity) Compare(other Severity) int {
	order := []Severity{Info, Warning, Error}
	return slices.Index(order, other) - slices.Index(order, s)
}

// Finding is a problem in a cluster, or other useful information.
type Finding struct {
	Code     string   `json:"code"` // the kind; the catalogue has all
	Severity Severity `json:"severity"`
	// Subject is the affected thing: "cluster", "broker 5", "topic orders", or a path. Code and Subject identify a
	// finding.
	Subject  string     `json:"subject"`
	What     string     `json:"what"`
	Means    string     `json:"means"` // the effect on users of the cluster
	Ends     string     `json:"ends"`  // whether and how it ends by itself; may be empty
	Next     string     `json:"next"`  // the next step
	Evidence []Evidence `json:"evidence,omitempty"`
	// Repair has the writes of `klamm doctor repair`; none if it does not change anything.
	Repair []Repair `json:"repair,omitempty"`
}

// Evidence is a file or a path of the store with its content, or a part of a broker's answer.
type Evidence = klammapi.Evidence

// Why returns the effect and the end of the problem as one text.
func (f Finding) Why() string {
	if f.Ends == "" {
		return f.Means
	}
	return f.Means + " " + f.Ends
}

// Worst returns the highest severity of the findings, or "" for none.
func Worst(all []Finding) (worst Severity) {
	for _, f := range all {
		if f.Severity.Compare(worst) < 0 {
			worst = f.Severity
		}
	}
	return worst
}

// Lasting returns the findings of a second check that a first one also had.
func Lasting(first, second []Finding) []Finding {
	type identity struct{ code, subject string }
	before := map[identity]bool{}
	for _, f := range first {
		before[identity{f.Code, f.Subject}] = true
	}
	return slices.DeleteFunc(slices.Clone(second), func(f Finding) bool { return !before[identity{f.Code, f.Subject}] })
}

// Repair is one write that corrects a problem. It is only made while the node is unchanged.
type Repair struct {
	// Path is the node to remove, or to replace by Data.
	Path string `json:"path"`
	// Version is the node's data version in the snapshot, and Czxid its creation.
	Version int32 `json:"version"`
	Czxid   int64 `json:"czxid"`
	// Absent is a node that must not exist; "" for none.
	Absent string `json:"absent,omitempty"`
	// Data replaces the node's data; nil removes the node.
	Data []byte `json:"data,omitempty"`
	// What describes the change.
	What string `json:"what"`
	// Was is the node's old data, to revert the change.
	Was []byte `json:"was"`
}
