package commitlog

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

// written has the values of acknowledged records by offset.
type written map[int64]string

func (w written) append(l *Log, value string, o ...func(*record.BuilderOptions)) error {
	var opts record.BuilderOptions
	for _, f := range o {
		f(&opts)
	}
	b := record.NewBuilder(opts)
	b.Append(nowMs, []byte("key"), []byte(value))
	batch, err := b.Build()
	if err != nil {
		return err
	}
	info, err := l.AppendAsLeader(batch, AppendOptions{Guard: producer.Unverified})
	if err == nil {
		w[info.FirstOffset] = value
		_, err = l.SetHighWatermark(info.LastOffset + 1)
	}
	return err
}

// stored reads all data records of a log. It reports offsets that do not ascend.
func stored(t *testing.T, when string, l *Log) written {
	t.Helper()
	out, next := written{}, l.LogStartOffset()
	for next < l.LogEndOffset() {
		r, err := l.Read(next, ReadOptions{MaxBytes: 1 << 20, Isolation: LogEnd, MinOneMessage: true})
		if err != nil {
			t.Fatalf("%s: read %d: %v", when, next, err)
		}
		buf := make([]byte, r.Records.Len())
		_, err = r.Records.ReadInto(buf)
		r.Records.Release()
		if err != nil || len(buf) == 0 {
			t.Fatalf("%s: nothing at offset %d of %d: %v", when, next, l.LogEndOffset(), err)
		}
		for len(buf) > 0 {
			b, rest, err := record.NextBatch(buf)
			if err == nil {
				err = b.Validate()
			}
			if err != nil || b.BaseOffset < next && b.BaseOffset >= l.LogStartOffset() {
				t.Fatalf("%s: a batch from offset %d follows offset %d: %v", when, b.BaseOffset, next-1, err)
			}
			if err := b.ForEach(0, func(r *record.Record) error {
				if !b.IsControl() && r.Offset >= l.LogStartOffset() {
					out[r.Offset] = string(r.Value)
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			buf, next = rest, b.NextOffset()
		}
	}
	return out
}

// Clients can use up the process's open files for a moment. That must fail single operations, and damage nothing.
func TestTooManyOpenFilesAtEveryOperation(t *testing.T) {
	for at, failed := 1, true; failed; at++ {
		failed = false
		n, what, checking := 0, vfs.Op{}, false
		var b *broker
		disk := vfs.NewMem()
		b = newBroker(t, vfs.NewFault(disk, func(op vfs.Op) error {
			if b.Manager == nil || checking || op.Kind != vfs.OpOpen && op.Kind != vfs.OpCreate && op.Kind != vfs.OpReadDir && op.Kind != vfs.OpSyncDir {
				return nil
			}
			if n++; n != at {
				return nil
			}
			failed, what = true, op
			return syscall.EMFILE
		}))
		b.opts.Log = quiet
		b.cfg.SegmentBytes, b.cfg.IndexIntervalBytes, b.cfg.RetentionMs, b.cfg.RetentionBytes = 400, 50, -1, -1
		b.open()
		l, acked, start := b.log("t", 0), written{}, int64(0)
		when := func() string { return fmt.Sprintf("too many files at operation %d (%s %s)", at, what.Kind, what.Name) }
		value := 0
		write := func(count int) func() error {
			return func() error {
				for range count {
					value++
					if err := acked.append(l, strconv.Itoa(value)); err != nil {
						return err
					}
				}
				return nil
			}
		}
		sequence := int32(0)
		steps := []func() error{
			func() error { return b.RecordReplicas([]*Log{l}) },
			write(9),
			l.saveLater,
			l.Flush,
			func() error {
				if err := acked.append(l, "aborted "+strconv.Itoa(int(sequence)), transactional(7, 0, sequence)); err != nil {
					return err
				}
				sequence++
				return nil
			},
			write(2),
			func() error {
				_, err := l.AppendAsLeader(record.EndTxnMarker{ProducerID: 7, Type: record.Abort}.Batch(), AppendOptions{Origin: Coordinator})
				return err
			},
			write(3),
			func() error { _, err := l.SetHighWatermark(l.LogEndOffset()); return err },
			func() error { return l.MaybeIncrementLogStartOffset(7, "test") },
			func() error { return b.SaveLogStarts([]*Log{l}) },
			func() error { start = 7; _, err := l.applyRetention(nowMs); return err },
			func() error {
				_, err := l.TruncateTo(14)
				maps.DeleteFunc(acked, func(o int64, _ string) bool { return o >= 14 })
				return err
			},
			write(6),
			func() error { return b.CheckpointHighWatermarks() },
			func() error { return b.checkpointRecoveryPoints(b.Manager.dirs[0], b.logsIn(b.Manager.dirs[0])) },
			func() error { return b.Delete([]cluster.TopicPartition{tp("other", 0)})[tp("other", 0)] },
			write(2),
		}
		if err := written.append(written{}, b.log("other", 0), "x"); err != nil && !failed {
			t.Fatal(err)
		}
		for i, step := range steps {
			if err := step(); err != nil {
				if !failed {
					t.Fatalf("step %d: %v", i, err)
				}
				if err := step(); err != nil {
					t.Fatalf("%s: step %d still fails afterwards: %v", when(), i, err)
				}
			}
			if !b.Manager.dirs[0].online() {
				t.Fatalf("%s: step %d has taken the log dir offline", when(), i)
			}
		}
		check := func(how string, l *Log) {
			t.Helper()
			got := stored(t, when()+how, l)
			for o, v := range acked {
				if o >= start && got[o] != v {
					t.Fatalf("%s%s: record %d is %q, want %q; the log has %v", when(), how, o, got[o], v, slices.Sorted(maps.Keys(got)))
				}
			}
		}
		checking = true
		check("", l)
		after := newBroker(t, disk.Clone())
		after.opts.Log, after.cfg = quiet, b.cfg
		check(", after kill -9", after.open().log("t", 0))
		b.close()
		after = newBroker(t, disk)
		after.opts.Log, after.cfg = quiet, b.cfg
		check(", after a clean stop", after.open().log("t", 0))
	}
}
