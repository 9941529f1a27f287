package commitlog

import (
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// A log that was not closed counts as complete if there is no evidence against it. One that ends before its checkpoint
// is incomplete.
func TestAStartReportsLogsThatMayLackRecords(t *testing.T) {
	written := func(t *testing.T) (*broker, Witness) {
		b := newBroker(t)
		b.opts.BootID = "one"
		b.open()
		known, err := b.JudgeStart(nil)
		if err != nil {
			t.Fatal(err)
		}
		l := b.log("t", 0)
		if err := b.RecordReplicas([]*Log{l}); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			mustAppend(t, l, batchOf(1, 100, nowMs))
		}
		return b, known
	}
	missing := func(t *testing.T, b *broker, known Witness) cluster.MissingRecords {
		t.Helper()
		if _, err := b.JudgeStart(known); err != nil {
			t.Fatal(err)
		}
		l, err := b.again("t", 0)
		if err != nil {
			t.Fatal(err)
		}
		return l.Missing()
	}
	expect := func(t *testing.T, got, want cluster.MissingRecords) {
		t.Helper()
		if got != want {
			t.Errorf("the log is taken for %q, want %q", got, want)
		}
	}
	t.Run("killed", func(t *testing.T) {
		b, known := written(t)
		expect(t, missing(t, b.kill().open(), known), cluster.EndUnproven)
	})
	t.Run("killed, and the machine started again", func(t *testing.T) {
		b, known := written(t)
		b.kill()
		b.opts.BootID = "two"
		expect(t, missing(t, b.open(), known), cluster.EndMissing)
	})
	t.Run("the log dir is empty", func(t *testing.T) {
		b, known := written(t)
		b.kill()
		b.dirs = []vfs.FS{vfs.NewMem()}
		expect(t, missing(t, b.open(), known), cluster.AllMissing)
	})
	t.Run("the log dir is empty, and the broker started twice", func(t *testing.T) {
		b, known := written(t)
		b.kill()
		b.dirs = []vfs.FS{vfs.NewMem()}
		b.open()
		known, err := b.JudgeStart(known)
		if err != nil {
			t.Fatal(err)
		}
		expect(t, missing(t, b.kill().open(), known), cluster.AllMissing)
	})
	// The witness still has the name of the emptied dir, because its replicas may be lost. It is no proof for a copy.
	t.Run("the log dir is emptied, and then put back to an older copy", func(t *testing.T) {
		b, known := written(t)
		b.kill()
		copied := b.dirs
		b.dirs = []vfs.FS{vfs.NewMem()}
		for range 2 {
			b.open()
			var err error
			if known, err = b.JudgeStart(known); err != nil {
				t.Fatal(err)
			}
			b.kill()
		}
		b.dirs = copied
		expect(t, missing(t, b.open(), known), cluster.EndMissing)
	})
	t.Run("an older copy of the log dir", func(t *testing.T) {
		b, _ := written(t)
		expect(t, missing(t, b.kill().open(), Witness{"a later start"}), cluster.EndMissing)
	})
}

// The checkpoint of the high watermark is evidence of a loss. It must not outlast the doubt that it has caused.
func TestALogThatHasCaughtUpAfterALossIsCompleteAfterAKill(t *testing.T) {
	losses := map[string]func(*witnessed, *Log) *Log{
		"a power cut": func(b *witnessed, l *Log) *Log {
			path := l.active().Path(logfile.LogSuffix)
			b.kill()
			if err := vfs.WriteFileAtomic(b.dirs[0], path, nil); err != nil {
				b.t.Fatal(err)
			}
			b.start().expect(cluster.EndMissing)
			return b.returned("t", 0)
		},
		"a truncation": func(b *witnessed, l *Log) *Log {
			if _, err := l.TruncateTo(0); err != nil {
				b.t.Fatal(err)
			}
			return l
		},
	}
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			b := newWitnessed(t, vfs.NewMem())
			b.opts.Shared = new(vfs.MemShared)
			b.close()
			l := b.start().written()
			l.MaybeIncrementHighWatermark(l.LogEndOffset())
			if err := b.CheckpointHighWatermarks(); err != nil {
				t.Fatal(err)
			}
			l = lose(b, l)
			mustAppend(t, l, batchOf(5, 10, nowMs))
			if err := b.SetComplete([]*Log{l}); err != nil {
				t.Fatal(err)
			}
			b.kill()
			b.start().expect(cluster.NothingMissing)
			if got := b.returned("t", 0).HighWatermark(); got != 0 {
				t.Errorf("the new records below offset %d count as committed", got)
			}
		})
	}
}
