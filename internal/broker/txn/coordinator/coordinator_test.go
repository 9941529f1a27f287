package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// A Kafka broker that joins the cluster changes both the version and the leaders.
func TestTheVersionChangesWhileCoordinatorsAreElected(t *testing.T) {
	c := New(Options{Replicas: idleReplicas(t), Log: slog.New(slog.DiscardHandler), Config: config.NewDynamic(config.Default())})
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

// idleReplicas returns a manager without partitions, which only serves as the source of the clock.
func idleReplicas(t *testing.T) *replica.Manager {
	log := slog.New(slog.DiscardHandler)
	logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "/data", FS: vfs.NewMem()}},
		BrokerID: 1, ClusterID: "test"})
	if err != nil {
		t.Fatal(err)
	}
	m, err := replica.New(replica.Options{Config: config.Default(), Logs: logs, Metadata: metadata.New(log), Log: log,
		BrokerEpoch: func() cluster.BrokerEpoch { return 1 }, Registered: func() bool { return true },
		Controller: struct{ replica.ControllerChannel }{},
		Dial:       func(context.Context, cluster.BrokerID) (replica.Conn, error) { return nil, errors.ErrUnsupported }})
	if err != nil {
		t.Fatal(err)
	}
	return m
}
