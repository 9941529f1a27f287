package doctor

import (
	"cmp"
	"slices"
	"strings"
)

// Severity ranks findings.
type Severity string

// The severities. With an error, something does not work. A warning can lead to an error. Info only explains the state.
const (
	Info    Severity = "info"
	Warning Severity = "warning"
	Error   Severity = "error"
)

func (s Severity) rank() int { return slices.Index([]Severity{Info, Warning, Error}, s) }

// Finding is a problem, or other useful information.
type Finding struct {
	// Code names the kind of the finding; docs/reference/findings.md lists all.
	Code     string   `json:"code"`
	Severity Severity `json:"severity"`
	// Subject is the affected thing: "topic t", "broker 3", "controller", or a path. Code and Subject identify a
	// finding.
	Subject  string     `json:"subject"`
	What     string     `json:"what"`
	Evidence []Evidence `json:"evidence,omitempty"`
	Why      string     `json:"why"`
	Next     string     `json:"next"`
	// Repair has the writes of `klamm doctor repair`; none if it does not change anything.
	Repair []Repair `json:"repair,omitempty"`
}

// Evidence is a path of the store with its value, or a part of a broker's answer.
type Evidence struct {
	Where string `json:"where"`
	Value string `json:"value"`
}

func (f Finding) key() string { return f.Code + "\x00" + f.Subject }

// sortFindings puts the worst first and keeps kinds together.
func sortFindings(fs []Finding) {
	slices.SortStableFunc(fs, func(a, b Finding) int {
		return cmp.Or(b.Severity.rank()-a.Severity.rank(), strings.Compare(a.Code, b.Code), strings.Compare(a.Subject, b.Subject))
	})
}

// Worst returns the highest severity of the findings, or "" for none.
func Worst(fs []Finding) Severity {
	var worst Severity
	for _, f := range fs {
		if f.Severity.rank() > worst.rank() {
			worst = f.Severity
		}
	}
	return worst
}
