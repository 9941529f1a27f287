package coord

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// StateWrite is the next state of a partition, written by its leader. State.PartitionEpoch is the expected current
// epoch.
type StateWrite struct {
	TP    cluster.TopicPartition
	State cluster.LeaderAndISR
}

// StateWriteResult is the result of a StateWrite. If Err is nil, State is the new state with its partition epoch. Err
// is ErrBadVersion if another writer changed the state first, and ErrNoNode if the node does not exist.
type StateWriteResult struct {
	State cluster.LeaderAndISR
	Err   error
}

// WriteStates writes states if their partition epochs match. It does not check the controller epoch. Leaders change
// their ISR this way if inter.broker.protocol.version is below 2.7-IV2. If a write finds its own content at a newer
// version, it was applied before and its response was lost (Kafka: ReplicationUtils.updateLeaderAndIsr). The error
// concerns the whole call: some writes may have been applied, and all can be repeated.
func WriteStates(ctx context.Context, s Store, writes []StateWrite) ([]StateWriteResult, error) {
	ops := make([]Op, len(writes))
	for i, w := range writes {
		ops[i] = Set(PartitionStatePath(w.TP), EncodePartitionState(w.State), int32(w.State.PartitionEpoch))
	}
	done, err := s.Batch(ctx, nil, ops)
	if err != nil {
		return nil, fmt.Errorf("write partition states: %w", err)
	}
	out := make([]StateWriteResult, len(writes))
	var doubtful []int
	for i, r := range done {
		switch {
		case r.Err == nil:
			out[i].State = writes[i].State
			out[i].State.PartitionEpoch = cluster.PartitionEpoch(r.Stat.Version)
		case errors.Is(r.Err, ErrBadVersion):
			doubtful = append(doubtful, i)
		case errors.Is(r.Err, ErrNoNode):
			out[i].Err = r.Err
		default:
			return nil, fmt.Errorf("write the state of %s: %w", writes[i].TP, r.Err)
		}
	}
	return out, lookUpStates(ctx, s, writes, out, doubtful)
}

// lookUpStates finds out which of the writes with a version conflict had been applied before.
func lookUpStates(ctx context.Context, s Store, writes []StateWrite, out []StateWriteResult, doubtful []int) error {
	if len(doubtful) == 0 {
		return nil
	}
	var reads Reads
	states := make([]*Found[cluster.LeaderAndISR], len(doubtful))
	for k, i := range doubtful {
		states[k] = reads.PartitionState(writes[i].TP)
	}
	if err := reads.Do(ctx, s); err != nil {
		return fmt.Errorf("read partition states: %w", err)
	}
	for k, i := range doubtful {
		switch now := states[k]; {
		case now.Err != nil && !now.Malformed:
			out[i].Err = now.Err
		case now.Err == nil && sameState(now.Value, writes[i].State):
			out[i] = StateWriteResult{State: now.Value}
		default:
			out[i].Err = ErrBadVersion
		}
	}
	return nil
}

func sameState(a, b cluster.LeaderAndISR) bool {
	return a.Leader == b.Leader && a.LeaderEpoch == b.LeaderEpoch && a.ControllerEpoch == b.ControllerEpoch && a.Recovery == b.Recovery &&
		slices.Equal(a.ISR, b.ISR) && slices.Equal(a.Eligible, b.Eligible)
}

// NotifyISRChange notifies the controller of partitions whose states were written by their leader.
func NotifyISRChange(ctx context.Context, s Store, tps []cluster.TopicPartition) error {
	if _, err := s.Multi(ctx, CreateSequential(ISRChangePrefix, EncodeISRChange(tps))); err != nil {
		return fmt.Errorf("notify of isr changes: %w", err)
	}
	return nil
}
