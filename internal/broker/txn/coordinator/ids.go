package coordinator

import (
	"context"
	"iter"
	"log/slog"
	"sync/atomic"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/shard"
	"klamm/internal/broker/txn"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// ids coordinates the transactional ids of one partition for one term of leadership. It implements shard.Machine with a
// txn.Core. The shard's goroutine owns the fields.
type ids struct {
	*shard.Shard
	c          *Coordinator
	core       *txn.Core
	epoch      cluster.LeaderEpoch
	requests   shard.Requests[txn.Token]
	timers     *shard.Timers[txn.Timer]
	nextLoaded int64  // the offset after the last record that was loaded
	reported   int    // the size of the core
	client     string // of the request in work; "" for other events

	commitMarkers atomic.Int64 // counts those that were sent; any goroutine may read it
}

func (c *Coordinator) newIDs(s *shard.Shard) *ids {
	b := c.o.Config.Broker()
	i := &ids{Shard: s, c: c, epoch: s.FirstEpoch(), core: txn.New(txn.Config{
		MaxTimeoutMs: b.TransactionMaxTimeout.Milliseconds(), ExpirationMs: b.TransactionalIDExpiration.Milliseconds(), Version: c.currentVersion(),
		SharedWithKafka: c.o.SharedWithKafka, MaxIDs: b.TransactionalIDsMax, CommitVisible: b.TransactionCommitVisible,
		NoTopicIDs: !b.InterBrokerProtocol.TopicIDs(),
	})}
	i.core.SetRoom(func(continues bool) bool { return c.o.State.Admits(i.client, budget.TransactionalIDs, continues) })
	i.timers = shard.NewTimers(func(t txn.Timer) bool { return i.core.Needs(t) })
	return i
}

// ask queues a request. It refuses the request at once if the shard has ended or the inbox is full.
func (s *ids) ask(client string, r txn.Request, done func(any)) {
	s.Ask(client, func() {
		if end, ends := r.(txn.End); ends && end.Commit {
			end.Replaced = s.core.HasReplacedTopic(end.ID, s.c.o.Cache.Image().TopicID)
			r = end
		}
		s.client = client
		s.step(r.WithToken(s.requests.Add(done)))
		s.client = ""
	}, func(code cluster.ErrorCode) { done(txn.Refusal(r, code)) })
}

// post queues an event. It has no effect after the shard has ended.
func (s *ids) post(ev txn.Event) { s.Post(func() { s.step(ev) }) }

// Reset implements shard.Machine.
func (s *ids) Reset() { s.core, s.nextLoaded = s.core.Again(), 0 }

// Load implements shard.Machine. The core keeps no bytes of a record.
func (s *ids) Load(b record.Batch, from int64) error {
	if b.IsControl() {
		return nil
	}
	return b.ForEach(0, func(r *record.Record) error {
		if r.Offset > s.nextLoaded {
			s.step(txn.LoadGap{})
		}
		if r.Offset >= from {
			s.step(txn.LoadRecord{Key: r.Key, Value: r.Value})
			s.nextLoaded = r.Offset + 1
		}
		return nil
	})
}

// FinishLoad implements shard.Machine. The core refuses requests until the followers have all records. FinishLoad does
// not wait for that, because it may take for ever, and only a few partitions are loaded at a time.
func (s *ids) FinishLoad(context.Context, func(func()) error) error {
	s.c.o.Replicas.AwaitCommit(s.TP(), func(outcome replica.CommitOutcome) {
		if outcome != replica.Committed {
			s.Abandon()
			return
		}
		s.Post(func() { s.step(txn.Loaded{Epoch: s.epoch, InDoubt: s.hasLostEnd()}) })
	})
	return nil
}

// RunTimers implements shard.Machine.
func (s *ids) RunTimers() time.Duration {
	if s.followDoubt() {
		return doubtPoll
	}
	return s.timers.Run(s.NowMs, func(t txn.Timer) { s.step(txn.TimerFired{Timer: t}) })
}

// Tick implements shard.Machine.
func (s *ids) Tick() {
	s.core.SetExpiration(s.c.o.Config.Broker().TransactionalIDExpiration.Milliseconds())
	s.step(txn.Expire{Behind: txn.Time(s.BehindMs())})
}

// Keys implements shard.Machine.
func (s *ids) Keys() iter.Seq[string] { return s.core.IDs() }

// Reelected implements shard.Machine.
func (s *ids) Reelected(epoch cluster.LeaderEpoch) {
	s.epoch = epoch
	s.step(txn.Reelected{Epoch: epoch})
}

// End implements shard.Machine.
func (s *ids) End() {
	s.step(txn.Unload{})
}

// step passes an event to the core and carries out the effects, in order.
func (s *ids) step(ev txn.Event) {
	var markers []txn.Marker // sent together, so that each leader gets one request for a transaction
	s.core.SetShift(txn.Time(s.ShiftMs()))
	effects := s.core.Step(txn.Time(s.NowMs()), ev)
	s.c.o.State.Change(s.client, budget.TransactionalIDs, int64(s.core.Size()-s.reported))
	s.reported = s.core.Size()
	for _, e := range effects {
		switch e := e.(type) {
		case txn.Reply:
			s.requests.Reply(e.Token, e.Value)
		case txn.StartTimer:
			s.timers.Start(e.Timer, int64(e.At))
		case txn.Append:
			s.append(e)
		case txn.TakeProducerID:
			s.c.o.ProducerIDs.Next(func(id int64, code cluster.ErrorCode) {
				s.post(txn.ProducerIDTaken{ID: e.ID, ProducerID: id, Err: code})
			})
		case txn.SendMarker:
			markers = append(markers, e.Marker)
			if e.Marker.Commit {
				s.commitMarkers.Add(1)
			}
		case txn.AskTopic:
			s.askTopic(e.Marker, e.Partitions)
		case txn.AskCreations:
			s.askCreations(e)
		case txn.AskProducer:
			s.askProducer(e.Marker)
		case txn.StateChange:
			s.note(e)
		case txn.Problem:
			s.logProblem(e)
		}
	}
	if len(markers) > 0 {
		s.c.markers.send(s, markers)
	}
}

// append writes state records as one batch. If the outcome is unknown, the term ends, and the next coordinator reads it
// from the log.
func (s *ids) append(a txn.Append) {
	b := record.NewBuilder(record.BuilderOptions{})
	for _, r := range a.Records {
		b.Append(s.NowMs(), r.Key, r.Value)
	}
	batch, err := b.Build()
	if err != nil {
		s.Log().Error("cannot build a batch of transaction state records", "err", err)
		s.post(txn.Appended{Append: a.ID, Err: cluster.UnknownServerError})
		return
	}
	s.c.o.Replicas.Commit(s.TP(), batch, func(outcome replica.CommitOutcome, code cluster.ErrorCode) {
		s.c.counters.appends.Note(len(a.Records), code)
		if outcome == replica.LeadershipEnded {
			s.Log().Info("reading the partition's transactions again, unless another broker takes over: it is unknown whether the last records are replicated", "err", code)
			s.Abandon()
			return
		}
		s.post(txn.Appended{Append: a.ID, Err: code})
	})
}

// storeTimeout limits a request to the metadata store.
const storeTimeout = 10 * time.Second

// askTopic asks the metadata store whether a marker's topic still exists. The metadata is not sufficient, because a
// broker may become coordinator before it knows all topics.
func (s *ids) askTopic(m txn.Marker, partitions []cluster.TopicPartition) {
	s.c.tasks.start(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		answer, err := s.topicState(ctx, m, partitions)
		if err != nil {
			answer = txn.TopicAnswer{Marker: m}
			s.Log().Warn("cannot end a transaction in a topic that may be deleted, retrying",
				"transactional_id", m.ID, "data_topic", m.Partition.Topic, "err", err)
		}
		s.post(answer)
	})
}

// topicState reads the state of a marker's topic. It saves the marker if the topic is deleted and can be restored.
func (s *ids) topicState(ctx context.Context, m txn.Marker, partitions []cluster.TopicPartition) (a txn.TopicAnswer, err error) {
	topic, id := m.Partition.Topic, m.Partition.TopicID
	a.Marker = m
	if a.Gone, err = s.c.o.Topics.IsGone(ctx, topic, id); err != nil {
		return a, err
	}
	if id.IsZero() || a.Gone && (s.c.o.SharedWithKafka || !s.c.o.Config.Broker().TransactionPartitionVerification) {
		present, err := s.c.o.Topics.Creations(ctx, []string{topic})
		if err != nil {
			return a, err
		}
		a.Present = present[topic]
	}
	if !a.Gone || id.IsZero() {
		return a, nil
	}
	if a.ReplicasLeft, err = s.c.o.Topics.HasReplicas(ctx, topic, id); err != nil {
		return a, err
	}
	kept := coord.TrashedMarker{ProducerID: m.ProducerID, Epoch: m.Epoch, Commit: m.Commit, RaisesEpoch: m.Version >= 2}
	for _, tp := range partitions {
		kept.Partitions = append(kept.Partitions, tp.Partition)
	}
	a.Gone, err = s.c.o.Recovery.KeepMarker(ctx, topic, id, kept, s.TP(), cluster.LeaderEpoch(m.CoordinatorEpoch))
	return a, err
}

// askCreations asks for the present topics with the names of a transaction's topics.
func (s *ids) askCreations(q txn.AskCreations) {
	s.c.tasks.start(func(ctx context.Context) {
		topics, err := s.c.presentTopics(ctx, q)
		if err != nil {
			s.Log().Warn("cannot check the topics of an open transaction, which waits until the metadata store answers",
				"transactional_id", q.ID, "err", err)
		}
		s.post(txn.CreationsAnswer{ID: q.ID, Token: q.Token, Topics: topics, Failed: err != nil})
	})
}

// note logs and counts changes of transactional ids.
func (s *ids) note(e txn.StateChange) {
	s.c.counters.changed(e)
	level := slog.LevelDebug
	if e.Reason != "" && e.Reason != "expired" {
		level = slog.LevelInfo
	}
	s.Log().Log(context.Background(), level, "transaction state changed", "transactional_id", e.ID, "from", e.From.String(), "to", e.To.String(),
		"producer_id", e.ProducerID, "producer_epoch", e.Epoch, "reason", e.Reason)
}

func (s *ids) logProblem(p txn.Problem) {
	args := []any{"transactional_id", p.ID, "err", p.Err}
	if p.Partition.Topic != "" {
		args = append(args, "data_partition", p.Partition.String())
	}
	s.Log().Error("transaction problem: "+p.Reason, args...)
}
