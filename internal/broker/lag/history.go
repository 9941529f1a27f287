package lag

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/group"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Limits of a History. Groups beyond them have none.
const (
	groupsKept      = 500
	offsetsRead     = 50_000 // for each sample
	uncommittedRead = 10_000 // likewise, of the partitions without a commit
)

// missesMax is the number of incomplete samples in a row that a group may be missing from before it is forgotten.
const missesMax = 4

// History keeps the progress of groups in the last hour, so that the console has charts when it is opened. It is safe
// for concurrent use.
type History struct {
	read        func(context.Context) (groups []Group, complete bool)
	readUnready func(context.Context) []unready
	reader      Reader
	mu          struct {
		sync.Mutex
		groups  map[string]*progress
		unready []unready // in the last sample
	}
}

// NewHistory returns an empty History. startOf tells where the members of a group have found no committed offset.
func NewHistory(r Reader, startOf func(group string) klammapi.GroupStart) *History {
	r.startOf = startOf
	read := func(ctx context.Context) ([]Group, bool) { return r.read(ctx, groupsKept, offsetsRead) }
	readUnready := func(ctx context.Context) []unready { return r.unready(ctx, r.list(ctx).Groups) }
	return &History{read: read, readUnready: readUnready, reader: r}
}

// Run takes samples until ctx ends.
func (h *History) Run(ctx context.Context) error {
	wait.Every(ctx, klammapi.TrendEvery, func(time.Time) { h.Sample(ctx) })
	return nil
}

// Sample takes one sample, which counts as klammapi.TrendEvery.
func (h *History) Sample(ctx context.Context) {
	groups, complete := h.read(ctx)
	if resting := h.resting(groups); len(resting) > 0 {
		h.reader.inspect(ctx, groups, resting)
	}
	h.add(groups, complete)
	h.sampleUnready(ctx)
}

// sampleUnready notes the groups that are not ready. They may have no offsets yet, and so no progress.
func (h *History) sampleUnready(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	all := h.readUnready(ctx)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.unready = all
}

// resting returns the offsets with a lag that running groups have not changed since the last sample, by the index of
// the group. Only they are worth a question to their leaders.
func (h *History) resting(groups []Group) map[int][]klammapi.Position {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := map[int][]klammapi.Position{}
	for i, g := range groups {
		if p := h.mu.groups[g.Name]; p != nil && p.rests.isWatched(g) {
			for _, o := range g.watched() {
				if p.rests.needsLook(o) {
					out[i] = append(out[i], o.position())
				}
			}
		}
	}
	return out
}

// add records the present state of all groups, and forgets the groups that are no longer coordinated here. An
// incomplete sample does not show that.
func (h *History) add(groups []Group, complete bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	present := make(map[string]*progress, len(groups))
	for _, g := range groups {
		p := h.mu.groups[g.Name]
		if p == nil {
			p = &progress{}
		}
		p.add(g)
		present[g.Name] = p
	}
	for name, p := range h.mu.groups {
		// A group without members and offsets is removed, also between two restarts of its consumer.
		mayReturn := !complete && p.missed < missesMax || p.rests.isRestarting() && p.missed < restartsWithin
		if present[name] == nil && mayReturn {
			p.missed++
			present[name] = p
		}
	}
	h.mu.groups = present
}

// Trends returns the groups of a query, and all groups that fall behind or are stuck. The figures add up all topics of
// a group, so the client must see the group and each of them.
func (h *History) Trends(q klammapi.TrendQuery, seesGroup, seesTopic func(string) bool) map[string]klammapi.GroupTrend {
	slices.Sort(q.Groups)
	out := map[string]klammapi.GroupTrend{}
	h.mu.Lock()
	defer h.mu.Unlock()
	for name, p := range h.mu.groups {
		_, asked := slices.BinarySearch(q.Groups, name)
		if !asked && p.falling == nil && len(p.rests.stuck) == 0 || !seesGroup(name) || !p.seenBy(seesTopic) {
			continue
		}
		t := klammapi.GroupTrend{Falling: p.falling, Stuck: slices.Clone(p.rests.stuck)}
		if asked && q.Rates {
			t.Rests = p.rests.all()
		}
		if asked {
			t.Behind, t.Read, t.Arrive = p.series(q.Rates)
		}
		out[name] = t
	}
	return out
}

// AddPresent adds the groups that run without members, and those that are not ready, to a result of Trends. It asks the
// coordinator, because a consumer may have started since the last sample.
func (h *History) AddPresent(ctx context.Context, trends map[string]klammapi.GroupTrend, seesGroup, seesTopic func(string) bool) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	listed := h.reader.list(ctx).Groups
	for _, g := range listed {
		if age := committedOf(g); age > 0 && seesGroup(g.Group) {
			t := trends[g.Group]
			t.Committed = age
			trends[g.Group] = t
		}
	}
	for _, u := range h.reader.unready(ctx, listed) {
		if u.seenBy(seesGroup, seesTopic) {
			t := trends[u.name]
			t.NotReady = u.reason
			trends[u.name] = t
		}
	}
}

// AddBegan adds the topics in which the members of some groups have found no offset to a result of Trends.
func (h *History) AddBegan(trends map[string]klammapi.GroupTrend, groups []string, seesGroup, seesTopic func(string) bool) {
	for _, name := range groups {
		topics := slices.DeleteFunc(slices.Clone(h.reader.startOf(name).Topics), func(topic string) bool {
			_, exists := h.reader.Topics.Image().Topic(topic)
			return !exists || !seesTopic(topic)
		})
		if len(topics) > 0 && seesGroup(name) {
			t := trends[name]
			t.Began = topics
			trends[name] = t
		}
	}
}

// DropMoved removes the partitions from a result of Trends that have moved since the last sample, so that the doctor
// stops offering to skip a record as soon as it is skipped.
func (h *History) DropMoved(ctx context.Context, trends map[string]klammapi.GroupTrend) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	for name, t := range trends {
		if len(t.Stuck) == 0 {
			continue
		}
		offsets, _ := offsetsIn(await(ctx, h.reader.ask(group.FetchOffsets{Group: name, All: true})))
		moved := h.moved(name, offsets)
		t.Stuck = slices.DeleteFunc(t.Stuck, func(v klammapi.Verdict) bool {
			return moved[cluster.TopicPartition{Topic: v.Topic, Partition: v.Partition}]
		})
		trends[name] = t
	}
}

// moved returns the partitions whose offsets differ from those in the last sample of a group.
func (h *History) moved(name string, offsets []Offset) map[cluster.TopicPartition]bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	moved := map[cluster.TopicPartition]bool{}
	if p := h.mu.groups[name]; p != nil {
		for _, o := range offsets {
			w := p.rests.watches[o.TopicPartition]
			moved[o.TopicPartition] = w != nil && w.offset != o.Next
		}
	}
	return moved
}

// Behind returns the groups that had unread records or were not ready in the last sample, the furthest behind first. It
// needs the same permissions as Trends.
func (h *History) Behind(seesGroup, seesTopic func(string) bool) (out []klammapi.Group) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for name, p := range h.mu.groups {
		if p.last.behind == 0 && len(p.rests.stuck) == 0 || !seesGroup(name) || !p.seenBy(seesTopic) {
			continue
		}
		g := klammapi.Group{Name: name, Members: p.members, Topics: p.topics, Behind: klammapi.Count(p.last.behind)}
		g.Committed = p.committed
		g.SetTrend(klammapi.GroupTrend{Falling: p.falling, Stuck: p.rests.stuck})
		out = append(out, g)
	}
	for _, u := range h.mu.unready {
		if !u.seenBy(seesGroup, seesTopic) {
			continue
		}
		i := slices.IndexFunc(out, func(g klammapi.Group) bool { return g.Name == u.name })
		if i < 0 {
			i, out = len(out), append(out, klammapi.Group{Name: u.name, Members: u.members})
		}
		out[i].NotReady = u.reason
	}
	slices.SortFunc(out, func(a, b klammapi.Group) int {
		return cmp.Or(cmp.Compare(b.Behind, a.Behind), cmp.Compare(a.Name, b.Name))
	})
	return out
}
