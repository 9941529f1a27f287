package wire

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

func TestErrorsAreCountedAtEveryDepthOfAResponse(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		if resp := kmsg.ResponseForKey(key); resp != nil {
			var k KeyStats
			if k.countErrors(resp); k.Errors() != nil {
				t.Errorf("an empty response to %s has the errors %v", APIName(key), k.Errors())
			}
		}
	}
	var k KeyStats
	k.countErrors(&kmsg.MetadataResponse{ErrorCode: -1, Topics: []kmsg.MetadataResponseTopic{{ErrorCode: 3},
		{Partitions: []kmsg.MetadataResponseTopicPartition{{ErrorCode: 5}, {}, {ErrorCode: 5}, {ErrorCode: 9999}}}}})
	want := map[cluster.ErrorCode]int64{cluster.UnknownServerError: 2, cluster.UnknownTopicOrPartition: 1, cluster.LeaderNotAvailable: 2}
	if got := k.Errors(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestCountingTheErrorsOfProduceAndFetchAllocatesNothing(t *testing.T) {
	var k KeyStats
	produce := &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Partitions: []kmsg.ProduceResponseTopicPartition{{}, {ErrorCode: 3}}}}}
	fetch := &FetchResponse{ErrorCode: 1, Topics: []FetchTopic{{Partitions: make([]FetchPartition, 2)}}}
	if n := testing.AllocsPerRun(9, func() { k.countErrors(produce); k.countErrors(fetch) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	if got := k.Errors(); !maps.Equal(got, map[cluster.ErrorCode]int64{1: 10, 3: 10}) {
		t.Errorf("the errors are %v", got)
	}
}

func TestFetchesOfFollowersAreCountedApartByVersionAndError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, func(_ context.Context, r *Request) {
			resp := &FetchResponse{ErrorCode: 3}
			if r.Version == 4 {
				resp.Prepare = func(resp *FetchResponse, _ *Preparation) { resp.ErrorCode = 2 }
			}
			r.Respond(resp, 0)
		})
		defer h.end()
		p := h.dial()
		for _, c := range []struct {
			version int16
			replica int32
		}{{4, -1}, {15, -1}, {12, 0}, {15, 2}, {15, 2}} {
			req := kmsg.NewPtrFetchRequest()
			req.Version, req.ReplicaID, req.ReplicaState.ID = c.version, c.replica, c.replica
			p.send(AppendRequest(nil, req, 1, &testClientID))
			p.receive()
		}
		synctest.Wait()
		consumers, followers := h.srv.stats.Key(keyFetch), h.srv.stats.FollowerFetches()
		if !maps.Equal(consumers.Versions(), map[int16]int64{4: 1, 15: 1}) || !maps.Equal(followers.Versions(), map[int16]int64{12: 1, 15: 2}) {
			t.Errorf("versions of consumers %v, of followers %v", consumers.Versions(), followers.Versions())
		}
		if got := consumers.Errors(); !maps.Equal(got, map[cluster.ErrorCode]int64{2: 1, 3: 1}) {
			t.Errorf("the errors of consumers are %v", got)
		}
		if n := followers.Times().Total.Count(); n != 3 {
			t.Errorf("%d times of followers", n)
		}
	})
}

func TestAResponseBehindASlowOneWaitsInTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, func(_ context.Context, r *Request) {
			if r.Key == keyProduce {
				time.AfterFunc(time.Second, func() { respondEmpty(r) })
			} else {
				respondEmpty(r)
			}
		})
		defer h.end()
		p := h.dial()
		p.send(produceFrame(1, -1, nil), metadataFrame(2))
		p.correlations(2)
		synctest.Wait()
		times := h.srv.stats.Key(int16(kmsg.Metadata)).Times()
		if times.Ready.Sum() != time.Second || times.Response.Sum() != 0 || times.Total.Sum() != time.Second {
			t.Errorf("queued for %v, sent in %v, total %v", times.Ready.Sum(), times.Response.Sum(), times.Total.Sum())
		}
	})
}

func TestConnectionRatesCoverTheLastMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, answerNow)
		defer h.end()
		h.dial()
		_ = h.dial().nc.Close()
		for _, c := range []struct {
			after time.Duration
			want  ConnectionRates
		}{{10 * time.Second, ConnectionRates{2.0 / 40, 1.0 / 40}}, {40 * time.Second, ConnectionRates{2.0 / 50, 1.0 / 50}}, {10 * time.Second, ConnectionRates{}}} {
			time.Sleep(c.after) // fake time
			if got := h.srv.ConnectionRates()["PLAINTEXT"]; got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		}
	})
}
