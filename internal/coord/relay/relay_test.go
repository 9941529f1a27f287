package relay

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/coordtest"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

func noFence(context.Context, coord.Store) (*coord.Guard, bool, error) { return nil, true, nil }

// fenceNode is open while the node /fence is empty.
func fenceNode(ctx context.Context, s coord.Store) (*coord.Guard, bool, error) {
	n, err := s.Get(ctx, "/fence")
	return &coord.Guard{Path: "/fence", Version: n.Stat.Version}, len(n.Data) == 0, err
}

// roomy has room for the fence.
type roomy struct{ coord.Store }

func (s roomy) MultiOpsMax() int { return s.Store.MultiOpsMax() + 1 }

func TestConformance(t *testing.T) {
	coordtest.Run(t, func(t *testing.T) coordtest.Engine {
		e := memstore.New()
		return coordtest.Engine{
			Connect: func() coord.Store {
				c := e.Client()
				r := New(roomy{c}, noFence)
				t.Cleanup(func() { _ = errors.Join(r.Close(), c.Close()) })
				return r
			},
			Expire: func(s coord.Session) { e.ExpireSession(s.ID()) },
		}
	}, "nodes", "multi", "batch", "watch", "procedures")
}

func must[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// engineWith returns an engine that has a fence and nodes without data.
func engineWith(t *testing.T, paths ...string) coord.Store {
	s := memstore.New().Client()
	for _, path := range append(paths, "/fence") {
		if err := coord.EnsurePath(t.Context(), s, path, nil); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func TestAWriteBehindTheFenceGoesToTheNextEngine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := engineWith(t), engineWith(t)
		r := New(a, fenceNode)
		must[[]coord.OpResult](t)(r.Multi(t.Context(), coord.Create("/before", nil)))
		must[[]coord.OpResult](t)(a.Multi(t.Context(), coord.Set("/fence", []byte("closed"), coord.AnyVersion)))
		done := make(chan error)
		go func() { _, err := r.Multi(t.Context(), coord.Create("/after", nil)); done <- err }()
		synctest.Wait()
		r.Switch(b, fenceNode)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		must[coord.Node](t)(b.Get(t.Context(), "/after"))
		if _, err := a.Get(t.Context(), "/after"); !errors.Is(err, coord.ErrNoNode) {
			t.Errorf("in the former engine: %v", err)
		}
	})
}

func TestAHeldCallGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(engineWith(t), fenceNode)
		r.Hold()
		if _, err := r.Get(t.Context(), "/fence"); !errors.Is(err, coord.ErrUnavailable) {
			t.Errorf("got %v", err)
		}
	})
}

func TestAVersionFromBeforeASwitchMatchesNothing(t *testing.T) {
	r := New(engineWith(t, "/n"), fenceNode)
	for range versionSteps + 1 {
		old := must[coord.Node](t)(r.Get(t.Context(), "/n")).Stat.Version
		r.Switch(engineWith(t, "/n"), fenceNode)
		if _, err := r.Multi(t.Context(), coord.Set("/n", nil, old)); !errors.Is(err, coord.ErrBadVersion) {
			t.Fatalf("a write with the former version: %v", err)
		}
		if _, err := r.Batch(t.Context(), &coord.Guard{Path: "/n", Version: old}, []coord.Op{coord.Create("/m", nil)}); !errors.Is(err, coord.ErrFenced) {
			t.Fatalf("a guard with the former version: %v", err)
		}
		created := must[[]coord.OpResult](t)(r.Multi(t.Context(), coord.Create("/m", nil), coord.Set("/m", nil, 0)))
		must[[]coord.OpResult](t)(r.Multi(t.Context(), coord.Delete("/m", created[1].Stat.Version)))
	}
}

func TestTheChangesOfSettingsKeepGrowing(t *testing.T) {
	const path = "/config/topics/t"
	r := New(engineWith(t, "/a", "/b", "/c", path), fenceNode)
	before := must[coord.Node](t)(r.Get(t.Context(), path))
	r.Switch(engineWith(t, path), fenceNode)
	if after := must[coord.Node](t)(r.Get(t.Context(), path)); after.Stat.Mzxid <= before.Stat.Mzxid {
		t.Errorf("change %d follows %d", after.Stat.Mzxid, before.Stat.Mzxid)
	}
}

func TestAnEarlierLeaderCannotWriteItsStateAfterASwitch(t *testing.T) {
	path := coord.PartitionStatePath(cluster.TopicPartition{Topic: "t"})
	state := func(epoch cluster.LeaderEpoch) []byte {
		return coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 1, LeaderEpoch: epoch, ISR: []cluster.BrokerID{1}})
	}
	r, next := New(engineWith(t), fenceNode), engineWith(t)
	if err := coord.EnsurePath(t.Context(), next, path, state(5)); err != nil {
		t.Fatal(err)
	}
	r.Switch(next, fenceNode)
	for i, want := range []error{coord.ErrBadVersion, nil} {
		results := must[[]coord.OpResult](t)(r.Batch(t.Context(), nil, []coord.Op{coord.Set(path, state(cluster.LeaderEpoch(4+i)), 0)}))
		if !errors.Is(results[0].Err, want) {
			t.Errorf("the leader of epoch %d: %v", 4+i, results[0].Err)
		}
	}
}

func TestWatchesFollowASwitch(t *testing.T) {
	a, b := engineWith(t), engineWith(t)
	r := New(a, fenceNode)
	pinned := r.Pin()
	watchers := []coord.Watcher{r.NewWatcher(), pinned.NewWatcher()}
	for _, w := range watchers {
		w.Add("/n", coord.WatchNode)
	}
	r.Switch(b, fenceNode)
	_ = a.Close()
	if _, err := pinned.Get(t.Context(), "/fence"); !errors.Is(err, ErrSwitched) {
		t.Errorf("a pinned view that is behind: %v", err)
	}
	if err := pinned.Follow(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, after := range []string{"the switch", "a write"} {
		for _, w := range watchers {
			if events := must[[]coord.WatchEvent](t)(w.Next(t.Context())); len(events) != 1 {
				t.Errorf("after %s: %v", after, events)
			}
		}
		if err := coord.EnsurePath(t.Context(), pinned, "/n", nil); err != nil {
			t.Fatal(err)
		}
	}
}

func TestASessionThatWasOpenedBeforeASwitchCreatesNothingAfterIt(t *testing.T) {
	r, next := New(engineWith(t), fenceNode), engineWith(t)
	late := must[coord.Session](t)(r.OpenSession(t.Context(), time.Hour))
	other := must[coord.Session](t)(next.OpenSession(t.Context(), time.Hour))
	if late.ID() != other.ID() {
		t.Fatal("the test needs two sessions with one id")
	}
	r.Switch(next, fenceNode)
	if _, err := r.Multi(t.Context(), coord.CreateEphemeral("/a", nil, late)); !errors.Is(err, coord.ErrSessionExpired) {
		t.Errorf("with the session of the former engine: %v", err)
	}
	if _, err := r.Multi(t.Context(), coord.CreateEphemeral("/a", nil, other)); err != nil {
		t.Errorf("with a session of the present engine: %v", err)
	}
}
