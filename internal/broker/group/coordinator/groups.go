package coordinator

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/classic"
	"klamm/internal/broker/group/consumer"
	"klamm/internal/broker/group/share"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/shard"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

// groups coordinates the groups of one partition for one term of leadership. It implements shard.Machine with a
// group.Core. The shard's goroutine owns the fields.
type groups struct {
	*shard.Shard
	c        *Coordinator
	core     *group.Core
	requests shard.Requests[group.Token]
	timers   *shard.Timers[group.Timer]
	codec    record.Codec
	reported group.Size
	client   string // of the request in work; "" for other events

	loaded       bool
	ended        []group.TxnEnded // markers that were appended during the load
	lastRecordMs int64            // timestamp of the last record that was loaded

	held                 []heldRequest // in the order of their arrival
	heldCommits          map[committer]bool
	loadedAt, releasedAt int64 // by clock.Nanos
}

func (c *Coordinator) newGroups(s *shard.Shard) *groups {
	core := group.New(c.coreConfig(), consumer.New(c.consumerConfig()), c.shareKind(), c.streamsKind(),
		classic.New(c.classicConfig()))
	g := &groups{Shard: s, c: c, core: core,
		codec: record.Codec(c.o.Config.Broker().OffsetsTopicCompressionCodec), heldCommits: map[committer]bool{}}
	g.core.SetRoom(g.hasRoom)
	g.core.SetReserve(g.reserve)
	g.core.SetCauses(causes{g})
	g.timers = shard.NewTimers(func(t group.Timer) bool { return g.core.Needs(t) })
	return g
}

func (c *Coordinator) coreConfig() group.Config {
	b := c.o.Config.Broker()
	return group.Config{OffsetMetadataMax: b.OffsetMetadataMaxBytes, OffsetsRetentionMs: b.OffsetsRetention.Milliseconds(),
		KeepsOverdue: b.KeepsOffsetsForRecords(), BatchBytesMax: c.batchBytesMax}
}

// offsetsRetention returns the arguments of group.Core.SetOffsetsRetention.
func (c *Coordinator) offsetsRetention() (ms int64, keepsOverdue bool) {
	b := c.o.Config.Broker()
	return b.OffsetsRetention.Milliseconds(), b.KeepsOffsetsForRecords()
}

// batchBytesMax returns the size of the largest batch that the log accepts.
func (c *Coordinator) batchBytesMax() int {
	cfg := c.o.Config.LogConfig(cluster.GroupOffsetsTopic)
	return min(cfg.MaxMessageBytes, cfg.SegmentBytes)
}

func (c *Coordinator) classicConfig() classic.Config {
	b := c.o.Config.Broker()
	return classic.Config{
		MinSessionTimeoutMs: b.GroupMinSessionTimeout.Milliseconds(), MaxSessionTimeoutMs: b.GroupMaxSessionTimeout.Milliseconds(),
		MaxSize: b.GroupMaxSize, InitialRebalanceMs: b.GroupInitialRebalanceDelay.Milliseconds(),
	}
}

// ask queues a request. It refuses the request at once if the shard has ended or the inbox is full.
func (s *groups) ask(client string, r group.Request, done func(any)) {
	s.Ask(client, func() {
		request := heldRequest{r, client, clock.Nanos(), done}
		if !s.hold(request) {
			s.serve(request)
		}
	}, func(code cluster.ErrorCode) { done(group.Refusal(r, code)) })
}

// serve passes a request to the core.
func (s *groups) serve(r heldRequest) {
	if _, isJoin := r.Request.(group.Join); isJoin {
		s.core.SetSizeLimit(s.sizeLimit())
	}
	if c, _ := r.Request.(group.Commit); c.Restored {
		r.Request = s.withinLogs(c)
	}
	s.client = r.client
	s.step(r.WithToken(s.requests.Add(r.done)))
	s.client = ""
}

// appended processes the result of an append.
func (s *groups) appended(id group.AppendID, code cluster.ErrorCode) {
	if code == cluster.KafkaStorageError {
		s.Log().Warn("cannot store committed offsets, reading the partition's groups again unless another broker takes over", "err", code)
		s.Abandon()
	}
	s.step(group.Appended{Append: id, Err: code})
}

// endTxn applies a marker that was just appended. During a load it waits for the end of the log. Otherwise it could end
// an earlier transaction of the producer, whose own marker is not read yet.
func (s *groups) endTxn(e group.TxnEnded) {
	if !s.loaded {
		s.ended = append(s.ended, e)
		return
	}
	s.step(e)
}

// RunTimers implements shard.Machine.
func (s *groups) RunTimers() time.Duration {
	s.releaseHeld()
	next := s.timers.Run(s.NowMs, func(t group.Timer) { s.step(group.TimerFired{Timer: t}) })
	if len(s.held) > 0 {
		return min(next, holdPoll)
	}
	return next
}

// Tick implements shard.Machine.
func (s *groups) Tick() { s.expire(group.ExpireOffsets{}) }

// expire runs a round of expiry with the present settings and clocks.
func (s *groups) expire(e group.ExpireOffsets) {
	s.core.SetOffsetsRetention(s.c.offsetsRetention())
	e.Behind = group.Time(s.BehindMs())
	s.step(e)
}

// Keys implements shard.Machine.
func (s *groups) Keys() iter.Seq[string] { return s.core.IDs() }

// Reelected implements shard.Machine. Groups do not use leader epochs.
func (s *groups) Reelected(cluster.LeaderEpoch) {}

// End implements shard.Machine.
func (s *groups) End() {
	s.step(group.Unload{})
	for _, r := range s.held {
		r.refuse(cluster.NotCoordinator)
	}
}

// step passes an event to the core and carries out the effects, in order.
func (s *groups) step(ev group.Event) {
	s.core.SetShift(group.Time(s.ShiftMs()))
	s.core.SetTopics(topics{s.c.o.Cache.Image()})
	effects := s.core.Step(group.Time(s.NowMs()), ev)
	s.report()
	for _, e := range effects {
		switch e := e.(type) {
		case group.Reply:
			s.requests.Reply(e.Token, e.Value)
		case group.StartTimer:
			s.timers.Start(e.Timer, int64(e.At))
		case group.Append:
			s.append(e)
		case group.OffsetsDropped:
			s.keepOffsets(e)
		case group.StateChange:
			s.note(e)
		case group.LeftWithoutProof:
			s.Log().Warn("a member has left its group before it followed a reset of its positions; if its application is "+
				"blocked, restart it", "group", e.Group, "member", e.MemberID, "client", e.ClientID, "host", e.ClientHost)
		case classic.MemberTooLarge:
			s.noteTooLarge(e)
		case share.InitializeState, share.DeleteState, share.DescribeState:
			s.callShareState(e)
		}
	}
}

// keepOffsets passes dropped offsets on, and tells the core when they are saved.
func (s *groups) keepOffsets(e group.OffsetsDropped) {
	saved := func() { s.Post(func() { s.step(group.OffsetsSaved{TopicID: e.TopicID}) }) }
	s.c.o.Recovery.KeepOffsets(s.TP().Partition, e.Offsets, saved)
}

// note logs and counts changes of groups. Groups that only store offsets are logged at the debug level.
func (s *groups) note(e group.StateChange) {
	level, hasEpochs := slog.LevelInfo, e.Type == group.Consumer || e.Type == group.Streams
	switch {
	case hasEpochs && e.To != group.Dead && e.Reason != "": // a new group epoch
		s.c.counters.rebalances.Add(1)
		if e.Type == group.Consumer {
			s.c.counters.consumerEpochs.Add(1)
		} else {
			s.c.counters.streamsEpochs.Add(1)
		}
	case hasEpochs && e.To != group.Stable && e.To != group.Dead:
		level = slog.LevelDebug
	case e.To == group.CompletingRebalance:
		s.c.counters.rebalances.Add(1)
		level = slog.LevelDebug
	case e.To == group.Dead && e.Generation == 0:
		level = slog.LevelDebug
	}
	s.Log().Log(context.Background(), level, "group state changed", "group", e.Group, "type", string(e.Type), "from", e.From.String(), "to", e.To.String(),
		"generation", e.Generation, "members", e.Members, "reason", e.Reason)
}

// append writes records as one batch, waits for all in-sync replicas and posts the result.
func (s *groups) append(a group.Append) {
	buf := batchBuffers.Get().(*[usualBatchBytes]byte)
	defer batchBuffers.Put(buf) // Replicas.Append does not keep the batch
	batch, err := s.batch(a, true, buf[:])
	if len(batch) > s.c.batchBytesMax() {
		batch, err = s.batch(a, false, buf[:]) // a commit that fits into Kafka's log must not fail
	}
	if err != nil {
		s.Log().Error("cannot build a batch of group records", "err", err)
		s.Post(func() { s.appended(a.ID, cluster.UnknownServerError) })
		return
	}
	part := replica.AppendPartition{TP: s.TP(), Records: batch}
	if a.Txn != nil {
		part.Guard, _ = a.Txn.Guard.(producer.Guard)
	}
	s.c.o.Replicas.Append(replica.AppendRequest{
		Acks: -1, Timeout: s.c.o.Config.Broker().OffsetCommitTimeout, Origin: record.Coordinator, InternalTopicsAllowed: true,
		Partitions: []replica.AppendPartition{part},
	}, func(results []replica.AppendResult) {
		s.c.counters.appends.Note(len(a.Records), results[0].Err)
		s.Post(func() { s.appended(a.ID, results[0].Err) })
	})
}

// The keys of the headers with the Note and the Resets of a record. Earlier releases only read the first.
const (
	noteHeader   = "klamm"
	resetsHeader = "klamm.resets"
)

// usualBatchBytes is enough for the offsets of several hundred partitions.
const usualBatchBytes = 64 << 10

var batchBuffers = sync.Pool{New: func() any { return new([usualBatchBytes]byte) }}

// batch builds the batch of an append, in buf if it fits.
func (s *groups) batch(a group.Append, withNotes bool, buf []byte) ([]byte, error) {
	o := record.BuilderOptions{Compression: record.Compression{Codec: s.codec}, Buffer: buf}
	if a.Txn != nil {
		o.Transactional, o.ProducerID, o.ProducerEpoch = true, a.Txn.ID, a.Txn.Epoch
	}
	b, size := record.NewBuilder(o), 0
	for _, r := range a.Records {
		const numbers = 16
		size += len(r.Key) + len(r.Value) + len(noteHeader) + len(r.Note) + len(r.Resets) + numbers
	}
	b.Grow(size)
	now := s.NowMs()
	for _, r := range a.Records {
		s.c.noteKey(r.Key)
		switch {
		case withNotes && r.Note != nil:
			b.Append(now, r.Key, r.Value, record.Header{Key: noteHeader, Value: r.Note})
		case withNotes && r.Resets != nil:
			b.Append(now, r.Key, r.Value, record.Header{Key: resetsHeader, Value: r.Resets})
		default:
			b.Append(now, r.Key, r.Value)
		}
	}
	return b.Build()
}
