package commitlog

import (
	"fmt"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
)

func trashing(t *testing.T) *witnessed {
	b := &witnessed{broker: newBroker(t)}
	b.opts.BootID, b.opts.Shared, b.opts.Log = "one", &vfs.MemShared{}, quiet
	return b.start()
}

// A start with a new disk or after a power cut cast doubt on every topic that was restored in that run.
func TestADoubtDoesNotConcernYoungerTopics(t *testing.T) {
	for name, fault := range map[string]func(*witnessed){
		"a new disk":  func(b *witnessed) { b.dirs[0] = vfs.NewMem() },
		"a power cut": func(b *witnessed) { b.opts.BootID = "two" },
	} {
		for _, records := range []int{0, 1} {
			t.Run(fmt.Sprint(name, records), func(t *testing.T) {
				b := trashing(t)
				b.kill()
				fault(b)
				b.start().unwritten("t", 1)
				for range records {
					mustAppend(t, b.log("t", 0), batchOf(1, 10, nowMs))
				}
				b.deleteTopicOf(tp("t", 0))
				b.expect(cluster.NothingMissing)
			})
		}
	}
}

// A log that lacked records came back from the trash as a complete one.
func TestADoubtStaysWithALogInTheTrash(t *testing.T) {
	for _, deletedFirst := range []bool{false, true} {
		b := trashing(t)
		b.written()
		if deletedFirst {
			b.deleteTopicOf(tp("t", 0))
		}
		b.kill().opts.BootID = "two"
		if b.start(); !deletedFirst {
			b.deleteTopicOf(tp("t", 0))
		}
		b.close()
		if held := b.start().Held(); len(held) != 1 || held[0].Missing != cluster.EndMissing {
			t.Errorf("deleted first %v: %+v", deletedFirst, held)
		}
		if _, err := b.again("t", 0); err != nil {
			t.Fatal(err)
		}
		b.kill() // before the replica is recorded
		b.start().expect(cluster.EndMissing)
	}
}

func TestALostReplicaStaysLostInTheTrash(t *testing.T) {
	b := trashing(t)
	b.written()
	b.kill().dirs[0] = vfs.NewMem()
	b.start().expect(cluster.AllMissing)
	b.deleteTopicOf(tp("t", 0))
	b.kill().opts.BootID = "two"
	b.start().EndDoubts()
	b.expect(cluster.AllMissing)
}

func TestAReportTellsHowFarALogIsComplete(t *testing.T) {
	led := cluster.StateEpochs{Leader: 1, Partition: 4}
	for name, c := range map[string]struct {
		partition int32
		change    func(endsBroker)
		want      cluster.StateEpochs
	}{
		"the log reaches the note":   {0, func(endsBroker) {}, led},
		"the log has no records":     {endsLogs, func(endsBroker) {}, led},
		"a later record proves more": {0, func(w endsBroker) { w.write(0, 2, 1) }, cluster.StateEpochs{Leader: 2}},
		"the log is shorter": {0, func(w endsBroker) {
			_, err := w.log("t", 0).TruncateTo(2)
			w.check(err)
		}, cluster.StateEpochs{Leader: 1}},
		"the log has other records": {0, func(w endsBroker) {
			w.check(w.log("t", 0).TruncateFullyAndStartAt(0))
			w.write(0, 0, 3)
		}, cluster.StateEpochs{}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newEndsBroker(t)
			w.write(c.partition, 1, 0)
			w.log("t", c.partition).NoteLeadership(led)
			c.change(w)
			w.close()
			for range 2 {
				w.start()
				w.kill()
				w.opts.Shared = &vfs.MemShared{}
			}
			w.start()
			l, err := w.again("t", c.partition)
			w.check(err)
			if got := l.Report(); got.Missing != cluster.EndMissing || got.CompleteTo != c.want {
				t.Errorf("%v, complete to %v, want %v", got, got.CompleteTo, c.want)
			}
		})
	}
}
