package coord_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

// upgrade plays brokers of several releases on one store.
type upgrade struct {
	*testing.T
	store    coord.Store
	sessions map[cluster.BrokerID]coord.Session
}

func newUpgrade(t *testing.T) upgrade {
	u := upgrade{t, memstore.New().Client(), map[cluster.BrokerID]coord.Session{}}
	u.must(coord.EnsurePersistentPaths(t.Context(), u.store))
	return u
}

func (u upgrade) must(err error) {
	u.Helper()
	if err != nil {
		u.Fatal(err)
	}
}

// start writes what a broker of a version writes at its start. Version 0 is Kafka.
func (u upgrade) start(id cluster.BrokerID, version int32) {
	u.Helper()
	u.stop(id)
	ctx, node := u.Context(), coord.BrokerNode{JMXPort: -1}
	if version > 0 {
		node.Klamm = &coord.KlammRegistration{Version: version}
		u.must(coord.EnsurePath(ctx, u.store, coord.KlammBrokerPath(id), nil))
	}
	if version > 2 {
		known := coord.EncodeKlammBroker(coord.KlammBroker{LogDirs: []string{"d"}, Supports: version})
		if version == 3 {
			known = []byte(`{"version":1,"log_dirs":["d"]}`)
		}
		_, err := u.store.Multi(ctx, coord.Set(coord.KlammBrokerPath(id), known, coord.AnyVersion))
		u.must(err)
	}
	session, err := u.store.OpenSession(ctx, time.Hour)
	u.must(err)
	u.sessions[id] = session
	_, err = coord.RegisterBroker(ctx, u.store, session, id, node, coord.RegisterOptions{})
	u.must(err)
}

func (u upgrade) stop(id cluster.BrokerID) {
	if s := u.sessions[id]; s != nil {
		u.must(s.Close(u.Context()))
		delete(u.sessions, id)
	}
}

func (u upgrade) want(limit, stored, usable int32) coord.Versions {
	u.Helper()
	v, err := coord.RaiseClusterVersion(u.Context(), u.store, limit)
	if err != nil || v.Stored.Version != stored || v.Usable() != usable {
		u.Fatalf("stored %d and usable %d (%v), want %d and %d", v.Stored.Version, v.Usable(), err, stored, usable)
	}
	return v
}

const oldest, newest = coord.MinVersion, coord.KlammVersion

func TestANewClusterHasTheVersionOfItsFirstBroker(t *testing.T) {
	u := newUpgrade(t)
	u.start(7, 0)
	if v := u.want(newest, newest, newest); v.Stored.CreatedWith != newest {
		t.Errorf("created with %d", v.Stored.CreatedWith)
	}
}

func TestTheVersionWaitsForEveryBrokerAndNeverFalls(t *testing.T) {
	u := newUpgrade(t)
	u.start(1, oldest)
	u.start(2, oldest)
	u.start(3, newest)
	refusal := u.want(newest, oldest, oldest).Require(newest, "a feature")
	if !strings.Contains(refusal.Message, "upgrade the brokers [1 2] to klamm 0.7.0") {
		t.Errorf("refusal %q", refusal.Message)
	}
	u.start(1, newest)
	u.stop(2)
	u.want(newest, oldest, oldest) // broker 2 may return with its old release

	u.start(2, newest)
	u.start(2, oldest) // the way back
	u.stop(2)
	u.want(newest, oldest, oldest)

	u.start(2, newest)
	u.stop(2)
	refusal = u.want(oldest, oldest, oldest).Require(newest, "a feature")
	if !strings.Contains(refusal.Message, "remove klamm.cluster.version.max") {
		t.Errorf("refusal %q", refusal.Message)
	}
	if v := u.want(newest, newest, newest); v.Stored.CreatedWith != 0 {
		t.Errorf("an upgraded cluster counts as created with version %d", v.Stored.CreatedWith)
	}
	u.start(2, 3)
	u.want(oldest, newest, 3)
}

func TestTheVersionDoesNotWaitForAForgottenBroker(t *testing.T) {
	u := newUpgrade(t)
	u.start(1, newest)
	u.start(2, 3)
	u.stop(2)
	u.want(newest, oldest, oldest)
	u.must(coord.ForgetKlammBroker(t.Context(), u.store, 2))
	u.want(newest, newest, newest)
	if b, err := coord.ReadKlammBroker(t.Context(), u.store, 2); err != nil || len(b.LogDirs) != 1 {
		t.Errorf("the names of its log dirs are %v (%v)", b.LogDirs, err)
	}
}

// The store may also be put back to an old state under running brokers, which go on with their formats.
func TestNeitherAbsentBrokersNorALimitHoldTheVersionBelowTheOldest(t *testing.T) {
	u := newUpgrade(t)
	u.start(2, 1)
	u.stop(2)
	if v := u.want(5, oldest, oldest); v.Stored.Release != "0.6.0" {
		t.Errorf("the node names release %s", v.Stored.Release)
	}
}

func TestEachVersionHasItsFirstRelease(t *testing.T) {
	for version, want := range map[int32]string{1: "0.1.0", 2: "0.1.0", 3: "0.2.0", 6: "0.5.0", 8: "0.7.0", 99: "a later release"} {
		if got := coord.ReleaseOf(version); got != want {
			t.Errorf("version %d: %s, want %s", version, got, want)
		}
	}
}

func TestALaterVersionIsRefusedByNameAndStays(t *testing.T) {
	u := newUpgrade(t)
	const later = `{"version":2,"cluster_version":99,"release":"7.1.0","more":[1]}`
	u.must(coord.EnsurePath(t.Context(), u.store, coord.ClusterVersionPath, []byte(later)))
	_, raising := coord.RaiseClusterVersion(t.Context(), u.store, newest)
	for _, err := range []error{raising, coord.CheckClusterVersion(t.Context(), u.store)} {
		var refusal *coord.LaterVersionError
		if !errors.As(err, &refusal) || !strings.Contains(err.Error(), "use klamm 7.1.0 or later") {
			t.Errorf("error %v", err)
		}
	}
	if node, _ := u.store.Get(t.Context(), coord.ClusterVersionPath); string(node.Data) != later {
		t.Errorf("the node is now %s", node.Data)
	}
}
