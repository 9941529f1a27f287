package config

import (
	"math"
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestEachBatchIsSyncedUnlessFlushMessagesSaysOtherwise(t *testing.T) {
	type set = map[string]string
	for _, c := range []struct {
		file, all, topic set
		want             int64
	}{
		{want: 1},
		{file: set{"log.flush.interval.messages": NoSyncs}, want: math.MaxInt64},
		{all: set{"log.flush.interval.messages": "100"}, want: 100},
		{topic: set{"flush.messages": "10"}, want: 10},
		// Whoever has set a time wanted to lose less than without it.
		{file: set{"log.flush.interval.ms": "1000"}, want: 1},
		{topic: set{"flush.ms": "1000"}, want: 1},
	} {
		b, _, err := FromProperties(c.file)
		if err != nil {
			t.Fatal(err)
		}
		d := NewDynamic(b)
		d.ApplyClusterDefault(c.all)
		for _, topic := range []string{"orders", cluster.GroupOffsetsTopic, cluster.TransactionStateTopic, cluster.ShareStateTopic} {
			d.ApplyTopic(topic, c.topic)
			if got := d.LogConfig(topic).FlushMessages; got != c.want {
				t.Errorf("%v: %s has flush.messages=%d", c, topic, got)
			}
		}
	}
}

func TestOnlyTheWayToKafkaWeakensTheSyncs(t *testing.T) {
	weakens := func(d Difference) bool { return d.Key == "log.flush.interval.messages" && d.Weakens == "durability" }
	klamm, kafka := EffectiveInKlamm(), EffectiveInKafka4()
	there, back := Differences(klamm, kafka), Differences(kafka, klamm)
	if !slices.ContainsFunc(there, weakens) || slices.ContainsFunc(back, weakens) {
		t.Errorf("to Kafka: %v; back: %v", there, back)
	}
}
