package internaltopic

import (
	"strings"
	"testing"

	"klamm/internal/protocol/cluster"
)

func settings(text string) map[string]string {
	all := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		all[key] = value
	}
	return all
}

func TestSettings(t *testing.T) {
	const offsets, shares = cluster.GroupOffsetsTopic, cluster.ShareStateTopic
	const ofKafka = "cleanup.policy=delete retention.ms=-1"
	for _, c := range []struct{ topic, before, after, lacks string }{
		{"orders", "cleanup.policy=compact", "", ""},
		{offsets, "cleanup.policy=compact", "", "cleanup.policy=compact"},
		{offsets, "", "cleanup.policy=", "cleanup.policy=compact"},
		{offsets, "cleanup.policy=compact", "cleanup.policy=compact,delete", "cleanup.policy=compact"},
		{offsets, "cleanup.policy=compact", "cleanup.policy=compact retention.ms=1", ""},
		{offsets, "cleanup.policy=delete", "cleanup.policy=compact", ""},
		{offsets, "cleanup.policy=delete", "cleanup.policy=delete leader.replication.throttled.replicas=*", ""},
		{offsets, "cleanup.policy=delete", "cleanup.policy=delete retention.ms=1", "cleanup.policy=compact"},
		{shares, ofKafka, ofKafka + " min.insync.replicas=1", ""},
		{shares, ofKafka, ofKafka + " retention.bytes=1", "retention.bytes=-1"},
	} {
		e := Check(c.topic, Settings{settings(c.before), settings(c.after)}, nil)
		if e.Failed() != (c.lacks != "") || !strings.Contains(e.Message, c.lacks) {
			t.Errorf("%+v: %q", c, e.Message)
		}
	}
}

func TestAnAppendAllocatesNothing(t *testing.T) {
	on := func() bool { return true }
	for _, topic := range append(Names(), "orders") {
		if n := testing.AllocsPerRun(10, func() { Check(topic, Records{Trusted: topic != "orders"}, on) }); n > 0 {
			t.Errorf("%s: %v allocations", topic, n)
		}
	}
}
