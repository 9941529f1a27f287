package commitlog

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// A segment without aborted transactions has no transaction index. So a lost index went unnoticed, and readers of
// committed records got aborted ones.
func TestALostTransactionIndexIsBuiltAgain(t *testing.T) {
	aborted := func(b *broker) (out []AbortedTxn) {
		l := b.log("t", 0)
		l.MaybeIncrementHighWatermark(l.LogEndOffset())
		for from := l.LogStartOffset(); from < l.LogEndOffset(); {
			r, err := l.Read(from, ReadOptions{MaxBytes: 1 << 20, Isolation: TxnCommitted, MinOneMessage: true})
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, r.Aborted...)
			buf := make([]byte, r.Records.Len())
			if _, err := r.Records.ReadInto(buf); err != nil {
				t.Fatal(err)
			}
			r.Records.Release()
			for len(buf) > 0 {
				batch, rest, err := record.NextBatch(buf)
				if err != nil {
					t.Fatal(err)
				}
				from, buf = batch.NextOffset(), rest
			}
		}
		return out
	}
	indexes := func(b *broker) (out []string) {
		for _, s := range *b.log("t", 0).segments.Load() {
			if s.TxnIndex().Summary().Count > 0 {
				out = append(out, "t-0/"+logfile.Name(s.Base(), logfile.TxnIndexSuffix))
			}
		}
		return out
	}
	b := newBroker(t)
	b.opts.Log, b.opts.BootID = quiet, "a"
	b.cfg.SegmentBytes = 1000
	b.open()
	l := b.log("t", 0)
	mustAppend(t, l, batchOf(3, 100, nowMs, transactional(1, 0, 0))) // ends in a later segment
	for i := range int32(20) {
		mustAppend(t, l, batchOf(3, 100, nowMs, transactional(2, 0, 3*i)))
		marker(t, l, 2, []record.ControlType{record.Abort, record.Commit}[i%2])
	}
	marker(t, l, 1, record.Abort)
	want, lists := aborted(b), indexes(b)
	if len(lists) < 5 {
		t.Fatalf("only %v", lists)
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	for _, clean := range []bool{false, true} {
		if clean {
			b.close()
		} else {
			b.kill()
		}
		disk := b.dirs[0].(*vfs.Mem)
		for _, name := range lists {
			for how, hurt := range map[string]func(*vfs.Mem) error{
				"missing": func(d *vfs.Mem) error { return d.Remove(name) },
				"empty":   func(d *vfs.Mem) error { return vfs.WriteFile(d, name, nil) },
			} {
				again := newBroker(t, disk.Clone())
				again.opts, again.cfg = b.opts, b.cfg
				if err := hurt(again.dirs[0].(*vfs.Mem)); err != nil {
					t.Fatal(err)
				}
				for _, start := range []string{"the first start", "the next one"} {
					again.open()
					if d := cmp.Diff(want, aborted(again)); d != "" {
						t.Errorf("%s is %s, clean stop %v, at %s (-want +got):\n%s", name, how, clean, start, d)
					}
					again.close()
				}
			}
		}
		b.dirs[0] = disk.Clone()
		b.open()
	}
}

// If another program has written the log and all its indexes are missing, there is no information that it had
// transaction indexes.
func TestAllIndexesAreBuiltAgain(t *testing.T) {
	b := newBroker(t)
	b.open()
	l := b.log("t", 0)
	mustAppend(t, l, batchOf(3, 100, nowMs, transactional(1, 0, 0)))
	marker(t, l, 1, record.Abort)
	b.close()
	for _, name := range names(t, b.dirs[0].(*vfs.Mem), "t-0") {
		if name != logfile.Name(0, logfile.LogSuffix) {
			if err := b.dirs[0].Remove("t-0/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	b.open()
	if got := (*b.log("t", 0).segments.Load())[0].TxnIndex().Entries(); len(got) != 1 || got[0].ProducerID != 1 {
		t.Errorf("aborted transactions %v", got)
	}
}
