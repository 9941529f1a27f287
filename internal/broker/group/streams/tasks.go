package streams

import (
	"cmp"
	"slices"
)

// Task is the work of a subtopology on one partition of each of its inputs.
type Task struct {
	Subtopology string
	Partition   int32
}

func (t Task) compare(o Task) int {
	return cmp.Or(cmp.Compare(t.Subtopology, o.Subtopology), cmp.Compare(t.Partition, o.Partition))
}

// Role is what a member does with a task.
type Role int8

// The roles, in the order of Kafka's lists.
const (
	Active  Role = iota
	Standby      // keeps a copy of the state
	Warmup       // never assigned, as in Kafka 4.4
	roles
)

// TaskIDs are some tasks of one subtopology.
type TaskIDs struct {
	Subtopology string
	Partitions  []int32
}

// Assignment has the tasks of a member by Role. In a result, they are sorted.
type Assignment [roles][]TaskIDs

// TaskOffset is the sum of a task's offsets in its changelogs.
type TaskOffset struct {
	Task
	Offset int64
}

// held is a task of a member. Lists of them are sorted, have each task once, and are never changed.
type held struct {
	Task
	role  Role
	since int32 // the epoch at which the member got an active task; 0 in other roles and in targets
}

func findHeld(in []held, t Task) (held, bool) {
	i, found := slices.BinarySearchFunc(in, t, held.compare)
	if !found {
		return held{}, false
	}
	return in[i], true
}

// sortHeld returns tasks as a sorted set, in which the first role counts. It reuses their memory.
func sortHeld(all []held) []held {
	slices.SortFunc(all, func(a, b held) int { return cmp.Or(a.compare(b.Task), cmp.Compare(a.role, b.role)) })
	return slices.CompactFunc(all, func(a, b held) bool { return a.Task == b.Task })
}

// sameTasks reports whether two lists have the same tasks in the same roles.
func sameTasks(a, b []held) bool {
	return slices.EqualFunc(a, b, func(x, y held) bool { return x.Task == y.Task && x.role == y.role })
}

// list returns the tasks as one list. That is nil only if the lists are.
func (a *Assignment) list() []held {
	if a[Active] == nil {
		return nil
	}
	all := []held{}
	for role, subtopologies := range a {
		for _, ids := range subtopologies {
			for _, p := range ids.Partitions {
				all = append(all, held{Task: Task{ids.Subtopology, p}, role: Role(role)})
			}
		}
	}
	return sortHeld(all)
}

func assignmentOf(tasks []held) (a Assignment) {
	for _, h := range tasks {
		if n := len(a[h.role]); n == 0 || a[h.role][n-1].Subtopology != h.Subtopology {
			a[h.role] = append(a[h.role], TaskIDs{Subtopology: h.Subtopology})
		}
		last := &a[h.role][len(a[h.role])-1]
		last.Partitions = append(last.Partitions, h.Partition)
	}
	return a
}
