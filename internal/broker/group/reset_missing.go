package group

import "slices"

// The leader of a classic group may keep a deleted topic in its metadata, and assign its partitions. Their offsets are
// in the trash. A member that was told that it has none would follow auto.offset.reset after a restore. So its request
// for them begins a reset, which keeps the partitions from all members until the topic exists.

// missingWaitMs is the time for which such requests get a retriable error, so that the members give up the partitions
// before they have a position. It is short, because an application that waits for the offsets cannot join meanwhile.
const missingWaitMs = 10_000

// mustWaitForTopic begins such resets, and reports whether the request must wait. g may be nil.
func (g *Group) mustWaitForTopic(e *FetchOffsets) (waits bool) {
	revoker := g.revoker()
	if revoker == nil {
		return false
	}
	c := g.c
	for i, tp := range e.Partitions {
		isRepeated := i > 0 && tp.Topic == e.Partitions[i-1].Topic
		if isRepeated || !c.isMissing(tp.Topic) || !g.members.Reads(tp.Topic) || !g.hasMemberOf(e.Client) {
			continue
		}
		if !g.AwaitsTopic(tp.Topic) {
			c.lastReset++
			g.addReset(tp.Topic, &reset{scope: scope{number: c.lastReset}, missedAt: c.now, fetched: map[int32]bool{}})
			revoker.Revoke("a member has partitions of topic " + tp.Topic + ", which does not exist")
		}
		isRecent := func(r *reset) bool { return r.missedAt != 0 && c.now < r.missedAt+missingWaitMs }
		waits = waits || slices.ContainsFunc(g.resetsIn(tp.Topic), isRecent)
	}
	return waits
}

func (g *Group) hasMemberOf(client Client) bool {
	for m := range g.readers() {
		if m.client() == client {
			return true
		}
	}
	return false
}

// AwaitsTopic reports whether a topic does not exist, and no member may have its partitions until it does.
func (g *Group) AwaitsTopic(topic string) bool {
	return slices.ContainsFunc(g.resetsIn(topic), func(r *reset) bool { return r.missedAt != 0 }) && g.c.isMissing(topic)
}

func (c *Core) isMissing(topic string) bool {
	if _, exists := c.topics.ByName(topic); exists {
		return false
	}
	_, existsWithoutID := slices.BinarySearch(c.topics.Names(), topic)
	return !existsWithoutID
}
