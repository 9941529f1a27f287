package assign

import (
	"cmp"
	"slices"
)

// Task is a task of a streams group: one partition of each input of a subtopology.
type Task struct {
	Subtopology int // index in Application.Subtopologies
	Partition   int32
}

// Subtopology has the tasks with the partitions from 0 to Tasks-1.
type Subtopology struct {
	Tasks    int32
	HasState bool
}

// Tasks are the tasks of one member.
type Tasks struct{ Active, Standby []Task }

// TaskOffset tells how much of a task's state a process has on its disk.
type TaskOffset struct {
	Task
	Offset int64
}

// Thread is a member of a streams group. Its lists may contain anything.
type Thread struct {
	Process string // the members of a process share their state directories
	Current Tasks  // its former share
	Offsets []TaskOffset
}

// Application is the input of Sticky.
type Application struct {
	Subtopologies []Subtopology
	Members       []Thread // sorted by member id
	Standbys      int      // of each task with state
}

// Sticky returns the sorted tasks of each member of a streams group. Each task is active once, no process has a task
// twice, and the active tasks of two members differ by at most one. Within these rules, tasks stay near their state.
func Sticky(app *Application) []Tasks {
	if len(app.Members) == 0 {
		return nil
	}
	s := newSticky(app)
	s.placeActive()
	s.placeStandbys()
	s.balanceStandbys()
	shares := make([]Tasks, len(app.Members))
	for _, t := range s.tasks {
		active := &shares[t.holders[0].index].Active
		*active = append(*active, t.Task)
		for _, m := range t.holders[1:] {
			shares[m.index].Standby = append(shares[m.index].Standby, t.Task)
		}
	}
	return shares
}

// sticky is an assignment of tasks in the making.
type sticky struct {
	*Application
	*loads
	tasks []placement // sorted
	first []int       // by subtopology, the index of its first task
}

// placement is a task and its members.
type placement struct {
	Task
	holders []*thread // the active one, and then the standbys
	claims  []claim   // the best first
}

// claim is a member that has state of a task.
type claim struct {
	*thread
	kind   claimKind
	offset int64
}

type claimKind int8

const (
	wasActive claimKind = iota
	wasStandby
	hasOffsets
)

func newSticky(app *Application) *sticky {
	s := &sticky{Application: app}
	for i, sub := range app.Subtopologies {
		s.first = append(s.first, len(s.tasks))
		for p := range sub.Tasks {
			s.tasks = append(s.tasks, placement{Task: Task{i, p}})
		}
	}
	s.loads = newLoads(app.Members, len(s.tasks))
	for i, m := range app.Members {
		for _, t := range m.Current.Active {
			s.addClaim(t, claim{thread: s.threads[i], kind: wasActive})
		}
		for _, t := range m.Current.Standby {
			s.addClaim(t, claim{thread: s.threads[i], kind: wasStandby})
		}
		for _, o := range m.Offsets {
			s.addClaim(o.Task, claim{s.threads[i], hasOffsets, o.Offset})
		}
	}
	for _, t := range s.tasks {
		slices.SortStableFunc(t.claims, func(a, b claim) int {
			return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(b.offset, a.offset))
		})
	}
	return s
}

func (s *sticky) addClaim(t Task, c claim) {
	isKnown := t.Subtopology >= 0 && t.Subtopology < len(s.Subtopologies)
	if isKnown && t.Partition >= 0 && t.Partition < s.Subtopologies[t.Subtopology].Tasks {
		p := &s.tasks[s.first[t.Subtopology]+int(t.Partition)]
		p.claims = append(p.claims, c)
	}
}

func (s *sticky) give(t *placement, m *thread) {
	t.holders = append(t.holders, m)
	s.add(m, 1)
}

func (s *sticky) placeActive() {
	// In this order, a member above its quota gives up some tasks of each subtopology, and not all of the last one.
	byPartition := make([]*placement, len(s.tasks))
	for i := range s.tasks {
		byPartition[i] = &s.tasks[i]
	}
	slices.SortStableFunc(byPartition, func(a, b *placement) int { return cmp.Compare(a.Partition, b.Partition) })
	for _, t := range byPartition {
		if len(t.claims) > 0 && t.claims[0].kind == wasActive && s.isBelowQuota(t.claims[0].thread) {
			s.give(t, t.claims[0].thread)
		}
	}
	for _, t := range byPartition {
		for i := 0; i < len(t.claims) && t.holders == nil; i++ {
			m := t.claims[i].thread
			if t.claims[i].kind == hasOffsets || !s.isBelowQuota(m) {
				m = m.process.leastLoaded()
			}
			if s.isBelowQuota(m) {
				s.give(t, m)
			}
		}
	}
	for i := range s.tasks {
		if t := &s.tasks[i]; t.holders == nil {
			s.give(t, s.nextBelowQuota())
		}
	}
	s.endQuota()
}

func (s *sticky) placeStandbys() {
	lacks := func(t *placement) bool {
		return s.Subtopologies[t.Subtopology].HasState && len(t.holders) <= min(s.Standbys, len(s.processes)-1)
	}
	for i := range s.tasks {
		t := &s.tasks[i]
		for _, c := range t.claims {
			switch {
			case !lacks(t) || hasProcess(t.holders, c.process):
			case c.kind == hasOffsets:
				s.give(t, c.process.leastLoaded())
			default:
				s.give(t, c.thread)
			}
		}
	}
	for i := range s.tasks {
		for t := &s.tasks[i]; lacks(t); {
			s.give(t, s.leastLoadedWithout(t.holders).leastLoaded())
		}
	}
}

// standbyRoundsMax bounds the work of balanceStandbys.
const standbyRoundsMax = 16

// balanceStandbys moves standbys for as long as that makes two members more equal. So its own result is left alone.
func (s *sticky) balanceStandbys() {
	var others []*thread
	for round, moved := 0, true; moved && round < standbyRoundsMax; round++ {
		moved = false
		for _, t := range s.tasks {
			for i := 1; i < len(t.holders); i++ {
				from := t.holders[i]
				to := from.process.leastLoaded() // which needs no restoration
				if from.load-to.load < 2 {
					others = slices.Delete(append(others[:0], t.holders...), i, i+1)
					to = s.leastLoadedWithout(others).leastLoaded()
				}
				if from.load-to.load >= 2 {
					s.add(from, -1)
					s.add(to, 1)
					t.holders[i], moved = to, true
				}
			}
		}
	}
}
