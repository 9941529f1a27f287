// Package batches builds Fetch requests and walks the batches of their responses, for reads without a consumer.
package batches

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/record"
)

// ReadCommitted is the isolation level with which a response has the aborted transactions.
const ReadCommitted = 1

// FetchesByLeader returns a request without a session and without a wait for each leader of the partitions.
func FetchesByLeader(topic kadm.TopicDetail, from map[int32]int64, maxBytes int32) map[int32]*kmsg.FetchRequest {
	all := map[int32]*kmsg.FetchRequest{}
	for partition, offset := range from {
		leader := topic.Partitions[partition].Leader
		if leader < 0 {
			continue
		}
		req := all[leader]
		if req == nil {
			req = kmsg.NewPtrFetchRequest()
			req.MaxBytes, req.Topics = maxBytes, []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID}}
			all[leader] = req
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, maxBytes
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return all
}

// Cut returns the first batch or old message of b, or nil if that is incomplete.
func Cut(b []byte) (batch, rest []byte) {
	const sizeEnd = 12 // of the offset and the size, in all formats
	if len(b) < sizeEnd || int64(binary.BigEndian.Uint32(b[sizeEnd-4:])) > int64(len(b)-sizeEnd) {
		return nil, nil
	}
	end := sizeEnd + int(binary.BigEndian.Uint32(b[sizeEnd-4:]))
	return b[:end], b[end:]
}

type abortedTransaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// Aborts follows the aborted transactions through the batches of one response.
type Aborts struct {
	ahead []abortedTransaction // by their first offsets
	open  map[int64]bool       // by producer id
}

// NewAborts begins at the first batch of a response. It sorts all.
func NewAborts(all []abortedTransaction) *Aborts {
	slices.SortFunc(all, func(a, b abortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return &Aborts{all, map[int64]bool{}}
}

// IsCommitted reports whether the next batch has records for a consumer.
func (a *Aborts) IsCommitted(b record.Batch) bool {
	for len(a.ahead) > 0 && a.ahead[0].FirstOffset <= b.LastOffset() {
		a.open[a.ahead[0].ProducerID] = true
		a.ahead = a.ahead[1:]
	}
	if !b.IsControl() {
		return !b.IsTransactional() || !a.open[b.ProducerID]
	}
	if marker, err := record.ParseEndTxnMarker(b); err == nil && marker.Type == record.Abort {
		delete(a.open, b.ProducerID)
	}
	return false
}
