package node_test

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/node"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
)

// oldCluster is a stopped cluster of three whose store says that release 0.5.0 has run it.
type oldCluster struct {
	*testbroker.Cluster
	store coord.Store
}

const oldVersion = 6

func newOldCluster(t *testing.T) oldCluster {
	c := oldCluster{Cluster: testbroker.NewCluster(t, 1, 2, 3)}
	c.Create("orders", []int32{1, 2, 3})
	c.Stop(3, 2, 1)
	c.store = c.Engine.Client()
	version := coord.EncodeClusterVersion(coord.ClusterVersion{Version: oldVersion, Release: coord.ReleaseOf(oldVersion)})
	ops := []coord.Op{coord.Set(coord.ClusterVersionPath, version, coord.AnyVersion)}
	for id := cluster.BrokerID(1); id <= 3; id++ {
		known, err := coord.ReadKlammBroker(t.Context(), c.store, id)
		c.Check(err)
		known.Supports = oldVersion
		ops = append(ops, coord.Set(coord.KlammBrokerPath(id), coord.EncodeKlammBroker(known), coord.AnyVersion))
	}
	_, err := c.store.Multi(t.Context(), ops...)
	c.Check(err)
	return c
}

// registerOld registers broker 3 as one that supports a version.
func (c oldCluster) registerOld(supports int32) coord.Session {
	session, err := c.store.OpenSession(c.Context(), time.Hour)
	if err == nil {
		old := coord.BrokerNode{JMXPort: -1, Klamm: &coord.KlammRegistration{Version: supports}}
		_, err = coord.RegisterBroker(c.Context(), c.store, session, 3, old, coord.RegisterOptions{})
	}
	if err != nil {
		c.Error(err)
	}
	return session
}

// begin starts a broker without waiting for it. starting gets the steps of its start, and may be nil.
func (c oldCluster) begin(id int32, settings map[string]string, starting func(step string)) *testbroker.Broker {
	cfg := testbroker.Config(c, c.Home(id), testbroker.Settings(settings, map[string]string{"broker.id": fmt.Sprint(id)}))
	o := node.Options{Config: cfg, Coordination: testbroker.Coordination(c.Engine.Client())}
	if starting != nil {
		o.Starting = func(step string, _ bool) { starting(step) }
	}
	return testbroker.Begin(c, o)
}

func (c oldCluster) wantRefusal(b *testbroker.Broker, text string) {
	c.Helper()
	select {
	case <-b.Serving:
		c.Fatal("the broker serves")
	case <-b.Ended:
	}
	if err := b.Stop(); !strings.Contains(fmt.Sprint(err), text) {
		c.Errorf("the refusal lacks %q: %v", text, err)
	}
}

func (c oldCluster) wantVersion(want int32) {
	c.Helper()
	if v, err := coord.ReadVersions(c.Context(), c.store); err != nil || v.Stored.Version != want {
		c.Errorf("the cluster has version %d (%v), want %d", v.Stored.Version, err, want)
	}
}

var shortSession = map[string]string{"broker.session.timeout.ms": "1000"}

func TestBrokersThatStartTogetherAfterAFullStopRaiseTheVersion(t *testing.T) {
	c := newOldCluster(t)
	killed := c.registerOld(oldVersion)
	var waiting sync.WaitGroup
	waiting.Add(2)
	for _, id := range []int32{1, 2} {
		c.Brokers[id] = c.begin(id, nil, func(step string) {
			if strings.Contains(step, "earlier releases") {
				waiting.Done()
			}
		})
	}
	waiting.Wait()
	c.wantVersion(oldVersion)
	c.Check(killed.Close(t.Context()))
	for _, b := range c.Brokers {
		b.AwaitStart(t)
	}
	c.wantVersion(coord.MinVersion) // only the next one waits for broker 3
	c.Start(3)
	c.wantVersion(coord.KlammVersion)
	c.WantEnds("orders", 3)
}

func TestARefusedBrokerLeavesAnOldStoreAsItWas(t *testing.T) {
	c := newOldCluster(t)
	c.registerOld(oldVersion)
	before := c.Engine.Dump()
	c.wantRefusal(c.begin(1, map[string]string{"klamm.cluster.version.max": "6"}, nil), "klamm.cluster.version.max is 6")
	c.wantRefusal(c.begin(1, shortSession, nil), "broker 3 runs klamm 0.5.0")
	if !reflect.DeepEqual(c.Engine.Dump(), before) {
		t.Error("the store has changed")
	}
}

func TestAPinBelowTheOldestVersionLeavesANewStoreEmpty(t *testing.T) {
	c := oldCluster{Cluster: testbroker.NewCluster(t)}
	c.wantRefusal(c.begin(1, map[string]string{"klamm.cluster.version.max": "6"}, nil), "no version yet")
	if nodes := c.Engine.Dump(); len(nodes) != len(memstore.New().Dump()) {
		t.Errorf("the store has %v", nodes)
	}
}

// The version must not have risen by then, because that would stop the old broker.
func TestAnOldBrokerThatStartsWhileTheLogsOpenKeepsItsCluster(t *testing.T) {
	c := newOldCluster(t)
	b := c.begin(1, shortSession, func(step string) {
		if strings.Contains(step, "checks its logs") {
			c.registerOld(oldVersion)
		}
	})
	c.wantRefusal(b, "broker 3 runs klamm 0.5.0")
	c.wantVersion(oldVersion)
}

func TestABrokerThatIgnoresTheVersionIsNamed(t *testing.T) {
	c := newOldCluster(t)
	c.Start(1)
	session := c.registerOld(3)
	defer session.Close(context.Background())
	c.Await("the warning", func() bool {
		return strings.Contains(c.First().Log.String(), "brokers run a release that is older than the cluster's version")
	})
}
