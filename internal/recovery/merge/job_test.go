package merge

import (
	"testing"
	"time"

	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

func (r rig) reservation() *coord.Found[coord.Reservation] {
	r.t.Helper()
	found, err := coord.ReadReservation(r.t.Context(), r.o.Store, "t")
	r.check(err)
	return found
}

func (r rig) createStandIn() {
	one := map[int32]cluster.ReplicaAssignment{0: {Replicas: []cluster.BrokerID{1}}}
	r.put(coord.TopicPath("t"), coord.EncodeTopic(coord.Topic{ID: standInID, Partitions: one}))
}

func TestAMergeWaitsForTheDeletionOfTheStandInAndEndsIfThatIsCancelled(t *testing.T) {
	withRig(t, func(r rig) {
		r.reserve()
		r.createStandIn()
		r.put(coord.DeleteTopicPath("t"), nil)
		if done, err := r.step(r.t.Context()); done || err == nil || !r.reservation().Exists() {
			r.t.Fatalf("during the deletion: done %t, %v", done, err)
		}
		_, err := r.o.Store.Multi(r.t.Context(), coord.Delete(coord.DeleteTopicPath("t"), coord.AnyVersion))
		r.check(err)
		if done, err := r.step(r.t.Context()); !done || err != nil || r.reservation().Exists() {
			r.t.Errorf("after its cancellation: done %t, %v", done, err)
		}
	})
}

func TestAStoppedMergeLeavesTheStandInInTheTrashAndTheNameForASwap(t *testing.T) {
	withRig(t, func(r rig) {
		r.reserve()
		deleted := time.Now().Add(-2 * time.Hour)
		standIn := coord.TrashedTopic{Topic: "t", TopicID: standInID, DeletedMs: deleted.UnixMilli(),
			UntilMs: deleted.Add(time.Hour).UnixMilli()}
		r.put(coord.TrashedTopicPath(standInID), coord.EncodeTrashedTopic(standIn))
		r.check(r.Stop(r.t.Context(), "t"))

		// Its hour in the trash has passed while the merge waited.
		nodes, err := coord.ReadTrashNodes(r.t.Context(), r.o.Store, standInID.String())
		r.check(err)
		if n := nodes[0]; !n.Displaced || n.Merged != nil || n.UntilMs != time.Now().Add(time.Hour).UnixMilli() {
			r.t.Errorf("the stand-in is %+v", n)
		}
		for _, c := range []struct {
			after    time.Duration
			reserved bool
		}{{0, true}, {topics.SwapTime, false}} {
			time.Sleep(c.after) // advances synctest's clock
			done, err := r.step(r.t.Context())
			if found := r.reservation(); !done || err != nil || found.Exists() != c.reserved || found.Value.Merge != nil {
				r.t.Errorf("after %v: done %t, %v, reservation %+v", c.after, done, err, found.Value)
			}
		}
	})
}
