package trash

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

// announce tells the broker of a topic with one partition, which it leads.
func (r rig) announce(topic string, id cluster.TopicID) {
	r.o.Topics.Apply(&kmsg.UpdateMetadataRequest{Version: 8, TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: topic, TopicID: id,
		PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 1}}}}})
}

// saveOffset writes a restored topic t with id 1 and a saved offset. The store has the topic with id present under that
// name. The result lists the offsets that the group coordinator has accepted. It refuses the first ones.
func (r rig) saveOffset(present byte, refusals int) *[]int64 {
	topic := r.trashNode(1, "t")
	r.write(coord.TrashOffsetsPrefix(topic.TopicID, 0)+"1", coord.EncodeTrashedOffsets([]coord.TrashedOffset{{Group: "g", Offset: 7}}))
	r.write(coord.TopicPath("t"), coord.EncodeTopic(coord.Topic{ID: cluster.TopicID{present}}))
	r.announce(cluster.GroupOffsetsTopic, cluster.TopicID{9})
	var accepted []int64
	r.o.RestoreOffsets = func(_ int32, offsets []group.DroppedOffset, done func(bool)) {
		if refusals--; refusals < 0 {
			accepted = append(accepted, offsets[0].Offset)
		}
		done(refusals < 0)
	}
	return &accepted
}

// The restored topic was deleted permanently, and its node is not removed yet.
func TestSavedOffsetsDoNotGoToTheNextTopicOfTheName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		accepted := r.saveOffset(2, 0)
		if r.run(); len(*accepted) > 0 {
			t.Errorf("another topic gets the offsets %v", *accepted)
		}
	})
}

// The broker removes the offsets of the name when it learns that the other topic is deleted.
func TestOffsetsAreRestoredAfterThoseOfASwappedTopicAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		accepted := r.saveOffset(1, 0)
		r.announce("t", cluster.TopicID{2})
		if r.run(); len(*accepted) > 0 {
			t.Fatalf("the other topic gets the offsets %v", *accepted)
		}
		r.announce("t", cluster.TopicID{1})
		time.Sleep(2 * checkSoon)
		if synctest.Wait(); !slices.Equal(*accepted, []int64{7}) {
			t.Errorf("the restored topic gets the offsets %v", *accepted)
		}
	})
}

// A consumer that starts before the offsets return loses its position.
func TestOffsetsAreRestoredSoonAfterTheirCoordinatorHasLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		accepted := r.saveOffset(1, 1)
		r.run()
		time.Sleep(2 * checkSoon)
		if synctest.Wait(); !slices.Equal(*accepted, []int64{7}) {
			t.Errorf("the restored topic gets the offsets %v", *accepted)
		}
	})
}

// The coordinator died at the restoration, and this broker takes its place.
func TestOffsetsAreRestoredSoonByTheNextCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		accepted := r.saveOffset(1, 0)
		r.o.Topics.Apply(&kmsg.UpdateMetadataRequest{Version: 8, TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: cluster.GroupOffsetsTopic,
			TopicID: cluster.TopicID{9}, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 2}}}}})
		r.run()
		time.Sleep(3 * checkSoon)
		if synctest.Wait(); len(*accepted) > 0 {
			t.Fatalf("a broker that is not the coordinator restores the offsets %v", *accepted)
		}
		r.announce(cluster.GroupOffsetsTopic, cluster.TopicID{9})
		time.Sleep(checkSoon / 2)
		if synctest.Wait(); !slices.Equal(*accepted, []int64{7}) {
			t.Errorf("the restored topic gets the offsets %v", *accepted)
		}
	})
}

// The topic was restored before the coordinator's broker had saved the offsets.
func TestOffsetsThatAreSavedAfterTheRestorationReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		accepted := r.saveOffset(1, 0)
		r.run()
		r.KeepOffsets(0, []group.DroppedOffset{{Group: "h", CommitOffset: group.CommitOffset{TopicID: cluster.TopicID{1}, Offset: 8}}}, func() {})
		time.Sleep(checkSoon / 2)
		if synctest.Wait(); !slices.Equal(*accepted, []int64{7, 8}) {
			t.Errorf("the restored topic gets the offsets %v", *accepted)
		}
	})
}

func TestOffsetsAreReportedAsSavedWhenTheStoreHasThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		topic := r.trashNode(1, "")
		r.run()
		stored := make(chan []string, 1)
		r.KeepOffsets(0, []group.DroppedOffset{{Group: "g", CommitOffset: group.CommitOffset{TopicID: topic.TopicID}}}, func() {
			names, _ := r.store.Children(t.Context(), coord.TrashedTopicPath(topic.TopicID))
			stored <- names
		})
		if names := <-stored; len(names) != 1 {
			t.Errorf("the deleted topic has the offsets %v", names)
		}
	})
}

// Brokers can learn of a deletion while the controller is unable to write the node.
func TestOffsetsWaitForTheNodeOfTheirTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		r.write(coord.TopicPath("t"), coord.EncodeTopic(coord.Topic{ID: cluster.TopicID{1}}))
		var offsets []group.DroppedOffset
		for _, id := range []cluster.TopicID{{1}, {2}} { // the second topic was not kept
			offsets = append(offsets, group.DroppedOffset{Group: "g", CommitOffset: group.CommitOffset{TopicID: id, TopicPartition: cluster.TopicPartition{Topic: "t"}}})
		}
		var reports atomic.Int64
		r.KeepOffsets(0, offsets, func() { reports.Add(1) })
		r.run()
		if time.Sleep(2 * checkEvery); reports.Load() > 0 { // fake time
			t.Error("offsets that are only in memory are reported as saved")
		}
		topic := r.trashNode(1, "")
		time.Sleep(checkSoon)
		synctest.Wait()
		if saved, err := r.store.Children(t.Context(), coord.TrashedTopicPath(topic.TopicID)); len(saved) != 1 || err != nil {
			t.Errorf("the deleted topic has the offsets %v, %v", saved, err)
		}
		if left := r.dropped.take(); len(left) > 0 || reports.Load() != 1 {
			t.Errorf("after %d reports, these offsets are left in memory: %v", reports.Load(), left)
		}
	})
}

func TestWaitingOffsetsDoNotHurryTheRetriesAfterAnError(t *testing.T) {
	for _, failing := range []string{"Children", "Multi"} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, false)
			topic := r.trashNode(1, "")
			var attempts atomic.Int64
			r.store.SetHook(func(c memstore.Call) (f memstore.Fault) {
				if c.Method == failing {
					attempts.Add(1)
					f.Err = coord.ErrUnavailable
				}
				return f
			})
			r.KeepOffsets(0, []group.DroppedOffset{{Group: "g", CommitOffset: group.CommitOffset{TopicID: topic.TopicID}}}, func() {})
			r.run()
			if time.Sleep(10 * checkSoon); attempts.Load() > 12 {
				t.Errorf("%d attempts of %s in ten seconds", attempts.Load(), failing)
			}
			r.store.SetHook(func(memstore.Call) (f memstore.Fault) { return f })
			time.Sleep(2 * checkSoon)
			if saved, err := r.store.Children(t.Context(), coord.TrashedTopicPath(topic.TopicID)); len(saved) != 1 || err != nil {
				t.Errorf("the deleted topic has the offsets %v, %v", saved, err)
			}
		})
	}
}
