package lostend

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/broker/group"
	groupcoordinator "klamm/internal/broker/group/coordinator"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/peers"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/txn"
	txncoordinator "klamm/internal/broker/txn/coordinator"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

const (
	// busyPause is the time after which a coordinator is asked again if it was loading or writing.
	busyPause = 50 * time.Millisecond
	// roundTimeout limits the wait for followers and other brokers, so that one partition does not hold up the others.
	roundTimeout = 3 * time.Second
)

// Options configure a Reconciler. All fields are required.
type Options struct {
	Register     *Register
	Replicas     *replica.Manager
	Topics       *metadata.Cache
	Groups       *groupcoordinator.Coordinator
	Transactions *txncoordinator.Coordinator
	Peers        peers.Network
}

// Reconciler does the part of one broker for the losses in the Register.
type Reconciler struct {
	Options
	log      *slog.Logger
	failures *background.Failures
	sweeps   wait.Signal
	client   *peers.Client
}

// New returns a Reconciler.
func New(o Options) *Reconciler {
	r := &Reconciler{Options: o, log: o.Register.o.Log, failures: o.Register.o.Failures, sweeps: wait.NewSignal(),
		client: o.Peers.NewClient()}
	o.Replicas.Subscribe(replica.Subscriber{LeadershipChanged: func(_, _ []replica.PartitionEpoch) { o.Register.changed.Set() }})
	return r
}

var coordinatorTask = background.Task{Name: "reconciliation of coordinators with lost log ends",
	Effect: "Their groups cannot commit offsets for these logs, and transactions may wait."}

// Run works until ctx ends.
func (r *Reconciler) Run(ctx context.Context) error {
	defer r.client.Close()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { r.runSweeps(ctx) })
	tasks.Go(func() { r.reportCuts(ctx) })
	for pause := busyPause; ctx.Err() == nil; {
		err := errors.Join(r.reconcileCoordinators(ctx), r.Register.expire(ctx))
		r.failures.Note(coordinatorTask, err)
		r.sweeps.Set()
		if err == nil {
			pause = busyPause
			r.Register.changed.Wait(ctx, wait.Idle)
			continue
		}
		r.log.Debug("coordinators are not reconciled with lost log ends yet, retrying", "err", err)
		r.Register.changed.Wait(ctx, pause)
		pause = min(pause+busyPause, time.Second)
	}
	return nil
}

// part is the work of one coordinator in one round.
type part struct {
	tp      cluster.TopicPartition
	losses  []*loss
	lowered []group.LoweredOffset
	err     error
}

// reconcileCoordinators does the pending parts of the coordinators on this broker.
func (r *Reconciler) reconcileCoordinators(ctx context.Context) error {
	var led []cluster.TopicPartition
	for tp := range r.Register.view.Load().pending {
		if _, _, code := r.Replicas.LeaderLog(tp); code == cluster.None {
			led = append(led, tp)
		}
	}
	if len(led) == 0 {
		return nil
	}
	// The former coordinator may have done a part and served clients. A repeat would take back what they have done since.
	if err := r.Register.read(ctx); err != nil {
		return err
	}
	v := r.Register.view.Load()
	var parts []*part
	var running sync.WaitGroup
	var ends map[cluster.TopicPartition]cluster.LostEnd
	for _, tp := range led {
		p := &part{tp: tp, losses: v.pending[tp]}
		if len(p.losses) == 0 {
			continue
		}
		if len(parts) == 0 || !slices.Equal(p.losses, parts[len(parts)-1].losses) { // most share them
			ends = lowestEnds(p.losses)
		}
		parts = append(parts, p)
		own := ends
		running.Go(func() { p.err = r.reconcile(ctx, p, own) })
	}
	running.Wait()
	var errs []error
	for _, p := range parts {
		errs = append(errs, p.err)
	}
	for _, l := range v.losses {
		done, repairs := progressOf(l, parts)
		errs = append(errs, r.Register.noteProgress(ctx, l.name, done, repairs))
	}
	return errors.Join(errs...)
}

// reconcile does a part, and makes it durable, because the store will not ask for it again.
func (r *Reconciler) reconcile(ctx context.Context, p *part, ends map[cluster.TopicPartition]cluster.LostEnd) error {
	if log, _ := r.Replicas.SettledLog(p.tp); log == nil {
		return fmt.Errorf("%s waits for its followers", p.tp)
	}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if p.tp.Topic == cluster.GroupOffsetsTopic {
		result, err := r.Groups.ResetPositions(ctx, p.tp.Partition, group.ResetPositions{Ends: ends})
		p.lowered = result.Lowered
		for _, o := range p.lowered {
			r.log.Warn("lowered a committed offset, because the log has lost its end", "group", o.Group, "topic", o.Topic,
				"partition", o.Partition, "from", o.From, "to", o.To)
		}
		return err
	}
	_, ownLog := ends[p.tp]
	request := txn.Reconcile{OwnLog: ownLog, Ends: ends, SinceMs: p.losses[len(p.losses)-1].AtMs}
	if code := r.askTransactions(p.tp.Partition, request).(txn.ErrorResult).Err; code != cluster.None {
		return fmt.Errorf("the coordinator of %s responds with %v", p.tp, code)
	}
	return r.Replicas.Sync(ctx, p.tp)
}

func (r *Reconciler) askTransactions(partition int32, request txn.Request) any {
	return await(func(done func(any)) { r.Transactions.AskPartition(partition, request, done) })
}

// await returns the result of a call that passes it to a function, and has a timeout of its own.
func await[T any](call func(done func(T))) T {
	result := make(chan T, 1)
	call(func(v T) { result <- v })
	return <-result
}

// progressOf returns what the parts of a round have done for a loss.
func progressOf(l *loss, parts []*part) (done []cluster.TopicPartition, repairs []coord.Repair) {
	for _, p := range parts {
		if !l.awaits(p.tp) {
			continue
		}
		if p.err == nil {
			done = append(done, p.tp)
		}
		for _, o := range p.lowered {
			isCause := func(e cluster.LostEnd) bool { return e.End == o.To && e.TopicPartition == o.TopicPartition }
			if len(repairs) < repairsMax && l.topics[o.Topic] && slices.ContainsFunc(l.ends, isCause) {
				repairs = append(repairs, coord.Repair{Topic: o.Topic, Partition: o.Partition, Group: o.Group, Offset: o.From})
			}
		}
	}
	return done, repairs
}
