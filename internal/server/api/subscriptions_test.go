package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
)

const subscriptionResource = kmsg.ConfigResourceTypeClientMetrics

func TestASubscriptionExistsWhileItHasSettings(t *testing.T) {
	withTopicOnKlamm(t, func(b *testBroker) {
		told, names := audited(b), []string{"..", "<default>", "a/b ü"}
		for _, name := range names {
			same(t, []string{"NONE"}, b.alter(1, changes(subscriptionResource, name, set("metrics", "a., b."))))
			var described []string
			for _, c := range b.describe(4, subscriptionResource, name).Configs {
				described = append(described, fmt.Sprint(c.Name, "=", *c.Value, " ", c.Source))
			}
			same(t, []string{"interval.ms=300000 DEFAULT_CONFIG", "match= DEFAULT_CONFIG", "metrics=a.,b. CLIENT_METRICS_CONFIG"},
				described)
		}
		same(t, []string{"16 ..", "16 <default>", "16 a/b ü", "NONE"}, b.configResources(16))
		same(t, 3, len(b.do(0, &kmsg.ListConfigResourcesRequest{}).(*kmsg.ListConfigResourcesResponse).ConfigResources))
		if err := b.h.d.Settings.LoadAll(b.ctx); err != nil {
			t.Fatal(err)
		}
		same(t, names, slices.Sorted(maps.Keys(b.config.Subscriptions())))
		same(t, 5*time.Minute, b.config.Subscriptions()[".."].Interval)

		for _, name := range names {
			same(t, []string{"NONE"}, b.alter(1, changes(subscriptionResource, name, unset("metrics"), unset("match"))))
		}
		b.configChanges()
		same(t, 0, len(b.config.Subscriptions()))
		if kinds, _ := coord.List(b.ctx, b.h.d.Store, coord.ConfigPath); slices.Contains(kinds, coord.SubscriptionConfigs) {
			t.Error("the parent of the subscriptions is left")
		}
		log := strings.Join(whats(told), "\n")
		for text, times := range map[string]int{"set metrics=a., b. of client metrics subscription": 3,
			"remove metrics of client metrics subscription": 3, "match": 0} {
			if strings.Count(log, text) != times {
				t.Errorf("want %q %d times in the audit log:\n%s", text, times, log)
			}
		}
	})
}

func TestBadSubscriptionsGetKafkasErrors(t *testing.T) {
	withTopicOnKlamm(t, func(b *testBroker) {
		for _, c := range []struct{ name, key, value, want string }{
			{"", "metrics", "*", "INVALID_REQUEST Subscription name can't be empty"},
			{"s", "nope", "1", "INVALID_REQUEST Unknown client metrics configuration: nope"},
			{"s", "interval.ms", "99", "INVALID_REQUEST Invalid value 99 for interval.ms"},
			{"s", "interval.ms", "3600001", "INVALID_REQUEST Invalid value 3600001 for interval.ms"},
			{"s", "interval.ms", "soon", "INVALID_CONFIG Invalid value soon for configuration interval.ms"},
			{"s", "match", "client_id", "INVALID_CONFIG Illegal client matching pattern: client_id"},
			{"s", "match", "client_id=", "INVALID_CONFIG Illegal client matching pattern"},
			{"s", "match", "client_id=a=b", "INVALID_CONFIG Illegal client matching pattern"},
			{"s", "match", "user=a", "INVALID_CONFIG Illegal client matching pattern"},
			{"s", "match", "client_id=*", "INVALID_CONFIG Illegal client matching pattern"},
			{"s", "metrics", strings.Repeat("m", 20_000), "INVALID_CONFIG The value of metrics is longer"},
		} {
			if got := b.alter(1, changes(subscriptionResource, c.name, set(c.key, c.value)))[0]; !strings.HasPrefix(got, c.want) {
				t.Errorf("%s=%.20s gives %q, want %q", c.key, c.value, got, c.want)
			}
		}
		same(t, []string{"NONE"}, b.configResources(16))
	})
}

func TestASubscriptionWaitsUntilKafkaHasLeft(t *testing.T) {
	withTopicOnKlamm(t, func(b *testBroker) {
		b.put(coord.Set(coord.BrokerPath(2), coord.EncodeBroker(coord.BrokerNode{}), coord.AnyVersion))
		got := b.alter(1, changes(subscriptionResource, "s", set("metrics", "*")))[0]
		if !strings.HasPrefix(got, "POLICY_VIOLATION A subscription to client metrics needs klamm on all brokers") {
			t.Error(got)
		}
		same(t, []string{"NONE"}, b.alter(1, changes(subscriptionResource, "s", unset("metrics"))))
	})
}
