package merge

import (
	"context"
	"sync"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// A stepRequest asks for the copy of the next batches from a partition of the stand-in. It has all the state of that
// copy, so the leader can take the step. The records then cross the network at most once on their way to it.
type stepRequest struct {
	Holder cluster.BrokerID
	Read   readRequest
	// Plan only has the entries of this partition. Retried lacks the batches that earlier steps have left out.
	Plan  coord.MergePlan
	Whole bool // always set: without it, a leader of release 0.6.0 would rebuild each batch

	Leader    cluster.BrokerID
	Topic     string
	TopicID   cluster.TopicID
	Partition int32
	After     position
}

type stepResponse struct {
	readResponse
	At      position
	Records int64
	Retried []string
}

// stepBuffers are reused, because new memory would cost more time than all other work of a step.
type stepBuffers struct{ read, ready []byte }

var freeBuffers = sync.Pool{New: func() any { return &stepBuffers{read: make([]byte, readBytes)} }}

func (s *Service) answerStep(ctx context.Context, q stepRequest) (resp stepResponse, err error) {
	if err := s.confirmRetried(q); err != nil {
		return resp, err
	}
	buffers := freeBuffers.Get().(*stepBuffers)
	defer freeBuffers.Put(buffers)
	var batches []byte
	if q.Holder == s.o.Broker {
		resp.readResponse, batches, err = s.read(q.Read, buffers.read)
	} else {
		batches, err = s.call(ctx, q.Holder, klammapi.MergeReadPath, q.Read, nil, &resp.readResponse)
	}
	if err != nil {
		return resp, err
	}
	send := func(after position, batches []byte) (err error) {
		a := appendRequest{Topic: q.Topic, TopicID: q.TopicID, ProducerID: q.Plan.ProducerID,
			Partitions: []appendPartition{{q.Partition, after, len(batches)}}}
		if q.Leader == s.o.Broker {
			_, _, err = s.answerAppend(ctx, a, batches)
		} else {
			_, err = s.call(ctx, q.Leader, klammapi.MergeAppendPath, a, batches, new(map[int32]position))
		}
		return err
	}
	to := &batcher{plan: &q.Plan, send: send, sent: q.After, at: q.After, ready: buffers.ready[:0]}
	to.begin(q.Read.Source.Partition)
	err = to.add(batches, resp.Start)
	buffers.ready = to.ready
	resp.At, resp.Records, resp.Retried = to.sent, to.records, to.retried
	return resp, err
}
