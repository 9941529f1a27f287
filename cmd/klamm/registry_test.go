package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

func TestConsumeDecodesRecordsAndReportsThoseThatItCannot(t *testing.T) {
	cluster, registry := devCluster(t, nil), srfake.New()
	defer registry.Close()
	registry.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: `{"type":"record","name":"Order","fields":[{"name":"total","type":"int"}]}`})
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Bootstrap...), kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, value := range []string{"\x01\x02", "\x01\x54", "\x09\x54"} {
		if err := client.ProduceSync(t.Context(), kgo.StringRecord("\x00\x00\x00\x00"+value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	var stdout, stderr strings.Builder
	code := run([]string{"consume", "orders", "-b", cluster.Bootstrap[0], "--registry", registry.URL(), "--filter", "total > 10"}, &stdout, &stderr)
	if code != 7 || !strings.Contains(stdout.String(), `{"total":42}`) || strings.Count(stdout.String(), "total") != 1 ||
		!strings.Contains(stderr.String(), "Offset 2 of partition 0: cannot use schema 9") {
		t.Errorf("exit code %d\n%s\n%s", code, &stdout, &stderr)
	}
}
