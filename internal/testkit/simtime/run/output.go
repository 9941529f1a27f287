package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// summary is what a test says about its run.
type summary struct {
	simulated          time.Duration
	operations, faults int
	trace              string
}

var summaryLine = regexp.MustCompile(`whole: seed=\d+ simulated=(\S+) operations=(\d+) faults=(\d+) trace=([[:xdigit:]]+)`)

// parseSummary adds up the summaries in the output of a process. A script with subtests has several.
func parseSummary(output string) summary {
	var s summary
	for _, m := range summaryLine.FindAllStringSubmatch(output, -1) {
		simulated, _ := time.ParseDuration(m[1])
		operations, _ := strconv.Atoi(m[2])
		faults, _ := strconv.Atoi(m[3])
		s = summary{s.simulated + simulated, s.operations + operations, s.faults + faults, s.trace + m[4]}
	}
	return s
}

const (
	maxStacks = 6
	maxLines  = 250
)

// shorten cuts the output of a failed process. Of many stacks it keeps the first, which has panicked, and those that
// are most likely to stop the simulated clock.
func shorten(output string) string {
	const separator = "\n\ngoroutine "
	parts := strings.Split(strings.TrimSpace(output), separator)
	if more := len(parts) - 1 - maxStacks; more > 0 {
		slices.SortStableFunc(parts[2:], func(a, b string) int { return stackRank(a) - stackRank(b) })
		parts = parts[:1+maxStacks]
		parts[maxStacks] += fmt.Sprintf("\n\n... %d more goroutines", more)
	}
	lines := strings.Split(strings.Join(parts, separator), "\n")
	if more := len(lines) - maxLines; more > 0 {
		lines = slices.Replace(lines, maxLines/2, maxLines/2+more, fmt.Sprintf("... %d more lines", more))
	}
	return strings.Join(lines, "\n")
}

func stackRank(stack string) int {
	state, _, _ := strings.Cut(stack, "\n")
	switch {
	case !strings.Contains(state, "synctest bubble"):
		return 3
	case strings.Contains(state, "Mutex"):
		return 1
	case strings.Contains(state, "(durable)"):
		return 2
	}
	return 0
}
