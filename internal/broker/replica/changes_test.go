package replica

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/growth"
)

// With thousands of partitions, looking at all of them for each record would delay its acknowledgement by milliseconds.
func TestAFetchOfAFollowerSkipsPartitionsWithoutNews(t *testing.T) {
	const partitions = 50
	withCluster(t, 3, func(c *testCluster) { c.minISR = 3 }, func(t *testing.T, c *testCluster) {
		for i := range partitions {
			c.create(testTP(i), 1, 2, 3)
		}
		pass(2 * time.Second)
		looks := c.brokers[1].m.Metrics().FetchRequests
		for i := range partitions { // fake time stands still
			a := c.produce(testTP(i), -1, "a")
			synctest.Wait()
			if r, done := a.result(); !done || r.Err != cluster.None {
				t.Fatalf("partition %d: answered %t: %+v", i, done, r)
			}
		}
		if n := c.brokers[1].m.Metrics().FetchRequests - looks; n > 10*partitions {
			t.Errorf("%d looks at partitions for %d records", n, partitions)
		}
	})
}

func TestAReplicatedRecordCostsTheSameBesideManyPartitions(t *testing.T) {
	withCluster(t, 2, func(c *testCluster) { c.minISR = 2 }, func(t *testing.T, c *testCluster) {
		created := 0
		growth.Flat(t, 20, func(others int) func(int) {
			for ; created <= others; created++ {
				c.create(testTP(created), 1, 2)
			}
			pass(2 * time.Second)
			return func(int) {
				a := c.produce(testTP(0), -1, "a")
				synctest.Wait()
				if r, done := a.result(); !done || r.Err != cluster.None {
					t.Fatalf("answered %t: %+v", done, r)
				}
			}
		})
	})
}

func TestALargeSessionLooksAtIdlePartitionsSeldom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 20_000
		c, changes := NewFetchSessionCache(10, time.Minute), newChanges(30*time.Second)
		req := FetchSessionRequest{Follower: true, Changes: changes}
		for p := range partitions {
			req.Partitions = append(req.Partitions, FetchPartition{TP: testTP(p)})
		}
		read := func(FetchPartition) FetchResult { return quiet(5) }
		_, a := fetchInSession(c, req, read)
		req.SessionID, req.Partitions = a.SessionID, nil
		passes := func(polls int) (n int) {
			for range polls {
				time.Sleep(wholeInterval) // on synctest's fake clock
				req.Epoch++
				looked, _ := fetchInSession(c, req, read)
				n += len(looked) / partitions
			}
			return n
		}
		if n := passes(59); n != 4 || changes.postponedAgo() > 0 {
			t.Errorf("%d passes in the time that a follower may lag, the last one postponed %v ago", n, changes.postponedAgo())
		}
		if changes.hurry(); passes(3) != 3 {
			t.Error("a follower that wants to join the ISR has to wait")
		}
	})
}

func TestTheRecordsOfOneRequestReachAFollowerTogether(t *testing.T) {
	withCluster(t, 2, func(c *testCluster) { c.minISR = 2 }, func(t *testing.T, c *testCluster) {
		var parts []AppendPartition
		for i := range 10 {
			c.create(testTP(i), 1, 2)
			parts = append(parts, AppendPartition{TP: testTP(i), Records: testBatch("a")})
		}
		pass(2 * time.Second)
		before := c.brokers[1].fetches.Load()
		a := &answer[AppendResult]{}
		c.brokers[1].m.Append(AppendRequest{Acks: -1, Timeout: time.Minute, Partitions: parts}, a.set)
		synctest.Wait()
		if r, done := a.result(); !done || r.Err != cluster.None {
			t.Fatalf("answered %t: %+v", done, r)
		}
		if n := c.brokers[1].fetches.Load() - before; n != 1 {
			t.Errorf("%d fetches after the one that waited", n)
		}
	})
}

// Otherwise the first record after an hour would make the follower leave the ISR.
func TestAFollowerOfASilentPartitionStaysInSync(t *testing.T) {
	withCluster(t, 2, nil, func(t *testing.T, c *testCluster) {
		busy, silent := testTP(0), testTP(1)
		c.create(busy, 1, 2)
		c.create(silent, 1, 2)
		c.produce(silent, -1, "a")
		for range 400 { // each record ends the poll, so no request gets the time to look at all
			c.produce(busy, -1, "b")
			pass(50 * time.Millisecond)
		}
		p, _ := c.brokers[1].m.Partition(silent)
		if lag := time.Since(p.Followers()[0].CaughtUpTime); lag > 2*wholeInterval {
			t.Errorf("the follower had all records %v ago", lag)
		}
	})
}

func TestASessionKnowsWhichPartitionsToReadNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, changes := NewFetchSessionCache(10, time.Minute), newChanges(time.Minute)
		results := map[int32]FetchResult{}
		read := func(p FetchPartition) FetchResult {
			if r, special := results[p.TP.Partition]; special {
				return r
			}
			return quiet(5)
		}
		req := FetchSessionRequest{Follower: true, Changes: changes}
		req.Partitions = []FetchPartition{sessionPart(0, 0), sessionPart(1, 0), sessionPart(2, 0), sessionPart(3, 0)}
		_, a := fetchInSession(c, req, read)
		req.SessionID, req.Partitions = a.SessionID, nil
		next := func(name string, want ...int32) {
			t.Helper()
			req.Epoch++
			order, _ := fetchInSession(c, req, read)
			if diff := cmp.Diff(want, order); diff != "" {
				t.Errorf("%s: partitions read (-want +got):\n%s", name, diff)
			}
			req.Partitions = nil
		}
		next("the first request of differences", 0, 1, 2, 3)
		next("nothing is new")
		changes.note(testTP(2))
		changes.note(testTP(2))
		next("a changed partition", 2)
		more := quiet(5)
		more.more = true
		results = map[int32]FetchResult{0: withRecords(5), 3: more}
		req.Partitions = []FetchPartition{sessionPart(0, 1), sessionPart(3, 1)}
		next("what the follower changed", 0, 3)
		next("a full response left records of the second one", 3, 0)
		results = nil
		next("they are read", 3, 0)
		next("nothing is new")
		for range 5 {
			changes.note(testTP(9))
		}
		next("more changes than partitions", 1, 2, 3, 0)
		req.Epoch++
		c.Begin(req) // its response is never made
		next("after a request without a response", 1, 2, 3, 0)
		time.Sleep(wholeInterval) // on synctest's fake clock
		next("after a while", 1, 2, 3, 0)
		next("nothing is new")
	})
}

// Otherwise the fetcher would not learn its lag, and visit an idle partition before each request.
func TestAFollowerGetsTheHighWatermarkOnceInEachLeaderEpoch(t *testing.T) {
	cache := NewFetchSessionCache(1, time.Minute)
	req := FetchSessionRequest{Version: 12, Follower: true}
	var told []int
	for _, epoch := range []cluster.LeaderEpoch{0, 0, 1, 1} {
		req.Partitions = []FetchPartition{{TP: tpT, CurrentLeaderEpoch: epoch}}
		answer := cache.Begin(req).Finish([]FetchResult{{PreferredReadReplica: cluster.NoBroker}})
		req.SessionID, req.Epoch = answer.SessionID, req.Epoch+1
		told = append(told, len(answer.Include))
	}
	if want := []int{1, 0, 1, 0}; !slices.Equal(told, want) {
		t.Errorf("the responses have %v partitions, want %v", told, want)
	}
}
