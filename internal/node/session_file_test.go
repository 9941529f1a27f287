package node_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/broker/lifecycle"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/node"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
)

// endingStore ends sessions of the engine by their id and key.
type endingStore struct {
	coord.Store
	engine *memstore.Engine
	ended  []string
}

func (s *endingStore) EndSession(_ context.Context, id int64, key []byte) error {
	s.ended = append(s.ended, fmt.Sprintf("%x %s", id, key))
	s.engine.ExpireSession(id)
	return nil
}

// After a broker was killed, its next process ends the old session with its key, and registers at once. But if the log
// dirs are a copy of those of a live broker with another address, that broker keeps its session.
func TestABrokerEndsItsFormerSessionButNotThatOfABrokerElsewhere(t *testing.T) {
	t.Parallel()
	for _, elsewhere := range []bool{false, true} {
		engine := memstore.New()
		store := &endingStore{Store: engine.Client(), engine: engine}
		dir := t.TempDir()
		cfg := testbroker.Config(t, dir, map[string]string{"broker.session.timeout.ms": "1000"})
		first := testbroker.StartOn(t, cfg, store)
		if err := first.Stop(); err != nil {
			t.Fatal(err)
		}
		left, err := engine.Client().OpenSession(t.Context(), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		n, err := store.Get(t.Context(), coord.ClusterIDPath)
		if err != nil {
			t.Fatal(err)
		}
		clusterID := strings.Split(string(n.Data), `"`)[7]
		if err := os.WriteFile(filepath.Join(dir, "data", lifecycle.SessionFile), fmt.Appendf(nil, "%s %x 6b6579\n", clusterID, left.ID()), 0o600); err != nil {
			t.Fatal(err)
		}
		port := strings.Split(first.Addr, ":")[1]
		cfg = testbroker.Config(t, dir, map[string]string{"broker.session.timeout.ms": "1000", "listeners": "PLAINTEXT://127.0.0.1:" + port})
		advertised := cluster.Endpoint{Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT", Host: "127.0.0.1", Port: int32(cfg.AdvertisedListeners[0].Port)}
		if elsewhere {
			advertised.Host = "10.1.2.3"
		}
		holder := coord.BrokerNode{Endpoints: []cluster.Endpoint{advertised}, JMXPort: -1}
		if _, err := coord.RegisterBroker(t.Context(), store, left, cfg.ID, holder, coord.RegisterOptions{}); err != nil {
			t.Fatal(err)
		}
		if elsewhere {
			err := node.Run(t.Context(), node.Options{Config: cfg, Log: quietLog(), Coordination: testbroker.Coordination(store)})
			if err == nil || !strings.Contains(err.Error(), "is in use by a live broker (PLAINTEXT://10.1.2.3:") || len(store.ended) > 0 {
				t.Errorf("ended %q, and then: %v", store.ended, err)
			}
			continue
		}
		second := testbroker.StartOn(t, cfg, store)
		if want := []string{fmt.Sprintf("%x key", left.ID())}; !slices.Equal(store.ended, want) {
			t.Errorf("ended %q, want %q", store.ended, want)
		}
		if err := second.Stop(); err != nil {
			t.Error(err)
		}
	}
}
