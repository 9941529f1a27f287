package node_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/node"
)

func TestABrokerThatIsAloneEndsIfItCannotCreateATopicOfItsSeed(t *testing.T) {
	cfg, _, err := config.Load("", []string{"log.dirs=" + t.TempDir(), "etcd.data.dir=" + t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0", "web.listen="}, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err = node.Run(ctx, node.Options{Config: cfg, Log: slog.New(slog.DiscardHandler), Ready: func(node.Endpoint) { cancel() },
		Seed: node.Seed{Topics: []topics.NewTopic{{Name: "orders", Partitions: 1, ReplicationFactor: 3}}}})
	if err == nil || !strings.Contains(err.Error(), "create topic orders") {
		t.Errorf("the broker ends with %v", err)
	}
}
