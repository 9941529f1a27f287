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
	TP      cluster.TopicPartition
	TopicID cluster.TopicID // zero for a topic without an id
	State   cluster.LeaderAndISR
}

// StateWriteResult is the result of a StateWrite. If Err is nil, State is the new state with its partition epoch. Err
// is ErrBadVersion if another writer changed the state first, and ErrNoNode if the partition does not exist.
type StateWriteResult struct {
	State cluster.LeaderAndISR
	Err   error
}

// WriteStates writes states if their partition epochs match. It does not check the controller epoch. Leaders change
// their ISR this way if inter.broker.protocol.version is below 2.7-IV2, or if the controller does not respond. If a
// write finds its own content at a newer version, it was applied before and its response was lost (Kafka:
// ReplicationUtils.updateLeaderAndIsr). The error concerns the whole call: some writes may have been applied, and all
// can be repeated.
//
// A partition epoch is the version of a node, which begins at 0 again when a topic is restored or created again. So a
// write first checks that the node still belongs to its topic and its leadership. Otherwise a late one would give the
// new partition an old leader epoch and ISR.
func WriteStates(ctx context.Context, s Store, writes []StateWrite) ([]StateWriteResult, error) {
	states, topics, err := readWritten(ctx, s, writes)
	if err != nil {
		return nil, err
	}
	out := make([]StateWriteResult, len(writes))
	var groups []*AtomicGroup
	var tried, doubtful []int
	for i, w := range writes {
		now, topic := states[i], topics[w.TP.Topic]
		switch {
		case !now.Exists(), topic != nil && isOtherTopic(topic, w.TopicID):
			out[i].Err = ErrNoNode
		case now.Err != nil || now.Value.Leader != w.State.Leader || now.Value.LeaderEpoch != w.State.LeaderEpoch:
			out[i].Err = ErrBadVersion
		case now.Stat.Version != int32(w.State.PartitionEpoch):
			doubtful = append(doubtful, i)
		default:
			set := Set(now.Path, EncodePartitionState(w.State), now.Stat.Version)
			groups, tried = append(groups, &AtomicGroup{Ops: []Op{CheckSame(now.Path, now.Stat), set}}), append(tried, i)
		}
	}
	WriteGroups(ctx, s, groups)
	for k, i := range tried {
		switch g := groups[k]; {
		case g.Err == nil:
			out[i].State = writes[i].State
			out[i].State.PartitionEpoch = cluster.PartitionEpoch(g.Results[1].Stat.Version)
		case errors.Is(g.Err, ErrBadVersion):
			doubtful = append(doubtful, i)
		case errors.Is(g.Err, ErrNoNode):
			out[i].Err = g.Err
		default:
			return nil, fmt.Errorf("write the state of %s: %w", writes[i].TP, g.Err)
		}
	}
	return out, lookUpStates(ctx, s, writes, out, doubtful)
}

// isOtherTopic reports whether a node proves that the topic with an id is gone. Old controllers of Kafka drop the id.
func isOtherTopic(node *Found[Topic], id cluster.TopicID) bool {
	return !node.Exists() || node.Err == nil && !node.Value.ID.IsZero() && node.Value.ID != id
}

// readWritten reads the state of each write, and the topics of those that have an id. The topics come last, so that no
// state of a new topic passes for one of the former.
func readWritten(ctx context.Context, s Store, writes []StateWrite) (
	states []*Found[cluster.LeaderAndISR], topics map[string]*Found[Topic], _ error) {
	var first, second Reads
	topics = map[string]*Found[Topic]{}
	for _, w := range writes {
		states = append(states, first.PartitionState(w.TP))
		if !w.TopicID.IsZero() && topics[w.TP.Topic] == nil {
			topics[w.TP.Topic] = second.Topic(w.TP.Topic)
		}
	}
	for _, reads := range []*Reads{&first, &second} {
		if err := reads.Do(ctx, s); err != nil {
			return nil, nil, fmt.Errorf("read partition states: %w", err)
		}
	}
	return states, topics, nil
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
