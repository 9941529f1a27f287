package commitlog

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// The files in these tests are well-formed but wrong: overwritten with zeros by a damaged disk, or copied from another
// partition.

// segmented returns a stopped broker with a log of several segments, and the base offsets of the segments. The batches
// have different sizes.
func segmented(t *testing.T) (b *broker, bases []int64) {
	t.Helper()
	b = newBroker(t)
	b.opts.BootID = "a"
	b.cfg.SegmentBytes, b.cfg.IndexIntervalBytes = 4000, 200
	b.open()
	l := b.log("t", 0)
	if err := b.RecordReplicas([]*Log{l}); err != nil {
		t.Fatal(err)
	}
	for i := range 120 {
		mustAppend(t, l, batchOf(1+i%3, 20+i%50, nowMs+int64(i)))
	}
	if _, err := l.SetHighWatermark(l.LogEndOffset()); err != nil {
		t.Fatal(err)
	}
	for _, s := range *l.segments.Load() {
		bases = append(bases, s.Base())
	}
	if len(bases) < 3 {
		t.Fatalf("only %d segments", len(bases))
	}
	b.close()
	return b, bases
}

func overwrite(t *testing.T, b *broker, name string, change func([]byte) []byte) {
	t.Helper()
	data, err := vfs.ReadFile(b.dirs[0], name)
	if err == nil {
		err = vfs.WriteFile(b.dirs[0], name, change(data))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Retention deleted all records of a segment whose time index held zeros, or the timestamps of another partition.
func TestAWrongTimeIndexCostsNoRecord(t *testing.T) {
	for name, change := range map[string]func([]byte) []byte{
		"zeros":          func(data []byte) []byte { return make([]byte, len(data)) },
		"one zero entry": func([]byte) []byte { return make([]byte, logfile.TimeEntryWidth) },
		"a year older": func(data []byte) []byte {
			for e := data; len(e) > 0; e = e[logfile.TimeEntryWidth:] {
				binary.BigEndian.PutUint64(e, binary.BigEndian.Uint64(e)-uint64((365*24*time.Hour).Milliseconds()))
			}
			return data
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, bases := segmented(t)
			for _, base := range bases {
				overwrite(t, b, "t-0/"+logfile.Name(base, logfile.TimeIndexSuffix), change)
			}
			b.open()
			l := b.log("t", 0)
			if n, err := l.applyRetention(time.Now().UnixMilli()); n != 0 || err != nil {
				t.Fatalf("deleted %d segments, %v", n, err)
			}
			if d := cmp.Diff(offsets(0, l.LogEndOffset()), readAll(t, l, 0)); d != "" {
				t.Error(d)
			}
			for _, s := range b.queue.takeRepairs() {
				if err := l.repair(s.seg); err != nil {
					t.Fatal(err)
				}
			}
			if found, ok, err := l.OffsetForTimestamp(nowMs+1, nil); err != nil || !ok || found.Offset != 1 {
				t.Errorf("the record of a timestamp: %+v, %v", found, err)
			}
			if n, err := l.applyRetention(time.Now().Add(8 * 24 * time.Hour).UnixMilli()); n != len(bases) || err != nil {
				t.Errorf("after their time %d of %d segments were deleted, %v", n, len(bases), err)
			}
		})
	}
}

// Consumers skipped records if an offset index belonged to another segment, and a truncation removed others than it
// should.
func TestAWrongOffsetIndexHidesNoRecord(t *testing.T) {
	b, bases := segmented(t)
	first, err := vfs.ReadFile(b.dirs[0], "t-0/"+logfile.Name(bases[0], logfile.IndexSuffix))
	if err != nil {
		t.Fatal(err)
	}
	second := "t-0/" + logfile.Name(bases[1], logfile.IndexSuffix)
	wrong := func([]byte) []byte {
		out := slices.Clone(first)
		for e := out; len(e) > 0; e = e[logfile.OffsetEntryWidth:] { // the entries now point to later batches
			binary.BigEndian.PutUint32(e, binary.BigEndian.Uint32(e)/2)
		}
		return out
	}
	overwrite(t, b, second, wrong)
	b.open()
	l := b.log("t", 0)
	for from := bases[1]; from < bases[2]; from++ {
		if got := readAll(t, l, from); len(got) == 0 || got[0] != from {
			t.Fatalf("a read from %d begins at %v", from, got[:min(len(got), 1)])
		}
	}
	repairs := b.queue.takeRepairs()
	if len(repairs) != 1 {
		t.Fatalf("%d segments to repair", len(repairs))
	}
	if err := l.repair(repairs[0].seg); err != nil {
		t.Fatal(err)
	}
	readAll(t, l, bases[1]+9)
	if n := len(b.queue.takeRepairs()); n != 0 {
		t.Errorf("the index is still wrong after its repair")
	}
	b.close()

	overwrite(t, b, second, wrong)
	b.open()
	l = b.log("t", 0)
	to := bases[1] + 12
	if _, err := l.TruncateTo(to); err != nil {
		t.Fatal(err)
	}
	if got := readAll(t, l, 0); int64(len(got)) < to-2 || got[len(got)-1] >= to || l.LogEndOffset() != to {
		t.Errorf("after a truncation to %d the log ends at %d, the last of %d records is %d", to, l.LogEndOffset(), len(got), got[len(got)-1])
	}
}

// The controller made the broker delete a log whose partition.metadata had been copied from another partition.
func TestTheAssignedTopicIDOfTwoIsRight(t *testing.T) {
	other := cluster.TopicID{6: 0x40, 15: 9}
	b, _ := segmented(t)
	overwrite(t, b, "t-0/"+logfile.PartitionMeta, func([]byte) []byte { return logfile.EncodePartitionMeta(other) })
	b.open()
	l, _ := b.Get(tp("t", 0))
	if err := l.AssignTopicID(cluster.TopicID{6: 0x40, 15: 1}); err != ErrInconsistentTopicID {
		t.Errorf("a third id: %v", err)
	}
	if err := l.AssignTopicID(testID); err != nil || l.TopicID() != testID {
		t.Errorf("the id of the register: %v", err)
	}
	if data, err := vfs.ReadFile(b.dirs[0], "t-0/"+logfile.PartitionMeta); err != nil || string(data) != string(logfile.EncodePartitionMeta(testID)) {
		t.Errorf("partition.metadata %q, %v", data, err)
	}
}

// With the leader epochs of another partition a leader answered followers that their logs diverge at a wrong offset.
func TestLeaderEpochsOfAnotherPartitionAreReplaced(t *testing.T) {
	b, _ := segmented(t)
	overwrite(t, b, "t-0/"+logfile.LeaderEpochs, func([]byte) []byte {
		return logfile.EncodeEpochs([]logfile.EpochStart{{Epoch: 3, Start: 0}, {Epoch: 7, Start: 5}})
	})
	b.open()
	l, _ := b.Get(tp("t", 0))
	if d := cmp.Diff([]logfile.EpochStart{{Epoch: 0, Start: 0}}, l.epochs.entries); d != "" {
		t.Error(d)
	}
}

// Without the checkpoint of recovery points, recovery took the gaps of a topic that was compacted once for lost
// records.
func TestRecoveryWithoutACheckpointCutsNoGap(t *testing.T) {
	for name, hurt := range map[string]func(fsys vfs.FS) error{
		"missing": func(fsys vfs.FS) error { return fsys.Remove(logfile.RecoveryPoints) },
		"empty":   func(fsys vfs.FS) error { return vfs.WriteFile(fsys, logfile.RecoveryPoints, nil) },
	} {
		b, kept := compactedOnce(t)
		b.kill()
		b.opts.BootID = "b"
		// Kafka does not write the file that marks gaps.
		if err := b.dirs[0].Remove("t-0/" + logfile.HasGaps); err != nil {
			t.Fatal(err)
		}
		if err := hurt(b.dirs[0]); err != nil {
			t.Fatal(err)
		}
		b.open()
		if d := cmp.Diff(kept, readAll(t, b.log("t", 0), 0)); d != "" {
			t.Errorf("%s: %s", name, d)
		}
	}
}

// Directories of partitions that are copied from an old backup into a new log dir counted as complete.
func TestLogsInADirWithoutANameMayLackRecords(t *testing.T) {
	b, _ := segmented(t)
	for _, name := range []string{logfile.Replicas, logfile.Meta} {
		if err := b.dirs[0].Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	b.open()
	if _, err := b.JudgeStart(Witness{"the last start"}); err != nil {
		t.Fatal(err)
	}
	if l, _ := b.Get(tp("t", 0)); l.Missing() != cluster.EndMissing {
		t.Errorf("the log counts as %q", l.Missing())
	}
}

// A replica whose directory disappeared before the first checkpoint of recovery points counted as complete and empty.
func TestADirectoryThatOnlyTheHighWatermarksListIsMissed(t *testing.T) {
	b := newBroker(t).open()
	l := b.log("t", 0)
	if err := b.RecordReplicas([]*Log{l}); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, batchOf(3, 10, nowMs))
	if err := b.CheckpointHighWatermarks(); err != nil {
		t.Fatal(err)
	}
	b.kill()
	if err := b.dirs[0].RemoveAll("t-0"); err != nil {
		t.Fatal(err)
	}
	b.open()
	if l, err := b.again("t", 0); err != nil || l.Missing() != cluster.AllMissing {
		t.Errorf("the log counts as %q, %v", l.Missing(), err)
	}
}
