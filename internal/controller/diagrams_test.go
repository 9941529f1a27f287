package controller

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/testkit/manual"
)

func TestGeneratedStateMachines(t *testing.T) {
	manual.Check(t, "internals/state-machines.md",
		machineSection("Partition", validPreviousPartitionStates[:])+machineSection("Replica", validPreviousReplicaStates[:]))
}

// machineSection returns the table of a machine, below the picture that a test of the console draws.
func machineSection[State ~uint8](noun string, previous [][]State) string {
	var b strings.Builder
	fmt.Fprintf(&b, "## %ss\n\n![The states of a %s, with an arrow for each valid transition](../images/%[2]s-states.svg)\n\n",
		noun, strings.ToLower(noun))
	b.WriteString("| state | valid previous states |\n|---|---|\n")
	for to, all := range previous {
		var names []string
		for _, from := range all {
			names = append(names, fmt.Sprint(from))
		}
		fmt.Fprintf(&b, "| %v | %s |\n", State(to), strings.Join(names, ", "))
	}
	return b.String() + "\n"
}
