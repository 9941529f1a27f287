package consumer

import (
	"maps"
	"strconv"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/protocol/cluster"
)

// A position has an origin: the number of the live reset from whose offset it descends, or 0. A reset stores its number
// as the metadata of the offset, and clients commit the metadata that they have fetched.

func originOf(metadata string) int {
	n, _ := strconv.Atoi(metadata) // 0 for none
	return n
}

func (c *client) identity() group.Client { return group.Client{ID: c.name, Host: "host"} }

// dropPositions forgets the positions in the partitions that the client does not own.
func (c *client) dropPositions() {
	maps.DeleteFunc(c.origins, func(p assign.Partition, _ int) bool { return c.owned[p] == 0 })
}

// fetchPositions fetches the offsets of the partitions in which the client has no position.
func (c *client) fetchPositions() {
	for _, p := range c.sorted() {
		t, exists := c.w.View.ByID(p.Topic)
		if _, has := c.origins[p]; has || !exists {
			continue
		}
		e := group.FetchOffsets{Group: simGroup, Client: c.identity(),
			Partitions: []cluster.TopicPartition{{Topic: t.Name, Partition: p.Index}}}
		c.w.Ask(e, func(v any) { c.origins[p] = originOf(v.(group.FetchOffsetsResult).Offsets[0].Metadata) })
	}
}

// resetLive sets the offset of a partition while the group has members.
func (w *world) resetLive(name string) {
	t, exists := w.View.ByName(name)
	if !exists || w.kind.Find(simGroup) == nil || w.kind.Find(simGroup).Status().Members == 0 {
		return
	}
	p, number := assign.Partition{Topic: t.ID, Index: w.rnd.Int32N(t.Partitions)}, w.nextOffset()
	o := group.CommitOffset{TopicPartition: cluster.TopicPartition{Topic: name, Partition: p.Index}, TopicID: t.ID,
		Offset: number, Metadata: strconv.FormatInt(number, 10), CommitTimestamp: -1, ExpireTimestamp: -1}
	w.Ask(group.Commit{Group: simGroup, Generation: -1, Live: true, Offsets: []group.CommitOffset{o}}, func(v any) {
		if v.(group.CommitResult).Errs[0] == cluster.None {
			w.origins[p] = max(w.origins[p], int(number))
			w.seen.resets++
		}
	})
}

func (w *world) isMember(c *client) bool {
	members, isRevoker := w.kind.Find(simGroup).Members().(group.Revoker)
	if isRevoker {
		for m := range members.Readers() {
			if m.MemberID == c.id {
				return true
			}
		}
	}
	return false
}

// withhold prepares the restore of a topic, and completes or abandons it if no member has a partition any more.
func (w *world) withhold(name string) {
	t, exists := w.View.ByName(name)
	if !exists {
		return
	}
	var result group.WithholdResult
	w.Ask(group.Withhold{Topic: name}, func(v any) { result = v.(group.WithholdResult) })
	if len(result.Holding) > 0 {
		w.withheld = name
		return
	}
	for _, c := range w.clients {
		for p := range c.owned {
			if p.Topic == t.ID && w.isMember(c) && c.reads(name) && !c.mustJoin && !c.busy && c.next == nil {
				w.t.Fatalf("%s still has %v", c.id, p)
			}
		}
	}
	w.seen.withholds++
	if w.withheld = ""; w.rnd.IntN(3) > 0 {
		w.Ask(group.ResetPositions{Restored: t}, func(any) {})
	}
}

// No commit of an earlier position replaces the offset of a reset.
func (w *world) checkOrigin(p assign.Partition, metadata string) {
	if originOf(metadata) < w.origins[p] {
		w.t.Fatalf("%v was reset by %d, and its offset descends from %q", p, w.origins[p], metadata)
	}
}

// Without faults, each member reads from the offset of the latest reset, and its commits count.
func (w *world) checkResetsFollowed() {
	for _, c := range w.clients {
		for _, p := range c.sorted() {
			if c.origins[p] < w.origins[p] {
				w.t.Fatalf("%s reads %v from a position of reset %d, not %d", c.id, p, c.origins[p], w.origins[p])
			}
			if e, ok := c.commitFor(p, w.nextOffset()); ok && !w.commit(e, p, c.owned[p]) {
				w.t.Fatalf("the commit of %s for %v does not count", c.id, p)
			}
		}
	}
	w.beat(1)
	w.Ask(group.DescribeReset{Group: simGroup}, func(v any) {
		if s := v.(group.ResetStatus); len(s.Waiting) > 0 {
			w.t.Fatalf("the reset has not ended: %+v", s)
		}
	})
}
