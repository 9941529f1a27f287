package whole

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// receipts is a group that must never get a record again once its commit or acknowledgement has succeeded.
type receipts struct {
	t               *topic
	kind            groupType
	group           string
	isTransactional bool // it commits in transactions

	done map[int]bool  // by the numbers of records; only the running member uses it
	next chan struct{} // see awaitNext
}

func (t *topic) newReceipts(g groupType) *receipts {
	return &receipts{t: t, kind: g, group: t.group(g), done: map[int]bool{}, next: make(chan struct{})}
}

func (t *topic) newTransactionalReceipts() *receipts {
	r := t.newReceipts(classicGroup)
	r.group, r.isTransactional = t.name+"-transactional", true
	return r
}

// awaitNext returns at the moment of the next successful commit or acknowledgement.
func (r *receipts) awaitNext() {
	r.t.w.await(stuck, "a receipt of "+r.group, func(ctx context.Context) error {
		select {
		case <-r.next:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// readNewRecords writes records, and runs members until the group has them.
func (r *receipts) readNewRecords() {
	r.t.produce(20)
	r.t.w.await(skipped, "group "+r.group, func(ctx context.Context) error {
		return cmp.Or(r.consume(ctx), r.t.ledger.unread(r.kind, time.Now()))
	})
}

// consume is a member that ends after one poll, so that each poll depends on the coordinator's state.
func (r *receipts) consume(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	client, confirm := r.join()
	defer client.Close()
	fetches := client.PollFetches(ctx)
	records := fetches.Records()
	if len(records) == 0 {
		return fetches.Err()
	}
	for _, record := range records {
		if r.done[numberOf(record)] {
			r.t.w.fail(wrongOffset, "group %s gets %v again", r.group, position{record.Partition, record.Offset})
		}
		if r.isTransactional {
			continue // the ledger has no such group
		}
		if broken := r.t.ledger.deliver(r.kind, record); broken != nil {
			r.t.w.fail(broken.kind, "group %s: %s", r.group, broken.text)
		}
	}
	if err := confirm(ctx); err != nil {
		return err
	}
	for _, record := range records {
		r.done[numberOf(record)] = true
	}
	select {
	case r.next <- struct{}{}:
	default:
	}
	return nil
}

// join returns a member, and the function that commits or acknowledges its last poll.
func (r *receipts) join() (_ *kgo.Client, confirm func(context.Context) error) {
	if r.kind == shareGroup {
		return r.joinShareGroup()
	}
	opts := []kgo.Opt{kgo.ConsumeTopics(r.t.name), kgo.ConsumerGroup(r.group), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.SessionTimeout(12 * time.Second)}
	if r.kind == consumerGroup {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	if !r.isTransactional {
		client := r.t.w.client(opts...)
		return client, client.CommitUncommittedOffsets
	}
	session := must(kgo.NewGroupTransactSession(append(opts, r.t.w.dialer(), kgo.SeedBrokers(r.t.w.bootstrap()...),
		kgo.TransactionalID(r.group), kgo.TransactionTimeout(10*time.Second))...))
	return session.Client(), func(ctx context.Context) error {
		if err := session.Begin(); err != nil {
			return err
		}
		if committed, err := session.End(ctx, kgo.TryCommit); !committed {
			return cmp.Or(err, errors.New("the transaction was aborted"))
		}
		return nil
	}
}

func (r *receipts) joinShareGroup() (_ *kgo.Client, confirm func(context.Context) error) {
	var isRefused atomic.Bool
	client := r.t.w.client(kgo.ConsumeTopics(r.t.name), kgo.ShareGroup(r.group), kgo.MaxConcurrentFetches(0),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			isRefused.CompareAndSwap(false, !results.Ok())
		}))
	return client, func(ctx context.Context) error {
		client.MarkAcks(kgo.AckAccept)
		if err := client.FlushAcks(ctx); err != nil || !isRefused.Load() {
			return err
		}
		return errors.New("an acknowledgement has failed")
	}
}
