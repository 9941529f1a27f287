package replica

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// inRacks announces brokers with their racks. "" is a broker that clients cannot reach.
func (b *testBroker) inRacks(racks map[int32]string) {
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version, req.ControllerEpoch, req.BrokerEpoch = 8, 1, -1
	for id, rack := range racks {
		live := kmsg.NewUpdateMetadataRequestLiveBroker()
		live.ID, live.Rack = id, kmsg.StringPtr("a")
		e := kmsg.NewUpdateMetadataRequestLiveBrokerEndpoint()
		e.Host, e.Port, e.ListenerName = "h", 1, "INTERNAL"
		if rack != "" {
			live.Rack, e.ListenerName = kmsg.StringPtr(rack), "PLAINTEXT"
		}
		live.Endpoints = append(live.Endpoints, e)
		req.LiveBrokers = append(req.LiveBrokers, live)
	}
	b.HandleUpdateMetadata(req)
}

// consumeIn fetches as a consumer in a rack.
func consumeIn(m *Manager, rack string, wait time.Duration, isolation Isolation, part FetchPartition) *answer[FetchResult] {
	a := &answer[FetchResult]{}
	m.Fetch(FetchRequest{
		ReplicaID: -1, FollowersToo: true, Rack: rack, Listener: "PLAINTEXT", MaxWait: wait, MinBytes: 1, MaxBytes: 1 << 20, Isolation: isolation,
		Partitions: []FetchPartition{part},
	}, a.set)
	return a
}

// The leader is broker 1 in rack z. Three records are committed unless a follower lacks them.
func TestALeaderNamesTheReplicaInTheConsumersRack(t *testing.T) {
	all := map[int32]string{1: "z", 2: "a", 3: "b"}
	for _, tc := range []struct {
		name      string
		off       bool // no selector
		racks     map[int32]string
		followers map[cluster.BrokerID]int64 // the log ends of those that fetched
		isr       []int32
		rack      string
		offset    int64
		want      cluster.BrokerID
	}{
		{name: "a follower there", rack: "a", want: 2},
		{name: "another", rack: "b", want: 3},
		{name: "no selector is set", off: true, rack: "a", want: -1},
		{name: "the leader is there", rack: "z", want: -1},
		{name: "the leader is there beside a follower", racks: map[int32]string{1: "a", 2: "a", 3: "a"}, rack: "a", want: -1},
		{name: "nobody is there", rack: "c", want: -1},
		{name: "the consumer does not say", rack: "", want: -1},
		{name: "brokers without racks", racks: map[int32]string{1: "z", 2: "", 3: ""}, rack: "", want: -1},
		{name: "the consumer has read everything", rack: "a", offset: 3, want: 2},
		{name: "the follower does not have the offset yet", followers: map[cluster.BrokerID]int64{2: 1, 3: 3}, rack: "a", offset: 2, want: -1},
		{name: "the follower has not fetched", followers: map[cluster.BrokerID]int64{3: 3}, rack: "a", want: -1},
		{name: "the follower is out of sync", isr: []int32{1, 3}, rack: "a", want: -1},
		{name: "the follower has no such listener", racks: map[int32]string{1: "z", 2: "", 3: "b"}, rack: "a", want: -1},
		{name: "the follower is gone", racks: map[int32]string{1: "z", 3: "b"}, rack: "a", want: -1},
		{name: "two are there, one with more records", racks: map[int32]string{1: "z", 2: "a", 3: "a"}, followers: map[cluster.BrokerID]int64{2: 3, 3: 2}, rack: "a", want: 2},
		{name: "two are there", racks: map[int32]string{1: "z", 2: "a", 3: "a"}, rack: "a", want: 3},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if tc.racks == nil {
				tc.racks = all
			}
			if tc.followers == nil {
				tc.followers = map[cluster.BrokerID]int64{2: 3, 3: 3}
			}
			if tc.isr == nil {
				tc.isr = []int32{1, 2, 3}
			}
			synctest.Test(t, func(t *testing.T) {
				selector := rackAware
				if tc.off {
					selector = ""
				}
				b := newTestBroker(t, brokerOptions{selector: selector})
				b.inRacks(tc.racks)
				b.lead(leadState{topic: "t", leader: 1, isr: tc.isr, replicas: []int32{1, 2, 3}, isNew: true})
				b.produce(1, tpT, "x", "y", "z")
				for _, id := range []cluster.BrokerID{2, 3} {
					if end, fetched := tc.followers[id]; fetched {
						part := fetchPart(tpT, end)
						part.LogStartOffset = 0
						b.Fetch(FetchRequest{ReplicaID: id, MaxBytes: 1000, Partitions: []FetchPartition{part}}, func([]FetchResult) {})
					}
				}
				r, _ := consumeIn(b.Manager, tc.rack, 0, ReadUncommitted, fetchPart(tpT, tc.offset)).result()
				if r.Err != cluster.None || r.PreferredReadReplica != tc.want || tc.want >= 0 && r.Records != nil {
					t.Errorf("read from %d (%v, records %v), want %d", r.PreferredReadReplica, r.Err, r.Records != nil, tc.want)
				}
			})
		})
	}
}

func withRacks(t *testing.T, fn func(t *testing.T, c *testCluster)) {
	t.Helper()
	withCluster(t, 3, func(c *testCluster) { c.rackAware = true }, fn)
}

// Otherwise a follower learns the high watermark only with the next record, or when its poll ends after half a second.
func TestFollowersLearnTheHighWatermarkAtOnce(t *testing.T) {
	withRacks(t, func(t *testing.T, c *testCluster) {
		c.create(tpT, 1, 2, 3)
		c.produce(tpT, -1, "before")
		pass(10*time.Second + 100*time.Millisecond)
		for offset, value := range []string{1: "a", 2: "b"} {
			if value == "" {
				continue
			}
			consumers := []*answer[FetchResult]{
				consumeIn(c.brokers[2].m, "r2", time.Minute, ReadUncommitted, fetchPart(tpT, int64(offset))),
				consumeIn(c.brokers[3].m, "r3", time.Minute, ReadUncommitted, fetchPart(tpT, int64(offset))),
			}
			c.produce(tpT, -1, value)
			pass(time.Millisecond)
			for i, a := range consumers {
				if r, done := a.result(); !done || !slices.Equal(values(t, r), []string{value}) {
					t.Errorf("broker %d: answered %v: %+v", i+2, done, r)
				}
			}
			pass(10 * time.Second)
		}
		fetches := c.brokers[1].m.counters.followerFetches.Load()
		pass(10 * time.Second)
		if n := c.brokers[1].m.counters.followerFetches.Load() - fetches; n > 45 {
			t.Errorf("%d fetches of two followers in ten seconds without records, want one each half second", n)
		}
	})
}

func TestAFollowerThatFallsBehindSendsItsConsumersBack(t *testing.T) {
	withRacks(t, func(t *testing.T, c *testCluster) {
		c.create(tpT, 1, 2, 3)
		c.produce(tpT, -1, "a")
		pass(time.Second)
		read := func(offset int64) FetchResult {
			t.Helper()
			a := consumeIn(c.brokers[2].m, "r2", 100*time.Millisecond, ReadUncommitted, fetchPart(tpT, offset))
			pass(200 * time.Millisecond)
			r, done := a.result()
			if !done {
				t.Fatal("not answered")
			}
			return r
		}
		if r := read(0); !slices.Equal(values(t, r), []string{"a"}) || r.PreferredReadReplica != -1 {
			t.Fatalf("in sync: %+v", r)
		}
		c.cut(2)
		pass(5 * time.Second)
		if r := read(1); r.Err != cluster.None || r.PreferredReadReplica != -1 {
			t.Errorf("cut off for a moment: %+v", r)
		}
		pass(time.Minute)
		if r := read(1); r.Err != cluster.None || r.PreferredReadReplica != 1 {
			t.Errorf("cut off for longer than replica.lag.time.max.ms: %+v", r)
		}
		c.join(2)
		pass(10 * time.Second)
		if r := read(1); r.Err != cluster.None || r.PreferredReadReplica != -1 {
			t.Errorf("in sync again: %+v", r)
		}
	})
}

// Kafka returns OFFSET_OUT_OF_RANGE. Clients that do not know that a follower has sent it reset their positions or end.
func TestAFollowerLeavesOffsetsThatItLacksToTheLeader(t *testing.T) {
	withRacks(t, func(t *testing.T, c *testCluster) {
		c.create(tpT, 1, 2)
		c.produce(tpT, -1, "a")
		pass(time.Second)
		for _, tc := range []struct {
			broker cluster.BrokerID
			rack   string
			want   FetchResult
		}{
			{2, "r2", FetchResult{PreferredReadReplica: 1}},
			{2, "", FetchResult{Err: cluster.NotLeaderOrFollower, PreferredReadReplica: -1}},
			{1, "r1", FetchResult{Err: cluster.OffsetOutOfRange, PreferredReadReplica: -1}},
			{1, "r2", FetchResult{Err: cluster.OffsetOutOfRange, PreferredReadReplica: -1}},
		} {
			r, _ := consumeIn(c.brokers[tc.broker].m, tc.rack, 0, ReadUncommitted, fetchPart(tpT, 5)).result()
			if r.Err != tc.want.Err || r.PreferredReadReplica != tc.want.PreferredReadReplica {
				t.Errorf("broker %d, rack %q: %v, read from %d; want %v, %d", tc.broker, tc.rack, r.Err, r.PreferredReadReplica, tc.want.Err, tc.want.PreferredReadReplica)
			}
		}
	})
}

func TestFollowersKnowWhichTransactionsWereAborted(t *testing.T) {
	withRacks(t, func(t *testing.T, c *testCluster) {
		c.create(tpT, 1, 2, 3)
		pass(10 * time.Second) // the fetchers' first polls are over
		write := func(pid int64, value string) {
			b := record.NewBuilder(record.BuilderOptions{ProducerID: pid, ProducerEpoch: 0, Idempotent: true, Transactional: true})
			b.Append(1000, nil, []byte(value))
			raw, err := b.Build()
			if err != nil {
				t.Fatal(err)
			}
			guard, _, code := c.leader(tpT).GuardTxn(tpT, value, pid, 0, 0)
			if code != cluster.None {
				t.Fatal(code)
			}
			a := &answer[AppendResult]{}
			c.leader(tpT).Append(AppendRequest{Acks: -1, Timeout: time.Minute, Partitions: []AppendPartition{{TP: tpT, Records: raw, Guard: guard}}}, a.set)
			pass(time.Millisecond)
			if r, done := a.result(); !done || r.Err != cluster.None {
				t.Errorf("%s: answered %v: %v", value, done, r.Err)
			}
		}
		end := func(pid int64, outcome record.ControlType) {
			a := &answer[AppendResult]{}
			marker := record.EndTxnMarker{ProducerID: pid, Type: outcome}.Batch()
			c.leader(tpT).Append(AppendRequest{Acks: -1, Timeout: time.Minute, Origin: record.Coordinator, Partitions: []AppendPartition{{TP: tpT, Records: marker}}}, a.set)
			pass(time.Millisecond)
			if r, done := a.result(); !done || r.Err != cluster.None {
				t.Errorf("marker: answered %v: %v", done, r.Err)
			}
		}
		write(1, "aborted")
		write(2, "committed")
		open := consumeIn(c.brokers[2].m, "r2", time.Minute, ReadCommitted, fetchPart(tpT, 0))
		end(1, record.Abort)
		if _, done := open.result(); done {
			// The aborted record may be read now, since its reader learns of it.
			open = consumeIn(c.brokers[2].m, "r2", time.Minute, ReadCommitted, fetchPart(tpT, 1))
		}
		if r, done := open.result(); done {
			t.Errorf("an open transaction was read: %+v", r)
		}
		end(2, record.Commit)
		if _, done := open.result(); !done {
			t.Error("a consumer at a follower waits although the transaction is committed")
		}
		for _, id := range []cluster.BrokerID{1, 2, 3} {
			r, _ := consumeIn(c.brokers[id].m, "r"+string('0'+rune(id)), 0, ReadCommitted, fetchPart(tpT, 0)).result()
			if len(r.AbortedTxns) != 1 || r.AbortedTxns[0].ProducerID != 1 || r.LastStableOffset != 4 {
				t.Errorf("broker %d: last stable offset %d, aborted %+v", id, r.LastStableOffset, cmp.Diff(nil, r.AbortedTxns))
			}
			releaseAll([]FetchResult{r})
		}
	})
}
