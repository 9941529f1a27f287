package streams

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/codec"
	"klamm/internal/broker/group/epochs"
)

// Load implements group.Kind.
func (k *kind) Load(recordType int16, r group.LoadRecord) { k.loader.Load(recordType, r) }

func (k *kind) newLoader() *epochs.Loader[Group] {
	return &epochs.Loader[Group]{
		GroupTypes: []int16{epochType, assignmentType, topologyType},
		NamedTypes: []int16{profileType, targetType, progressType},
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
		g.assignmentEpoch, g.assignedAt = group.InitialEpoch, -1
	case recordType == topologyType:
		g.topology = nil
	case m == nil:
	case recordType == profileType:
		delete(g.Members, name)
	case recordType == targetType:
		m.target = nil
	case recordType == progressType:
		m.progress = progress{state: stable}
	}
}

// loaded returns a member during a load, which it creates if needed.
func (g *Group) loaded(id string) *member {
	if g.Members[id] == nil {
		g.Members[id] = &member{id: id, progress: progress{state: stable}, unknown: true}
	}
	return g.Members[id]
}

// reader reads the value of a record.
type reader struct{ *codec.Reader }

// value reads a value, and returns the function that applies it.
func (r reader) value(recordType int16, name string, shift group.Time) func(*Group) {
	switch recordType {
	case epochType:
		epoch, b := r.Int32(), r.basis()
		return func(g *Group) { g.epoch, g.basis = epoch, b }
	case assignmentType:
		epoch, at := r.Assignment(shift)
		return func(g *Group) { g.assignmentEpoch, g.assignedAt = epoch, at }
	case profileType:
		p := r.profile()
		return func(g *Group) { m := g.loaded(name); m.profile, m.unknown = p, false }
	case targetType:
		target := r.tasks(0)
		return func(g *Group) { g.loaded(name).target = target }
	case progressType:
		p := progress{epoch: r.Int32(), previousEpoch: r.Int32(), state: memberState(r.Int8())}
		p.assigned, p.revoking = r.tasks(max(p.epoch, 0)), r.tasks(max(p.epoch, 0))
		return func(g *Group) { g.loaded(name).progress = p }
	}
	t := Topology{Epoch: r.Int32(), Subtopologies: codec.Array(r.Reader, r.subtopology)}
	return func(g *Group) {
		g.topology = nil
		if t.check() == nil {
			g.topology = newTopology(t)
		}
	}
}

func (r reader) basis() basis {
	b := basis{hash: r.Int64(), validated: notValidated}
	for tag, field := range r.Tags() {
		switch tag {
		case 0:
			b.validated = field.Int32()
		case 1:
			for _, kv := range (reader{field}).keyValues() {
				switch kv.Key {
				case standbysKey:
					b.standbys = kv.Value
				case tagsKey:
					b.tags = kv.Value
				}
			}
		}
	}
	return b
}

func (r reader) keyValues() []KeyValue {
	return codec.Array(r.Reader, func() KeyValue {
		defer r.Tag()
		return KeyValue{r.CompactString(), r.CompactString()}
	})
}

func (r reader) profile() profile {
	p := profile{instance: r.Optional(), rack: r.Optional(), clientID: r.CompactString(), clientHost: r.CompactString(),
		rebalanceTimeoutMs: r.Int32(), topologyEpoch: r.Int32(), process: r.CompactString()}
	if r.Int8() > 0 {
		p.endpoint = &Endpoint{r.CompactString(), r.Uint16()}
		r.Tag()
	}
	p.tags = r.keyValues()
	slices.SortFunc(p.tags, KeyValue.compare)
	return p
}

// tasks reads one list for each role. epoch is for records of Kafka 4.1, which have none for each active task.
func (r reader) tasks(epoch int32) (all []held) {
	for role := range roles {
		for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
			id, partitions, field := r.CompactString(), codec.Array(r.Reader, r.Int32), r.Tag()
			since := codec.Array(field, field.Int32)
			for i, p := range partitions {
				h := held{Task: Task{id, p}, role: role}
				if role == Active && len(since) == len(partitions) {
					h.since = since[i]
				} else if role == Active {
					h.since = epoch
				}
				all = append(all, h)
			}
		}
	}
	return sortHeld(all)
}

func (r reader) subtopology() Subtopology {
	defer r.Tag()
	return Subtopology{ID: r.CompactString(), Sources: r.Strings(), Patterns: r.Strings(),
		Changelogs: codec.Array(r.Reader, r.topic), RepartitionSinks: r.Strings(),
		RepartitionSources: codec.Array(r.Reader, r.topic), Copartitions: codec.Array(r.Reader, r.copartition)}
}

func (r reader) topic() InternalTopic {
	defer r.Tag()
	return InternalTopic{r.CompactString(), r.Int32(), r.Int16(), r.keyValues()}
}

func (r reader) copartition() Copartition {
	defer r.Tag()
	return Copartition{codec.Array(r.Reader, r.Int16), codec.Array(r.Reader, r.Int16), codec.Array(r.Reader, r.Int16)}
}

// Loaded implements group.Membership. Each member has a whole session to send a heartbeat.
func (g *Group) Loaded() {
	members, hasTopology := g.Sorted(), g.topology != nil
	g.reset()
	g.epoch = max(g.epoch, g.assignmentEpoch)
	if !hasTopology { // the members bring it when they join again
		g.topology = newTopology(Topology{})
	}
	for _, m := range members {
		if m.unknown || !hasTopology { // compaction may have removed a profile before the member's other records
			g.home.Write(g.memberTombstones(m.id)...)
			continue
		}
		if m.epoch > g.assignmentEpoch { // a record is missing; the next assignment must be later than all
			g.epoch = max(g.epoch, m.epoch+1)
		}
		m.proof = group.ProofAtLoad
		m.mayHaveMore = m.state == unreleased
		g.add(m)
		g.mostTasks += len(m.target)
		g.moveEndpoint(m)
		g.keepAlive(m)
		if m.state == unrevoked {
			g.SetDue(m, m.rebalanceTimeoutMs)
		}
	}
	g.reported, g.isForgotten = g.state(), len(g.Members) > 0
}
