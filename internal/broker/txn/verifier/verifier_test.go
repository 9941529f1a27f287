package verifier

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/protocol/wire/wiretest"
)

// world is a verifier with one coordinator, broker 1, which responds when the test calls answer.
type world struct {
	t        *testing.T
	v        *Verifier
	requests chan *wire.Request // received by the coordinator
	dials    int
	listen   func() (stop func())
}

// inWorld runs a test in a synctest bubble. version is the highest version of AddPartitionsToTxn that the coordinator
// supports.
func inWorld(t *testing.T, version int16, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		net := wiretest.NewNet()
		cache := metadata.New(slog.New(slog.DiscardHandler))
		cache.Apply(stateTopicLedBy(1))
		w := &world{t: t, requests: make(chan *wire.Request, 10)}
		w.v = New(Options{Log: slog.New(slog.DiscardHandler), Cache: cache, Timeout: time.Second,
			Dial: func(ctx context.Context, id cluster.BrokerID) (*wire.ClientConn, error) {
				w.dials++
				return wire.Dial(ctx, "b1:9093", wire.ClientConfig{Dial: net.Dial})
			}})
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() { _ = w.v.Run(ctx) })
		w.listen = func() func() {
			l, err := net.Listen("b1:9093")
			if err != nil {
				t.Fatal(err)
			}
			table := wire.NewAPITable()
			table.Serve(addPartitionsToTxnKey, 0, version, wire.AllListeners)
			server, err := wire.NewServer(wire.ServerConfig{Listeners: []wire.Listener{{Name: "INTERNAL", Net: l, InterBroker: true}}, API: table,
				Log: slog.New(slog.DiscardHandler), Handler: func(_ context.Context, r *wire.Request) { w.requests <- r }})
			if err != nil {
				t.Fatal(err)
			}
			serving, stop := context.WithCancel(ctx)
			ended := make(chan struct{})
			go func() { defer close(ended); _ = server.Run(serving) }()
			return func() { stop(); <-ended }
		}
		stop := w.listen()
		test(w)
		cancel()
		running.Wait()
		stop()
	})
}

func stateTopicLedBy(leader int32) *kmsg.UpdateMetadataRequest {
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version, req.ControllerEpoch = 8, 1
	req.LiveBrokers = []kmsg.UpdateMetadataRequestLiveBroker{{ID: leader, Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{Host: "b1", Port: 9093, ListenerName: "INTERNAL"}}}}
	p := kmsg.UpdateMetadataRequestTopicPartition{Leader: leader, Replicas: []int32{leader}, ISR: []int32{leader}}
	req.TopicStates = []kmsg.UpdateMetadataRequestTopicState{{Topic: cluster.TransactionStateTopic, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{p}}}
	return req
}

// ask asks for partitions of t. The channel receives the answer.
func (w *world) ask(id string, pid int64, partitions ...int32) <-chan Answer {
	q := Question{TransactionalID: id, ProducerID: pid}
	for _, p := range partitions {
		q.Partitions = append(q.Partitions, cluster.TopicPartition{Topic: "t", Partition: p})
	}
	out := make(chan Answer, 1)
	w.v.Ask(q, func(a Answer) { out <- a })
	synctest.Wait()
	return out
}

// answer responds to the next request. The map has the error codes by partition number. It returns the partitions in
// the request, by transactional id.
func (w *world) answer(codes map[int32]cluster.ErrorCode) map[string][]int32 {
	w.t.Helper()
	r := <-w.requests
	req := r.Msg.(*kmsg.AddPartitionsToTxnRequest)
	resp := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	asked := map[string][]int32{}
	for _, t := range req.Transactions {
		asked[t.TransactionalID] = t.Topics[0].Partitions
		topic := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: "t"}
		for _, p := range t.Topics[0].Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p, ErrorCode: int16(codes[p])})
		}
		resp.Transactions = append(resp.Transactions, kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: t.TransactionalID, Topics: []kmsg.AddPartitionsToTxnResponseTransactionTopic{topic}})
	}
	r.Respond(resp, 0)
	return asked
}

func (w *world) want(what string, got <-chan Answer, codes ...cluster.ErrorCode) {
	w.t.Helper()
	if d := cmp.Diff(Answer{Codes: codes}, <-got); d != "" {
		w.t.Errorf("%s (-want +got):\n%s", what, d)
	}
}

// Questions that arrive during a request share the next one, and each gets its own codes. Kafka fails the first of two
// questions about one transaction, and returns the codes of the first one to all.
func TestWaitingQuestionsShareOneRequest(t *testing.T) {
	inWorld(t, 5, func(w *world) {
		first := w.ask("a", 1, 0)
		again, other, fenced := w.ask("a", 1, 0, 1), w.ask("b", 2, 2), w.ask("a", 9, 3)
		w.answer(nil)
		w.want("first", first, cluster.None)
		asked := w.answer(map[int32]cluster.ErrorCode{1: cluster.TransactionAbortable})
		if d := cmp.Diff(map[string][]int32{"a": {0, 1}, "b": {2}}, asked); d != "" {
			t.Errorf("second request (-want +got):\n%s", d)
		}
		w.want("again", again, cluster.None, cluster.TransactionAbortable)
		w.want("other", other, cluster.None)
		w.answer(map[int32]cluster.ErrorCode{3: cluster.ProducerFenced}) // another producer of the same id: a request of its own
		w.want("fenced", fenced, cluster.ProducerFenced)
		if w.dials != 1 {
			t.Errorf("%d connections", w.dials)
		}
	})
}

func TestACoordinatorOfAnOldReleaseIsNotAsked(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		if a := <-w.ask("a", 1, 0); !a.Unsupported {
			t.Errorf("%+v", a)
		}
	})
}

func TestACoordinatorThatWasRestartedIsAskedAgain(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		before := w.ask("a", 1, 0)
		w.answer(nil)
		w.want("before", before, cluster.None)
		w.v.mu.peers[1].conn.Close() // nothing is sent on it now
		after := w.ask("a", 1, 1)
		w.answer(nil)
		w.want("after", after, cluster.None)
	})
}

func TestQuestionsThatNobodyAnswersEnd(t *testing.T) {
	inWorld(t, 5, func(w *world) {
		silent := w.ask("a", 1, 0)
		start := time.Now()
		w.want("a silent coordinator", silent, cluster.CoordinatorNotAvailable)
		if d := time.Since(start); d > time.Second {
			t.Errorf("answered after %v", d)
		}
		(<-w.requests).Respond(nil, 0)
		w.v.o.Cache.Apply(stateTopicLedBy(-1))
		w.want("no leader", w.ask("a", 1, 0), cluster.CoordinatorNotAvailable)
	})
}

func TestARequestHasOneIDForEachTopic(t *testing.T) {
	about := func(id byte) *waiting {
		return &waiting{Question: Question{Partitions: []cluster.TopicPartition{{Topic: "t"}}, TopicIDs: map[string]cluster.TopicID{"t": {id}}}}
	}
	b, rest := merge([]*waiting{about(1), about(2), about(1)})
	if id := wire.TaggedTopicID(&b.request(5).Transactions[0].Topics[0].UnknownTags); id != (cluster.TopicID{1}) || len(rest) != 1 {
		t.Errorf("the request has id %v, and %d questions wait", id, len(rest))
	}
}
