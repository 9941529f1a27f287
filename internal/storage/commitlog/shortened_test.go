package commitlog

import (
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
