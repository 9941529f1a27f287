package admin

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/klammapi"
)

// A page has the wanted topics first. Topics that the user may not see are neither shown nor counted.
func TestTopicsAreSelectedForAPage(t *testing.T) {
	cache := metadata.New(slog.New(slog.DiscardHandler))
	update := &kmsg.UpdateMetadataRequest{Version: 8, ControllerID: 1, ControllerEpoch: 7}
	for _, name := range []string{"orders-eu", "Orders-us", "payments", "secret-orders", "__consumer_offsets"} {
		update.TopicStates = append(update.TopicStates, kmsg.UpdateMetadataRequestTopicState{Topic: name, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{
			{Leader: 1, ISR: []int32{1}, Replicas: []int32{1, 2}}}})
	}
	cache.Apply(update)
	sees := func(topic string) bool { return topic != "secret-orders" }
	for _, c := range []struct {
		query        klammapi.TopicQuery
		want         string
		all, matches int
	}{
		{klammapi.TopicQuery{Limit: 10}, "Orders-us orders-eu payments", 3, 3},
		{klammapi.TopicQuery{Limit: 2, First: []string{"payments", "secret-orders", "gone"}}, "payments Orders-us", 3, 3},
		{klammapi.TopicQuery{Limit: 1, Skip: 1, Internal: true}, "__consumer_offsets", 4, 4},
		{klammapi.TopicQuery{Limit: 10, Text: "ORDERS", Internal: true}, "Orders-us orders-eu", 4, 2},
		{klammapi.TopicQuery{Limit: 1, Patterns: []string{"orders*", "pay*"}}, "orders-eu", 3, 2},
		{klammapi.TopicQuery{Limit: 1, Protected: true}, "orders-eu", 3, 1},
	} {
		got := new(Server).selectTopics(cache.Image(), c.query, sees, func(topic string) bool { return strings.Contains(topic, "orders") })
		if names := strings.Join(got.Names(), " "); names != c.want || got.All != c.all || got.Matches != c.matches {
			t.Errorf("%+v: %s, %d of %d", c.query, names, got.Matches, got.All)
		}
	}
	s, all := New(Options{Topics: cache}), func(string) bool { return true }
	if n := s.counts(all); n.All != 5 || n.Leaderless != 0 {
		t.Errorf("counts of all: %+v", n)
	}
	update.TopicStates[2].PartitionStates[0].Leader = -1
	cache.Apply(update)
	if n := s.counts(all); n.Leaderless != 1 {
		t.Errorf("counts after a change: %+v", n)
	}
	if got := s.selectTopics(cache.Image(), klammapi.TopicQuery{Limit: 10, Leaderless: true}, sees, nil); strings.Join(got.Names(), " ") != "payments" {
		t.Errorf("topics without a leader: %v", got.Names())
	}
	got := fmt.Sprint(waitingFor(cache.Image(), 1, sees), waitingFor(cache.Image(), 2, sees).Behind.Count, waitingFor(cache.Image(), 3, sees))
	if got != "{{1 [payments-0]} {0 []}} 4 {{0 []} {0 []}}" {
		t.Errorf("waiting: %s", got)
	}
	if n := s.counts(sees); n.Topics != 3 || n.All != 4 || n.NotInSync != 4 || n.Brokers[2].Behind != 4 {
		t.Errorf("counts: %+v", n)
	}
}
