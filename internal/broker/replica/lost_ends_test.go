package replica

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

type fakeLostEnds struct {
	entered []cluster.LostEnd
	err     error
	latest  *cluster.LostEnd
}

func (f *fakeLostEnds) Enter(ends []cluster.LostEnd) error {
	if f.err == nil {
		f.entered = append(f.entered, ends...)
	}
	return f.err
}

func (f *fakeLostEnds) Latest(cluster.TopicPartition, cluster.TopicID) *cluster.LostEnd {
	return f.latest
}

func TestALeaderEntersALossBeforeItLeads(t *testing.T) {
	t.Parallel()
	withBroker(t, brokerOptions{}, func(t *testing.T, b *testBroker) {
		register, tp := &fakeLostEnds{err: errors.New("the store is down")}, cluster.TopicPartition{Topic: "t"}
		b.recovery.EnterLostEnds, b.recovery.LatestLostEnd = register.Enter, register.Latest
		electUncleanly := func(epoch int32) *kmsg.LeaderAndISRResponse {
			req := leaderAndISRRequest(7, leadState{topic: "t", leader: 1, le: epoch, isr: []int32{1}, replicas: []int32{1, 2}})
			req.TopicStates[0].PartitionStates[0].UnknownTags.Set(cluster.ChosenLeaderTag, []byte{byte(cluster.Unclean)})
			return b.HandleLeaderAndISR(req)
		}
		resp := electUncleanly(3)
		if _, _, code := b.LeaderLog(tp); resp != nil || code == cluster.None {
			t.Fatalf("without the store, the response is %v, and the leader's code %v", resp, code)
		}
		register.err = nil
		electUncleanly(3)
		b.produce(1, tp, "a", "b")
		electUncleanly(4) // it stays the leader
		electUncleanly(7) // it has missed another leader
		want := []cluster.LostEnd{{TopicPartition: tp, Cause: cluster.UncleanElection, Epoch: 3},
			{TopicPartition: tp, Cause: cluster.UncleanElection, Epoch: 7, End: 2}}
		if !slices.Equal(register.entered, want) {
			t.Errorf("entered %#v, want %#v", register.entered, want)
		}
	})
}

func TestAPowerCutIsOnlyALossIfTheReleaseBeforeItDidNotSync(t *testing.T) {
	t.Parallel()
	for _, isUpgraded := range []bool{false, true} {
		o, state := flushesEachBatch, leadState{topic: "t", leader: 1, isr: []int32{1}, isNew: true}
		o.disk, o.bootID = vfs.NewMem(), "first"
		withBroker(t, o, func(_ *testing.T, b *testBroker) {
			b.lead(state)
			b.wantAcknowledged(1, b.produce(1, tpT, "a"))
			o.disk, o.bootID = o.disk.SyncedClone(), "second"
		})
		withBroker(t, o, func(t *testing.T, b *testBroker) {
			register := &fakeLostEnds{}
			b.isUpgraded, b.recovery.EnterLostEnds = isUpgraded, register.Enter
			state.le, state.isNew = 1, false
			b.lead(state)
			if hasLoss := len(register.entered) > 0; hasLoss != isUpgraded {
				t.Errorf("after an upgrade: %v; the losses are %v", isUpgraded, register.entered)
			}
		})
	}
}

func TestOnlyItsOwnMarkerEndsAnOpenTransaction(t *testing.T) {
	t.Parallel()
	withBroker(t, brokerOptions{}, func(t *testing.T, b *testBroker) {
		b.lead(leadState{topic: "t", leader: 1, isr: []int32{1}, isNew: true})
		begin := func(epoch int16) cluster.ErrorCode {
			builder := record.NewBuilder(record.BuilderOptions{Idempotent: true, Transactional: true, ProducerID: 7, ProducerEpoch: epoch})
			builder.Append(time.Now().UnixMilli(), nil, nil)
			batch, _ := builder.Build() // the append would fail
			result, _ := b.appendOne(&AppendRequest{Origin: record.Client},
				&AppendPartition{TP: cluster.TopicPartition{Topic: "t"}, Records: batch, Guard: producer.Unverified})
			return result.Err
		}
		if first, next := begin(0), begin(1); first != cluster.None || next != cluster.NotEnoughReplicas {
			t.Fatalf("the first epoch gets %v, and the next one %v", first, next)
		}
		b.lead(leadState{topic: "t", leader: 1, le: 1, isr: []int32{1}})
		b.recovery.LatestLostEnd = (&fakeLostEnds{latest: &cluster.LostEnd{Epoch: 1, End: 1}}).Latest
		open := b.UnfinishedTransactions()[0]
		commit := record.EndTxnMarker{ProducerID: 7, Type: record.Commit}
		result, _ := b.appendOne(&AppendRequest{Origin: record.Coordinator}, &AppendPartition{TP: open.TP, Records: commit.Batch()})
		if result.Err != cluster.NotEnoughReplicas || !open.BeforeLoss {
			t.Fatalf("after a loss, the coordinator's marker for %+v gets %v", open, result.Err)
		}
		if ended, err := b.EndTransaction(open, false); !ended || err != nil || begin(1) != cluster.None {
			t.Fatalf("the abort has not let the next epoch begin: %v, %v", ended, err)
		}
		open.ProducerEpoch = 1
		if ended, err := b.EndTransaction(open, false); ended || err != nil {
			t.Errorf("a late verdict about the first transaction: ended=%v, %v", ended, err)
		}
	})
}

func TestAfterALossOnlyItsEpochTiesASavedMarkerToATransaction(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		epoch       int16
		raisesEpoch bool
		ends        bool
	}{{0, false, false}, {1, false, false}, {1, true, true}, {2, true, false}} {
		withBroker(t, brokerOptions{}, func(t *testing.T, b *testBroker) {
			b.lead(leadState{topic: "t", leader: 1, isr: []int32{1}, isNew: true})
			builder := record.NewBuilder(record.BuilderOptions{Idempotent: true, Transactional: true, ProducerID: 7})
			builder.Append(time.Now().UnixMilli(), nil, nil)
			batch, _ := builder.Build() // the append would fail
			b.appendOne(&AppendRequest{Origin: record.Client}, &AppendPartition{TP: tpT, Records: batch, Guard: producer.Unverified})
			b.lead(leadState{topic: "t", leader: 1, le: 1, isr: []int32{1}})
			b.recovery.LatestLostEnd = (&fakeLostEnds{latest: &cluster.LostEnd{Epoch: 1, End: 1}}).Latest

			commit := record.EndTxnMarker{ProducerID: 7, ProducerEpoch: c.epoch, Type: record.Commit}
			result, _ := b.appendOne(&AppendRequest{Origin: record.Coordinator, FromTrash: true},
				&AppendPartition{TP: tpT, Records: commit.Batch(), RaisesEpoch: c.raisesEpoch})
			want := cluster.InvalidProducerEpoch
			if c.ends {
				want = cluster.None
			}
			if open := b.UnfinishedTransactions(); result.Err != want || (len(open) == 0) != c.ends {
				t.Errorf("%+v: the marker gets %v, and leaves %v", c, result.Err, open)
			}
		})
	}
}
