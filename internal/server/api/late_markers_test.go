package api

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// testProxy keeps the next request for the test after holds is set. The sender's connection fails.
type testProxy struct {
	holds atomic.Bool
	held  atomic.Pointer[kmsg.Request]
}

type proxiedConn struct {
	*wire.ClientConn
	proxy *testProxy
}

func (c proxiedConn) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if c.proxy.holds.Swap(false) {
		c.proxy.held.Store(&req)
		return nil, errors.New("connection reset")
	}
	return c.ClientConn.Request(ctx, req)
}

// open begins a transaction with one record in t-0.
func (c *txnClient) open() {
	c.b.t.Helper()
	same(c.b.t, []cluster.ErrorCode{0}, c.add("t", 0))
	c.b.wantCode("write", int16(c.write(9, 0)), cluster.None)
}

// commit commits the transaction and returns the last stable offset of t-0 after the retries of its markers.
func (c *txnClient) commit() int64 {
	c.b.t.Helper()
	c.b.wantCode("commit", c.end(3, true).ErrorCode, cluster.None)
	time.Sleep(time.Second) // fake time
	return c.b.stable(0)
}

func TestALateMarkerDoesNotEndTheNextTransaction(t *testing.T) {
	for name, want := range map[string]cluster.ErrorCode{"the same leader epoch": cluster.RequestTimedOut, "the next one": cluster.NotLeaderOrFollower} {
		t.Run(name, func(t *testing.T) {
			inCoordinatorBubble(t, func(b *testBroker) {
				c := b.begin("a")
				c.open()
				b.proxy.holds.Store(true)
				same(t, int64(2), c.commit())
				if want == cluster.NotLeaderOrFollower {
					b.elect("t", b.cache.Image().TopicID("t"), 2, [][]cluster.BrokerID{{0}, {0}})
				}
				c.open()
				late := *b.proxy.held.Load()
				resp := b.doOn(b.inner(), late.GetVersion(), late).(*kmsg.WriteTxnMarkersResponse)
				b.wantCode("the late marker", resp.Markers[0].Topics[0].Partitions[0].ErrorCode, want)
				if got := b.stable(0); got != 2 {
					t.Errorf("readers may read up to %d, but the transaction at 2 is open", got)
				}
				same(t, int64(4), c.commit())
			})
		})
	}
}

func TestTheStampOfAnAdministratorDoesNotStopTheCoordinator(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		m := kmsg.WriteTxnMarkersRequestMarker{ProducerID: c.id, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}}
		wire.TagMarkerStamp(&m.UnknownTags, cluster.MarkerStamp{LeaderEpoch: 1, Term: 1, BrokerEpoch: math.MaxInt64})
		resp := b.do(1, &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{m}}).(*kmsg.WriteTxnMarkersResponse)
		b.wantCode("marker", resp.Markers[0].Topics[0].Partitions[0].ErrorCode, cluster.None)
		c.open()
		same(t, int64(3), c.commit())
	})
}
