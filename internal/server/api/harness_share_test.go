package api

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/replica"
	sharecoordinator "klamm/internal/broker/share/coordinator"
	"klamm/internal/broker/share/leader"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

// shareParts are the parts of a test broker that keep the records of share groups.
type shareParts struct {
	shareCoordinator *sharecoordinator.Coordinator
	shareState       *sharecoordinator.Client
	shares           *leader.Manager
}

func (b *testBroker) addShareParts(log *slog.Logger, replicas *replica.Manager) {
	b.shareCoordinator = sharecoordinator.New(sharecoordinator.Options{Log: log, Config: b.config, Cache: b.cache, Replicas: replicas, State: b.state,
		Topics: b.storedTopics()})
	b.shareState = sharecoordinator.NewClient(b.shareCoordinator, sharecoordinator.ClientOptions{
		CreateTopic: func(ctx context.Context) { b.h.CreateShareState(ctx) },
		Dial: func(ctx context.Context, _ cluster.BrokerID) (*wire.ClientConn, error) {
			return wire.Dial(ctx, "b0:9093", wire.ClientConfig{ClientID: "0", Dial: b.net.Dial})
		}})
	b.shares = leader.New(leader.Options{Log: log, Config: b.config, Cache: b.cache, Replicas: replicas, State: b.state, Ask: b.shareState.Ask})
	b.background = append(b.background, b.shareCoordinator.Run, b.shareState.Run, b.shares.Run)
}

// queue is the topic t with one partition, which the share group g reads from offset 0.
type queue struct {
	*testBroker
	id cluster.TopicID
}

func inQueueBubble(t *testing.T, properties map[string]string, test func(q queue)) {
	t.Helper()
	all := map[string]string{"log.retention.ms": "-1", "log.roll.ms": "9000000000000"} // the records are from 1970
	maps.Copy(all, properties)
	inBubble(t, all, func(b *testBroker) {
		b.lead(cluster.ShareStateTopic, 1)
		q := queue{b, b.lead("t", 1)}
		q.initialize("g", 1, 0)
		test(q)
	})
}

func (q queue) initialize(group string, stateEpoch int32, offset int64) {
	q.t.Helper()
	codes := make(chan []cluster.ErrorCode, 1)
	q.shareState.Initialize(group, stateEpoch, []state.Start{{Partition: state.Partition{TopicID: q.id}, Offset: offset}}, func(c []cluster.ErrorCode) { codes <- c })
	same(q.t, []cluster.ErrorCode{0}, <-codes)
}

func (q queue) wantProgress(start, lag int64) {
	q.t.Helper()
	all := make(chan []state.Progress, 1)
	q.shareState.Describe("g", []state.Partition{{TopicID: q.id}}, func(p []state.Progress) { all <- p })
	if p := (<-all)[0]; p.Err != cluster.None || p.StartOffset != start || p.Lag != lag {
		q.t.Errorf("%+v, want start offset %d and lag %d", p, start, lag)
	}
}

// add appends batches of the given numbers of records.
func (q queue) add(sizes ...int) {
	q.t.Helper()
	for _, n := range sizes {
		q.wantCode("produce", q.produce(9, "t", 1, batch(q.t, record.BuilderOptions{}, make([]string, n)...)).ErrorCode, cluster.None)
	}
}

// worker is a member of a share group with its session.
type worker struct {
	queue
	group, member string
	conn          *wire.ClientConn
	epoch         int32
}

func (q queue) worker(member string) *worker {
	w := &worker{queue: q, group: "g", member: member}
	w.connect()
	return w
}

func (w *worker) connect() {
	w.conn = w.dial("b0:9092", "tester")
	w.closers = append(w.closers, w.conn)
}

type shareAck = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func ackOf(first, last int64, types ...int8) shareAck {
	return shareAck{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// request returns the next fetch of the session.
func (w *worker) request(records int32, acks ...shareAck) *kmsg.ShareFetchRequest {
	w.epoch++
	return &kmsg.ShareFetchRequest{GroupID: &w.group, MemberID: &w.member, ShareSessionEpoch: w.epoch - 1, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 1 << 20,
		MaxRecords: records, Topics: []kmsg.ShareFetchRequestTopic{{TopicID: w.id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: acks}}}}}
}

func (w *worker) send(req *kmsg.ShareFetchRequest) *kmsg.ShareFetchResponse {
	w.t.Helper()
	return w.doOn(w.conn, 2, req).(*kmsg.ShareFetchResponse)
}

// shareText returns the errors of an answer, and its records as first-last*count.
func shareText(resp *kmsg.ShareFetchResponse) string {
	var out []string
	note := func(prefix string, code int16) {
		if code != 0 {
			out = append(out, prefix+cluster.ErrorCode(code).String())
		}
	}
	note("", resp.ErrorCode)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			note("fetch:", p.ErrorCode)
			note("ack:", p.AcknowledgeErrorCode)
			for _, a := range p.AcquiredRecords {
				out = append(out, fmt.Sprintf("%d-%d*%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
		}
	}
	return strings.Join(out, " ")
}

func (w *worker) wantAnswer(want string, req *kmsg.ShareFetchRequest) *kmsg.ShareFetchResponse {
	w.t.Helper()
	resp := w.send(req)
	if got := shareText(resp); got != want {
		w.t.Errorf("%s got %q, want %q", w.member, got, want)
	}
	return resp
}

func (w *worker) wantFetch(want string, records int32, acks ...shareAck) *kmsg.ShareFetchResponse {
	w.t.Helper()
	return w.wantAnswer(want, w.request(records, acks...))
}

// later sends a request in the background.
func (w *worker) later(req *kmsg.ShareFetchRequest) <-chan string {
	got := make(chan string, 1)
	req.Version, req.MaxWaitMillis = 2, 3_600_000
	conn := w.conn
	go func() {
		if resp, err := conn.Request(w.ctx, req); err == nil {
			got <- shareText(resp.(*kmsg.ShareFetchResponse))
		}
		close(got)
	}()
	w.settle()
	return got
}

// acknowledge sends ShareAcknowledge with an epoch, and returns its first error.
func (w *worker) acknowledge(epoch int32, acks ...shareAck) cluster.ErrorCode {
	w.t.Helper()
	var p kmsg.ShareAcknowledgeRequestTopicPartition
	for _, a := range acks {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(a))
	}
	resp := w.doOn(w.conn, 2, &kmsg.ShareAcknowledgeRequest{GroupID: &w.group, MemberID: &w.member, ShareSessionEpoch: epoch, IsRenewAck: true,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: w.id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}}}}).(*kmsg.ShareAcknowledgeResponse)
	if resp.ErrorCode != 0 {
		return cluster.ErrorCode(resp.ErrorCode)
	}
	w.epoch++
	return cluster.ErrorCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (w *worker) wantAck(want cluster.ErrorCode, acks ...shareAck) {
	w.t.Helper()
	if got := w.acknowledge(w.epoch, acks...); got != want {
		w.t.Errorf("%s acknowledges %v: %v, want %v", w.member, acks, got, want)
	}
}
