package commitlog

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/testkit/testsize"
)

// withTransactions returns a stopped broker with aborted transactions in two segments. The last batches are of one
// idempotent producer.
func withTransactions(t *testing.T) *broker {
	b := newBroker(t)
	b.opts.Log, b.opts.BootID = quiet, "a"
	b.cfg.SegmentBytes, b.cfg.IndexIntervalBytes = 1600, 1
	b.open()
	l := b.log("t", 0)
	// The records are newer than the markers, so each batch of records gets an entry in the time index.
	const later = 24 * 3600 * 1000
	for i := range int32(13) {
		mustAppend(t, l, batchOf(2, 10, nowMs+later+10*int64(i), transactional(1, 0, 2*i)))
		marker(t, l, 1, record.Abort)
	}
	for i := range int32(6) {
		mustAppend(t, l, batchOf(1, 10, nowMs+later+200+10*int64(i), idempotent(2, 0, i)))
	}
	l.MaybeIncrementHighWatermark(l.LogEndOffset())
	if n := len(*l.segments.Load()); n != 2 {
		t.Fatalf("%d segments", n)
	}
	b.close()
	return b
}

// answersOf returns the results of all operations that use an index. The last one is a truncation.
func answersOf(b *broker) (out []string) {
	note := func(values ...any) { out = append(out, fmt.Sprintln(values...)) }
	l, err := b.open().GetOrCreate(tp("t", 0), testID, false)
	defer b.close()
	if err != nil || l.usable() != nil {
		return []string{"offline\n"}
	}
	for sequence := range int32(6) {
		earlier, found := l.producers.Duplicate(&record.BatchHeader{ProducerID: 2, BaseSequence: sequence})
		note("last batch", sequence, earlier, found)
	}
	l.MaybeIncrementHighWatermark(l.LogEndOffset())
	for offset := range l.LogEndOffset() {
		r, err := l.Read(offset, ReadOptions{MaxBytes: 1, MinOneMessage: true, Isolation: TxnCommitted})
		if err != nil {
			note("read", offset, err)
			continue
		}
		data := make([]byte, r.Records.Len())
		_, _ = r.Records.ReadInto(data) // the header shows a failure
		r.Records.Release()
		h, err := record.ParseHeader(data)
		aborted := slices.DeleteFunc(r.Aborted, func(a AbortedTxn) bool { return a.FirstOffset > h.LastOffset() })
		note("read", offset, h.BaseOffset, err, "aborted", aborted)
		found, ok, err := l.OffsetForTimestamp(h.MaxTimestamp, nil)
		note("timestamp of", offset, found, ok, err)
	}
	for _, cut := range []int64{0, 3} {
		_, err = l.TruncateTo(l.LogEndOffset() - cut)
		note("end", l.LogEndOffset(), err)
		found, ok, err := l.OffsetForTimestamp(MaxTimestamp, nil)
		note("largest timestamp", found, ok, err)
	}
	return out
}

// A start only reads the ends of an offset index or a time index. A wrong entry between them made readers of committed
// records get aborted ones, made searches by time skip records, or took the partition offline.
func TestAFlippedBitInAnIndexChangesNoAnswer(t *testing.T) {
	used := withTransactions(t)
	clone := func(t *testing.T) *broker {
		b := newBroker(t, used.dirs[0].(*vfs.Mem).Clone())
		b.opts, b.cfg = used.opts, used.cfg
		return b
	}
	want := answersOf(clone(t))
	files := contentsBelow(t, used.dirs[0], "t-0")
	for _, name := range slices.Sorted(maps.Keys(files)) {
		content := files[name]
		if !strings.Contains(name, "index") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			reported := map[string]bool{}
			for bit := 0; bit < 8*len(content); bit += testsize.Pick(5, 1) {
				b := clone(t)
				overwrite(t, b, name, func(data []byte) []byte {
					data[bit/8] ^= 0x80 >> (bit % 8)
					return data
				})
				for i, got := range answersOf(b) {
					if got == want[i] {
						continue
					}
					if kind := strings.Fields(got)[0]; !reported[kind] {
						reported[kind] = true
						t.Errorf("bit %d:\n got %swant %s", bit, got, want[i])
					}
					break
				}
			}
		})
	}
}

// Earlier versions stored only the number of aborted transactions.
func TestACheckpointWithoutChecksumsRevealsALostTransactionIndex(t *testing.T) {
	b := withTransactions(t)
	name := "t-0/" + logfile.Name(0, logfile.TxnIndexSuffix)
	want := contentsBelow(t, b.dirs[0], "t-0")[name]
	const abortedEntrySize = 34
	overwrite(t, b, "t-0/"+logfile.TxnSummaries, func([]byte) []byte { return fmt.Appendf(nil, "0\n1\n0 %d\n", len(want)/abortedEntrySize) })
	overwrite(t, b, name, func([]byte) []byte { return nil })
	b.open()
	if got := contentsBelow(t, b.dirs[0], "t-0")[name]; got != want {
		t.Errorf("the index has %d bytes instead of %d", len(got), len(want))
	}
}
