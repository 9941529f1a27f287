package commitlog

import (
	"bytes"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// Clients count sequence numbers by the name of a topic. A restored log may have another name now, or another topic
// may have had its name meanwhile. So the numbers from before a restore say nothing about a producer's next batch.
//
// A restore shows as a rise of the leader epoch. That is in the batches, so all replicas see it without further state.
// The callers of these methods hold mu.

// maybeRestored reports whether a restore may lie between two leader epochs. The first may be NoLeaderEpoch.
func maybeRestored(then, now cluster.LeaderEpoch) bool {
	return now-max(then, 0) >= cluster.RestorationRise
}

// allowJump lets the first batch of a producer after a restore have any sequence number, like that of an unknown
// producer.
func (l *Log) allowJump(producerID int64, now cluster.LeaderEpoch) {
	if now < cluster.RestorationRise {
		return
	}
	e := l.producers.prepare(producerID)
	e.resumed = l.isRestoredSince(&e.producerEntry, now)
}

// isRestoredSince reports whether a restore may have followed the producer's last batch, or else its last marker.
func (l *Log) isRestoredSince(e *producerEntry, now cluster.LeaderEpoch) bool {
	if e.n > 0 {
		return maybeRestored(e.batches[e.n-1].leaderEpoch, now)
	}
	then, known := l.epochs.forOffset(max(e.markerOffset, l.Floor()))
	return known && maybeRestored(then, now)
}

// duplicate returns the earlier append of a batch, if there was one. Across a restore, only equal records prove that.
func (l *Log) duplicate(b record.Batch, now cluster.LeaderEpoch) (m batchMeta, found bool, err error) {
	e, ok := l.producers.entries[b.ProducerID]
	if !ok {
		return m, false, nil
	}
	m, found = e.duplicateOf(&b.BatchHeader)
	if found && maybeRestored(m.leaderEpoch, now) {
		found, err = l.hasRecords(m.firstOffset(), b)
	}
	return m, found, err
}

// hasRecords reports whether the batch at an offset has the records of b, with the same timestamps of the producer.
// The checksums cannot tell, because they include the append time.
func (l *Log) hasRecords(offset int64, b record.Batch) (bool, error) {
	if offset < l.Floor() {
		return false, nil
	}
	r, err := l.readOnce(offset, ReadOptions{MaxBytes: b.Size(), Hidden: true})
	if err != nil {
		return false, err
	}
	defer r.Records.Release()
	data := make([]byte, r.Records.Len())
	if _, err := r.Records.ReadInto(data); err != nil {
		return false, err
	}
	stored, _, err := record.NextBatch(data) // fails for a larger batch
	return err == nil && stored.BaseOffset == offset && stored.BaseTimestamp == b.BaseTimestamp &&
		bytes.Equal(stored.Raw[record.HeaderSize:], b.Raw[record.HeaderSize:]), nil
}
