package consumer

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/twmb/franz-go/pkg/kbin"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/codec"
	"klamm/internal/protocol/cluster"
)

// checks has what the promises need to remember. The rig checks that every request is answered once.
type checks struct {
	seen    *counts
	tickets int
	offset  int64
	kindWas group.Status
	stored  map[string]bool            // epochs and assignments of members, as the replicated log has had them
	latest  map[assign.Partition]int   // the highest ticket with which a commit was accepted
	floors  map[assign.Partition]int64 // the highest offset whose commit was acknowledged
	origins map[assign.Partition]int   // the latest live reset that has succeeded
}

func newChecks(seen *counts) checks {
	return checks{seen: seen, stored: map[string]bool{}, latest: map[assign.Partition]int{}, floors: map[assign.Partition]int64{},
		origins: map[assign.Partition]int{}}
}

// No partition is in the hands of two members that may both commit for it.
func (w *world) checkOneCommitter() {
	home := w.kind.Find(simGroup)
	if home == nil {
		return
	}
	if was, now := w.kindWas, home.Status(); was.Type != now.Type && was.Members > 0 && now.Members > 0 {
		if now.Type == group.Consumer {
			w.seen.upgrades++
		} else {
			w.seen.downgrades++
		}
	}
	if w.kindWas = home.Status(); w.kindWas.Type != group.Consumer {
		return // the check of a classic group would keep the member alive
	}
	committers := map[assign.Partition]*client{}
	for _, c := range w.clients {
		for p := range c.owned {
			if e, ok := c.commitFor(p, 0); !ok || home.Members().CheckCommit(&e) != cluster.None {
				continue
			}
			if other := committers[p]; other != nil {
				w.t.Fatalf("%s at epoch %d and %s at epoch %d both read %v and may commit", other.id, other.epoch, c.id, c.epoch, p)
			}
			committers[p] = c
		}
	}
}

// No member gets a topic that it may not describe.
func (w *world) newTicket(c *client, p assign.Partition) int {
	if t, _ := w.View.ByID(p.Topic); t.Name == hiddenTopic && !c.classic && c.restricted {
		w.t.Fatalf("%s has got %s", c.id, hiddenTopic)
	}
	w.tickets++
	return w.tickets
}

func (w *world) noteStored(records []group.Record) {
	for _, r := range records {
		if binary.BigEndian.Uint16(r.Key) != progressType || r.Value == nil {
			continue
		}
		key, v := kbin.Reader{Src: r.Key[2:]}, reader{codec.NewReader(r.Value[2:])}
		_, id, epoch, _, _ := key.String(), key.String(), v.Int32(), v.Int32(), v.Int8()
		w.stored[fmt.Sprint(id, epoch)], w.stored[fmt.Sprint(id, epoch, partitionsOf(v.partitions(0)))] = true, true
	}
}

// No answer tells an epoch or an assignment that the next coordinator could lack.
func (w *world) checkStored(answer any) {
	r, ok := answer.(HeartbeatResult)
	if !ok || r.Err.Code != cluster.None || r.Epoch == LeaveEpoch {
		return
	}
	if !w.stored[fmt.Sprint(r.MemberID, r.Epoch)] || r.Assignment != nil && !w.stored[fmt.Sprint(r.MemberID, r.Epoch, r.Assignment)] {
		w.t.Fatalf("%+v is not in the replicated log", r)
	}
}

// A load of any compacted log yields the group as it was, if all of it was stored. The result checks that.
func (w *world) beforeLoad() func() {
	before := w.kind.find(simGroup)
	if before == nil || w.log.IsBusy() || w.kind.Stalled(simGroup) != cluster.None {
		return w.checkOffsets
	}
	want := storedState(before)
	return func() {
		w.checkOffsets()
		w.seen.comparedLoads++
		after := w.kind.find(simGroup)
		if after == nil {
			w.t.Fatalf("the load has lost %+v", want)
		}
		if d := cmp.Diff(want, storedState(after), cmp.AllowUnexported(profile{}, progress{}, held{}), cmpopts.EquateEmpty()); d != "" {
			w.t.Fatalf("before - and after + the load:\n%s", d)
		}
	}
}

func storedState(g *Group) map[string]any {
	state := map[string]any{"": []int64{int64(g.epoch), g.epochHash, int64(g.assignmentEpoch), int64(g.assignedAt), int64(g.state())}}
	for id, m := range g.Members {
		state[id] = []any{m.profile, m.target, m.progress}
	}
	for text, p := range g.patterns {
		state[text] = p.topics
	}
	return state
}

func (w *world) nextOffset() int64 {
	w.offset++
	return w.offset
}

// No commit is taken from a member after one of the partition's next reader. The result is false if it does not count.
func (w *world) commit(e group.Commit, p assign.Partition, ticket int) bool {
	var atOnce []cluster.ErrorCode // the result, if it comes without an append
	appended := false
	w.Ask(e, func(v any) {
		if errs := v.(group.CommitResult).Errs; !appended {
			atOnce = errs
		} else if errs[0] == cluster.None {
			w.floors[p] = max(w.floors[p], e.Offsets[0].Offset)
		}
	})
	appended = atOnce == nil
	switch {
	case appended:
	case atOnce[0] == cluster.None:
		w.seen.discardedCommits++
		return false
	default:
		w.seen.fencedCommits++
		return false
	}
	if w.seen.commits++; ticket < w.latest[p] {
		w.t.Fatalf("%s at epoch %d commits for %v after its next reader", e.MemberID, e.Generation, p)
	}
	w.latest[p] = ticket
	w.checkOrigin(p, e.Offsets[0].Metadata)
	return true
}

// No acknowledged offset is lost while its topic exists.
func (w *world) checkOffsets() {
	for p, floor := range w.floors {
		if t, exists := w.View.ByID(p.Topic); exists {
			w.Ask(group.FetchOffsets{Group: simGroup, Partitions: []cluster.TopicPartition{{Topic: t.Name, Partition: p.Index}}}, func(v any) {
				if got := v.(group.FetchOffsetsResult).Offsets[0].Offset; got < floor {
					w.t.Fatalf("%v was committed at %d and is at %d", p, floor, got)
				}
			})
		}
	}
}

// Without faults the group becomes stable. Each partition has one reader, and a uniform assignment is balanced.
func (w *world) checkSettled() {
	home := w.kind.Find(simGroup)
	if s := home.Status(); s.State != group.Stable || s.Members != len(w.clients) {
		w.t.Fatalf("%d clients, and the group is %+v: %+v", len(w.clients), s, w.kind.describe(simGroup))
	}
	g, _ := home.Members().(*Group)
	read := 0
	for _, name := range w.View.Names() {
		t, _ := w.View.ByName(name)
		subscribers := slices.DeleteFunc(slices.Clone(w.clients), func(c *client) bool { return !c.reads(t.Name) })
		for i := range t.Partitions {
			p := assign.Partition{Topic: t.ID, Index: i}
			readers := slices.DeleteFunc(slices.Clone(subscribers), func(c *client) bool { return c.owned[p] == 0 })
			if read += len(readers); len(readers) != min(len(subscribers), 1) {
				w.t.Fatalf("%s-%d has %d readers: %+v", t.Name, i, len(readers), w.kind.describe(simGroup))
			}
			for _, c := range subscribers {
				if g != nil && g.assignor() == "uniform" && len(readers[0].owned) > len(c.owned)+1 {
					w.t.Fatalf("%s-%d should move from %s to %s: %+v", t.Name, i, readers[0].id, c.id, w.kind.describe(simGroup))
				}
			}
		}
	}
	for _, c := range w.clients {
		read -= len(c.owned)
	}
	if read != 0 && g != nil {
		w.t.Fatalf("clients hold %d partitions of topics that are gone or not theirs: %+v", -read, w.kind.describe(simGroup))
	}
}
