package lifecycle

import (
	"log/slog"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

func TestNewGroupsWaitForEveryBrokerThatCouldCoordinateThem(t *testing.T) {
	ctx, store := t.Context(), memstore.New().Client()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(coord.EnsurePersistentPaths(ctx, store))
	start := func(id cluster.BrokerID, klamm bool) (stop func()) {
		node := coord.BrokerNode{JMXPort: -1}
		if klamm {
			node.Klamm = &coord.KlammRegistration{Version: coord.KlammVersion}
			must(coord.EnsurePath(ctx, store, coord.KlammBrokerPath(id), nil))
		}
		session, err := store.OpenSession(ctx, time.Hour)
		must(err)
		_, err = coord.RegisterBroker(ctx, store, session, id, node, coord.RegisterOptions{})
		must(err)
		return func() { must(session.Close(ctx)) }
	}
	open := func(sharedWithKafka bool) *ClusterVersion {
		kafka := KafkaBeside{Shares: sharedWithKafka, Protocol: config.Default().InterBrokerProtocol}
		c, err := OpenClusterVersion(ctx, store, 0, kafka, slog.New(slog.DiscardHandler))
		must(err)
		return c
	}
	c := open(true)
	want := func(when string, allowed bool) {
		t.Helper()
		if must(c.Refresh(ctx)); c.Now().AllowsNewGroups() != allowed {
			t.Errorf("%s: want %v of %+v", when, allowed, c.Now())
		}
	}
	start(1, true)
	want("alone", true)
	stop := start(2, false)
	want("beside Kafka", false)
	if !c.AllowedNewGroups() || open(true).AllowedNewGroups() {
		t.Error("only a broker that has offered the groups goes on serving them")
	}
	stop()
	want("after Kafka has left without replicas", true)
	offsets := coord.Topic{Partitions: map[int32]cluster.ReplicaAssignment{0: {Replicas: []cluster.BrokerID{1, 2}}}}
	must(coord.EnsurePath(ctx, store, coord.TopicPath(cluster.GroupOffsetsTopic), coord.EncodeTopic(offsets)))
	want("while Kafka restarts", false)
	if !open(false).Now().AllowsNewGroups() {
		t.Error("Kafka cannot return to etcd")
	}
	stop = start(2, true)
	want("after the switch to klamm", true)
	stop()
	want("while klamm restarts", true)
	stop = start(2, false)
	want("after the switch back", false)
	stop()
	want("while Kafka restarts after the switch back", false)
}
