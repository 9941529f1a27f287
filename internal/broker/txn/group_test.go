package txn

import (
	"maps"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
	logproducer "klamm/internal/storage/producer"
)

// Each transactional id has a group with its name. A transaction commits its own number as the offset of input.
var (
	offsetsPartition = cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic}
	input            = cluster.TopicPartition{Topic: "input"}
)

// groupCoordinator is the real core of package group on the leader of offsetsPartition.
type groupCoordinator struct {
	p      *dataPartition
	core   *group.Core
	open   map[group.Token]func(cluster.ErrorCode)
	tokens group.Token
}

// loadGroups starts the coordinator when the followers have the whole log of a new leader.
func (p *dataPartition) loadGroups() {
	if p.TopicPartition != offsetsPartition || p.groups != nil || p.hw < len(p.batches) {
		return
	}
	g := &groupCoordinator{p: p, core: group.New(group.Config{}), open: map[group.Token]func(cluster.ErrorCode){}}
	p.groups = g
	for _, b := range p.batches {
		if b.txn == nil {
			g.step(group.TxnEnded{ProducerID: b.producer, Commit: b.commit})
			continue
		}
		parsed, _, err := record.NextBatch(b.raw)
		p.w.must(err)
		p.w.must(parsed.ForEach(0, func(r *record.Record) error {
			g.step(group.LoadRecord{Key: r.Key, Value: r.Value, Txn: &group.Producer{ID: b.producer, Epoch: parsed.ProducerEpoch}})
			return nil
		}))
	}
	g.step(group.Loaded{})
}

func (p *dataPartition) unloadGroups() {
	if g := p.groups; g != nil {
		p.groups = nil
		for _, token := range slices.Sorted(maps.Keys(g.open)) {
			g.open[token](cluster.NotCoordinator)
		}
	}
}

// guarded passes through the core from a commit to its append.
type guarded struct {
	guard logproducer.Guard
	txn   *transaction
}

func (p *dataPartition) commitOffset(r write, guard logproducer.Guard, done func(cluster.ErrorCode)) {
	g := p.groups
	if g == nil {
		done(cluster.CoordinatorLoadInProgress)
		return
	}
	if r.version >= 2 {
		r.conn = 0
	}
	g.tokens++
	g.open[g.tokens] = done
	g.step(group.Commit{Token: g.tokens, Group: r.txn.tid, Generation: -1, Txn: &group.Producer{ID: r.id, Epoch: r.epoch, Conn: r.conn, Guard: guarded{guard, r.txn}},
		Offsets: []group.CommitOffset{{TopicPartition: input, Offset: int64(r.txn.id), CommitTimestamp: -1, ExpireTimestamp: -1}}})
}

func (g *groupCoordinator) endTxn(m Marker) {
	e := group.TxnEnded{ProducerID: m.ProducerID, Commit: m.Commit}
	if m.Version >= 2 {
		e.NextEpoch = m.Epoch
	}
	g.step(e)
}

func (g *groupCoordinator) step(ev group.Event) {
	for _, e := range g.core.Step(group.Time(g.p.w.now), ev) {
		if g.p.groups != g {
			return // it has crashed
		}
		switch e := e.(type) {
		case group.Reply:
			done := g.open[e.Token]
			delete(g.open, e.Token)
			done(e.Value.(group.CommitResult).Errs[0])
		case group.Append:
			of := e.Txn.Guard.(guarded)
			raw := g.p.w.build(record.BuilderOptions{Transactional: true, ProducerID: e.Txn.ID, ProducerEpoch: e.Txn.Epoch}, e.Records[0].Key, e.Records[0].Value)
			g.p.append(batch{raw: raw, producer: e.Txn.ID, txn: of.txn}, commitlog.AppendOptions{Origin: record.Coordinator, Guard: of.guard},
				func(code cluster.ErrorCode) { g.step(group.Appended{Append: e.ID, Err: code}) })
		}
	}
}

// fetch returns the offset that a consumer of a group gets.
func (g *groupCoordinator) fetch(name string) group.FetchedOffset {
	effects := g.core.Step(group.Time(g.p.w.now), group.FetchOffsets{Group: name, Partitions: []cluster.TopicPartition{input}, RequireStable: true})
	return effects[0].(group.Reply).Value.(group.FetchOffsetsResult).Offsets[0]
}
