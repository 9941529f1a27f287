//go:build interop

package powercut

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
)

// The groups that read the topic orders. The copier writes a record to copies for each, in transactions.
const (
	classic  = "classic"
	consumer = "consumer"
	share    = "share"
	copier   = "copier"
)

var groups = []string{classic, consumer, share, copier}

// applications run through the power cuts. Each starts again after an error. Members also do so now and then, so that
// they depend on the state of their coordinators.
type applications struct {
	*ledger
	c    *cluster
	stop func()
}

const (
	pause       = 30 * time.Millisecond // between two steps
	memberSteps = 40
	stepTimeout = 20 * time.Second
)

func (c *cluster) startApplications(keepsAll bool) *applications {
	c.configureShareGroup()
	c.run("topic create orders -p 3")
	c.run("topic create copies -p 3")
	ctx, cancel := context.WithCancel(c.Context())
	var running sync.WaitGroup
	a := &applications{&ledger{t: c.T, keepsAll: keepsAll}, c, func() { cancel(); running.Wait() }}
	c.Cleanup(a.stop)
	for name, run := range map[string]func(context.Context) error{
		"producer": a.produce, "shop": a.transact, share: a.work, copier: a.copy,
		classic:  func(ctx context.Context) error { return a.consume(ctx, classic) },
		consumer: func(ctx context.Context) error { return a.consume(ctx, consumer, kgo.ServerSideBalancer()) },
	} {
		running.Go(func() {
			for wait.Sleep(ctx, 10*pause) {
				if err := run(ctx); err != nil && ctx.Err() == nil {
					c.Logf("%s: %s starts again after: %v", time.Now().Format(time.TimeOnly), name, err)
				}
			}
		})
	}
	return a
}

// configureShareGroup lets the share group read what the other groups read.
func (c *cluster) configureShareGroup() {
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: share,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
			{Name: "share.isolation.level", Value: new("read_committed")},
		},
	}}}
	resp, err := req.RequestWith(c.Context(), c.client())
	c.must(err)
	c.must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

// repeat takes steps with a new client, until one fails.
func (a *applications) repeat(ctx context.Context, steps int, options []kgo.Opt,
	step func(context.Context, *kgo.Client) error) error {
	client, err := kgo.NewClient(a.c.options(options...)...)
	if err != nil {
		return err
	}
	return repeatWith(ctx, steps, client, step)
}

func repeatWith(ctx context.Context, steps int, client *kgo.Client, step func(context.Context, *kgo.Client) error) (err error) {
	closeClient := sync.OnceFunc(client.Close)
	defer closeClient()
	defer context.AfterFunc(ctx, closeClient)() // an idempotent batch outlives its context
	for ; steps > 0 && err == nil && wait.Sleep(ctx, pause); steps-- {
		ctx, cancel := context.WithTimeout(ctx, stepTimeout)
		err = step(ctx, client)
		cancel()
	}
	return err
}

func (a *applications) produce(ctx context.Context) error {
	return a.repeat(ctx, math.MaxInt, nil, func(ctx context.Context, client *kgo.Client) error {
		records := a.add("orders", unconfirmed, noSource)
		err := client.ProduceSync(ctx, records...).FirstErr()
		if err == nil {
			a.set(acknowledged, records)
		}
		return err
	})
}

func (a *applications) transact(ctx context.Context) error {
	options := []kgo.Opt{kgo.TransactionalID("shop")}
	return a.repeat(ctx, math.MaxInt, options, func(ctx context.Context, client *kgo.Client) error {
		records := a.add("orders", uncommitted, noSource, noSource, noSource)
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		_, err := a.finish(ctx, client, records, func(ctx context.Context, commit kgo.TransactionEndTry) (bool, error) {
			return bool(commit), client.EndTransaction(ctx, commit)
		})
		return err
	})
}

// finish writes the records of a transaction, and ends it. One in four is aborted.
func (a *applications) finish(ctx context.Context, client *kgo.Client, records []*kgo.Record,
	end func(context.Context, kgo.TransactionEndTry) (bool, error)) (committed bool, _ error) {
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return false, err
	}
	wait.Sleep(ctx, rand.N(4*pause)) // so that most cuts meet an open transaction
	commit := kgo.TransactionEndTry(rand.N(4) > 0)
	if commit {
		a.set(unconfirmed, records)
	}
	if committed, err := end(ctx, commit); !committed || err != nil {
		return false, err
	}
	a.set(acknowledged, records)
	return true, nil
}

func memberOf(group string, more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup(group), kgo.DisableAutoCommit(),
		kgo.SessionTimeout(10*time.Second), kgo.RebalanceTimeout(10*time.Second))
}

// poll returns an error only without records.
func (a *applications) poll(ctx context.Context, client *kgo.Client, group string) ([]*kgo.Record, error) {
	fetches := client.PollFetches(ctx)
	records := fetches.Records()
	if len(records) == 0 {
		return nil, fetches.Err()
	}
	a.noteRead(group, records)
	return records, nil
}

func (a *applications) consume(ctx context.Context, group string, options ...kgo.Opt) error {
	return a.repeat(ctx, memberSteps, memberOf(group, options...), func(ctx context.Context, client *kgo.Client) error {
		records, err := a.poll(ctx, client, group)
		if len(records) == 0 {
			return err
		}
		for _, r := range records {
			if group == classic {
				r.LeaderEpoch = -1 // as older clients commit, and applications that do it by hand
			}
		}
		if err = client.CommitRecords(ctx, records...); err == nil {
			a.noteDone(group, records)
		}
		return err
	})
}

func (a *applications) work(ctx context.Context) error {
	var isRefused atomic.Bool
	options := []kgo.Opt{kgo.ConsumeTopics("orders"), kgo.ShareGroup(share),
		kgo.ShareAckCallback(func(_ *kgo.Client, r kgo.ShareAckResults) { isRefused.CompareAndSwap(false, !r.Ok()) })}
	return a.repeat(ctx, memberSteps, options, func(ctx context.Context, client *kgo.Client) error {
		records, err := a.poll(ctx, client, share)
		if len(records) == 0 {
			return err
		}
		client.MarkAcks(kgo.AckAccept)
		if err := client.FlushAcks(ctx); err != nil || isRefused.Load() {
			return cmp.Or(err, errors.New("an acknowledgement has failed"))
		}
		a.noteDone(share, records)
		return nil
	})
}

func (a *applications) copy(ctx context.Context) error {
	session, err := kgo.NewGroupTransactSession(a.c.options(memberOf(copier, kgo.TransactionalID(copier))...)...)
	if err != nil {
		return err
	}
	return repeatWith(ctx, memberSteps, session.Client(), func(ctx context.Context, client *kgo.Client) error {
		records, err := a.poll(ctx, client, copier)
		if len(records) == 0 {
			return err
		}
		var sources []int
		for _, r := range records {
			sources = append(sources, indexOf(string(r.Value)))
		}
		copies := a.add("copies", uncommitted, sources...)
		if err := session.Begin(); err != nil {
			return err
		}
		committed, err := a.finish(ctx, client, copies, session.End)
		if committed {
			a.noteDone(copier, records)
		}
		return err
	})
}
