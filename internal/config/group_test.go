package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestAGroupHasItsOwnSettingsOrTheBrokers(t *testing.T) {
	d := dynamic(t, map[string]string{"group.share.record.lock.duration.ms": "2000"})
	if g := d.Group("g"); g.ShareRecordLockDuration != 2*time.Second || g.ConsumerSessionTimeout != 45*time.Second || !g.ShareRenewAcknowledgeEnable ||
		g.ShareAutoOffsetReset != (OffsetReset{}) || g.ShareReadCommitted {
		t.Errorf("defaults: %+v", g)
	}
	warnings := d.ApplyGroup("g", map[string]string{"share.auto.offset.reset": "by_duration:PT1H", "share.isolation.level": "read_committed",
		"share.delivery.count.limit": "20", "consumer.session.timeout.ms": "soon", "later.setting": "1"})
	if g := d.Group("g"); g.ShareAutoOffsetReset != (OffsetReset{ByDuration: true, Duration: time.Hour}) || !g.ShareReadCommitted ||
		g.ShareDeliveryCountLimit != 10 || g.ConsumerSessionTimeout != 45*time.Second || len(warnings) != 2 {
		t.Errorf("%+v with warnings %v", g, warnings)
	}
	if d.ApplyGroup("g", nil); d.Group("g") != d.Group("other") {
		t.Error("the group keeps removed settings")
	}
}

func TestSettingsOfGroupsAreChecked(t *testing.T) {
	d := dynamic(t, map[string]string{"group.share.session.timeout.ms": "6000"})
	for setting, want := range map[string]string{
		"share.session.timeout.ms=7000":                     "", // between the broker's own value and its maximum
		"share.session.timeout.ms=5999":                     "share.session.timeout.ms must be in the range 6000 to 60000 inclusive.",
		"share.heartbeat.interval.ms=6000":                  "share.session.timeout.ms must be greater than share.heartbeat.interval.ms",
		"share.auto.offset.reset=earliest":                  "",
		"share.auto.offset.reset=none":                      "must be either 'earliest', 'latest'",
		"share.auto.offset.reset=by_duration:-PT1H":         "must be either 'earliest', 'latest'",
		"share.auto.offset.reset=by_duration:P99999999999D": "",
		"consumer.session.timeout.ms=x":                     "Not a number of type INT",
		"retention.ms=1":                                    "Unknown group config name: retention.ms",
		"streams.num.standby.replicas=3":                    "must be less than or equal to 2",
		"streams.task.offset.interval.ms=1":                 "must be greater than or equal to 15000",
		"streams.assignor.name=range":                       "not a registered task assignor",
	} {
		key, value, _ := strings.Cut(setting, "=")
		_, err := d.AlterGroup(map[string]string{"share.delivery.count.limit": "20"}, []Change{{key, Set, &value}})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Message, want) {
			t.Errorf("%s: %v, want %q", setting, err, want)
		}
	}
}

func TestTheSettingsOfConsumerGroupsAreTranslated(t *testing.T) {
	for settings, want := range map[[2]string]string{
		{"group.consumer.max.size", "9"}:                                                                          "true [uniform range] true true",
		{"group.consumer.migration.policy", "UPGRADE"}:                                                            "true [uniform range] true false",
		{"group.coordinator.rebalance.protocols", "classic"}:                                                      "false [uniform range] true true",
		{"group.consumer.assignors", "com.example.Own,org.apache.kafka.coordinator.group.assignor.RangeAssignor"}: "true [range] true true",
	} {
		c := dynamic(t, map[string]string{settings[0]: settings[1]}).Broker().ConsumerGroups
		if got := fmt.Sprint(c.Enabled, c.Assignors, c.Upgrade, c.Downgrade); got != want {
			t.Errorf("%v: %s, want %s", settings, got, want)
		}
	}
}
