package clients

import (
	"strings"
	"testing"
)

func TestTheInstancesOfAnApplicationShareAPattern(t *testing.T) {
	for id, want := range map[string]string{
		"":                         "",
		"rdkafka":                  "rdkafka",
		"producer-17":              "producer-*",
		"consumer-billing-3":       "consumer-billing-*",
		"worker12":                 "worker*",
		"s3-sink-v2":               "s3-sink-v2",
		"kafka-python-2.2.15":      "kafka-python-*",
		"till-10.0.3.9":            "till-*",
		"billing-7d9f8c6b5-x2k4q":  "billing-*",
		"billing-7d9f8c6b5-xzkpq":  "billing-*",
		"billing-7d9f8c6b5-reader": "billing-*-reader",
		"app-3f2a9c1e-beef-4a7d-8b1c-0d9e6f5a4b3c-StreamThread-2-consumer": "app-*-StreamThread-*-consumer",
		"feed-decade-https":     "feed-decade-https",
		"zähler 7 \xff":         "zähler * ?",
		"a-1--2":                "a-*--*",
		strings.Repeat("ä", 60): strings.Repeat("ä", 50) + "…",
	} {
		if got := patternOf(id); got != want {
			t.Errorf("%q: got %q, want %q", id, got, want)
		}
	}
}
