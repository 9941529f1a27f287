package etcdmember

import (
	"context"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/testkit/testsize"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// leaveUnused makes the database large and then mostly unused.
func leaveUnused(t *testing.T, e *Engine) {
	t.Helper()
	var last int64
	for range 4 {
		resp, err := e.client.Put(t.Context(), "big", string(make([]byte, 1<<20)))
		if err != nil {
			t.Fatal(err)
		}
		last = resp.Header.Revision
	}
	resp, err := e.client.Delete(t.Context(), "big")
	if err != nil {
		t.Fatal(err)
	}
	if resp.Header.Revision <= last {
		t.Fatal("nothing was deleted")
	}
	if _, err := e.client.Compact(t.Context(), resp.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
}

// A member does nothing else while it defragments its database, so the cluster must have all others. The test runs
// alone, because the load of others can cause an election, which changes the order.
func TestMembersAreDefragmentedInTurnAndTheLeaderLast(t *testing.T) {
	testsize.SkipInSample(t, "all other tests would wait five seconds for it")
	g := newGroup(t, 3)
	g.unused = 2 << 20
	g.start(0, 1, 2)
	leader := g.leader()
	leaveUnused(t, g.members[leader])
	until := func(what string, ok func() bool) {
		t.Helper()
		for !ok() {
			if t.Context().Err() != nil {
				t.Fatal(what)
			}
			time.Sleep(10 * time.Millisecond) // a poll: etcd gives no signal for these states
		}
	}
	until("all databases have unused space", func() bool {
		return !slices.ContainsFunc(g.members, func(e *Engine) bool { e.server.Backend().ForceCommit(); return !e.upkeep.wants() })
	})
	var order []int
	for len(order) < 3 {
		until("a leader is known", func() bool {
			return slices.ContainsFunc(g.members, func(e *Engine) bool { return e.server.Leader() == e.server.MemberID() })
		})
		for _, e := range g.members {
			e.upkeep.conduct(t.Context()) // only the leader's does anything
		}
		until("nobody is busy", func() bool {
			return !slices.ContainsFunc(g.members, func(e *Engine) bool { return e.upkeep.busy.Load() })
		})
		before := len(order)
		for i, e := range g.members {
			if e.Database().Defragmentations > 0 && !slices.Contains(order, i) {
				order = append(order, i)
			}
		}
		if len(order) > before+1 {
			t.Fatalf("several at once: %v", order)
		}
	}
	if order[2] != leader {
		t.Errorf("members were defragmented in the order %v, and %d was the leader", order, leader)
	}
}

func TestADatabaseIsDefragmentedOnlyIfThatIsWorthItAndTheDiskHasSpace(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, t.TempDir())
	defer func() { _ = e.Close() }()
	leaveUnused(t, e)
	for d := e.Database(); d.Bytes-d.Used < max(2<<20, d.Bytes/3*2) && t.Context().Err() == nil; d = e.Database() {
		e.server.Backend().ForceCommit() // the pages are free after the next commits
	}
	space := int64(1 << 40)
	for _, tc := range []struct {
		unused int64
		free   int64
		want   bool
	}{{0, space, false}, {1 << 30, space, false}, {1 << 20, rules.SpaceEnough, false}, {1 << 20, space, true}} {
		u := newUpkeep(e, tc.unused, 0)
		u.free = func() int64 { return tc.free }
		if u.wants() != tc.want {
			t.Errorf("from %d unused bytes, with %d free: %v", tc.unused, tc.free, !tc.want)
		}
		u.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(context.Background(), http.MethodPost, upkeepPath, nil))
		if u.conduct(t.Context()); u.done.Load() > 0 != tc.want {
			t.Errorf("from %d unused bytes, with %d free: %d defragmentations", tc.unused, tc.free, u.done.Load())
		}
	}
}

func TestADefragmentationHoldsEtcdsLockAndDelaysNoReport(t *testing.T) {
	e := startEmbedded(t, t.TempDir()) // not in parallel, since the test looks at all goroutines
	defer func() { _ = e.Close() }()
	leaveUnused(t, e)
	u := newUpkeep(e, 1<<20, 0)
	u.free = func() int64 { return 1 << 40 }
	for !u.wants() {
		e.server.Backend().ForceCommit()
	}
	var running sync.WaitGroup
	defer running.Wait()
	tx := e.server.Backend().BatchTx()
	tx.LockOutsideApply() // the defragmentation stops here
	defer tx.Unlock()
	running.Go(u.defragment)
	stacks := ""
	for buf := make([]byte, 1<<20); !strings.Contains(stacks, "backend).Defrag("); runtime.Gosched() {
		stacks = string(buf[:runtime.Stack(buf, true)])
	}
	if !strings.Contains(stacks, "EtcdServer).Defragment(") {
		t.Error("a snapshot from the leader could replace the database meanwhile")
	}
	if e.Database().Bytes == 0 || e.storage.database() == 0 || !u.wants() {
		t.Error("the size is unknown meanwhile")
	}
}
