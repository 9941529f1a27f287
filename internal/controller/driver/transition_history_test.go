package driver

import (
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// failoverEffects has the sizes of the effects of a new controller with three brokers, and topics of ten partitions.
func failoverEffects(partitions int) []controller.Effect {
	update := &controller.MetadataUpdate{}
	var topics []controller.LeaderAndISRTopic
	for range partitions / 10 {
		topics = append(topics, controller.LeaderAndISRTopic{Partitions: make([]controller.LeaderAndISRPartition, 10)})
		update.Topics = append(update.Topics,
			controller.UpdateMetadataTopic{Partitions: make([]controller.UpdateMetadataPartition, 10)})
	}
	effects := []controller.Effect{controller.Transitions{Records: make([]controller.Transition, 3*partitions)}}
	for id := range cluster.BrokerID(3) {
		effects = append(effects, controller.SendLeaderAndISR{Target: controller.Target{Broker: id}, Topics: topics})
	}
	for id := range cluster.BrokerID(3) {
		effects = append(effects, controller.SendUpdateMetadata{Target: controller.Target{Broker: id}, Update: update})
	}
	return effects
}

func noteEvent(h *transitionHistory, effects []controller.Effect) {
	h.setEvent(controller.ControllerChange{})
	for _, e := range effects {
		h.note(e)
	}
}

func TestTheHistoryDropsItsOldestRecords(t *testing.T) {
	var h transitionHistory
	effects := failoverEffects(historyEntriesMax / 10)
	for event := int64(1); event <= 3; event++ {
		noteEvent(&h, effects)
		last := h.records[len(h.records)-1]
		if h.entries > historyEntriesMax || h.dropped.Number != event-1 || last.Cause.Number != event || len(last.Brokers) != 3 {
			t.Errorf("event %d: %d entries, dropped %v, the last is of %v to %v", event, h.entries, h.dropped, last.Cause, last.Brokers)
		}
	}
	noteEvent(&h, []controller.Effect{controller.Transitions{Records: make([]controller.Transition, historyEntriesMax)}})
	if len(h.records) != 0 || h.entries != 0 || h.dropped.Number != 4 {
		t.Errorf("after an effect above the limit: %d entries, dropped %v", h.entries, h.dropped)
	}
}

// BenchmarkHistoryOf100000Partitions measures all that the history adds to a failover.
func BenchmarkHistoryOf100000Partitions(b *testing.B) {
	effects := failoverEffects(100_000)
	b.ReportAllocs()
	for b.Loop() {
		noteEvent(new(transitionHistory), effects)
	}
}

func TestTheHistoryOutlivesATopicAndEndsWithItsTerm(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		b := c.start(1)
		defer b.stop()
		c.createTopic("t", on1)
		synctest.Wait()
		c.deleteTopic("t")
		synctest.Wait()
		first, err := b.History(t.Context(), "t")
		if err != nil || len(first.Records) == 0 || len(first.Counts) != 0 {
			t.Fatalf("after the deletion: %+v, %v", first, err)
		}
		advance(time.Second)
		if _, err := b.Driver.store.Multi(t.Context(), coord.Delete(coord.ControllerPath, coord.AnyVersion)); err != nil {
			t.Fatal(err)
		}
		advance(time.Minute)
		next, err := b.History(t.Context(), "t")
		if err != nil || len(next.Records) != 0 || next.Epoch <= first.Epoch || !next.Since.After(first.Since) {
			t.Errorf("in the next term: %+v, %v", next, err)
		}
	})
}
