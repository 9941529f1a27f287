package lostend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/broker/group"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/txn"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// A leader ends two kinds of open transactions itself, by the verdicts of the coordinators:
//
//   - Those from before a loss of its own log. Their markers may be lost, and the partition refuses their producers.
//   - After a loss in __transaction_state, those that no coordinator will end. Any may be one, so it asks about those
//     that two sweeps in a row have found.

// sweepEvery is the time between two sweeps without a transaction of the first kind.
const sweepEvery = 2 * time.Second

var sweepTask = background.Task{Name: "end of transactions after lost log ends",
	Effect: "Consumers with read_committed wait, and so may the producers of these transactions."}

// place identifies an open transaction.
type place struct {
	tp          cluster.TopicPartition
	firstOffset int64
}

func (r *Reconciler) runSweeps(ctx context.Context) {
	var seen map[place]bool
	for ctx.Err() == nil {
		v, pause := r.Register.view.Load(), wait.Idle
		var open, due []replica.UnfinishedTransaction
		if len(v.ends) > 0 {
			open, pause = r.Replicas.UnfinishedTransactions(), sweepEvery
		}
		due, seen = v.due(open, seen)
		if slices.ContainsFunc(due, func(t replica.UnfinishedTransaction) bool { return t.BeforeLoss }) {
			pause = retryPause
		}
		r.failures.Note(sweepTask, r.sweep(ctx, v, due))
		r.sweeps.Wait(ctx, pause)
	}
}

// due returns the open transactions about which a sweep asks the coordinators. before has those that the last sweep has
// found, and seen is the same for the next one.
func (v *view) due(open []replica.UnfinishedTransaction, before map[place]bool) (due []replica.UnfinishedTransaction,
	seen map[place]bool) {
	seen = map[place]bool{}
	for _, t := range open {
		at := place{t.TP, t.FirstOffset}
		seen[at] = true
		if t.BeforeLoss || before[at] && v.ofTransactions != nil {
			due = append(due, t)
		}
	}
	return due, seen
}

// sweep ends those of the transactions that have a verdict.
func (r *Reconciler) sweep(ctx context.Context, v *view, due []replica.UnfinishedTransaction) error {
	if len(due) == 0 {
		return nil
	}
	open := make([]txn.Open, len(due))
	for i, t := range due {
		open[i] = txn.Open{Partition: txn.Partition{TopicPartition: t.TP, TopicID: t.TopicID}, ProducerID: t.ProducerID,
			Epoch: t.ProducerEpoch, BeforeLoss: t.BeforeLoss}
	}
	verdicts, err := r.Judge(ctx, open)
	err = errors.Join(err, withdrawAbortsInDeleted(ctx, r.Register.o.Store, open, verdicts))
	errs, aborted := make([]error, len(due)), make([]bool, len(due))
	var writing sync.WaitGroup
	for i, t := range due {
		if verdicts[i] != txn.Undecided {
			writing.Go(func() {
				var ended bool
				ended, errs[i] = r.end(t, verdicts[i] == txn.MustCommit)
				aborted[i] = ended && verdicts[i] == txn.MustAbort
			})
		}
	}
	writing.Wait()
	repairs := map[*loss][]coord.Repair{}
	for i, t := range due {
		if !aborted[i] {
			continue
		}
		cause := v.ofTransactions
		if own, ok := r.Register.view.Load().latest(t.TP, t.TopicID); ok && t.BeforeLoss {
			cause = own.loss
		}
		repairs[cause] = append(repairs[cause],
			coord.Repair{Topic: t.TP.Topic, Partition: t.TP.Partition, ProducerID: &t.ProducerID, Offset: t.FirstOffset})
	}
	delete(repairs, nil) // the loss has just expired
	for l, some := range repairs {
		errs = append(errs, r.Register.noteProgress(ctx, l.name, nil, some))
	}
	return errors.Join(err, errors.Join(errs...))
}

// withdrawAbortsInDeleted leaves a transaction undecided instead of aborted unless the store has its topic as live.
//
// A coordinator completes a commit without the markers for a deleted topic, and a leader can learn of the deletion
// later. Its transaction then looks like one that nobody will end. A restore ends it in the right way. The caller asks
// the coordinators first, so the store shows each deletion that they have acted on.
func withdrawAbortsInDeleted(ctx context.Context, store coord.Store, open []txn.Open, verdicts []txn.Verdict) error {
	type nodes struct {
		marker *coord.Found[coord.DeletionMarker]
		topic  *coord.Found[coord.Topic]
	}
	var reads coord.Reads
	topics := map[string]nodes{}
	for i, t := range open {
		name := t.Partition.Topic
		if _, isRead := topics[name]; !isRead && verdicts[i] == txn.MustAbort {
			topics[name] = nodes{reads.DeletionMarker(name), reads.Topic(name)} // the marker goes last, so it is read first
		}
	}
	err := reads.Do(ctx, store)
	for i, t := range open {
		if verdicts[i] != txn.MustAbort {
			continue
		}
		n, id := topics[t.Partition.Topic], t.Partition.TopicID
		isOther := !id.IsZero() && !n.topic.Value.ID.IsZero() && n.topic.Value.ID != id
		if err != nil || n.marker.Exists() || n.topic.Err != nil || isOther {
			verdicts[i] = txn.Undecided
		}
	}
	if err != nil {
		return fmt.Errorf("check the topics of open transactions: %w", err)
	}
	return nil
}

// end appends the marker of a transaction, unless it has one by now.
func (r *Reconciler) end(t replica.UnfinishedTransaction, commit bool) (ended bool, err error) {
	write := func() bool {
		ended, err = r.Replicas.EndTransaction(t, commit)
		return ended
	}
	if t.TP.Topic == cluster.GroupOffsetsTopic {
		r.Groups.EndTxnWith(t.TP.Partition, group.TxnEnded{ProducerID: t.ProducerID, Commit: commit}, write)
	} else {
		write()
	}
	if ended {
		r.log.Warn("ended a transaction that was left open by a lost log end", "topic", t.TP.Topic, "partition", t.TP.Partition,
			"producer_id", t.ProducerID, "producer_epoch", t.ProducerEpoch, "first_offset", t.FirstOffset, "committed", commit)
	}
	return ended, err
}
