package trash

import (
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/growth"
)

func TestADeletionAndItsPurgeCostTheSameBesideALargeTrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		growth.Flat(t, 50, func(others int) func(int) {
			r := newRig(t, false)
			r.write(coord.BrokerPath(1), nil)
			for i := range others {
				other := coord.TrashedTopic{Topic: "other", TopicID: cluster.TopicID{0, 1, byte(i), byte(i >> 8)}}
				r.write(coord.TrashedTopicPath(other.TopicID), coord.EncodeTrashedTopic(other))
			}
			r.run()
			settle := func() {
				time.Sleep(3 * checkPause)
				synctest.Wait()
			}
			return func(round int) {
				d := r.deletion(byte(1 + round))
				settle()
				d.deleteReplica()
				settle()
				d.wantRecordsReported()
				if !r.AwaitsMarkers(d.topic.TopicID, 0) || r.room.used.all != others+2 || len(r.o.Logs.Held()) != 1 {
					t.Fatalf("after a deletion: %d partitions in the trash, held %v", r.room.used.all, r.o.Logs.Held())
				}
				_, err := coord.PurgeTrash(t.Context(), r.store, coord.TrashNode{TrashedTopic: d.topic, Version: coord.AnyVersion})
				d.check(err)
				settle()
				if r.room.used.all != others || len(r.o.Logs.Held()) != 0 {
					t.Fatalf("after a purge: %d partitions in the trash, held %v", r.room.used.all, r.o.Logs.Held())
				}
			}
		})
	})
}

func TestNoDataIsRemovedForANodeThatCannotBeDecoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeletion(t)
		d.write(coord.BrokerPath(1), nil)
		d.run()
		_, err := d.store.Multi(t.Context(), coord.Set(coord.TrashedTopicPath(d.topic.TopicID), []byte("damaged"), coord.AnyVersion))
		d.check(err)
		d.deleteReplica()
		time.Sleep(time.Second)
		synctest.Wait()
		if len(d.o.Logs.Held()) != 1 {
			t.Error("the replica was removed")
		}
	})
}
