package storeops

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

// slowStore needs 50 ms for each operation of a batch, and applies nothing if the caller gives up.
type slowStore struct{ coord.Store }

func (s slowStore) Batch(ctx context.Context, guard *coord.Guard, ops []coord.Op) ([]coord.OpResult, error) {
	select {
	case <-time.After(time.Duration(len(ops)) * 50 * time.Millisecond):
		return s.Store.Batch(ctx, guard, ops)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// The controller repeated the states of 1,100 partitions at the same size without end.
func TestABatchThatTimesOutIsSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstoreWithTopic(t, "t")
		runner := Runner{Store: slowStore{store}, Pieces: new(PieceSize)}
		op := controller.CreatePartitionStates{Topics: []controller.NodeRef{{Topic: "t", Czxid: controller.AnyCzxid}}}
		for p := range int32(1100) {
			op.States = append(op.States, controller.PartitionStateWrite{TopicPartition: cluster.TopicPartition{Topic: "t", Partition: p},
				State: cluster.LeaderAndISR{Leader: 1, ISR: []cluster.BrokerID{1}}})
		}
		var result controller.StoreResult
		for attempt := 1; result.Outcome != controller.Applied || result.Value == nil; attempt++ {
			if attempt > 3 {
				t.Fatalf("the third attempt has failed, too: %s", result.Err)
			}
			result = runner.Run(t.Context(), controller.Store{Op: op})
		}
		for i, item := range result.Value.(controller.Written).Items {
			if _, err := store.Get(t.Context(), coord.PartitionStatePath(op.States[i].TopicPartition)); err != nil || item.Status != controller.ItemOK {
				t.Fatalf("partition %d: %+v, %v", i, item, err)
			}
		}
		time.Sleep(piecesLast) // advances synctest's clock
		if n := runner.Pieces.of(2200); n != 2200 {
			t.Errorf("long after the last timeout a call has %d of 2200 nodes", n)
		}
	})
}

func memstoreWithTopic(t *testing.T, name string) coord.Store {
	store := memstore.New().Client()
	if err := coord.EnsurePath(t.Context(), store, coord.TopicPath(name), nil); err != nil {
		t.Fatal(err)
	}
	return store
}
