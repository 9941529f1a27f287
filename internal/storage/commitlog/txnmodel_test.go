package commitlog

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

// txnModel is a log with transactions as plain values.
type txnModel struct {
	hw, end int64
	batches []txnModelBatch
	// loaded is the end when the producers' state was read from the disk the last time. Snapshots do not show which
	// markers were replicated. Earlier markers may count at once, because a coordinator's decision does not change.
	loaded int64
	// decided has the outcome of transactions whose marker was truncated: their coordinator writes the same marker
	// again.
	decided map[int64]bool
}

// truncate drops the batches from index i on.
func (m *txnModel) truncate(i int) {
	for _, b := range m.batches[i:] {
		if _, known := m.decided[b.producer]; b.isMarker && !known && m.undecided(b.producer, i) {
			m.decided[b.producer] = b.isCommit
		}
	}
	m.end = m.batches[i].base
	m.batches, m.loaded = m.batches[:i], m.end
}

// undecided reports whether a producer has a transaction without a marker below index i.
func (m *txnModel) undecided(producer int64, i int) bool {
	for _, b := range slices.Backward(m.batches[:i]) {
		if b.producer == producer {
			return !b.isMarker
		}
	}
	return false
}

// txnModelBatch is a batch: plain, of a transaction, or a marker.
type txnModelBatch struct {
	base, n  int64
	producer int64 // -1 for plain batches
	isMarker bool
	isCommit bool
}

// fate is the outcome of a transactional batch: the marker that ended it, if there is one.
func (m *txnModel) fate(i int) (marker txnModelBatch, ended bool) {
	for _, b := range m.batches[i:] {
		if b.isMarker && b.producer == m.batches[i].producer {
			return b, true
		}
	}
	return marker, false
}

// stable returns the first offset at which a reader of committed records has to wait. Only markers below the given
// offset count.
func (m *txnModel) stable(markersBelow int64) int64 {
	for i, b := range m.batches {
		if b.producer < 0 || b.isMarker {
			continue
		}
		if marker, ended := m.fate(i); !ended || marker.base >= markersBelow {
			return min(b.base, m.hw)
		}
	}
	return m.hw
}

// committed lists the offsets that such a reader gets between two offsets.
func (m *txnModel) committed(from, stable int64) (out []int64) {
	for i, b := range m.batches {
		if b.isMarker {
			continue
		}
		if marker, ended := m.fate(i); b.producer >= 0 && !(ended && marker.isCommit) {
			continue
		}
		for o := max(b.base, from); o < min(b.base+b.n, stable); o++ {
			out = append(out, o)
		}
	}
	return out
}

func (m *txnModel) sequence(producer int64) (n int32) {
	for _, b := range m.batches {
		if b.producer == producer && !b.isMarker {
			n += int32(b.n)
		}
	}
	return n
}

// readCommitted reads like a client: in pieces, without the transactions that are listed as aborted. The value of a
// record is its offset.
func readCommitted(rt fataler, l *Log, from int64, pieceBytes int) (out []int64) {
	for from < l.LastStableOffset() {
		r, err := l.Read(from, ReadOptions{MaxBytes: pieceBytes, Isolation: TxnCommitted, MinOneMessage: true})
		if err != nil {
			rt.Fatal(err)
		}
		data := make([]byte, r.Records.Len())
		_, err = r.Records.ReadInto(data)
		r.Records.Release()
		if err != nil {
			rt.Fatal(err)
		}
		if len(data) == 0 {
			return out // compaction has removed the rest
		}
		aborted, at := map[int64]bool{}, from
		for len(data) > 0 {
			b, rest, err := record.NextBatch(data)
			if err == record.ErrShort {
				break
			}
			if err != nil {
				rt.Fatal(err)
			}
			for _, a := range r.Aborted {
				if a.FirstOffset <= b.LastOffset() && a.FirstOffset >= at {
					aborted[a.ProducerID] = true
				}
			}
			for _, a := range r.Aborted { // of transactions that began before the read
				if a.FirstOffset < from && at == from {
					aborted[a.ProducerID] = true
				}
			}
			switch {
			case b.IsControl():
				delete(aborted, b.ProducerID)
			case b.IsTransactional() && aborted[b.ProducerID]:
			default:
				if err := b.ForEach(0, func(r *record.Record) error {
					if r.Offset >= from {
						out = append(out, r.Offset)
					}
					return nil
				}); err != nil {
					rt.Fatal(err)
				}
			}
			data, at = rest, b.NextOffset()
		}
		from = at
	}
	return out
}

// TestReadersGetWholeTransactions appends, ends and truncates transactions of several producers in random order, over
// many segments, restarts, kills and compactions. After each step, a reader with read_committed gets exactly the
// records of committed transactions, and waits at the first undecided one.
func TestReadersGetWholeTransactions(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		b := newBroker(t)
		b.opts.Log, b.opts.CleanerEnable = quiet, true
		b.cfg.SegmentBytes, b.cfg.IndexIntervalBytes, b.cfg.RetentionMs = 700, 150, -1
		b.cfg.Compact, b.cfg.Delete, b.cfg.MinCleanableDirtyRatio = true, false, 0.01
		b.open()
		l, m := b.log("t", 0), &txnModel{decided: map[int64]bool{}}
		key, erased := 0, int64(0)
		write := func(batch txnModelBatch, data []byte, o AppendOptions) {
			info, err := l.AppendAsLeader(data, o)
			if err != nil || info.Duplicate || info.FirstOffset != m.end {
				rt.Fatalf("append of producer %d at %d: %+v, %v", batch.producer, m.end, info, err)
			}
			m.batches = append(m.batches, batch)
			m.end += batch.n
		}
		reopen := func() {
			b.open()
			l = b.log("t", 0)
			m.loaded = m.end
			if rapid.Bool().Draw(rt, "as the leader") {
				l.MaybeIncrementHighWatermark(m.hw)
			} else if _, err := l.SetHighWatermark(m.hw); err != nil {
				rt.Fatal(err)
			}
		}
		rt.Repeat(map[string]func(*rapid.T){
			"append": func(rt *rapid.T) {
				batch := txnModelBatch{base: m.end, n: int64(rapid.IntRange(1, 3).Draw(rt, "records")), producer: int64(rapid.IntRange(-1, 3).Draw(rt, "producer"))}
				var kv []string
				for range batch.n {
					key++ // each key once, so that compaction removes nothing that was committed
					kv = append(kv, strconv.Itoa(key), "v")
				}
				if batch.producer < 0 {
					write(batch, keyed(nowMs, kv), AppendOptions{})
					return
				}
				write(batch, keyed(nowMs, kv, transactional(batch.producer, 0, m.sequence(batch.producer))), AppendOptions{Guard: producer.Unverified})
			},
			"end": func(rt *rapid.T) {
				batch := txnModelBatch{base: m.end, n: 1, producer: int64(rapid.IntRange(0, 3).Draw(rt, "producer")), isMarker: true, isCommit: rapid.Bool().Draw(rt, "commit")}
				if commits, decided := m.decided[batch.producer]; decided {
					batch.isCommit = commits
					delete(m.decided, batch.producer)
				}
				marker := record.EndTxnMarker{ProducerID: batch.producer, TimestampMs: nowMs}
				if batch.isCommit {
					marker.Type = record.Commit
				}
				write(batch, marker.Batch(), AppendOptions{Origin: Coordinator})
			},
			"high watermark": func(rt *rapid.T) {
				for _, b := range m.batches { // followers fetch whole batches
					if b.base >= m.hw && rapid.Bool().Draw(rt, "one more") {
						m.hw = b.base + b.n
					}
				}
				l.MaybeIncrementHighWatermark(m.hw)
			},
			"truncate": func(rt *rapid.T) { // a former leader's records that nobody else has
				i := len(m.batches) - rapid.IntRange(1, 5).Draw(rt, "batches")
				if i < 0 || m.batches[i].base < m.hw {
					rt.Skip("these batches are not all above the high watermark, and no follower truncates below it")
				}
				m.truncate(i)
				if _, err := l.TruncateTo(m.end); err != nil {
					rt.Fatal(err)
				}
			},
			"compact": func(rt *rapid.T) {
				if dirty, job := b.dirtiest(); dirty != nil {
					if err := job.run(context.Background(), 1<<20); err != nil {
						rt.Fatal(err)
					}
				}
			},
			"erase": func(rt *rapid.T) {
				erased = rapid.Int64Range(erased, m.hw).Draw(rt, "erased")
				for list := *l.segments.Load(); len(list) > 1 && list[0].Base() < erased && list[1].Base() <= m.hw; list = list[1:] {
					if err := trimSegment(context.Background(), l, list[0], erased, l.truncations.Load()); err != nil {
						rt.Fatal(err)
					}
				}
			},
			"checkpoint": func(rt *rapid.T) {
				if err := b.CheckpointHighWatermarks(); err != nil {
					rt.Fatal(err)
				}
			},
			"restart": func(*rapid.T) { b.close(); reopen() },
			"kill":    func(*rapid.T) { b.kill(); reopen() },
			"": func(rt *rapid.T) {
				stable, isOne := l.LastStableOffset(), false
				for markers := m.hw; markers <= max(m.hw, m.loaded); markers++ {
					isOne = isOne || stable == m.stable(markers)
				}
				if !isOne {
					rt.Fatalf("last stable offset %d, want %d, high watermark %d\n%s", stable, m.stable(m.hw), m.hw, m)
				}
				from := rapid.Int64Range(erased, m.hw).Draw(rt, "from")
				if d := cmp.Diff(m.committed(from, stable), readCommitted(rt, l, from, rapid.IntRange(1, 2000).Draw(rt, "piece"))); d != "" {
					rt.Fatalf("read from %d (-want +got):\n%s\n%s", from, d, m)
				}
			},
		})
	})
}

func (m *txnModel) String() (s string) {
	for _, b := range m.batches {
		s += fmt.Sprintf("%d+%d producer %d", b.base, b.n, b.producer)
		if b.isMarker {
			s += fmt.Sprintf(" commit %v", b.isCommit)
		}
		s += "\n"
	}
	return s
}
