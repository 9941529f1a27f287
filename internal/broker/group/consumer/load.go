package consumer

import (
	"bytes"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/codec"
	"klamm/internal/broker/group/epochs"
)

// Load implements group.Kind.
func (k *kind) Load(recordType int16, r group.LoadRecord) { k.loader.Load(recordType, r) }

func (k *kind) newLoader() *epochs.Loader[Group] {
	return &epochs.Loader[Group]{
		GroupTypes: []int16{epochType, assignmentType},
		NamedTypes: []int16{profileType, targetType, progressType, patternType},
		Find:       k.find,
		Create: func(id string) *Group {
			g := k.newGroup(id)
			g.install()
			return g
		},
		Read: func(value *codec.Reader, recordType int16, name string) func(*Group) {
			return reader{value}.value(recordType, name, k.Shift())
		},
		Tombstone: (*Group).loadTombstone,
	}
}

func (g *Group) loadTombstone(recordType int16, name string) {
	switch m := g.Members[name]; {
	case recordType == epochType:
		g.home.SetMembers(nil)
	case recordType == assignmentType:
		g.assignmentEpoch, g.assignedAt = 0, -1
	case recordType == patternType:
		delete(g.patterns, name)
	case m == nil:
	case recordType == profileType:
		delete(g.Members, name)
	case recordType == targetType:
		m.target = nil
	case recordType == progressType:
		m.progress = progress{}
	}
}

// loaded returns a member during a load, which it creates if needed.
func (g *Group) loaded(id string) *member {
	if g.Members[id] == nil {
		g.Members[id] = &member{id: id, unknown: true}
	}
	return g.Members[id]
}

// reader reads the value of a record.
type reader struct{ *codec.Reader }

// value reads a value, and returns the function that applies it.
func (r reader) value(recordType int16, name string, shift group.Time) func(*Group) {
	switch recordType {
	case epochType:
		epoch, hash := r.Int32(), r.Tag().Int64()
		return func(g *Group) { g.epoch, g.epochHash = epoch, hash }
	case assignmentType:
		epoch, at := r.Assignment(shift)
		return func(g *Group) { g.assignmentEpoch, g.assignedAt = epoch, at }
	case profileType:
		p := r.profile()
		return func(g *Group) { m := g.loaded(name); m.profile, m.unknown = p, false }
	case targetType:
		target := partitionsOf(r.partitions(0))
		return func(g *Group) { g.loaded(name).target = target }
	case progressType:
		p := progress{epoch: r.Int32(), previousEpoch: r.Int32(), state: memberState(r.Int8())}
		p.assigned, p.revoking = r.partitions(max(p.epoch, 0)), r.partitions(max(p.epoch, 0))
		return func(g *Group) { g.loaded(name).progress = p }
	}
	topics := r.names()
	return func(g *Group) { g.patterns[name] = &pattern{topics: topics, stored: true} }
}

func (r reader) names() []string { return sortNames(r.Strings()) }

func (r reader) profile() profile {
	p := profile{instance: r.Optional(), rack: r.Optional(), clientID: r.CompactString(), clientHost: r.CompactString(),
		names: r.names(), regex: r.Optional(), rebalanceTimeoutMs: r.Int32(), assignor: r.Optional()}
	if classic := r.Tag(); classic.Int8() > 0 {
		p.sessionTimeoutMs = classic.Int32()
		for n := min(classic.CompactArrayLen(), protocolsMax); n > 0 && classic.Ok(); n-- {
			p.protocols = append(p.protocols, group.Protocol{Name: classic.CompactString(), Metadata: bytes.Clone(classic.CompactBytes())})
			classic.Tag()
		}
	}
	return p
}

// protocolsMax is the number of protocols that a classic member can join with.
const protocolsMax = 100

// partitions returns a sorted set. epoch is for records of Kafka before 4.3, which have none for each partition.
func (r reader) partitions(epoch int32) (all []held) {
	for topics := r.CompactArrayLen(); topics > 0 && r.Ok(); topics-- {
		h, first := held{since: epoch}, len(all)
		h.Topic = r.Uuid()
		for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
			h.Index = r.Int32()
			all = append(all, h)
		}
		if since := r.Tag(); int(since.CompactArrayLen()) == len(all)-first {
			for i := range all[first:] {
				all[first+i].since = since.Int32()
			}
		}
	}
	return sortHeld(all)
}

// sortHeld returns partitions as a sorted set. It reuses their memory.
func sortHeld(all []held) []held {
	slices.SortFunc(all, func(a, b held) int { return a.Compare(b.Partition) })
	return slices.CompactFunc(all, func(a, b held) bool { return a.Partition == b.Partition })
}

// Loaded implements group.Membership. Each member has a whole session to send a heartbeat.
func (g *Group) Loaded() {
	members, stored := g.Sorted(), g.patterns
	g.reset()
	g.epoch = max(g.epoch, g.assignmentEpoch)
	for _, m := range members {
		if m.unknown { // compaction has removed its profile before its other records
			g.home.Write(g.memberTombstones(m.id)...)
			continue
		}
		if m.epoch > g.assignmentEpoch { // a record is missing; the next assignment must be later than all
			g.epoch = max(g.epoch, m.epoch+1)
		}
		if !m.isClassic() || m.state != unreleased { // otherwise it may be a new member that owes its proof
			m.resets.Proof = group.ProofAtLoad
		}
		m.mayHaveMore = !m.isClassic() && m.state == unreleased
		g.add(m)
		p, _ := g.patternFor(m.regex)
		var matched []string
		if p != nil {
			if was := stored[m.regex]; was != nil {
				p.topics, p.stored = was.topics, true
			}
			matched = p.topics
		}
		g.acquirePattern(p)
		g.subscribe(m, matched)
		if g.keepAlive(m); m.state == unrevoked {
			g.setDue(m)
		}
	}
	for _, text := range sortedKeys(stored) {
		if g.patterns[text] == nil {
			g.home.Write(group.Record{Key: g.key(patternType, text)})
		}
	}
	g.reported = g.state()
}
