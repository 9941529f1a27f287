package lostend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"klamm/internal/broker/peers"
	"klamm/internal/broker/txn"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// A log has no transactional ids, so a leader asks all coordinators.

// verdicts is the response of the coordinator of one partition of __transaction_state.
type verdicts struct {
	Partition int32
	Epoch     cluster.LeaderEpoch
	Partial   bool                // it cannot read a transactional id, which may have one of the producer ids
	Known     map[int]txn.Verdict // by the index of the transaction in the request
}

// ServeVerdicts serves klammapi.VerdictsPath for another broker, and returns the body of the response.
func (r *Reconciler) ServeVerdicts(ctx context.Context, body []byte) ([]byte, error) {
	return peers.Serve(ctx, body, r.ownVerdicts)
}

// ownVerdicts asks the coordinators on this broker. It leaves out those that are not ready.
func (r *Reconciler) ownVerdicts(_ context.Context, open []txn.Open) ([]verdicts, error) {
	request := txn.Judge{Transactions: open}
	var all []verdicts
	for n := range int32(len(r.coordinators())) {
		log, epoch := r.Replicas.SettledLog(stateOf(n))
		if log == nil {
			continue
		}
		result := r.askTransactions(n, request).(txn.JudgeResult)
		if result.Err != cluster.None {
			continue
		}
		v := verdicts{n, epoch, result.Partial, map[int]txn.Verdict{}}
		for i, verdict := range result.Verdicts {
			if verdict != txn.UnknownProducer {
				v.Known[i] = verdict
			}
		}
		all = append(all, v)
	}
	return all, nil
}

func stateOf(partition int32) cluster.TopicPartition {
	return cluster.TopicPartition{Topic: cluster.TransactionStateTopic, Partition: partition}
}

// coordinators returns the leader of each partition of __transaction_state.
func (r *Reconciler) coordinators() (leaders []cluster.BrokerID) {
	if topic, exists := r.Topics.Image().Topic(cluster.TransactionStateTopic); exists {
		for _, p := range topic.Partitions {
			leaders = append(leaders, p.Leader)
		}
	}
	return leaders
}

// Judge returns a verdict for each transaction, also with an error. The error says why some are txn.Undecided without
// the word of their coordinator.
func (r *Reconciler) Judge(ctx context.Context, open []txn.Open) ([]txn.Verdict, error) {
	leaders := r.coordinators()
	responses := r.askAll(ctx, leaders, open)
	result, err := decide(len(open), len(leaders), responses)
	if !slices.ContainsFunc(result, func(v txn.Verdict) bool { return v != txn.Undecided }) {
		return result, err
	}
	responses, err = withoutReplaced(ctx, r.Register.o.Store, responses)
	if err != nil {
		return slices.Repeat([]txn.Verdict{txn.Undecided}, len(open)), err
	}
	return decide(len(open), len(leaders), responses)
}

// withoutReplaced returns the responses of the coordinators whose leader epochs the store confirms. One that was
// replaced without its knowledge would deny the transactions that have begun since.
func withoutReplaced(ctx context.Context, store coord.Store, responses []verdicts) ([]verdicts, error) {
	var reads coord.Reads
	states := map[int32]*coord.Found[cluster.LeaderAndISR]{}
	for _, v := range responses {
		states[v.Partition] = reads.PartitionState(stateOf(v.Partition))
	}
	if err := reads.Do(ctx, store); err != nil {
		return nil, fmt.Errorf("confirm the transaction coordinators: %w", err)
	}
	return slices.DeleteFunc(responses, func(v verdicts) bool {
		return states[v.Partition].Err != nil || states[v.Partition].Value.LeaderEpoch != v.Epoch
	}), nil
}

// decide combines the responses for n transactions. A producer id only counts as unknown if all coordinators say so.
func decide(n, coordinators int, responses []verdicts) (result []txn.Verdict, err error) {
	known, heard := map[int]txn.Verdict{}, map[int32]bool{}
	for _, v := range responses {
		maps.Copy(known, v.Known)
		heard[v.Partition] = !v.Partial
	}
	others := txn.MustAbort
	for p := range int32(max(coordinators, 1)) {
		if !heard[p] && len(known) < n {
			others, err = txn.Undecided, fmt.Errorf("the transaction coordinator of %s is not available", stateOf(p))
			break
		}
	}
	for i := range n {
		result = append(result, cmp.Or(known[i], others))
	}
	return result, err
}

func (r *Reconciler) askAll(ctx context.Context, leaders []cluster.BrokerID, open []txn.Open) []verdicts {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	brokers := slices.Compact(slices.Sorted(slices.Values(leaders)))
	responses := make([][]verdicts, len(brokers))
	var asking sync.WaitGroup
	for i, id := range brokers {
		asking.Go(func() {
			if err := r.ask(ctx, id, open, &responses[i]); err != nil {
				r.log.Debug("cannot ask a broker about open transactions, retrying", "broker", id, "err", err)
				responses[i] = nil
			}
		})
	}
	asking.Wait()
	return slices.Concat(responses...)
}

func (r *Reconciler) ask(ctx context.Context, broker cluster.BrokerID, open []txn.Open, into *[]verdicts) error {
	if _, isKafka := r.Register.o.Versions().Kafka[broker]; isKafka {
		return errors.New("it runs Kafka")
	}
	return r.client.Call(ctx, broker, klammapi.VerdictsPath, open, into)
}
