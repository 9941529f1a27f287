package commitlog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/storage/segment"
)

func TestSegmentsAreWrittenBackInWholeSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sizes []int
		b := newBroker(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
			if op.Kind == vfs.OpWriteBack {
				sizes = append(sizes, op.Bytes)
			}
			return nil
		}))
		l := b.open().run().log("t", 0)
		for l.Size() < 2*writeBackStep {
			mustAppend(t, l, batchOf(1, writeBackStep/7, nowMs))
			synctest.Wait()
		}
		if want := []int{writeBackStep, 2 * writeBackStep}; !slices.Equal(sizes, want) || l.RecoveryPoint() != 0 {
			t.Errorf("wrote back up to %v, want %v; %d records count as durable", sizes, want, l.RecoveryPoint())
		}
	})
}

// Each sync and unlink of the work is interrupted by a record that begins a new segment.
func TestAppendsDoNotWaitForTheSyncsAndUnlinksOfOtherWork(t *testing.T) {
	for name, work := range map[string]func(*testing.T, *broker, *Log) error{
		"a flush": func(t *testing.T, _ *broker, l *Log) error {
			fillTable(t, l, 50)
			return l.Flush()
		},
		"retention": func(t *testing.T, b *broker, l *Log) error {
			b.cfg.Delete, b.cfg.RetentionBytes = true, l.Size()/2
			return b.Retainer().Check(t.Context(), []*Log{l})
		},
		"compaction": func(t *testing.T, b *broker, _ *Log) error {
			cleanOnce(t, b)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			var meanwhile func(vfs.Op)
			b := compactedBroker(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
				if meanwhile != nil && (op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir || op.Kind == vfs.OpRemove) {
					meanwhile(op)
				}
				return nil
			})).open()
			l := b.log("t", 0)
			fillTable(t, l, 200)
			if err := l.Flush(); err != nil {
				t.Fatal(err)
			}
			appended, value := map[string]string{}, strings.Repeat("v", b.cfg.SegmentBytes/2)
			meanwhile = func(op vfs.Op) {
				if !isUnlocked(l) {
					t.Errorf("clients wait for the %s of %s", op.Kind, op.Name)
					return
				}
				key := fmt.Sprint("meanwhile", len(appended))
				mustAppend(t, l, keyed(nowMs, []string{key, value}))
				appended[key] = value
			}
			if err := work(t, b, l); err != nil || len(appended) == 0 {
				t.Fatalf("%d interruptions; error: %v", len(appended), err)
			}
			meanwhile = nil
			for _, when := range []string{"at once", "after a restart"} {
				got := table(t, b.log("t", 0))
				maps.DeleteFunc(got, func(key, _ string) bool { return appended[key] == "" })
				if !maps.Equal(got, appended) {
					t.Errorf("%s the log has %d of %d records", when, len(got), len(appended))
				}
				b.kill().open()
			}
		})
	}
}

// isUnlocked reports whether the locks of appends and reads are free.
func isUnlocked(l *Log) bool {
	if !l.mu.TryLock() {
		return false
	}
	l.mu.Unlock()
	acquired := make(chan struct{})
	go func() {
		defer close(acquired)
		for _, s := range *l.segments.Load() {
			if s.Acquire() {
				s.Release()
			}
		}
	}()
	select {
	case <-acquired:
		return true
	case <-time.After(10 * time.Second): // the caller holds the lock of a segment
		return false
	}
}

// cachingDisk has a reserve file, and counts the attempts to sync it.
type cachingDisk struct {
	vfs.Disks
	syncs *int
}

func (cachingDisk) Device(string) (vfs.Device, error) { return vfs.Device{}, nil }
func (cachingDisk) Usage(string) (vfs.Usage, error)   { return vfs.Usage{}, nil }
func (cachingDisk) Allocated(string) int64            { return 1 << 20 }

func (d cachingDisk) OpenReserve(string, int) (vfs.Reserve, error) {
	*d.syncs++
	return nil, errors.ErrUnsupported
}

func TestTheCacheOfTheDiskIsEmptiedBySizeAndTime(t *testing.T) {
	for pause, want := range map[time.Duration]int{0: 0, cacheInterval / 16: 2, cacheInterval: 4} {
		synctest.Test(t, func(t *testing.T) {
			syncs := 0
			volumes := volume.NewSet(cachingDisk{syncs: &syncs}, nil, quiet)
			v, err := volumes.AddLogDir("/data", "reserve")
			if err != nil {
				t.Fatal(err)
			}
			d := &logDir{volume: v, grown: make(chan *segment.Segment)}
			go d.serveWriteBack(t.Context())
			for range 4 * cacheSteps {
				advance(pause)
				d.grown <- &segment.Segment{}
				synctest.Wait()
			}
			if syncs != want {
				t.Errorf("with a step each %v, the cache is emptied %d times, want %d", pause, syncs, want)
			}
		})
	}
}
