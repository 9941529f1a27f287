package config

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestDefaultsOfBrokersDoNotReachTheRetentionOfInternalTopics(t *testing.T) {
	static, faults := newBroker(map[string]string{"log.retention.bytes": "1"})
	if faults != nil {
		t.Fatal(faults)
	}
	for _, own := range []map[string]string{nil, {"segment.ms": "1000"}} {
		d := NewDynamic(static)
		d.ApplyTopic(cluster.GroupOffsetsTopic, own)
		d.ApplyTopic(cluster.ShareStateTopic, own)
		d.ApplyClusterDefault(map[string]string{"log.cleanup.policy": "compact,delete", "min.insync.replicas": "2"})
		if c := d.LogConfig(cluster.GroupOffsetsTopic); c.Delete || !c.Compact || c.MinInSyncReplicas != 2 {
			t.Errorf("with %v, the offsets have %+v", own, c)
		}
		if r := d.LogConfig(cluster.ShareStateTopic).Retention(); r != (Retention{Delete: true, Ms: -1, Bytes: -1}) {
			t.Errorf("with %v, share groups have %+v", own, r)
		}
		for key, want := range map[string]string{"cleanup.policy": "compact", DeletionProtectionKey: "true"} {
			if e := d.DescribeTopic(cluster.GroupOffsetsTopic, []string{key})[0]; *e.Value != want || !e.IsDefault() {
				t.Errorf("with %v, %s is described as %s from source %v", own, key, *e.Value, e.Source)
			}
		}
	}
}
