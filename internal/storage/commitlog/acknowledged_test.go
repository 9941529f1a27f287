package commitlog

import (
	"slices"
	"sync/atomic"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

func TestATruncationKeepsWhatMayHaveBeenAcknowledged(t *testing.T) {
	restarts := map[string]func(endsBroker){
		"no restart":   func(endsBroker) {},
		"kill":         func(w endsBroker) { w.kill(); w.start() },
		"clean stop":   func(w endsBroker) { w.close(); w.start() },
		"lost table":   func(w endsBroker) { w.kill(); w.opts.Shared = &vfs.MemShared{}; w.start(); w.close(); w.start() },
		"two restarts": func(w endsBroker) { w.close(); w.start(); w.kill(); w.start() },
	}
	const acksOne, acksAll, withProducerID, committed = 0, 1, 2, 3 // partitions
	for name, restart := range restarts {
		t.Run(name, func(t *testing.T) {
			w := newEndsBroker(t, vfs.NewMem())
			write := func(p int32, o ...func(*record.BuilderOptions)) {
				_, err := w.log("t", p).AppendAsLeader(batchOf(2, 10, nowMs, o...),
					AppendOptions{LeaderEpoch: 2, LeaderAcks: p == acksOne})
				w.check(err)
			}
			write(acksOne)
			write(acksAll)
			write(withProducerID, idempotent(7, 0, 0))
			write(committed, idempotent(7, 0, 0))
			w.log("t", committed).MaybeIncrementHighWatermark(5)
			w.check(w.CheckpointHighWatermarks())
			restart(w)
			for p := range int32(committed + 1) {
				_, err := w.log("t", p).TruncateTo(3)
				w.check(err)
			}
			w.write(acksOne, 3, 2) // these have the offsets of the acknowledged ones
			_, err := w.log("t", acksOne).TruncateTo(3)
			w.check(err)
			w.kill()
			w.start()

			isCertain := map[int32]bool{acksOne: true, committed: true}
			if name == "lost table" {
				isCertain[acksOne], isCertain[acksAll] = false, false
			}
			if len(w.SetAside()) != len(isCertain) {
				t.Errorf("%d sets are kept, want those of %v", len(w.SetAside()), isCertain)
			}
			for _, a := range w.SetAside() {
				want, isKept := isCertain[a.TopicPartition().Partition]
				lost := cluster.LostEnd{TopicPartition: a.TopicPartition(), TopicID: a.log.TopicID(),
					Cause: cluster.LeaderChange, Epoch: 3, End: 3, FormerEnd: 5}
				if !isKept || a.Records != 2 || slices.Contains(w.AcknowledgedCuts(), lost) != want {
					t.Errorf("%s has %d records, and the losses are %+v", a.Path(), a.Records, w.AcknowledgedCuts())
				}
			}
		})
	}
}

// shrinkingDisk reports no free space once it is full.
type shrinkingDisk struct {
	vfs.FS
	isFull *atomic.Bool
}

func (d shrinkingDisk) Usage() (vfs.Usage, error) {
	u, err := d.FS.Usage()
	if d.isFull.Load() {
		u.Usable = 0
	}
	return u, err
}

func TestATruncationOnAFullDiskStillReportsAcknowledgedRecords(t *testing.T) {
	disk := shrinkingDisk{vfs.NewMem(), new(atomic.Bool)}
	w := newEndsBroker(t, disk)
	_, err := w.log("t", 0).AppendAsLeader(batchOf(2, 10, nowMs), AppendOptions{LeaderEpoch: 1, LeaderAcks: true})
	w.check(err)
	disk.isFull.Store(true)
	_, err = w.log("t", 0).TruncateTo(3)
	w.check(err)
	if cuts := w.AcknowledgedCuts(); len(cuts) != 1 || cuts[0].FormerEnd != 5 || w.SetAside()[0].Bytes != 0 {
		t.Errorf("the losses are %+v, want one up to offset 5 without a copy", cuts)
	}
}

func TestTheTableOfEndsKeepsItsEpochsForEarlierReleases(t *testing.T) {
	for _, epoch := range []cluster.LeaderEpoch{cluster.NoLeaderEpoch, 0, 7} {
		if got := leaderAcksIn(int64(epoch), 50); got != (leaderAcks{50, true}) {
			t.Errorf("a table with only the epoch %d gives %+v", epoch, got)
		}
		for _, acks := range []leaderAcks{{}, {0, true}, {20, false}, {20, true}, {50, false}, {50, true}} {
			word := acks.withEpoch(epoch, 50)
			if cluster.LeaderEpoch(word) != epoch || leaderAcksIn(word, 50) != acks {
				t.Errorf("%+v with epoch %d gives %x", acks, epoch, word)
			}
		}
	}
}
