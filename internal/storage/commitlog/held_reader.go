package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"klamm/internal/base/clock"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

// Unacked is the end of a deleted log that its last leader has not acknowledged to any request with acks=all.
type Unacked struct {
	From        int64
	LeaderEpoch cluster.LeaderEpoch // the last one of that leader
}

// NoteUnacked is for a leader that has stopped, before DeleteForTopic. The note is in no file: after a restart, the
// high watermark of a log can be below acknowledged records.
func (l *Log) NoteUnacked(u Unacked) { l.unacked.Store(&u) }

// A HeldReader reads the log in a held directory. It fails once the directory is restored or removed.
type HeldReader struct {
	l       *Log
	aborted map[int64][]producer.Abort // by producer, ascending
	open    map[int64]int64            // the first offsets of open transactions, by producer
}

// ReadHeld loads the log in a held directory. The caller must close the result.
func (m *Manager) ReadHeld(h HeldLog) (*HeldReader, error) {
	h.held.loading.Lock()
	defer h.held.loading.Unlock()
	l, err := m.loadToRead(h)
	if err != nil {
		return nil, err
	}
	r := &HeldReader{l: l, aborted: map[int64][]producer.Abort{}, open: map[int64]int64{}}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range *l.segments.Load() {
		for _, a := range s.TxnIndex().Entries() {
			r.aborted[a.ProducerID] = append(r.aborted[a.ProducerID], a)
		}
	}
	for _, txn := range l.producers.OpenTxns(clock.Millis()) {
		r.open[txn.ProducerID] = txn.FirstOffset
	}
	return r, nil
}

// Close closes the files.
func (r *HeldReader) Close() { r.l.abandon() }

// Start returns the log start offset.
func (r *HeldReader) Start() int64 { return r.l.LogStartOffset() }

// End returns the log end offset.
func (r *HeldReader) End() int64 { return r.l.LogEndOffset() }

// Batches returns the batch that contains an offset, and the following ones that fit into buf. They use its memory,
// unless the first is larger. It returns none at the end.
func (r *HeldReader) Batches(offset int64, buf []byte) (batches []record.Batch, _ error) {
	res, err := r.l.Read(min(max(offset, r.Start()), r.End()), ReadOptions{MaxBytes: len(buf), MinOneMessage: true})
	if err != nil {
		return nil, err
	}
	defer res.Records.Release()
	data := slices.Grow(buf[:0], res.Records.Len())[:res.Records.Len()]
	if _, err := res.Records.ReadInto(data); err != nil {
		return nil, err
	}
	for len(data) > 0 {
		b, rest, err := record.NextBatch(data)
		if errors.Is(err, record.ErrShort) && len(batches) > 0 {
			break
		}
		if err == nil {
			err = b.Validate()
		}
		if err != nil {
			return nil, fmt.Errorf("read %s after offset %d: %w", r.l.tp, offset, err)
		}
		batches, data = append(batches, b), rest
	}
	return batches, nil
}

// IsAborted reports whether the log has an abort marker for the transaction of a batch.
func (r *HeldReader) IsAborted(b *record.Batch) bool {
	txns := r.aborted[b.ProducerID]
	i := sort.Search(len(txns), func(i int) bool { return txns[i].Last >= b.BaseOffset })
	return b.IsTransactional() && i < len(txns) && txns[i].First <= b.BaseOffset
}

// IsOpen reports whether the log has no marker for the transaction of a batch.
func (r *HeldReader) IsOpen(b *record.Batch) bool {
	first, isOpen := r.open[b.ProducerID]
	return b.IsTransactional() && isOpen && first <= b.BaseOffset
}
