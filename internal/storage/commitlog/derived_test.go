package commitlog

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// compactedOnce returns a broker with a log that was compacted, has gaps between and in its segments, and is not
// compacted any more.
func compactedOnce(t *testing.T) (*broker, []int64) {
	t.Helper()
	b, kept := compactedWithoutFlush(t)
	l := b.log("t", 0)
	if err := errors.Join(l.Flush(), b.checkpointRecoveryPoints(l.dir, []*Log{l})); err != nil {
		t.Fatal(err)
	}
	return b, kept
}

// compactedWithoutFlush is like compactedOnce, but only the compaction makes records durable.
func compactedWithoutFlush(t *testing.T) (*broker, []int64) {
	t.Helper()
	b := newBroker(t)
	b.opts.Log, b.opts.BootID = quiet, "a"
	b.cfg.Compact, b.cfg.Delete, b.cfg.SegmentBytes, b.cfg.IndexIntervalBytes = true, false, 1000, 100
	b.open()
	l := b.log("t", 0)
	for i := range 100 {
		bld := record.NewBuilder(record.BuilderOptions{})
		key := "the same"
		if i%20 == 0 {
			key = fmt.Sprint(i)
		}
		bld.Append(nowMs, []byte(key), make([]byte, 60))
		raw, err := bld.Build()
		if err != nil {
			t.Fatal(err)
		}
		mustAppend(t, l, raw)
	}
	if _, err := l.SetHighWatermark(100); err != nil {
		t.Fatal(err)
	}
	job, err := newCleanJob(l, b.cfg, nowMs)
	if err != nil {
		t.Fatal(err)
	}
	if err := job.run(t.Context(), 1<<20); err != nil {
		t.Fatal(err)
	}
	kept := readAll(t, l, 0)
	if len(kept) > 30 || l.Segments() < 3 {
		t.Fatalf("%d records in %d segments: not compacted", len(kept), l.Segments())
	}
	b.cfg.Compact, b.cfg.Delete = false, true
	b.cfg.RetentionMs = -1
	return b, kept
}

// A single missing index of such a topic made recovery cut the log at the first gap: 86 of 778 records were left.
func TestAMissingIndexCostsNoRecordOfALogWithGaps(t *testing.T) {
	for _, clean := range []bool{true, false} {
		b, kept := compactedOnce(t)
		if clean {
			b.close()
		} else {
			b.kill()
		}
		if err := b.dirs[0].Remove("t-0/00000000000000000000.index"); err != nil {
			t.Fatal(err)
		}
		b.open()
		l := b.log("t", 0)
		if d := cmp.Diff(kept, readAll(t, l, 0)); d != "" || l.LogEndOffset() != 100 {
			t.Errorf("clean %v: end %d, records %s", clean, l.LogEndOffset(), d)
		}
	}
}

// A follower without a stored recovery point had the same loss after kill -9 and after a power cut.
func TestACopyOfALogWithGapsIsWholeAfterACrash(t *testing.T) {
	leader, kept := compactedOnce(t)
	source := leader.log("t", 0)
	for seed := range uint64(30) {
		b := newBroker(t)
		b.opts.Log, b.opts.BootID, b.cfg.SegmentBytes = quiet, "a", 500
		b.open()
		l := b.log("t", 0)
		for l.LogEndOffset() < source.LogEndOffset() {
			r, err := source.Read(l.LogEndOffset(), ReadOptions{MaxBytes: 700, Isolation: LogEnd, MinOneMessage: true})
			if err != nil {
				t.Fatal(err)
			}
			buf := make([]byte, r.Records.Len())
			if _, err := r.Records.ReadInto(buf); err != nil {
				t.Fatal(err)
			}
			r.Records.Release()
			if _, err := l.AppendAsFollower(buf); err != nil {
				t.Fatal(err)
			}
		}
		d := b.dirOf(l.Dir())
		if err := b.checkpointRecoveryPoints(d, b.logsIn(d)); err != nil { // as it was a while ago: at 0
			t.Fatal(err)
		}
		if seed == 0 {
			b.kill().open()
		} else {
			if err := d.fs.SyncAll(); err != nil {
				t.Fatal(err)
			}
			b.opts.BootID = "b"
			b.powerCut(seed).open()
		}
		if d := cmp.Diff(kept, readAll(t, b.log("t", 0), 0)); d != "" {
			t.Fatalf("seed %d: %s", seed, d)
		}
	}
}

// A missing index and one flipped bit in another segment used to delete all records after the bit.
func TestAMissingIndexDoesNotHaveDamageElsewhereCutTheLog(t *testing.T) {
	b := newBroker(t)
	b.opts.Log = quiet
	b.cfg.SegmentBytes, b.cfg.IndexIntervalBytes = 1000, 100
	b.open()
	l := b.log("t", 0)
	for range 100 {
		mustAppend(t, l, batchOf(1, 100, nowMs))
	}
	damaged, size := (*l.segments.Load())[3].Base(), l.Size()
	b.close()
	damage(t, b.dirs[0], "t-0/"+logfile.Name(damaged, logfile.LogSuffix), func(f vfs.File, _ int64) error {
		_, err := f.WriteAt([]byte{0xff}, 150)
		return err
	})
	if err := b.dirs[0].Remove("t-0/00000000000000000000.index"); err != nil {
		t.Fatal(err)
	}
	b.open()
	l = b.log("t", 0)
	if l.LogEndOffset() != 100 || len(b.SetAside()) != 0 {
		t.Fatalf("the log ends at %d", l.LogEndOffset())
	}
	if l.Size() != size {
		t.Errorf("%d bytes, %d before", l.Size(), size)
	}
	if got := readAll(t, l, (*l.segments.Load())[4].Base()); len(got) == 0 || got[len(got)-1] != 99 {
		t.Error(got)
	}
}

func TestDamageBelowTheRecoveryPointIsNotCut(t *testing.T) {
	b := newBroker(t)
	b.opts.Log = quiet
	b.open()
	l := b.log("t", 0)
	for range 20 {
		mustAppend(t, l, batchOf(1, 100, nowMs))
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	d := b.dirOf(l.Dir())
	if err := b.checkpointRecoveryPoints(d, b.logsIn(d)); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, batchOf(1, 100, nowMs))
	b.kill()
	damage(t, b.dirs[0], "t-0/00000000000000000000.log", func(f vfs.File, size int64) error {
		_, err := f.WriteAt([]byte{0xff}, size/2+80)
		return err
	})
	b.open()
	if l = b.log("t", 0); l.LogEndOffset() != 21 {
		t.Errorf("the log was cut at %d", l.LogEndOffset())
	}
}

func TestRecordsThatRecoveryCutsAreKept(t *testing.T) {
	var text strings.Builder
	b := newBroker(t)
	b.opts.Log = textLog(&text)
	b.cfg.SegmentBytes = 1000
	b.open()
	l := b.log("t", 0)
	for range 20 {
		mustAppend(t, l, batchOf(2, 100, nowMs))
	}
	b.kill()
	second := (*l.segments.Load())[1]
	damage(t, b.dirs[0], second.Path(logfile.LogSuffix), func(f vfs.File, _ int64) error {
		_, err := f.WriteAt([]byte{0xff}, 400)
		return err
	})
	size := l.Size()
	b.open()
	end := b.log("t", 0).LogEndOffset()
	check := func() *SetAside {
		t.Helper()
		aside := b.SetAside()
		if len(aside) != 1 || aside[0].Offset != end || aside[0].Records != int(40-end) || aside[0].Bytes != size-b.log("t", 0).Size() {
			t.Fatalf("the log ends at %d, set aside: %+v", end, aside[0])
		}
		return aside[0]
	}
	a := check()
	if !strings.Contains(text.String(), fmt.Sprintf("offset=%d records=%d", end, 40-end)) || !strings.Contains(text.String(), "klamm log dump "+a.Path()) {
		t.Errorf("log: %s", text.String())
	}
	var records int
	for _, name := range names(t, b.dirs[0], "t-0/"+a.name) {
		if !strings.HasSuffix(name, logfile.LogSuffix) {
			continue
		}
		data, err := vfs.ReadFile(b.dirs[0], path.Join("t-0", a.name, name))
		if err != nil {
			t.Fatal(err)
		}
		for len(data) > 0 {
			batch, rest, err := record.NextBatch(data)
			if err != nil {
				t.Fatal(err)
			}
			records, data = records+int(batch.NumRecords), rest
		}
	}
	if records != int(40-end) {
		t.Errorf("%d records in the files", records)
	}
	b.close()
	b.open()
	a = check()
	d, p := b.dirOf(l.Dir()), &pacer{ctx: t.Context()}
	b.trimAside(d, p, a.Since.Add(AsideAge-time.Minute))
	check()
	b.trimAside(d, p, a.Since.Add(AsideAge+time.Minute))
	if len(b.SetAside()) != 0 || len(names(t, b.dirs[0], "t-0")) == 0 {
		t.Error("kept for ever")
	}
	if _, err := b.dirs[0].Stat("t-0/" + a.name); !isNotExist(err) {
		t.Errorf("the directory is still there: %v", err)
	}
}

// The checkpoint of log starts has no checksum. A wrong number in it used to remove whole logs.
func TestADamagedCheckpointOfLogStartsCostsNoRecord(t *testing.T) {
	b := newBroker(t)
	b.opts.Log = quiet
	b.open()
	mustAppend(t, b.log("t", 0), batchOf(9, 10, nowMs))
	b.close()
	if err := vfs.WriteFile(b.dirs[0], logfile.LogStarts, []byte("0\n1\nt 0 9000\n")); err != nil {
		t.Fatal(err)
	}
	b.open()
	if l := b.log("t", 0); l.LogStartOffset() != 0 || len(readAll(t, l, 0)) != 9 {
		t.Errorf("a log from %d to %d", l.LogStartOffset(), l.LogEndOffset())
	}
}

// An unreadable topic id used to stop the start of the whole broker.
func TestADamagedPartitionMetadataConcernsNoOtherPartition(t *testing.T) {
	for name, hurt := range map[string]func(fsys vfs.FS, name string) error{
		"damaged": func(fsys vfs.FS, name string) error {
			return vfs.WriteFile(fsys, name, []byte("version: 0\ntopic_id: ???"))
		},
		"empty":   func(fsys vfs.FS, name string) error { return vfs.WriteFile(fsys, name, nil) },
		"missing": func(fsys vfs.FS, name string) error { return fsys.Remove(name) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBroker(t).open()
			b.unwritten("t", 2)
			for p := range int32(2) {
				mustAppend(t, b.log("t", p), batchOf(3, 10, nowMs))
			}
			b.close()
			if err := hurt(b.dirs[0], "t-0/"+logfile.PartitionMeta); err != nil {
				t.Fatal(err)
			}
			b.open()
			for p := range int32(2) {
				if l, ok := b.Get(tp("t", p)); !ok || l.TopicID() != testID || l.LogEndOffset() != 3 {
					t.Errorf("partition %d: %v", p, l)
				}
			}
			if data, err := vfs.ReadFile(b.dirs[0], "t-0/"+logfile.PartitionMeta); err != nil || string(data) != string(logfile.EncodePartitionMeta(testID)) {
				t.Errorf("partition.metadata %q, %v", data, err)
			}
		})
	}
}

// Any error of one partition's files takes that partition offline, and does not change its values in the checkpoints.
func TestAPartitionThatCannotBeLoadedIsOfflineAlone(t *testing.T) {
	mem, denied := vfs.NewMem(), true
	b := newBroker(t)
	b.opts.Log = quiet
	b.dirs = []vfs.FS{mem}
	b.open()
	for p := range int32(2) {
		l := b.log("t", p)
		mustAppend(t, l, batchOf(3, 10, nowMs))
		if _, err := l.SetHighWatermark(3); err != nil {
			t.Fatal(err)
		}
		if err := l.MaybeIncrementLogStartOffset(2, "test"); err != nil {
			t.Fatal(err)
		}
	}
	b.close()
	b.dirs[0] = vfs.NewFault(mem, func(op vfs.Op) error {
		if denied && strings.HasPrefix(op.Name, "t-0/") && (op.Kind == vfs.OpOpen || op.Kind == vfs.OpCreate) {
			return syscall.EACCES
		}
		return nil
	})
	b.open()
	if _, err := b.again("t", 0); Code(err) != cluster.KafkaStorageError || !b.MayLieOffline(tp("t", 0), testID) {
		t.Errorf("the partition that cannot be read: %v", err)
	}
	if l, err := b.again("t", 1); err != nil || l.LogEndOffset() != 3 {
		t.Errorf("the other one: %v", err)
	}
	b.close()
	denied = false
	b.open()
	l, err := b.again("t", 0)
	if err != nil || l.LogStartOffset() != 2 || l.LogEndOffset() != 3 || l.HighWatermark() != 3 {
		t.Errorf("after its files can be read again: %v", err)
	}
	b.close()
	denied = true
	b.open()
	if failed := b.Delete([]cluster.TopicPartition{tp("t", 0)}); len(failed) > 0 {
		t.Errorf("cannot be deleted: %v", failed)
	}
	if _, err := mem.Stat("t-0"); !isNotExist(err) {
		t.Error("the directory is still there")
	}
}
