package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/tools/groups"
)

// notReady is the state of a streams group whose topics do not fit its topology.
const notReady = "notready"

// Thread is a member of a streams group. Its tasks have the names that Kafka Streams logs, such as 0_3 for partition 3
// of subtopology 0.
type Thread struct {
	Name    string   `json:"name"` // as in Member
	Host    string   `json:"host"`
	Process string   `json:"process"`
	Active  []string `json:"activeTasks"`
	Standby []string `json:"standbyTasks"`
}

func threadsOf(members []groups.Member) (out []Thread) {
	for _, m := range members {
		t := Thread{Process: m.Process, Active: taskNames(m.Active), Standby: taskNames(m.Standby)}
		t.Name, t.Host = nameOf(m)
		out = append(out, t)
	}
	slices.SortStableFunc(out, func(a, b Thread) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// sortedTasks puts subtopology 2 before 10.
func sortedTasks(all []groups.Tasks) []groups.Tasks {
	return slices.SortedFunc(slices.Values(all), func(a, b groups.Tasks) int {
		return cmp.Or(len(a.SubtopologyID)-len(b.SubtopologyID), strings.Compare(a.SubtopologyID, b.SubtopologyID))
	})
}

func taskNames(all []groups.Tasks) []string {
	names := []string{}
	for _, t := range sortedTasks(all) {
		for _, p := range slices.Sorted(slices.Values(t.Partitions)) {
			names = append(names, fmt.Sprintf("%s_%d", t.SubtopologyID, p))
		}
	}
	return names
}

// tasksText returns tasks in short form: "0_0 to 0_5, 1_3".
func tasksText(all []groups.Tasks) string {
	var parts []string
	for _, t := range sortedTasks(all) {
		if len(t.Partitions) > 0 {
			parts = append(parts, prefixedSpans(t.SubtopologyID+"_", t.Partitions))
		}
	}
	return strings.Join(parts, ", ")
}

// HasTasks reports whether the group is a streams group.
func (g *GroupReport) HasTasks() bool { return g.Type == string(groups.Streams) }
