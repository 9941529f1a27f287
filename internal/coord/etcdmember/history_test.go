package etcdmember

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testsize"
)

// The test runs alone, because it measures the heap.
func TestOldVersionsOfALargeNodeLeaveTheMemory(t *testing.T) {
	const versions, size = 20, 1 << 20 // less than historyBytes, so the engine's own upkeep does nothing
	e := startEmbedded(t, t.TempDir())
	defer e.Close()
	u := newUpkeep(e, 0, 0)
	u.limitHistory(t.Context())
	var last int64
	for range versions {
		resp, err := e.client.Put(t.Context(), "big", string(make([]byte, size)))
		if err != nil {
			t.Fatal(err)
		}
		last = resp.Header.Revision
	}
	check := func() (heap int64, oldVersion error) {
		e.server.Backend().ForceCommit()
		u.limitHistory(t.Context())
		for range 100 { // etcd refers to removed entries until it has handled a few more requests; reads add no entries
			_, oldVersion = e.client.Get(t.Context(), "big", clientv3.WithRev(last-1), clientv3.WithCountOnly())
		}
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc), oldVersion
	}
	before, err := check()
	if err != nil {
		t.Errorf("below the limit, an old version has the error %v", err)
	}
	u.history.growthMax = versions * size / 2
	if after, err := check(); !errors.Is(err, rpctypes.ErrCompacted) || before-after < versions*size/2 {
		t.Errorf("%d bytes were freed, and an old version has the error %v", before-after, err)
	}
	if resp, err := e.client.Get(t.Context(), "big"); err != nil || len(resp.Kvs[0].Value) != size || resp.Header.Revision != last {
		t.Errorf("the present version has changed: %v", err)
	}
}

func TestAMemberThatWasAwayCatchesUpAfterTheHistoryWasShortened(t *testing.T) {
	testsize.SkipInSample(t, "it starts three members")
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	away := (g.leader() + 1) % 3
	g.stop(away)
	leader := g.members[g.leader()]
	put, err := leader.client.Put(t.Context(), "key", "value")
	if err == nil {
		err = leader.upkeep.shortenHistory(t.Context(), put.Header.Revision)
	}
	if err != nil {
		t.Fatal(err)
	}
	g.start(away)
	if got, err := g.members[away].client.Get(t.Context(), "key"); err != nil || len(got.Kvs) != 1 || got.Kvs[0].ModRevision != put.Header.Revision {
		t.Errorf("the member has %v, %v", got, err)
	}
}

func TestOldRevisionsAreCompactedPeriodically(t *testing.T) {
	t.Parallel()
	e, err := Embedded(t.Context(), EmbeddedConfig{Dir: t.TempDir(), CompactEvery: 10 * time.Millisecond, Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	for range revisionsKept + 10 {
		if _, err := e.client.Put(t.Context(), "key", "value"); err != nil {
			t.Fatal(err)
		}
	}
	testcluster.Await(t, "only the last revisions are kept", func() (bool, string) {
		kept := e.server.KV().Rev() - e.server.KV().FirstRev()
		return kept == revisionsKept, fmt.Sprint(kept)
	})
}
