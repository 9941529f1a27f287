package api

import (
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// asKlammTool sends the requests of f as klamm's command line does.
func (b *testBroker) asKlammTool(f func()) {
	b.do(3, &kmsg.ApiVersionsRequest{ClientSoftwareName: wire.OwnSoftware, ClientSoftwareVersion: klammapi.ToolVersion})
	f()
	b.do(3, &kmsg.ApiVersionsRequest{ClientSoftwareName: "sarama", ClientSoftwareVersion: "1"})
}

// settingsFrom returns the settings of the topic t that have one of some sources, or all.
func (b *testBroker) settingsFrom(sources ...kmsg.ConfigSource) map[string]string {
	all := map[string]string{}
	for _, c := range b.describe(4, topicResource, "t").Configs {
		if len(sources) == 0 || slices.Contains(sources, c.Source) {
			all[c.Name] = *c.Value
		}
	}
	return all
}

func (b *testBroker) replaceSettings(settings map[string]string) {
	b.t.Helper()
	res := kmsg.AlterConfigsRequestResource{ResourceType: topicResource, ResourceName: "t"}
	for key, value := range settings {
		res.Configs = append(res.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	req := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{res}}
	b.wantCode("AlterConfigs", b.do(2, req).(*kmsg.AlterConfigsResponse).Resources[0].ErrorCode, cluster.None)
}

// declarativeTools compare the topic t with a declaration as these tools do, and report whether they had to write.
var declarativeTools = map[string]func(b *testBroker, declared map[string]string) (wrote bool){
	"Terraform": func(b *testBroker, declared map[string]string) bool {
		if maps.Equal(declared, b.settingsFrom(kmsg.ConfigSourceDynamicTopicConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig)) {
			return false
		}
		b.replaceSettings(declared)
		return true
	},
	"Strimzi": func(b *testBroker, declared map[string]string) bool {
		var ops []configOp
		all := b.settingsFrom()
		for key, value := range declared {
			if all[key] != value {
				ops = append(ops, set(key, value))
			}
		}
		for key := range b.settingsFrom(kmsg.ConfigSourceDynamicTopicConfig) {
			if _, ok := declared[key]; !ok {
				ops = append(ops, unset(key))
			}
		}
		same(b.t, []string{"NONE"}, b.alter(1, changes(topicResource, "t", ops...)))
		return len(ops) > 0
	},
}

// ownValues has another value than the default for each of klamm's own settings.
var ownValues = map[string]string{protection: "true", config.ProtectionEndsKey: "4000000000000",
	config.ProtectionSuspendedKey: "1", config.BucketCopyKey: "false", "trash.retention.ms": "604800000"}

func withTopicOnKlamm(t *testing.T, f func(b *testBroker)) {
	inBubble(t, nil, func(b *testBroker) {
		b.topic("t", []cluster.BrokerID{0})
		node := coord.EncodeBroker(coord.BrokerNode{Klamm: &coord.KlammRegistration{Version: coord.KlammVersion}})
		for id := range cluster.BrokerID(3) {
			b.put(coord.Set(coord.BrokerPath(id), node, coord.AnyVersion))
		}
		f(b)
	})
}

func TestOwnValuesHasEachOwnSetting(t *testing.T) {
	for _, d := range config.TopicKeys() {
		if d.Own && ownValues[d.Name] == "" {
			t.Errorf("ownValues lacks %s", d.Name)
		}
	}
}

func TestADeclarativeToolConvergesAndKeepsWhatKlammHasSet(t *testing.T) {
	for name, reconcile := range declarativeTools {
		t.Run(name, func(t *testing.T) {
			withTopicOnKlamm(t, func(b *testBroker) {
				b.alter(1, changes(brokerResource, "", set("deletion.protection.topics", "t"), set("log.trash.retention.ms", "5000")))
				b.configChanges()
				declared := map[string]string{"retention.ms": "1000"}
				same(t, []bool{true, false}, []bool{reconcile(b, declared), reconcile(b, declared)})
				for key, value := range ownValues {
					b.asKlammTool(func() { same(t, []string{"NONE"}, b.alter(1, changes(topicResource, "t", set(key, value)))) })
				}
				same(t, false, reconcile(b, declared))
				declared["retention.ms"] = "2000"
				same(t, []bool{true, false}, []bool{reconcile(b, declared), reconcile(b, declared)})

				maps.Copy(declared, ownValues)
				b.asKlammTool(func() { same(t, declared, b.settingsFrom(kmsg.ConfigSourceDynamicTopicConfig)) })
				wantProtected(t, b.deletes(6, "t"), protection)
			})
		})
	}
}

func TestADeclarativeToolConvergesOnEachOwnSettingThatItDeclares(t *testing.T) {
	defaults := map[string]string{protection: "false", config.BucketCopyKey: "true", "trash.retention.ms": "86400000"}
	for name, reconcile := range declarativeTools {
		t.Run(name, func(t *testing.T) {
			withTopicOnKlamm(t, func(b *testBroker) {
				for _, declared := range []map[string]string{defaults, ownValues, defaults, ownValues, {}} {
					reconcile(b, declared)
					same(t, false, reconcile(b, declared))
					all := b.settingsFrom()
					for key, value := range declared {
						same(t, value, all[key])
					}
				}
			})
		})
	}
}

// MirrorMaker removes each setting that has its default in the source topic.
func TestOnlyKlammsToolsRemoveASettingThatTheyHaveSet(t *testing.T) {
	withTopicOnKlamm(t, func(b *testBroker) {
		b.asKlammTool(func() { b.do(7, createRequest(1000, newTopic("u", 1, 1, withConfig(protection, ptr("true"))))) })
		same(t, []string{"NONE"}, b.alter(1, changes(topicResource, "u", unset(protection), unset(config.DeclaredKey))))
		b.alter(1, changes(topicResource, "u", unset(protection)))
		wantProtected(t, b.deletes(6, "u"), protection)
		b.asKlammTool(func() { b.alter(1, changes(topicResource, "u", unset(protection))) })
		same(t, "NONE", b.deletes(6, "u"))
	})
}

func TestWritingAllSettingsBackExemptsNoTopicFromALaterPattern(t *testing.T) {
	withTopicOnKlamm(t, func(b *testBroker) {
		b.replaceSettings(b.settingsFrom())
		b.alter(1, changes(brokerResource, "", set("deletion.protection.topics", "*")))
		wantProtected(t, b.deletes(6, "t"), "deletion.protection.topics")
	})
}
