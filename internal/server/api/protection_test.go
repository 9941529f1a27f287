package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

const protection = "deletion.protection"

// deletes requests the deletion of a topic and returns "CODE message".
func (b *testBroker) deletes(version int16, topic string) string {
	b.t.Helper()
	t := b.do(version, deleteByName(version, 1000, topic)).(*kmsg.DeleteTopicsResponse).Topics[0]
	return verdict(t.ErrorCode, t.ErrorMessage)
}

func wantProtected(t *testing.T, got, setting string) {
	t.Helper()
	if !strings.HasPrefix(got, "POLICY_VIOLATION ") || !strings.Contains(got, "by "+setting+".") || !strings.Contains(got, "klamm topic unprotect") {
		t.Errorf("answer %q, want POLICY_VIOLATION with %s and the way out", got, setting)
	}
}

func TestAProtectedTopicIsNotDeletedUntilItsProtectionEnds(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.do(7, createRequest(1000, newTopic("t", 1, 1, withConfig(protection, ptr("true")))))
		for version := int16(0); version <= 6; version++ {
			if got := b.deletes(version, "t"); version < 5 && got != "POLICY_VIOLATION" {
				t.Errorf("version %d: %s", version, got)
			} else if version >= 5 {
				wantProtected(t, got, protection)
			}
		}
		topic, _ := b.inStore("t")
		byID := b.do(6, deleteByID(1000, topic.ID)).(*kmsg.DeleteTopicsResponse).Topics[0]
		wantProtected(t, verdict(byID.ErrorCode, byID.ErrorMessage), protection)
		if _, exists := b.inStore("t"); !exists {
			t.Fatal("the topic is gone")
		}
		same(t, []string{"NONE"}, b.alter(1, changes(topicResource, "t", unset(protection))))
		same(t, "NONE", b.deletes(6, "t"))
	})
}

func TestASuspendedProtectionReturnsByItself(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.topic("t", []cluster.BrokerID{0})
		b.topic("u", []cluster.BrokerID{0})
		until := fmt.Sprint(time.Now().Add(10 * time.Minute).UnixMilli())
		for _, topic := range []string{"t", "u"} {
			b.alter(1, changes(topicResource, topic, set(protection, "true"), set("deletion.protection.suspended.until", until)))
		}
		time.Sleep(9 * time.Minute) // advances synctest's clock
		same(t, "NONE", b.deletes(6, "t"))
		time.Sleep(time.Minute) // advances synctest's clock
		wantProtected(t, b.deletes(6, "u"), protection)
	})
}

func TestPatternsOfAllBrokersProtectTopicsAtOnce(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		for _, topic := range []string{"payments", "payments-eu", "audit", "other"} {
			b.topic(topic, []cluster.BrokerID{0})
		}
		same(t, []string{"INVALID_REQUEST Invalid value a/b for configuration deletion.protection.topics: Patterns consist of the characters of topic names and *"},
			b.alter(1, changes(brokerResource, "", set("deletion.protection.topics", "a/b"))))
		// The broker gets no notification of the change: the deletion itself reads the settings.
		same(t, []string{"NONE"}, b.alter(1, changes(brokerResource, "", set("deletion.protection.topics", "payments*,audit"))))
		for _, topic := range []string{"payments", "payments-eu", "audit"} {
			wantProtected(t, b.deletes(6, topic), "deletion.protection.topics")
		}
		same(t, "NONE", b.deletes(6, "other"))
		described := b.describe(4, topicResource, "audit", protection).Configs[0]
		if *described.Value != "true" || described.ConfigSynonyms[0].Source != kmsg.ConfigSourceDynamicDefaultBrokerConfig {
			t.Errorf("described as %+v", described)
		}
		// The topic's own setting has priority, as for every other setting.
		b.alter(1, changes(topicResource, "payments", set(protection, "false")))
		same(t, "NONE", b.deletes(6, "payments"))
	})
}

func TestProtectionIsNotWrittenWhereKafkasBrokersRead(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.do(7, createRequest(1000, newTopic("t", 1, 1, withConfig(protection, ptr("true")), withConfig("retention.ms", ptr("5")))))
		same(t, map[string]string{"retention.ms": "5"}, b.storedConfig(coord.TopicConfigs, "t"))
		b.alter(1, changes(topicResource, "t", set("segment.ms", "7")))
		same(t, map[string]string{"retention.ms": "5", "segment.ms": "7"}, b.storedConfig(coord.TopicConfigs, "t"))
		for key, want := range map[string]string{protection: "true", "retention.ms": "5", "segment.ms": "7"} {
			got := b.describe(4, topicResource, "t", key).Configs[0]
			if *got.Value != want || got.Source != kmsg.ConfigSourceDynamicTopicConfig {
				t.Errorf("%s is described as %s from %v", key, *got.Value, got.Source)
			}
		}
	})
}

func TestAClientThatReplacesAllSettingsDoesNotEndAProtectionItDoesNotName(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.topic("t", []cluster.BrokerID{0})
		b.alter(1, changes(topicResource, "t", set(protection, "true"), set("retention.ms", "1000")))
		replace := func(key, value string) {
			req := kmsg.NewPtrAlterConfigsRequest()
			res := kmsg.NewAlterConfigsRequestResource()
			res.ResourceType, res.ResourceName = topicResource, "t"
			res.Configs = []kmsg.AlterConfigsRequestResourceConfig{{Name: key, Value: &value}}
			req.Resources = []kmsg.AlterConfigsRequestResource{res}
			if r := b.do(2, req).(*kmsg.AlterConfigsResponse).Resources[0]; r.ErrorCode != 0 {
				t.Fatal(verdict(r.ErrorCode, r.ErrorMessage))
			}
		}
		replace("segment.ms", "7")
		same(t, map[string]string{"segment.ms": "7"}, b.storedConfig(coord.TopicConfigs, "t"))
		wantProtected(t, b.deletes(6, "t"), protection)
		replace(protection, "false")
		same(t, "NONE", b.deletes(6, "t"))
	})
}

func TestAProtectionThatIsAnsweredBeforeTheDeletionIsWrittenHolds(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		id := b.topic("t", []cluster.BrokerID{0})
		b.store.SetHook(func(c memstore.Call) memstore.Fault {
			if c.Method == "Multi" {
				b.store.SetHook(nil)
				own := coord.TopicSettings{TopicID: id, Config: map[string]string{protection: "true"}}
				b.put(coord.Create(coord.TopicSettingsPath("t"), coord.EncodeTopicSettings(own)), coord.Set(coord.OwnTopicConfigsPath, nil, coord.AnyVersion))
			}
			return memstore.Fault{}
		})
		wantProtected(t, b.deletes(6, "t"), protection)
	})
}

func TestSettingsOfAnEarlierTopicDoNotProtectTheNextOfItsName(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		own := coord.TopicSettings{TopicID: cluster.NewTopicID(), Config: map[string]string{protection: "true"}}
		b.put(coord.Create(coord.TopicSettingsPath("t"), coord.EncodeTopicSettings(own)))
		b.topic("t", []cluster.BrokerID{0}) // as a Kafka broker creates it
		same(t, "NONE", b.deletes(6, "t"))
	})
}

func TestTheEndOfAnEarlierProtectionDoesNotApplyToANewValue(t *testing.T) {
	inBubble(t, map[string]string{"deletion.protection.topics": "vault"}, func(b *testBroker) {
		until := fmt.Sprint(time.Now().Add(time.Minute).UnixMilli())
		for _, topic := range []string{"t", "vault"} {
			b.topic(topic, []cluster.BrokerID{0})
			b.alter(1, changes(topicResource, topic, set(protection, "true"), set("deletion.protection.until", until)))
		}
		time.Sleep(time.Minute) // advances synctest's clock
		b.alter(1, changes(topicResource, "t", set(protection, "true")))
		wantProtected(t, b.deletes(6, "t"), protection)
		b.alter(1, changes(topicResource, "vault", set(protection, "false")))
		same(t, "NONE", b.deletes(6, "vault"))
	})
}
