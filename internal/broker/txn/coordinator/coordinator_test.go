package coordinator

import (
	"log/slog"
	"sync"
	"testing"
	"time"

	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
)

// A Kafka broker that joins the cluster changes both the version and the leaders.
func TestTheVersionChangesWhileCoordinatorsAreElected(t *testing.T) {
	c := New(Options{Replicas: &replica.Manager{}, Log: slog.New(slog.DiscardHandler), Config: config.NewDynamic(config.Default())})
	elected, done := make(chan struct{}), make(chan struct{})
	var both sync.WaitGroup
	both.Go(func() {
		defer close(elected)
		for epoch := range cluster.LeaderEpoch(10_000) {
			p := []replica.PartitionEpoch{{TP: cluster.TopicPartition{Topic: cluster.TransactionStateTopic}, LeaderEpoch: epoch}}
			c.shards.LeadershipChanged(p, p)
		}
	})
	both.Go(func() {
		for version := int16(0); ; version = 2 - version {
			select {
			case <-elected:
				return
			default:
				c.SetVersion(version)
			}
		}
	})
	go func() { both.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(30 * time.Second):
		t.Fatal("the election and the change of the version wait for each other")
	}
}
