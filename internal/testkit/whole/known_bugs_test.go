package whole

import (
	"flag"
	"regexp"
	"slices"
)

var strictFlag = flag.Bool("whole.strict", false, "let the known bugs fail the test")

// bug describes a fault of klamm that is not fixed yet.
type bug string

const (
	orphanedTransaction bug = "after a power cut of all brokers, a transaction hangs or its records become committed"
	groupBeyondEnd      bug = "after a power cut of all brokers, a group skips later records"
	silentLoss          bug = "after a power cut of all brokers, the doctor reports no loss"
)

// knownBugs must be empty for a release. A seed that meets one of them ends there, and does not fail. Each has a
// script that fails when the bug is gone, so that its row goes with it.
var knownBugs = []struct {
	bug   bug
	kinds []violationKind
	when  func(*world) bool
}{
	{orphanedTransaction, []violationKind{unreadable, uncommitted}, afterBlackout},
	{orphanedTransaction, []violationKind{stuck, falseFinding}, func(w *world) bool { // the backup, or a merge
		return afterBlackout(w) && waitsForTransaction.Match(w.log.Bytes())
	}},
	{groupBeyondEnd, []violationKind{skipped}, afterBlackout},
	{silentLoss, []violationKind{unreported}, afterBlackout},
}

var waitsForTransaction = regexp.MustCompile("leader refuses the marker|is still open in the auto-created topic")

func afterBlackout(w *world) bool { return w.lastBlackout.isSet() }

// knownBug returns the bug that explains the violation of a run, or "".
func (w *world) knownBug() bug {
	if w.violation == nil || *strictFlag {
		return ""
	}
	for _, known := range knownBugs {
		if slices.Contains(known.kinds, w.violation.kind) && known.when(w) {
			return known.bug
		}
	}
	return ""
}
