package admin

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"klamm/internal/controller"
	"klamm/internal/controller/driver"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

// historyOf has an event with each kind of effect for each topic, after a dropped event.
func historyOf(topics ...string) driver.History {
	h := driver.History{Epoch: 2, Dropped: driver.Cause{Number: 1, At: time.Now()}}
	for i, topic := range topics {
		cause := &driver.Cause{Number: int64(i + 2), Name: "PartitionModifications", Detail: topics[0]}
		ref := controller.TopicRef{Name: topic}
		var changes controller.Transitions
		for _, p := range []int32{0, 1, 2, 5} {
			changes.Records = append(changes.Records, controller.Transition{
				TopicPartition: cluster.TopicPartition{Topic: topic, Partition: p}, Replica: 1, From: "NewReplica", To: "OnlineReplica"})
		}
		for _, e := range []controller.Effect{
			changes,
			controller.SendLeaderAndISR{Topics: []controller.LeaderAndISRTopic{
				{TopicRef: ref, Partitions: []controller.LeaderAndISRPartition{{}}}}},
			controller.SendUpdateMetadata{Update: &controller.MetadataUpdate{Topics: []controller.UpdateMetadataTopic{
				{TopicRef: ref, Partitions: []controller.UpdateMetadataPartition{{}}}}}},
			controller.SendStopReplica{Topics: []controller.StopReplicaTopic{
				{TopicRef: ref, Partitions: []controller.StopReplicaPartition{{}}}}},
		} {
			h.Records = append(h.Records, &driver.Record{Cause: cause, Effect: e, Brokers: []cluster.BrokerID{1}})
		}
		counts := controller.StateCounts{Topic: topic}
		counts.Replicas[controller.OnlineReplica] = 4
		h.Counts = append(h.Counts, counts)
	}
	return h
}

func TestTransitionsFollowACLs(t *testing.T) {
	sees := func(topic string) bool { return topic != "secret" }
	v := transitionsView(historyOf("secret", "open"), klammapi.TransitionsQuery{}, sees)
	if strings.Contains(fmt.Sprint(v), "secret") || len(v.Events) != 1 || v.Replicas.String() != "4 OnlineReplica" {
		t.Fatalf("%+v", v)
	}
	if got := v.Events[0].Steps[0].Subject(); got != "open-0..2,5 on broker 1" {
		t.Errorf("the first step is of %s", got)
	}
	call := klammapi.Call{Path: klammapi.TransitionsPath, Body: []byte(`{"topic":"secret"}`), Sees: sees}
	if status, answer := New(Options{}).Answer(t.Context(), call); status != http.StatusForbidden {
		t.Errorf("%d %s", status, answer)
	}
}

func TestTransitionsSayWhatIsMissing(t *testing.T) {
	for q, want := range map[klammapi.TransitionsQuery]string{
		{}:                   "aaaabbbb dropped",
		{Topic: "a"}:         "aaaa dropped",
		{Steps: 8}:           "aaaabbbb dropped",
		{Steps: 5}:           "abbbb dropped truncated",
		{Steps: 4}:           "bbbb dropped truncated",
		{Epoch: 2, After: 1}: "aaaabbbb",
		{Epoch: 2, After: 2}: "bbbb",
		{Epoch: 1, After: 2}: "aaaabbbb dropped",
	} {
		v, got := transitionsView(historyOf("a", "b"), q, func(string) bool { return true }), ""
		for _, e := range v.Events {
			for _, s := range e.Steps {
				got += s.Topic
			}
		}
		if !v.DroppedUntil.IsZero() {
			got += " dropped"
		}
		if v.Truncated {
			got += " truncated"
		}
		if got != want {
			t.Errorf("%+v: %s, want %s", q, got, want)
		}
	}
}
