package undo

import (
	"testing"

	"klamm/internal/config"
)

func TestOnlyKafkaStreamsDeletesRecordsWithoutAnEntry(t *testing.T) {
	const streams = "app-0b9e1f0c-5d0a-4c57-9d0e-3f2a1b4c5d6e-admin"
	created, plain := &config.LogConfig{SegmentBytes: 52428800}, &config.LogConfig{SegmentBytes: 1 << 30}
	for _, c := range []struct {
		client, topic string
		cfg           *config.LogConfig
		want          bool
	}{
		{streams, "app-counts-repartition", plain, true},
		{streams, "app-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000010-topic", created, true},
		{streams, "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000018-topic", created, true},
		{streams, "app-join-subscription-registration-topic", created, true},
		{"own-id-admin", "app-join-subscription-response-topic", created, true},
		{streams, "app-orders-topic", created, false},
		{streams, "costs-repartition", plain, false},
		{"shop-admin", "shop-subscription-response-topic", plain, false},
		{"adminclient-1", "app-counts-repartition", created, false},
	} {
		if got := isStreamsCleanup(c.client, c.topic, c.cfg); got != c.want {
			t.Errorf("%s in %s: got %t", c.client, c.topic, got)
		}
	}
}
