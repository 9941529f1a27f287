package coordinator

import (
	"maps"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
)

func TestABrokerRemembersTheLastDeletionOfANameForAnHour(t *testing.T) {
	var seen seenDeletions
	want := func(since int64, want map[string]cluster.TopicDeletion) {
		t.Helper()
		if got := seen.since(since); !maps.Equal(got, want) {
			t.Errorf("since %d: %v, want %v", since, got, want)
		}
	}
	seen.add(map[string]cluster.TopicID{"a": {1}, "b": {2}}, 10)
	seen.add(map[string]cluster.TopicID{"a": {3}}, 20)
	a, b := cluster.TopicDeletion{ID: cluster.TopicID{3}, AtMs: 20}, cluster.TopicDeletion{ID: cluster.TopicID{2}, AtMs: 10}
	want(10, map[string]cluster.TopicDeletion{"a": a, "b": b})
	want(11, map[string]cluster.TopicDeletion{"a": a})
	seen.add(nil, 20+deletionLife.Milliseconds())
	want(0, map[string]cluster.TopicDeletion{"a": a})
}

func TestAMemberWithoutOffsetsFollowsADeletionThatNoCoordinatorHasSeen(t *testing.T) {
	for name, c := range map[string]struct {
		miss func(b *testBroker)
		want cluster.ErrorCode
	}{
		"no deletion":             {func(*testBroker) {}, cluster.None},
		"no deletion or trash":    {func(b *testBroker) { b.trashErr = errNoAnswer }, cluster.None},
		"purged":                  {(*testBroker).deleteTopic, cluster.RebalanceInProgress},
		"the trash is unreadable": {func(b *testBroker) { b.deleteTopic(); b.trashErr = errNoAnswer }, cluster.RebalanceInProgress},
		"only the trash knows": {func(b *testBroker) {
			b.trashed = map[string]cluster.TopicDeletion{"t": {ID: cluster.TopicID{9}, AtMs: time.Now().UnixMilli()}}
		}, cluster.RebalanceInProgress},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(b *testBroker) {
				b.createTopic(1)
				b.lead([]int32{1})
				member := b.member("g")
				b.follow()
				c.miss(b)
				b.lead([]int32{1})
				b.wantCode("heartbeat", b.heartbeat("g", member), c.want)
			})
		})
	}
}
