package assign

import (
	"cmp"
	"container/heap"
	"slices"
)

// loads counts the tasks of members and processes, and finds the least loaded ones in logarithmic time.
type loads struct {
	threads   []*thread
	processes queue[*process]
	// Each member gets quota active tasks, and so many further members get one more.
	quota, extras int
}

// counter is an entry of a queue.
type counter struct {
	load     int
	index    int // decides between equal loads
	position int // in the queue
}

// MoveTo is for the queue.
func (c *counter) MoveTo(position int) { c.position = position }

type thread struct {
	counter
	process *process
}

// Compare orders members by their tasks.
func (m *thread) Compare(o *thread) int {
	return cmp.Or(cmp.Compare(m.load, o.load), cmp.Compare(m.index, o.index))
}

type process struct {
	counter
	threads queue[*thread]
	isFull  bool // all its members have their quota
}

// Compare orders processes by their tasks per member.
func (p *process) Compare(o *process) int {
	switch {
	case p.isFull == o.isFull:
		return cmp.Or(cmp.Compare(int64(p.load)*int64(len(o.threads)), int64(o.load)*int64(len(p.threads))),
			cmp.Compare(p.index, o.index))
	case p.isFull:
		return 1
	}
	return -1
}

func (p *process) leastLoaded() *thread { return p.threads[0] }

func hasProcess(members []*thread, p *process) bool {
	return slices.ContainsFunc(members, func(m *thread) bool { return m.process == p })
}

func newLoads(members []Thread, tasks int) *loads {
	l := &loads{quota: tasks / len(members), extras: tasks % len(members)}
	byID := map[string]*process{}
	for i, member := range members {
		p := byID[member.Process]
		if p == nil {
			p = &process{counter: counter{index: i, position: len(l.processes)}}
			byID[member.Process], l.processes = p, append(l.processes, p)
		}
		m := &thread{counter{index: i, position: len(p.threads)}, p}
		l.threads, p.threads = append(l.threads, m), append(p.threads, m)
	}
	return l
}

func (l *loads) add(m *thread, tasks int) {
	if m.load == l.quota {
		l.extras--
	}
	p := m.process
	m.load, p.load = m.load+tasks, p.load+tasks
	heap.Fix(&p.threads, m.position)
	heap.Fix(&l.processes, p.position)
}

func (l *loads) isBelowQuota(m *thread) bool {
	return m.load < l.quota || m.load == l.quota && l.extras > 0
}

// nextBelowQuota returns the member for the next active task. There must be such a task.
func (l *loads) nextBelowQuota() *thread {
	for !l.isBelowQuota(l.processes[0].leastLoaded()) {
		l.processes[0].isFull = true
		heap.Fix(&l.processes, 0)
	}
	return l.processes[0].leastLoaded()
}

// endQuota is called when all active tasks are placed.
func (l *loads) endQuota() {
	for _, p := range l.processes {
		p.isFull = false
	}
	heap.Init(&l.processes)
}

// leastLoadedWithout returns the least loaded process that runs no thread in members, or nil.
func (l *loads) leastLoadedWithout(members []*thread) *process { return l.searchFrom(0, members) }

func (l *loads) searchFrom(position int, without []*thread) *process {
	switch {
	case position >= len(l.processes):
		return nil
	case !hasProcess(without, l.processes[position]):
		return l.processes[position]
	}
	left, right := l.searchFrom(2*position+1, without), l.searchFrom(2*position+2, without)
	if left == nil || right != nil && right.Compare(left) < 0 {
		return right
	}
	return left
}

// queue is a heap whose entries know their positions. It implements heap.Interface.
type queue[T interface {
	Compare(T) int
	MoveTo(int)
}] []T

func (q queue[T]) Len() int           { return len(q) }
func (q queue[T]) Less(i, j int) bool { return q[i].Compare(q[j]) < 0 }

func (q queue[T]) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].MoveTo(i)
	q[j].MoveTo(j)
}

func (q *queue[T]) Push(entry any) {
	entry.(T).MoveTo(len(*q))
	*q = append(*q, entry.(T))
}

func (q *queue[T]) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
