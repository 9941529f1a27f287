package txn

import (
	"fmt"
	"log/slog"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/config/configtest"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// dataPartition is a replicated partition. Its leader has a real log, which decides about every batch and marker.
type dataPartition struct {
	Partition
	w       *world
	log     *commitlog.Log
	epoch   cluster.LeaderEpoch
	batches []batch // by offset
	hw      int
	waiting []acknowledgement
	groups  *groupCoordinator // only for __consumer_offsets

	// The checker derives these from the batches below the high watermark.
	open      map[int64][]int // offsets by producer id
	committed []int
}

// batch is a batch of one record, or a marker.
type batch struct {
	raw      []byte
	producer int64
	txn      *transaction // nil for a marker
	commit   bool
}

// acknowledgement is a request that waits for the followers.
type acknowledgement struct {
	offset int
	done   func(cluster.ErrorCode)
}

func (p *dataPartition) String() string { return fmt.Sprintf("%v#%d", p.TopicPartition, p.TopicID[0]) }

var logConfig = configtest.LogConfig()

// newLog returns an empty log in memory.
func (w *world) newLog(id cluster.TopicID) *commitlog.Log {
	var err error
	if w.logs == nil {
		w.logs, err = commitlog.Open(w.t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "logs", FS: vfs.NewMem()}}, ClusterID: "c",
			LogConfig: func(string) *config.LogConfig { return logConfig }, Log: slog.New(slog.DiscardHandler)})
		w.must(err)
	}
	w.lastLog++
	log, err := w.logs.GetOrCreate(cluster.TopicPartition{Topic: "replica", Partition: w.lastLog}, id, true)
	w.must(err)
	return log
}

// partition returns the partition that its leader has under this name, or nil.
func (w *world) partition(tp cluster.TopicPartition) *dataPartition {
	key := w.topics.atLeaders.resolve(tp)
	if key.TopicID.IsZero() {
		return nil
	}
	if i := slices.IndexFunc(w.partitions, func(p *dataPartition) bool { return p.Partition == key }); i >= 0 {
		return w.partitions[i]
	}
	p := &dataPartition{w: w, Partition: key, log: w.newLog(key.TopicID), open: map[int64][]int{}}
	p.loadGroups()
	w.partitions = append(w.partitions, p)
	return p
}

// append writes a batch and calls done when the followers have it, or the leader has changed.
func (p *dataPartition) append(b batch, o commitlog.AppendOptions, done func(cluster.ErrorCode)) {
	kind := "batch"
	if b.txn == nil {
		kind = "marker"
	}
	if p.crashes("before it appends a " + kind) {
		done(cluster.NotLeaderOrFollower)
		return
	}
	o.LeaderEpoch = p.epoch
	info, err := p.log.AppendAsLeader(slices.Clone(b.raw), o)
	if err != nil {
		p.w.note("%v refuses a %s: %v", p, kind, err)
		done(commitlog.Code(err))
		return
	}
	if !info.Duplicate {
		p.w.note("%v appends a %s of %d at %d: %v", p, kind, b.producer, info.LastOffset, b.txn)
		b.raw, _ = p.read(info.LastOffset, commitlog.LogEnd)
		p.batches = append(p.batches, b)
	}
	p.waiting = append(p.waiting, acknowledgement{int(info.LastOffset), func(code cluster.ErrorCode) {
		if code == cluster.None && p.crashes("after it replicated a "+kind) {
			code = cluster.NotLeaderOrFollower
		}
		done(code)
	}})
	p.crashes("after it appended a " + kind)
}

func (p *dataPartition) read(from int64, isolation commitlog.Isolation) ([]byte, []commitlog.AbortedTxn) {
	r, err := p.log.Read(from, commitlog.ReadOptions{MaxBytes: 1 << 20, Isolation: isolation})
	p.w.must(err)
	defer r.Records.Release()
	data := make([]byte, r.Records.Len())
	_, err = r.Records.ReadInto(data)
	p.w.must(err)
	return data, r.Aborted
}

// replicate moves the high watermark.
func (p *dataPartition) replicate(all bool) {
	for end := p.w.progress(p.hw, len(p.batches), all); p.hw < end; p.hw++ {
		p.observe(p.hw)
	}
	p.log.MaybeIncrementHighWatermark(int64(p.hw))
	p.loadGroups()
	for len(p.waiting) > 0 && p.waiting[0].offset < p.hw {
		first := p.waiting[0]
		p.waiting = p.waiting[1:]
		first.done(cluster.None)
	}
}

// crashes is a crash point of the leader. The next one has all batches, or lacks the last one.
func (p *dataPartition) crashes(when string) bool {
	role := "leader"
	if p.TopicPartition == offsetsPartition {
		role = "group coordinator"
	}
	switch {
	case p.w.happens(role, "dies", when):
		p.elect(len(p.batches))
	case p.hw < len(p.batches) && p.w.happens(role, "dies with its last batch", when):
		p.elect(len(p.batches) - 1)
	default:
		return false
	}
	return true
}

// elect makes a follower with n batches the leader. It had copied all batches, and truncated the others.
func (p *dataPartition) elect(n int) {
	p.w.note("%v gets a leader with %d of %d batches", p, n, len(p.batches))
	p.log = p.w.newLog(p.TopicID)
	for _, b := range p.batches {
		_, err := p.log.AppendAsFollower(b.raw)
		p.w.must(err)
	}
	_, err := p.log.TruncateTo(int64(n))
	p.w.must(err)
	p.log.MaybeIncrementHighWatermark(int64(p.hw))
	p.batches = p.batches[:n]
	p.epoch++
	p.unloadGroups()
	waiting := p.waiting
	p.waiting = nil
	for _, a := range waiting {
		a.done(cluster.NotLeaderOrFollower)
	}
}

// write is a Produce or TxnOffsetCommit request.
type write struct {
	txn      *transaction
	id       int64
	epoch    int16
	sequence int32
	version  int16
	conn     uint64
}

// connect returns a function that delivers a request to the present leader. p is nil for an unknown partition.
func (p *dataPartition) connect(r write) func(conn uint64, answer func(any)) {
	if p == nil {
		return func(_ uint64, answer func(any)) { answer(cluster.UnknownTopicOrPartition) }
	}
	epoch := p.epoch
	return func(conn uint64, answer func(any)) {
		if r.conn = conn; epoch != p.epoch {
			answer(cluster.NotLeaderOrFollower)
			return
		}
		p.write(r, func(code cluster.ErrorCode) { answer(code) })
	}
}

// write serves a request. For the first batch of a transaction, the coordinator must confirm the partition.
func (p *dataPartition) write(r write, done func(cluster.ErrorCode)) {
	guard, needed := p.log.GuardTxn(r.txn.tid, r.id, r.epoch, r.sequence, int64(p.w.now))
	epoch := p.epoch
	verified := func(code cluster.ErrorCode) {
		switch {
		case epoch != p.epoch, p != p.w.partition(p.TopicPartition):
			done(cluster.NotLeaderOrFollower)
		case code != cluster.None:
			done(code)
		case p.TopicPartition == offsetsPartition:
			p.commitOffset(r, guard, done)
		default:
			raw := p.w.build(record.BuilderOptions{Idempotent: true, Transactional: true, ProducerID: r.id, ProducerEpoch: r.epoch, BaseSequence: r.sequence}, nil, nil)
			p.append(batch{raw: raw, producer: r.id, txn: r.txn}, commitlog.AppendOptions{Guard: guard}, done)
		}
	}
	if !needed {
		verified(cluster.None)
		return
	}
	p.verify(r, func(code cluster.ErrorCode) {
		p.w.send(p.w.often(12, "network", "delays a verification"), func() { verified(code) })
	})
	p.crashes("after it asked for verification")
}

func (p *dataPartition) verify(r write, done func(cluster.ErrorCode)) {
	w := p.w
	w.send(false, func() {
		parts := []Partition{p.Partition}
		if w.kafkaLeads {
			parts[0] = w.named(w.topics.atCoordinator.resolve(p.TopicPartition))
		}
		if r.version >= 2 {
			w.leader().ask(AddPartitions{ID: r.txn.tid, ProducerID: r.id, Epoch: r.epoch, Partitions: parts, Version: 2}, func(v any) { done(v.(ErrorResult).Err) })
			return
		}
		w.leader().ask(Verify{ID: r.txn.tid, ProducerID: r.id, Epoch: r.epoch, Partitions: parts}, func(v any) {
			result := v.(VerifyResult)
			if result.Err == cluster.None {
				result.Err = result.Errs[0]
			}
			done(result.Err)
		})
	})
}

func (w *world) build(o record.BuilderOptions, key, value []byte) []byte {
	b := record.NewBuilder(o)
	b.Append(w.logs.Millis(), key, value)
	raw, err := b.Build()
	w.must(err)
	return raw
}

// sendMarker delivers a marker and the response. A broken connection loses either of them. A proxy can deliver the
// marker after that, at any time, or deliver it twice.
func (w *world) sendMarker(t *term, m Marker) {
	answer := func(code cluster.ErrorCode) { w.send(false, func() { t.step(MarkerDone{m, code}) }) }
	known := w.topics.atCoordinator.resolve(m.Partition.TopicPartition)
	r := w.markerRequest(t, m, known)
	deliverLate := func() { w.send(true, func() { w.writeMarker(t, r, func(cluster.ErrorCode) {}) }) }
	switch {
	case known.TopicID.IsZero(), !m.Partition.TopicID.IsZero() && known != m.Partition:
		answer(cluster.UnknownTopicOrPartition)
	case w.often(8, "network", "loses a marker"):
		answer(cluster.NetworkException)
		deliverLate()
	case w.happens("network", "delays a marker", "while its leader is replaced"):
		answer(cluster.NetworkException)
		deliverLate()
		w.send(false, func() {
			if p := w.partition(m.Partition.TopicPartition); p != nil {
				p.elect(len(p.batches))
			}
		})
	case w.often(16, "network", "delivers a marker twice"):
		deliverLate()
		fallthrough
	default:
		w.send(t.over, func() { // a deposed coordinator may be frozen
			r := r
			if w.kafkaLeads && !t.over {
				// Late markers keep their id and stamp. Kafka's leaders have no defence against them, as documented.
				r.topicID = cluster.TopicID{}
			}
			w.writeMarker(t, r, func(code cluster.ErrorCode) {
				if w.often(8, "network", "loses the answer to a marker") {
					code = cluster.NetworkException
				}
				answer(code)
			})
		})
	}
}

// markerRequest is a marker on its way to a leader.
type markerRequest struct {
	Marker
	topicID cluster.TopicID
	stamp   cluster.MarkerStamp
}

// markerRequest addresses a marker to the partition in the coordinator's metadata.
func (w *world) markerRequest(t *term, m Marker, known Partition) markerRequest {
	if m.Version >= 2 {
		return markerRequest{Marker: m, topicID: m.Partition.TopicID}
	}
	w.stamps++
	stamp := cluster.MarkerStamp{Term: cluster.LeaderEpoch(t.epoch), Number: w.stamps}
	if i := slices.IndexFunc(w.partitions, func(p *dataPartition) bool { return p.Partition == known }); i >= 0 {
		stamp.LeaderEpoch = w.partitions[i].epoch
	}
	return markerRequest{m, known.TopicID, stamp}
}

func (w *world) writeMarker(t *term, r markerRequest, done func(cluster.ErrorCode)) {
	m := r.Marker
	p := w.partition(m.Partition.TopicPartition)
	// The state records of Kafka have no topic ids. The marker of a deposed coordinator could then end another
	// transaction in a topic that was created again since; nothing in the protocol prevents it.
	isStray := t.over && m.Partition.TopicID.IsZero() && m.Partition.Topic == "a" && t.topicA != w.topics.atLeaders
	if p == nil || isStray {
		done(cluster.UnknownTopicOrPartition)
		return
	}
	marker := record.EndTxnMarker{ProducerID: m.ProducerID, ProducerEpoch: m.Epoch, Type: record.Abort, CoordinatorEpoch: m.CoordinatorEpoch, TimestampMs: w.logs.Millis()}
	if m.Commit {
		marker.Type = record.Commit
	}
	w.note("%v receives %+v", p, r)
	p.append(batch{raw: marker.Batch(), producer: m.ProducerID, commit: m.Commit}, commitlog.AppendOptions{Origin: record.Coordinator, TopicID: r.topicID, RaisesEpoch: m.Version >= 2, Stamp: r.stamp},
		func(code cluster.ErrorCode) {
			if code == cluster.None && p.groups != nil {
				p.groups.endTxn(m)
				if p.crashes("after it applied a marker") {
					code = cluster.NotLeaderOrFollower
				}
			}
			done(code)
		})
}

// describeProducer serves DescribeProducers.
func (w *world) describeProducer(m Marker) ProducerAnswer {
	a := ProducerAnswer{Marker: m, CoordinatorEpoch: -1}
	if p := w.partition(m.Partition.TopicPartition); p == nil {
		a.Err = cluster.UnknownTopicOrPartition
	} else if s, ok := p.log.Producer(m.ProducerID); ok {
		a.Open, a.CoordinatorEpoch = s.CurrentTxnStartOffset >= 0, s.CoordinatorEpoch
	}
	return a
}
