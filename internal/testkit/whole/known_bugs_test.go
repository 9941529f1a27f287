package whole

import (
	"flag"
	"slices"
)

var strictFlag = flag.Bool("whole.strict", false, "let the known bugs fail the test")

// bug describes a fault of klamm that is not fixed yet.
type bug string

// knownBugs must be empty for a release. A seed that meets one of them ends there, and does not fail. Each has a
// script that fails when the bug is gone, so that its row goes with it.
var knownBugs = []struct {
	bug   bug
	kinds []violationKind
	when  func(*world) bool
}{}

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
