package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
)

func TestAClientThatMakesManyChangesWaitsAndIsThenRefused(t *testing.T) {
	inBubble(t, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}, func(b *testBroker) {
		b.grant(acl.All, acl.Topic, "*")
		b.h.changes.burst, b.h.changes.interval = 10, time.Second
		var all []kmsg.IncrementalAlterConfigsRequestResource
		for i := range 20 {
			b.topic(fmt.Sprint("t", i), []cluster.BrokerID{0})
			all = append(all, changes(kmsg.ConfigResourceTypeTopic, fmt.Sprint("t", i), set("retention.ms", "1")))
		}
		began := time.Now()
		for _, one := range all {
			same(t, []string{"NONE"}, b.alter(1, one))
		}
		same(t, 9*time.Second, time.Since(began))

		b.alter(1, all...) // the client is now further ahead than the longest delay
		if got := b.alter(1, all[0])[0]; !strings.HasPrefix(got, "REQUEST_TIMED_OUT This change was not made") {
			t.Errorf("the answer is %s", got)
		}
		same(t, 40, len(b.configChanges()))
		b.wantCreations(validating(createRequest(1000, newTopic("large", 100, 1))), cluster.RequestTimedOut)
		b.do(9, metadataRequest(true, "auto"))
		if _, exists := b.inStore("auto"); exists {
			t.Error("an auto-creation passes the limit")
		}

		time.Sleep(time.Minute) // advances synctest's clock
		same(t, []string{"NONE"}, b.alter(1, all[0]))
	})
}

func TestAClientAtItsRateCreatesALargeTopicAndReadsWithoutDelay(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.h.changes.burst, b.h.changes.interval = 0, time.Second
		b.do(7, createRequest(0, newTopic("large", 1000, 1)))
		if _, exists := b.inStore("large"); !exists {
			t.Error("the topic was not created")
		}
		began := time.Now()
		b.do(4, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "large"}}})
		same(t, time.Duration(0), time.Since(began))
	})
}

func TestSettingsOfATopicHaveALimitedSize(t *testing.T) {
	const list = "leader.replication.throttled.replicas"
	replicas := func(from, to int) *string {
		var all []string
		for i := from; i < to; i++ {
			all = append(all, fmt.Sprint("0:", i))
		}
		return ptr(strings.Join(all, ","))
	}
	inBubble(t, nil, func(b *testBroker) {
		b.topic("t", []cluster.BrokerID{0})
		want := func(code cluster.ErrorCode, op configOp) {
			t.Helper()
			if got := b.alter(1, changes(kmsg.ConfigResourceTypeTopic, "t", op))[0]; !strings.HasPrefix(got, code.String()) {
				t.Errorf("the answer is %s, want %v", got, code)
			}
		}
		padded := "delete" + strings.Repeat(" ", 100)
		want(cluster.InvalidConfig, set("cleanup.policy", padded))
		want(cluster.InvalidConfig, set(list, "0:"+strings.Repeat("0", 400)))
		want(cluster.None, set(list, *replicas(0, 32)))
		want(cluster.InvalidConfig, configOp{list, kmsg.IncrementalAlterConfigOpAppend, replicas(32, 33)})
		b.wantCreations(createRequest(1000, newTopic("padded", 1, 1, withConfig("cleanup.policy", &padded)), newTopic("large", 100, 1, withConfig(list, replicas(0, 1000)))),
			cluster.InvalidConfig, cluster.None)

		// A longer value that Kafka has written blocks no change, and can shrink.
		b.put(coord.Set(coord.ConfigEntityPath(coord.TopicConfigs, "t"), coord.EncodeConfig(map[string]string{list: *replicas(0, 1000)}), coord.AnyVersion))
		want(cluster.None, set("retention.ms", "1"))
		want(cluster.None, configOp{list, kmsg.IncrementalAlterConfigOpSubtract, replicas(0, 500)})
		same(t, *replicas(500, 1000), b.storedConfig(coord.TopicConfigs, "t")[list])
	})
}
