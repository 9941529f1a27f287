package merge

import (
	"context"
	"errors"
	"fmt"
	"time"

	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// appendTimeout limits the wait for the followers.
const appendTimeout = 10 * time.Second

// appendRequest has work for partitions of the restored topic that one broker leads. The response has their positions.
type appendRequest struct {
	Topic      string
	TopicID    cluster.TopicID
	ProducerID int64
	Partitions []appendPartition
}

// appendPartition appends the next Bytes of the request's batches, if the partition is at the position After. Without
// bytes it only asks for the position, which is then durable.
type appendPartition struct {
	Partition int32
	After     position
	Bytes     int
}

func (s *Service) answerAppend(ctx context.Context, q appendRequest, batches []byte) (map[int32]position, []byte, error) {
	if !s.o.Trash.AwaitsMerge(q.Topic, q.TopicID) {
		return nil, nil, errors.New("the topic accepts new records already, so it cannot take older ones")
	}
	answered := make(chan []replica.AppendResult, 1)
	positions, err := s.append(q, batches, answered)
	if err != nil {
		return nil, nil, err
	}
	select {
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	case results := <-answered:
		for _, r := range results {
			if err := errorOf(cluster.APIError{Code: r.Err, Message: r.ErrMessage}); err != nil {
				return nil, nil, fmt.Errorf("the restored topic refuses records: %w", err)
			}
		}
		return positions, nil, s.syncPositions(ctx, q, positions)
	}
}

// syncPositions makes the positions durable that a request asks for. The merge does not send their records again.
func (s *Service) syncPositions(ctx context.Context, q appendRequest, positions map[int32]position) error {
	var asked []cluster.TopicPartition
	for _, p := range q.Partitions {
		if p.Bytes == 0 && positions[p.Partition] != nowhere {
			asked = append(asked, cluster.TopicPartition{Topic: q.Topic, Partition: p.Partition})
		}
	}
	return s.o.Replicas.Sync(ctx, asked...)
}

// append returns the positions before the batches. So the request of a former controller appends nothing twice.
func (s *Service) append(q appendRequest, batches []byte, answered chan<- []replica.AppendResult) (map[int32]position, error) {
	s.appending.Lock()
	defer s.appending.Unlock()
	req := replica.AppendRequest{Acks: -1, Timeout: appendTimeout, Origin: record.Client, Merged: true}
	positions := map[int32]position{}
	for _, p := range q.Partitions {
		tp := cluster.TopicPartition{Topic: q.Topic, Partition: p.Partition}
		log, _, code := s.o.Replicas.LeaderLog(tp)
		if code != cluster.None || log.TopicID() != q.TopicID {
			return nil, fmt.Errorf("it does not lead partition %d of the restored topic", p.Partition)
		}
		at := nowhere
		if last, known := log.Producer(q.ProducerID); known {
			at = position{last.ProducerEpoch, last.LastSequence}
		}
		positions[p.Partition] = at
		switch {
		case p.Bytes == 0:
		case at != p.After || p.Bytes < 0 || p.Bytes > len(batches):
			return nil, fmt.Errorf("the batch does not continue partition %d", p.Partition)
		case log.Volume().Status().Short: // others have taken space since CheckCopy
			return nil, errors.New("its disk is almost full, and keeps the rest for other topics; free some space there")
		default:
			req.Partitions = append(req.Partitions, replica.AppendPartition{TP: tp, TopicID: q.TopicID, Records: batches[:p.Bytes]})
			batches = batches[p.Bytes:]
		}
	}
	s.o.Replicas.Append(req, func(results []replica.AppendResult) { answered <- results })
	return positions, nil
}
