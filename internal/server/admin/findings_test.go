package admin

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// twoTopics returns a cache in which broker 1 is the controller, broker 2 leads "led", and "offline" has no leader.
func twoTopics() *metadata.Cache {
	cache := metadata.New(slog.New(slog.DiscardHandler))
	update := &kmsg.UpdateMetadataRequest{Version: 8, ControllerID: 1, ControllerEpoch: 7, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 1}, {ID: 2}}}
	for name, leader := range map[string]int32{"led": 2, "offline": -1} {
		update.TopicStates = append(update.TopicStates, kmsg.UpdateMetadataRequestTopicState{Topic: name,
			PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: leader, ISR: []int32{2}, Replicas: []int32{2}}}})
	}
	cache.Apply(update)
	return cache
}

func TestAHeldTopicIsReportedByItsLeaderOrElseByTheController(t *testing.T) {
	for topic, want := range map[string]cluster.BrokerID{"led": 2, "offline": 1, "unknown": 1} {
		if got := reporterOf(twoTopics().Image(), topic); got != want {
			t.Errorf("%s: broker %d, want %d", topic, got, want)
		}
	}
}

func TestOtherBrokersThanTheControllerOnlyReportItsSilence(t *testing.T) {
	all := func(string) bool { return true }
	for _, tc := range []struct {
		self, silent cluster.BrokerID
		want         bool
	}{{2, 1, true}, {3, 2, false}, {3, 9, false}} {
		x := &examiner{
			server:   New(Options{Broker: Broker{ID: tc.self}, Store: memstore.New().Client(), Memory: budget.New(64 << 20), Topics: twoTopics()}),
			status:   func(func(string) bool) klammapi.BrokerStatus { return klammapi.BrokerStatus{Free: 100, Total: 100} },
			standing: func() klammapi.Standing { return klammapi.Standing{Session: true} },
			silent:   func() []cluster.BrokerID { return []cluster.BrokerID{tc.silent} },
			groups:   func(_, _ func(string) bool) []klammapi.Group { return nil },
			held:     func(func(string) bool) klammapi.HeldTopics { return klammapi.HeldTopics{} },
		}
		found := x.examine(t.Context(), scope{topic: all, held: all, group: all})
		if got := len(found) == 1 && found[0].Code == "broker-silent"; got != tc.want {
			t.Errorf("broker %d gets no answer from %d, and reports %v", tc.self, tc.silent, found)
		}
	}
}

func TestABrokerReportsTrashGroupsAndHeldTopicsOnlyToPermittedUsers(t *testing.T) {
	store, id := memstore.New().Client(), cluster.TopicID{1}
	deleted := coord.TrashedTopic{Topic: "old", TopicID: id, DeletedMs: 1, UntilMs: 2, Marker: 1,
		Partitions: map[int32]cluster.DeletedPartition{0: {Replicas: []cluster.BrokerID{2}}}}
	if err := coord.CreateRecursive(t.Context(), store, coord.TrashedTopicPath(id), coord.EncodeTrashedTopic(deleted)); err != nil {
		t.Fatal(err)
	}
	if err := coord.CreateRecursive(t.Context(), store, coord.TrashReportPath(id, 2), coord.EncodeTrashReport(coord.TrashReport{Marker: 1, Bytes: 9})); err != nil {
		t.Fatal(err)
	}
	reads := 0
	store.SetHook(func(memstore.Call) memstore.Fault { reads++; return memstore.Fault{} })
	var free klammapi.Bytes
	x := &examiner{
		server: New(Options{Broker: Broker{ID: 2}, Store: store, Memory: budget.New(64 << 20), Topics: twoTopics()}),
		status: func(func(string) bool) klammapi.BrokerStatus {
			return klammapi.BrokerStatus{Volumes: []klammapi.Volume{{Free: free, Total: 100, TrashThreatened: free < 20}}}
		},
		standing: func() klammapi.Standing { return klammapi.Standing{Session: true} },
		groups: func(seesGroup, _ func(string) bool) []klammapi.Group {
			return slices.DeleteFunc([]klammapi.Group{{Name: "g", Behind: 20_000}}, func(g klammapi.Group) bool { return !seesGroup(g.Name) })
		},
		held: func(sees func(string) bool) klammapi.HeldTopics {
			return klammapi.HeldTopics{Unknown: slices.DeleteFunc([]string{"led"}, func(topic string) bool { return !sees(topic) })}
		},
	}
	for _, c := range []struct {
		free klammapi.Bytes
		sees bool
		want []string
	}{
		{50, true, []string{"settings-unknown", "group-without-members"}},
		{18, true, []string{"trash-gives-way", "settings-unknown", "group-without-members"}},
		{18, false, nil},
	} {
		free, reads = c.free, 0
		sees := func(string) bool { return c.sees }
		var got []string
		for _, f := range x.examine(t.Context(), scope{topic: sees, held: sees, group: sees}) {
			got = append(got, f.Code)
		}
		if !slices.Equal(got, c.want) || (reads > 0) != (c.free == 18) {
			t.Errorf("%+v: %q after %d reads of the store", c, got, reads)
		}
	}
}
