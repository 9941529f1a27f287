package commitlog

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/testkit/fuzz"
)

// contentsBelow returns the content of all files below a directory, by their paths.
func contentsBelow(t testing.TB, disk vfs.FS, dir string) map[string]string {
	entries, err := disk.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			maps.Copy(all, contentsBelow(t, disk, name))
			continue
		}
		data, err := vfs.ReadFile(disk, name)
		if err != nil {
			t.Fatal(err)
		}
		all[name] = string(data)
	}
	return all
}

// usedLogDir returns a stopped broker with transactions in several segments, a part that was set aside, and a deleted
// topic. It also returns the witness of its last start.
func usedLogDir(t testing.TB) (*broker, Witness) {
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	b := newBroker(t)
	b.opts = Options{Log: quiet, BootID: "one"}
	b.cfg.SegmentBytes, b.cfg.IndexIntervalBytes = 400, 1
	witness, err := b.open().JudgeStart(nil)
	check(err)
	kept, deleted, torn := b.log("t", 0), b.log("deleted", 0), b.log("t", 1)
	check(b.RecordReplicas([]*Log{kept, deleted, torn}))
	for i := range int32(3) {
		mustAppend(t, kept, batchOf(2, 10, nowMs, transactional(1, 0, 2*i)))
		marker(t, kept, 1, record.Abort)
	}
	mustAppend(t, deleted, batchOf(1, 10, nowMs))
	mustAppend(t, torn, batchOf(1, 100, nowMs))
	b.deleteTopicOf(deleted.tp)
	b.kill()
	check(vfs.WriteFile(b.dirs[0], "t-1/"+logfile.Name(0, logfile.LogSuffix), batchOf(1, 100, nowMs)[:100]))
	witness, err = b.open().JudgeStart(witness)
	check(err)
	kept = b.log("t", 0)
	kept.MaybeIncrementHighWatermark(kept.LogEndOffset())
	check(kept.MaybeIncrementLogStartOffset(1, "test"))
	b.close()
	return b, witness
}

// FuzzLogDir replaces one file of a log dir, other than a segment. The start may fail, but must keep all segments.
func FuzzLogDir(f *testing.F) {
	used, witness := usedLogDir(f)
	before := contentsBelow(f, used.dirs[0], ".")
	isSegment := func(name string) bool { return strings.HasSuffix(name, logfile.LogSuffix) }
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(before)), isSegment)
	for i, name := range names {
		f.Add(uint8(i), uint16(0), []byte(before[name]), true, i%2 == 0)
	}
	f.Fuzz(func(t *testing.T, file uint8, position uint16, data []byte, cut, killed bool) {
		fuzz.LimitAllocations(t, fuzz.Small, len(data))
		b := newBroker(t, used.dirs[0].(*vfs.Mem).Clone())
		b.opts, b.cfg = used.opts, used.cfg
		overwrite(t, b, names[int(file)%len(names)], func(old []byte) []byte {
			from := int(position) % (len(old) + 1)
			if cut {
				old = old[:from]
			}
			return slices.Replace(old, from, min(from+len(data), len(old)), data...)
		})
		if killed {
			_ = b.dirs[0].Remove(logfile.CleanShutdown) // it exists
		}
		if m, err := Open(t.Context(), b.options()); err == nil {
			_, _ = m.JudgeStart(witness)
			if l, err := m.GetOrCreate(tp("t", 0), testID, false); err == nil {
				l.MaybeIncrementHighWatermark(l.LogEndOffset())
				_, _, _ = l.OffsetForTimestamp(nowMs, nil)
				if r, err := l.Read(l.LogStartOffset(), ReadOptions{MaxBytes: 1 << 20, Isolation: TxnCommitted}); err == nil {
					r.Records.Release()
				}
			}
			_ = m.Close(t.Context())
		}
		after := slices.Collect(maps.Values(contentsBelow(t, b.dirs[0], ".")))
		for name, records := range before {
			if isSegment(name) && records != "" && !slices.Contains(after, records) {
				t.Errorf("a fault in %s has cost %s", names[int(file)%len(names)], name)
			}
		}
	})
}
