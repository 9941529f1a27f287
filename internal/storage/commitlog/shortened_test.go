package commitlog

import (
	"slices"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

func TestOnlyADoubtFromALossStaysOneAcrossStarts(t *testing.T) {
	b := newWitnessed(t)
	b.written()
	interruptTwoStarts := func(want cluster.LossCause) {
		t.Helper()
		b.opts.Shared = new(vfs.MemShared) // as after the crash of a container
		for range 2 {
			b.kill()
			b.opts.Witness = b.known
			b.start().known = b.opts.Witness // the store has not got the new name
		}
		b.kill()
		b.start().expect(cluster.EndMissing)
		l := b.log("t", 0)
		if got, _ := l.Loss(cluster.MostComplete, false); got != want {
			t.Errorf("the loss is %q, want %q", got, want)
		}
		if err := b.SetComplete([]*Log{l}); err != nil {
			t.Fatal(err)
		}
	}
	interruptTwoStarts("")
	b.opts.BootID = "two"
	interruptTwoStarts(cluster.PowerCut)
	interruptTwoStarts("")
}

// Kafka notes no boot, and is far more often killed before a migration than its machine loses power.
func TestTheDirOfAKilledKafkaIsInDoubtButNoLoss(t *testing.T) {
	b := newWitnessed(t)
	b.written()
	b.kill()
	b.remove(func(name string) bool { return name == logfile.Replicas })
	b.known = nil
	b.start().expect(cluster.EndMissing)
	if got, _ := b.log("t", 0).Loss(cluster.MostComplete, false); got != "" {
		t.Errorf("the loss is %q", got)
	}
}

// A stored doubt alone is no loss for a log that syncs each batch.
func TestASyncedLogThatIsTooShortStaysALossAcrossStarts(t *testing.T) {
	w := newEndsBroker(t)
	rollBack := w.snapshot()
	w.write(0, 1, 1)
	rollBack()
	wantLosses := func(want ...int32) {
		t.Helper()
		var got []int32
		for _, l := range w.Logs() {
			if cause, _ := l.Loss(cluster.FromISR, true); cause != "" {
				got = append(got, l.tp.Partition)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the partitions %v report a loss, want %v", got, want)
		}
	}
	for _, boot := range []string{"one", "one", "two", "two"} {
		w.opts.BootID = boot
		w.start()
		wantLosses(0)
		w.kill()
	}
	w.start()
	w.check(w.SetComplete(w.Logs()))
	w.opts.BootID = "three"
	for range 2 {
		w.kill()
		w.start()
		wantLosses()
	}
}
