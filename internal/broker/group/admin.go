package group

import (
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// describe describes a group that the classic kind does not have.
func (c *Core) describe(id string) Description {
	if g := c.groups[id]; g != nil && g.members == nil {
		return Description{Group: id, State: Empty.String()}
	}
	return Description{Group: id, State: Dead.String(), OtherKind: c.groups[id] != nil}
}

// States returns all states.
func States() (all []State) {
	for s := range stateCount {
		all = append(all, s)
	}
	return all
}

func (c *Core) list(states []string) ListResult {
	var r ListResult
	var wanted [stateCount]bool
	for state := range wanted {
		isSame := func(s string) bool { return strings.EqualFold(s, State(state).String()) }
		wanted[state] = len(states) == 0 || slices.ContainsFunc(states, isSame)
	}
	for _, id := range sortedKeys(c.groups) {
		if s := c.groups[id].Status(); wanted[s.State] {
			r.Groups = append(r.Groups, Overview{id, s.ProtocolType, s.State.String(), s.Type, s.Epoch, s.Members,
				c.groups[id].sinceOwnCommit(c.now, s.Members)})
		}
	}
	return r
}

func (c *Core) handleDeleteGroup(e DeleteGroup) {
	if g := c.groups[e.Group]; g != nil {
		g.Delete(e.Token)
		return
	}
	c.reply(e.Token, ErrorResult{cluster.GroupIDNotFound})
}

// Delete carries out a DeleteGroup. It removes an empty group at once, and responds when its tombstones are written.
func (g *Group) Delete(t Token) {
	c := g.c
	if g.Status().State != Empty {
		c.reply(t, ErrorResult{cluster.NonEmptyGroup})
		return
	}
	c.forgetResets(g.id)
	var records []Record
	for _, tp := range g.partitions() {
		records = append(records, offsetTombstone(g.id, tp))
	}
	records = append(records, g.end("deleted by request")...)
	answer := func(code cluster.ErrorCode) { c.reply(t, ErrorResult{code}) }
	if len(records) == 0 {
		c.whenStored(g.id, answer)
		return
	}
	c.appendTombstones(records, func(code cluster.ErrorCode) {
		if code != cluster.None {
			answer(deletionAppendError(code))
			return
		}
		c.whenStored(g.id, answer)
	})
}

func (c *Core) handleDeleteOffsets(e DeleteOffsets) {
	g := c.groups[e.Group]
	switch {
	case g == nil || g.Status().Type == Share:
		c.reply(e.Token, DeleteOffsetsResult{Err: cluster.GroupIDNotFound})
		return
	case g.Status().State != Empty && !g.Status().knowsTopics():
		c.reply(e.Token, DeleteOffsetsResult{Err: cluster.NonEmptyGroup})
		return
	}
	errs := make([]cluster.ErrorCode, len(e.Partitions))
	var records []Record
	for i, tp := range e.Partitions {
		if g.Status().State != Empty && g.members.Reads(tp.Topic) {
			errs[i] = cluster.GroupSubscribedToTopic
			continue
		}
		if g.forget(tp, c.nextAppend) {
			records = append(records, offsetTombstone(e.Group, tp))
		}
	}
	records = append(records, c.maybeEnd(g)...)
	if len(records) == 0 {
		c.reply(e.Token, DeleteOffsetsResult{Errs: errs})
		return
	}
	c.appendTombstones(records, func(code cluster.ErrorCode) {
		r := DeleteOffsetsResult{Errs: errs}
		if code != cluster.None {
			r = DeleteOffsetsResult{Err: deletionAppendError(code)}
		}
		c.reply(e.Token, r)
	})
}
