package admin

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/controller"
	"klamm/internal/controller/driver"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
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

func TestElectionsOfDifferentStrategiesAreDifferentSteps(t *testing.T) {
	var elections controller.Transitions
	for p, s := range []controller.ElectionStrategy{controller.ControlledShutdownStrategy, controller.PreferredReplicaStrategy} {
		elections.Records = append(elections.Records, controller.Transition{
			TopicPartition: cluster.TopicPartition{Topic: "a", Partition: int32(p)}, Replica: cluster.NoBroker, Strategy: s,
			From: "OnlinePartition", To: "OnlinePartition", State: &cluster.LeaderAndISR{Leader: 1, ISR: []cluster.BrokerID{1}}})
	}
	h := driver.History{Records: []*driver.Record{{Cause: &driver.Cause{Number: 1}, Effect: elections}}}
	var got []string
	for _, s := range transitionsView(h, klammapi.TransitionsQuery{}, func(string) bool { return true }).Events[0].Steps {
		got = append(got, s.Action())
	}
	want := []string{"OnlinePartition -> OnlinePartition by strategy ControlledShutdown (leader 1, ISR 1)",
		"OnlinePartition -> OnlinePartition by strategy PreferredReplica (leader 1, ISR 1)"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestTransitionsSayWhyATopicIsIneligibleForDeletion(t *testing.T) {
	reasons := []controller.DeletionReason{{Kind: controller.WaitingForReply, Broker: 1}, {Kind: controller.BrokerOffline, Broker: 3}}
	h := driver.History{Deletions: []controller.DeletionExplanation{
		{TopicRef: controller.TopicRef{Name: "blocked"}, Ineligible: true, Reasons: reasons},
		{TopicRef: controller.TopicRef{Name: "moved"}, Reassignments: 2, Reasons: reasons[:1]},
		{TopicRef: controller.TopicRef{Name: "secret"}},
	}}
	v := transitionsView(h, klammapi.TransitionsQuery{}, func(topic string) bool { return topic != "secret" })
	const want = "[Topic blocked is queued for deletion, and ineligible: broker 3: broker is down. " +
		"Topic moved is queued for deletion, and eligible. The deletion has cancelled the reassignments of 2 partitions.]"
	if got := fmt.Sprint(v.Queued); got != want {
		t.Errorf("got %s", got)
	}
}
