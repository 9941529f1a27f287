package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

func openForStaging(t *testing.T, dir DirSpec, cfg *config.LogConfig) *Manager {
	t.Helper()
	dir.Path = "d"
	m, err := Open(t.Context(), Options{Dirs: []DirSpec{dir}, BrokerID: 1, ClusterID: "c",
		LogConfig: func(string) *config.LogConfig { return cfg }})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func keyedBatch(base int64, value []byte, keys ...string) []byte {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: base})
	for _, key := range keys {
		b.Append(0, []byte(key), value)
	}
	batch, _ := b.Build()
	return batch
}

// After a power cut at any write, the next attempt continues from the last Save, and ends with the same log.
func TestAStagedLogContinuesAfterAPowerCut(t *testing.T) {
	t.Parallel()
	cfg := *config.Default().LogDefaults
	cfg.SegmentBytes = 200
	o := Staging{TopicPartition: cluster.TopicPartition{Topic: "t"}, ID: cluster.TopicID{1}, Config: &cfg, Source: "p",
		Start: 11, Compacted: 30, Class: volume.Produce}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fill := func(m *Manager, saved *int64) {
		s, err := m.Stage(t.Context(), o, "d")
		check(err)
		if s.End() < *saved {
			t.Fatalf("it continues at %d, and had saved %d", s.End(), *saved)
		}
		for _, base := range []int64{10, 12, 20, 22, 24, 40, 50, 60, 70, 1 << 33} {
			if base >= s.End() {
				check(s.Append(t.Context(), keyedBatch(base, []byte("v"), "same", fmt.Sprint(base))))
			}
			switch base {
			case 24:
				check(s.SkipTo(35))
			case 22: // as on a full disk
				check(s.Compact(t.Context()))
			case 10, 40:
				check(s.Save())
				*saved = s.End()
			}
		}
		check(errors.Join(s.SkipTo(1<<34), s.Compact(t.Context()), s.Hold()))
	}
	disk, cuts, saved, cutting := vfs.NewMem(), map[*vfs.Mem]int64{}, int64(0), false
	first := openForStaging(t, DirSpec{FS: vfs.NewFault(disk, func(vfs.Op) error {
		if cutting {
			cuts[disk.CrashClone(uint64(len(cuts)))] = saved
		}
		return nil
	})}, &cfg)
	cutting = true
	fill(first, &saved)
	cutting = false
	managers := []*Manager{first, openForStaging(t, DirSpec{FS: disk.CrashClone(0)}, &cfg)}
	for disk, saved := range cuts {
		m := openForStaging(t, DirSpec{FS: disk}, &cfg)
		if len(m.Held()) == 0 {
			fill(m, &saved)
		}
		managers = append(managers, m)
	}
	for _, m := range managers {
		l, err := m.GetOrCreate(o.TopicPartition, o.ID, true)
		check(err)
		var got []int64
		for _, s := range *l.segments.Load() {
			check(scanSegment(s, func(b record.Batch) error {
				return b.ForEach(0, func(r *record.Record) error { got = append(got, r.Offset); return nil })
			}))
		}
		want := []int64{11, 13, 21, 23, 24, 25, 40, 41, 50, 51, 60, 61, 70, 71, 1 << 33, 1<<33 + 1}
		if l.LogStartOffset() != 11 || l.HighWatermark() != 1<<34 || !slices.Equal(got, want) || !l.Complete() ||
			len(m.PendingDeletes())+len(m.unfinished.list()) > 0 {
			t.Fatalf("from %d to %d with the offsets %v, %+v", l.LogStartOffset(), l.HighWatermark(), got, l.Report())
		}
	}
}

// The recovery point is only in the held directory's name until the next checkpoint. Without it and without the segment
// list, the gaps of compaction looked like lost segments on all replicas, and the partition had no leader.
func TestTheGapsOfAStagedLogAreNoLossAfterAPowerCut(t *testing.T) {
	t.Parallel()
	cfg := *config.Default().LogDefaults
	cfg.SegmentBytes, cfg.Compact = 100, true
	o := Staging{TopicPartition: cluster.TopicPartition{Topic: "t"}, ID: cluster.TopicID{1}, Config: &cfg, Class: volume.Produce}
	disk := vfs.NewMem()
	m := openForStaging(t, DirSpec{FS: disk}, &cfg)
	s, err := m.Stage(t.Context(), o, "d")
	for _, base := range []int64{0, 10, 20, 30} {
		err = errors.Join(err, s.Append(t.Context(), keyedBatch(base, []byte("v"), fmt.Sprint(base))))
	}
	err = errors.Join(err, s.Hold())
	l, openErr := m.GetOrCreate(o.TopicPartition, o.ID, true)
	if err := errors.Join(err, openErr, m.RecordReplicas([]*Log{l}), disk.SyncDir(".")); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(20) {
		l, _ := openForStaging(t, DirSpec{FS: disk.CrashClone(seed)}, &cfg).Get(o.TopicPartition)
		if l.HasLostSegments() || l.LogEndOffset() != 31 {
			t.Fatalf("seed %d: the log ends at %d, and has the holes %v", seed, l.LogEndOffset(), l.Holes())
		}
	}
}

func TestAStagedLogIsCompactedBeforeItsDiskIsFull(t *testing.T) {
	t.Parallel()
	const size, keys = 40 << 20, 100 // each key has 220 KiB, and is written twice
	dir := DirSpec{FS: vfs.NewMem()}
	dir.Volume = volume.New("d", func() (vfs.Usage, error) {
		free := int64(size)
		logs, err := dir.FS.ReadDir(".")
		for _, l := range logs {
			free -= (&logDir{fs: dir.FS}).bytesIn(l.Name())
		}
		return vfs.Usage{Total: size, Usable: free}, err
	}, nil)
	cfg := config.Default().LogDefaults
	m := openForStaging(t, dir, cfg)
	for compacted, want := range map[int64]error{0: ErrNoRoom, 2 * keys: nil} {
		dir.Volume.Refresh()
		s, err := m.Stage(t.Context(), Staging{TopicPartition: cluster.TopicPartition{Topic: "t"}, ID: cluster.TopicID{1},
			Config: cfg, Compacted: compacted, Class: volume.Produce}, "d")
		for i := int64(0); i < 2*keys && err == nil; i++ {
			err = s.Append(t.Context(), keyedBatch(i, make([]byte, 220<<10), fmt.Sprint(i%keys)))
			if dir.Volume.Refresh().Full && want == nil {
				t.Fatal("outdated records have filled the disk")
			}
		}
		if !errors.Is(err, want) {
			t.Errorf("compacted below %d: %v", compacted, err)
		}
		s.Discard(t.Context())
	}
}
