package config

import (
	"strings"
	"testing"
	"time"
)

func TestSettingsThatDoLessThanInKafkaSaySo(t *testing.T) {
	for key, want := range map[string]string{
		"preallocate": "has no effect: ", "log.preallocate": "has no effect: ", "log.local.retention.ms": "has no effect: ",
		"num.io.threads": "has no effect", "compression.zstd.level": "has only a partial effect: ",
		"retention.ms": "", "log.retention.hours": "", "min.insync.replicas": "", "ssl.keystore.location": "", "leader.replication.throttled.rate": "",
	} {
		if got := Shortfall(key); !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, want %q", key, got, want)
		}
	}
}

func TestOnlyACompactedTopicClosesItsSegmentForTheCompactionLag(t *testing.T) {
	for policy, want := range map[string]time.Duration{"compact": time.Second, "compact,delete": time.Second, "delete": time.Hour} {
		own := map[string]string{"cleanup.policy": policy, "max.compaction.lag.ms": "1000", "segment.ms": "3600000"}
		if got := buildLogConfig(effectiveTopic(topicDefaults(), own), own).SegmentAge(); got != want {
			t.Errorf("%s: %v, want %v", policy, got, want)
		}
	}
}
