//go:build interop

package workloads

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"golang.org/x/sync/errgroup"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/record"
)

// client sends single requests, so that one connection can play thousands of applications. It repeats a request after
// the error codes that applications retry, but never after a lost connection.
type client struct {
	*kgo.Client
	admin *kadm.Client
	ctx   context.Context
}

func (s *server) client(more ...kgo.Opt) client {
	options := []kgo.Opt{
		kgo.SeedBrokers(s.broker.Addr), kgo.MaxVersions(kversion.V3_4_0()), kgo.RequestTimeoutOverhead(25 * time.Second),
		kgo.BrokerMaxWriteBytes(200 << 20), kgo.BrokerMaxReadBytes(200 << 20), kgo.DisableClientMetrics(), kgo.MetadataMinAge(100 * time.Millisecond),
	}
	if s.tls != nil {
		options = append(options, kgo.DialTLSConfig(s.tls))
	}
	c, err := kgo.NewClient(append(options, more...)...)
	s.must(err)
	return client{c, kadm.NewClient(c), s.Context()}
}

// each runs n jobs on a number of clients, and fails the test at the first error.
func (s *server) each(clients, n int, job func(c client, i int) error) {
	s.Helper()
	var next atomic.Int64
	jobs, ctx := errgroup.WithContext(s.Context())
	for range min(clients, n) {
		c := s.client()
		c.ctx = ctx
		jobs.Go(func() error {
			defer c.Close()
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := job(c, i); err != nil {
					return fmt.Errorf("job %d of %d: %w", i, n, err)
				}
			}
			return nil
		})
	}
	s.must(jobs.Wait())
}

func (s *server) createTopic(name string, partitions int32) {
	s.each(1, 1, func(c client, _ int) error {
		if _, err := c.admin.CreateTopic(c.ctx, partitions, 1, nil, name); err != nil {
			return err
		}
		// The first requests for groups and transactions create their topics.
		return patiently(c.ctx, func() error {
			if !c.admin.FindGroupCoordinators(c.ctx, "g").Ok() || !c.admin.FindTxnCoordinators(c.ctx, "t").Ok() {
				return errNotYet
			}
			return nil
		})
	})
}

var errNotYet = errors.New("not yet")

// startingCodes are the errors of a broker that is still preparing something.
var startingCodes = []error{
	errNotYet, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.ConcurrentTransactions,
	kerr.NotLeaderForPartition, kerr.UnknownTopicOrPartition, kerr.LeaderNotAvailable,
}

// patiently repeats do while it fails with one of startingCodes, for at most the minute that applications wait.
func patiently(ctx context.Context, do func() error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		err, starting := do(), false
		for _, code := range startingCodes {
			starting = starting || errors.Is(err, code)
		}
		if !starting || !wait.Sleep(ctx, 10*time.Millisecond) {
			return err
		}
	}
}

// ask sends a request, and returns the error of the first code that is not 0.
func ask[R kmsg.Response](c client, req kmsg.Request, codes func(R) []int16) (resp R, err error) {
	err = patiently(c.ctx, func() error {
		answer, err := c.SeedBrokers()[0].Request(c.ctx, req)
		if err != nil {
			return err
		}
		resp = answer.(R)
		for _, code := range codes(resp) {
			if code != 0 {
				return kerr.ErrorForCode(code)
			}
		}
		return nil
	})
	if err != nil {
		err = fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp, err
}

func batch(o record.BuilderOptions, value []byte) []byte {
	b := record.NewBuilder(o)
	b.Append(time.Now().UnixMilli(), nil, value)
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// produce writes a batch to the first partitions of a topic.
func (c client) produce(transactionalID *string, topic string, partitions int32, batch []byte) error {
	t := kmsg.ProduceRequestTopic{Topic: topic}
	for p := range partitions {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	req := &kmsg.ProduceRequest{TransactionID: transactionalID, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{t}}
	_, err := ask(c, req, func(r *kmsg.ProduceResponse) (codes []int16) {
		for _, p := range r.Topics[0].Partitions {
			codes = append(codes, p.ErrorCode)
		}
		return codes
	})
	return err
}

// produceOnce plays a new producer that writes one record to each partition, in a transaction if it has an id.
func (c client) produceOnce(id *string, topic string, partitions int32) error {
	begin := kmsg.NewPtrInitProducerIDRequest()
	begin.TransactionalID, begin.TransactionTimeoutMillis = id, 60000
	p, err := ask(c, begin, func(r *kmsg.InitProducerIDResponse) []int16 { return []int16{r.ErrorCode} })
	if err != nil {
		return err
	}
	records := batch(record.BuilderOptions{ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Idempotent: true, Transactional: id != nil}, []byte("v"))
	if id == nil {
		return c.produce(nil, topic, partitions, records)
	}
	added := kmsg.AddPartitionsToTxnRequestTopic{Topic: topic}
	for partition := range partitions {
		added.Partitions = append(added.Partitions, partition)
	}
	add := &kmsg.AddPartitionsToTxnRequest{TransactionalID: *id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{added}}
	if _, err := ask(c, add, func(r *kmsg.AddPartitionsToTxnResponse) []int16 { return []int16{r.Topics[0].Partitions[0].ErrorCode} }); err != nil {
		return err
	}
	if err := c.produce(id, topic, partitions, records); err != nil {
		return err
	}
	end := &kmsg.EndTxnRequest{TransactionalID: *id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Commit: true}
	_, err = ask(c, end, func(r *kmsg.EndTxnResponse) []int16 { return []int16{r.ErrorCode} })
	return err
}

// commit stores offsets for the first partitions of a topic, for a group without members.
func (c client) commit(group, topic string, partitions int32) error {
	t := kmsg.OffsetCommitRequestTopic{Topic: topic}
	for p := range partitions {
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1, Timestamp: -1})
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Topics = group, []kmsg.OffsetCommitRequestTopic{t}
	_, err := ask(c, req, func(r *kmsg.OffsetCommitResponse) (codes []int16) {
		for _, p := range r.Topics[0].Partitions {
			codes = append(codes, p.ErrorCode)
		}
		return codes
	})
	return err
}

// member is a member of a group whose subscription and assignments have given sizes.
type member struct {
	group, id                string
	subscription, assignment []byte
}

// rebalance joins the group, and returns the number of members if this one leads it, or else 0.
func (c client) rebalance(m *member) (members int, err error) {
	for {
		join := &kmsg.JoinGroupRequest{Group: m.group, MemberID: m.id, SessionTimeoutMillis: 120000, RebalanceTimeoutMillis: 20000, ProtocolType: "connect",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "sessioned", Metadata: m.subscription}}}
		joined, err := ask(c, join, func(r *kmsg.JoinGroupResponse) []int16 { m.id = r.MemberID; return []int16{r.ErrorCode} })
		if errors.Is(err, kerr.MemberIDRequired) {
			continue
		}
		if err != nil {
			return 0, err
		}
		sync := &kmsg.SyncGroupRequest{Group: m.group, Generation: joined.Generation, MemberID: m.id, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
		for _, other := range joined.Members {
			sync.GroupAssignment = append(sync.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: other.MemberID, MemberAssignment: m.assignment})
		}
		synced, err := ask(c, sync, func(r *kmsg.SyncGroupResponse) []int16 { return []int16{r.ErrorCode} })
		switch {
		case errors.Is(err, kerr.RebalanceInProgress):
			continue
		case err == nil && len(synced.MemberAssignment) != len(m.assignment):
			err = fmt.Errorf("the assignment has %d of %d bytes", len(synced.MemberAssignment), len(m.assignment))
		}
		return len(joined.Members), err
	}
}

// read consumes n records of a topic from its start, as an application does.
func (s *server) read(topic string, n int, more ...kgo.Opt) {
	s.Helper()
	c := s.client(append(more, kgo.ConsumeTopics(topic))...)
	defer c.Close()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	for got := 0; got < n; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.Fatalf("after %d of %d records: %v", got, n, err)
		}
		got += fetches.NumRecords()
	}
}
