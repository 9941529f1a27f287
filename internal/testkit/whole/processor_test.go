package whole

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/base/wait"
)

const (
	notProcessed   violationKind = "an input has no committed output"
	processedTwice violationKind = "an input has two committed outputs"
)

// process is an application that writes an output for each record of the topic, and commits its offsets in the same
// transaction. It aborts some, and is restarted now and then.
func (t *topic) process(ctx context.Context) error {
	name := t.group(processorGroup)
	opts := append(t.w.clientOptions(), kgo.ConsumerGroup(name), kgo.ConsumeTopics(t.name), kgo.TransactionalID(name),
		kgo.DefaultProduceTopic(t.outputs.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.TransactionTimeout(10*time.Second),
		kgo.SessionTimeout(12*time.Second), kgo.RebalanceTimeout(20*time.Second), kgo.MetadataMaxAge(30*time.Second),
		kgo.StopProducerOnDataLossDetected())
	if t.hasOldTransactions {
		opts = append(opts, kgo.MaxVersions(kversion.V3_7_0()))
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second+rand.N(time.Minute))
	defer cancel()
	session := must(kgo.NewGroupTransactSession(opts...))
	defer session.Close()
	stop := context.AfterFunc(ctx, session.Client().Close) // only that ends the wait for an idempotent batch
	defer stop()
	producer := t.outputs.ledger.newProducer()
	for wait.Sleep(ctx, rand.N(3*time.Second)) {
		inputs := session.PollFetches(ctx).Records()
		if len(inputs) == 0 {
			continue
		}
		if err := t.processInputs(ctx, session, producer, inputs); err != nil {
			return err
		}
	}
	return nil
}

// processInputs runs one transaction.
func (t *topic) processInputs(ctx context.Context, s *kgo.GroupTransactSession, producer int, inputs []*kgo.Record) error {
	if err := s.Begin(); err != nil {
		return err
	}
	l := t.outputs.ledger
	outputs := l.newTransaction(producer, len(inputs))
	for i, r := range inputs {
		t.deliver(processorGroup, r)
		l.change(func(e *entry) { e.input = new(numberOf(r)) }, outputs[i])
	}
	if err := s.ProduceSync(ctx, outputs...).FirstErr(); err != nil {
		return err
	}
	if rand.N(4) == 0 {
		ctx = t.abortAfterOffsets(ctx, s.Client())
	} else {
		l.change(func(e *entry) { e.outcome = unconfirmed }, outputs...)
	}
	committed, err := s.End(ctx, kgo.TryCommit)
	t.w.detail("%s has processed %v in output %d: committed=%v err=%v", t.group(processorGroup), describeRead(inputs),
		numberOf(outputs[0]), committed, err)
	if committed && err == nil {
		l.acknowledge(outputs...)
	}
	return err
}

// abortAfterOffsets returns a context with which a session aborts when its offsets are in the transaction. By itself,
// franz-go only sends offsets that it means to commit.
func (t *topic) abortAfterOffsets(ctx context.Context, client *kgo.Client) context.Context {
	return kgo.PreTxnCommitFnContext(ctx, func(commit *kmsg.TxnOffsetCommitRequest) error {
		if t.hasOldTransactions {
			if err := addOffsets(ctx, client, commit); err != nil {
				return err
			}
		}
		if err := commitInTransaction(ctx, client, commit); err != nil {
			return err
		}
		t.w.reach(offsetsAreAborted)
		return errors.New("the application fails before its commit")
	})
}

// addOffsets adds the group of a commit to its transaction.
func addOffsets(ctx context.Context, client *kgo.Client, commit *kmsg.TxnOffsetCommitRequest) error {
	req := kmsg.AddOffsetsToTxnRequest{TransactionalID: commit.TransactionalID, ProducerID: commit.ProducerID,
		ProducerEpoch: commit.ProducerEpoch, Group: commit.Group}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func commitInTransaction(ctx context.Context, client *kgo.Client, commit *kmsg.TxnOffsetCommitRequest) error {
	resp, err := commit.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, answered := range resp.Topics {
		for _, p := range answered.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

// awaitOutputs waits until each record from before a time has exactly one committed output.
func (t *topic) awaitOutputs(before time.Time) {
	t.w.await(notProcessed, "group "+t.group(processorGroup), func(context.Context) error { return t.checkOutputs(before) })
}

// checkOutputs returns an error if an output is still missing.
func (t *topic) checkOutputs(before time.Time) (missing error) {
	isThere := map[int]bool{}
	for _, r := range slices.Concat(t.outputs.check().partitions...) {
		isThere[numberOf(r)] = true
	}
	// Both are by input. An output in doubt may be missing, or may have outlived the offsets of its transaction.
	mayHaveOutput, certain := map[int]bool{}, map[int][]int{}
	t.outputs.ledger.each(func(e *entry) {
		if e.input == nil || e.outcome == notCommitted {
			return
		}
		mayHaveOutput[*e.input] = mayHaveOutput[*e.input] || isThere[e.number] || e.wasInDoubt
		if isThere[e.number] && !e.wasInDoubt && !e.mayLoseOffsets {
			certain[*e.input] = append(certain[*e.input], e.number)
		}
	})
	t.ledger.each(func(e *entry) {
		mayRepeat := e.wasHidden || e.wasInDoubt || e.mayBeMerged || e.isReprocessed
		if len(certain[e.number]) > 1 && !mayRepeat {
			t.w.fail(processedTwice, "%s has the outputs %v", t.ledger.describe(e), certain[e.number])
		}
		if missing == nil && t.ledger.isOwed(e, before) && !e.mayBePassedBy[processorGroup] && !mayHaveOutput[e.number] {
			missing = errors.New(t.ledger.describe(e) + " has no output")
		}
	})
	return missing
}

// mayProcessAgain allows a second output for the inputs that the processor may have committed after a time.
func (t *topic) mayProcessAgain(since time.Time) {
	if t.outputs != nil {
		t.outputs.ledger.eachSince(since, func(e *entry) { e.mayLoseOffsets = true })
	}
}
