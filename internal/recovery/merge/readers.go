package merge

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/peers"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/recovery/trash"
	"klamm/internal/storage/commitlog"
)

// A group that had read all of the restored topic, and the stand-in from its start, continues behind the copies of what
// it has read. One offset cannot say that for any other group, so those get the records of the stand-in again. No
// member has a partition of the topic until the merge ends.

const (
	// coordinatorsWait limits the wait for the coordinators to name these groups, because producers wait, too.
	coordinatorsWait = 3 * time.Second
	coordinatorsPoll = 20 * time.Millisecond
)

// moveReaders saves the new offsets of these groups with the restored topic. They are later than the saved ones, so
// they replace those, but no commit since.
func (j *job) moveReaders(ctx context.Context, r coord.Reservation) error {
	readers, err := j.awaitReaders(ctx, r)
	if err != nil {
		return err
	}
	plan, byLeader := r.Merge.Plan, map[cluster.BrokerID][]coord.StandInReader{}
	for _, reader := range readers {
		// An offset beyond the end is a position in another topic.
		if slices.Contains(plan.Trimmed, reader.Partition) || reader.Offset > plan.StandInEnds[reader.Partition] {
			continue
		}
		leader, err := j.leaderOf(reader.Partition)
		if err != nil {
			return err
		}
		byLeader[leader] = append(byLeader[leader], reader)
	}
	moved := map[int32][]coord.TrashedOffset{} // by coordinator
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		var offsets []int64
		q := locateRequest{Topic: j.name, TopicID: r.TopicID, ProducerID: plan.ProducerID, Readers: byLeader[leader]}
		if _, err := j.call(ctx, leader, klammapi.MergeLocatePath, q, nil, &offsets); peers.IsNotServed(err) {
			continue // the leader runs release 0.6.0
		} else if err != nil {
			return err
		}
		for i, reader := range q.Readers {
			if o := reader.TrashedOffset; offsets[i] > reader.Saved {
				o.Offset, o.LeaderEpoch, o.FromStart = offsets[i], int32(cluster.NoLeaderEpoch), false
				moved[reader.Coordinator] = append(moved[reader.Coordinator], o)
			}
		}
	}
	for _, coordinator := range slices.Sorted(maps.Keys(moved)) {
		for _, op := range trash.OffsetWrites(r.TopicID, coordinator, moved[coordinator]) {
			if _, err := j.o.Store.Multi(ctx, op); err != nil {
				return fmt.Errorf("save the offsets of the groups that have read the newer topic: %w", err)
			}
		}
	}
	return nil
}

// awaitReaders returns the readers of the stand-in. It leaves out those whose coordinator is offline or late.
func (j *job) awaitReaders(ctx context.Context, r coord.Reservation) ([]coord.StandInReader, error) {
	for deadline := time.Now().Add(coordinatorsWait); ; wait.Sleep(ctx, coordinatorsPoll) {
		rejoin, err := coord.ReadRejoin(ctx, j.o.Store, r.TopicID, r.Replaces)
		isComing := func(partition int32) bool {
			im := j.o.Topics.Image()
			p, known := im.Partition(cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: partition})
			return known && im.HasBroker(p.Leader)
		}
		if err != nil || !slices.ContainsFunc(rejoin.Partitions, isComing) || time.Now().After(deadline) {
			return rejoin.Readers, err
		}
	}
}

// locateRequest asks a leader where readers continue in the restored topic. The response has an offset for each.
type locateRequest struct {
	Topic      string
	TopicID    cluster.TopicID
	ProducerID int64
	Readers    []coord.StandInReader
}

func (s *Service) answerLocate(_ context.Context, q locateRequest) ([]int64, error) {
	offsets := make([]int64, len(q.Readers))
	for i, reader := range q.Readers {
		log, _, code := s.o.Replicas.LeaderLog(cluster.TopicPartition{Topic: q.Topic, Partition: reader.Partition})
		if code != cluster.None || log.TopicID() != q.TopicID {
			return nil, fmt.Errorf("it does not lead partition %d of the restored topic", reader.Partition)
		}
		var err error
		if offsets[i], err = locate(log, q.ProducerID, reader); err != nil {
			return nil, err
		}
	}
	return offsets, nil
}

// locate returns the offset of the first record that a reader has not got. It asks the log, because the copy leaves out
// markers, aborted records and repeated batches.
//
// A copied batch has the position of its last record. Where compaction has left gaps in it, the result can be too low,
// but never too high.
func locate(log *commitlog.Log, producerID int64, reader coord.StandInReader) (int64, error) {
	low, high := max(reader.Saved, log.LogStartOffset()), log.HighWatermark()
	for isFirst := true; low < high; isFirst = false {
		at := low + (high-low)/2
		if isFirst { // is an older record still unread?
			at = low
		}
		b, found, err := nextCommitted(log, at)
		switch {
		case err != nil:
			return 0, err
		case found && (b.ProducerID != producerID || int32(b.ProducerEpoch) != reader.Partition):
			if isFirst {
				return reader.Saved, nil
			}
			high = at
		case found && int64(b.LastSequence())-(b.LastOffset()-max(at, b.BaseOffset)) < reader.Offset:
			low = max(at, b.BaseOffset) + 1
		default:
			high = at
		}
	}
	return low, nil
}

// nextCommitted returns the first batch from an offset on that is no marker, and is not known to be aborted.
func nextCommitted(log *commitlog.Log, offset int64) (b record.BatchHeader, found bool, _ error) {
	for {
		isolation := commitlog.HighWatermark
		if offset < log.LastStableOffset() {
			isolation = commitlog.TxnCommitted
		}
		read, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: 1, MinOneMessage: true, Isolation: isolation})
		if err != nil || read.Records.Len() == 0 {
			return b, false, err
		}
		var header [record.HeaderSize]byte
		_, err = read.Records.ReadAt(header[:], 0)
		read.Records.Release()
		if err == nil {
			b, err = record.ParseHeader(header[:])
		}
		isAborted := func(t commitlog.AbortedTxn) bool {
			return b.IsTransactional() && t.ProducerID == b.ProducerID && t.FirstOffset <= b.BaseOffset
		}
		if err != nil || !b.IsControl() && !slices.ContainsFunc(read.Aborted, isAborted) {
			return b, true, err
		}
		offset = b.NextOffset()
	}
}
