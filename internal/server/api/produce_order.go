package api

import (
	"hash/maphash"
	"math"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/replica"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

// This file finds the replica.BatchOrder of each batch, from the refusals on its connection. Every error counts, since
// clients differ in what they retry: Java splits a batch that is too large, and keeps its sequence numbers.

// refusalsMax limits the streams that a connection remembers.
const refusalsMax = 10_000

// produceSlot is the place of a batch in a request and its response, and among the batches of its producer.
type produceSlot struct {
	topic, partition int
	stream           batchStream
	sequence         int32 // of the first record; negative if the order does not matter
}

// batchStream is the batches of a producer for a partition.
type batchStream struct {
	topic      uint64 // a hash of its name or id, as the client sends it
	producerID int64
	partition  int32
	epoch      int16
}

var streamSeed = maphash.MakeSeed()

func slotOf(req *kmsg.ProduceRequest, topic, partition int) produceSlot {
	t := &req.Topics[topic]
	p := &t.Partitions[partition]
	h, err := record.ParseHeader(p.Records)
	if err != nil || !h.HasProducerID() || req.Acks == 0 { // nobody repeats a batch without a response
		return produceSlot{topic: topic, partition: partition, sequence: record.NoSequence}
	}
	hash := maphash.String(streamSeed, t.Topic) ^ maphash.Comparable(streamSeed, t.TopicID)
	return produceSlot{topic, partition, batchStream{hash, h.ProducerID, p.Partition, h.ProducerEpoch}, h.BaseSequence}
}

// follows reports whether the batch is later than a sequence number. Those continue at 0 after 2^31-1.
func (s produceSlot) follows(sequence int32) bool {
	ahead := (s.sequence - sequence) & math.MaxInt32
	return ahead != 0 && ahead < 1<<30
}

// refusals belongs to a connection, from its first refused batch on.
type refusals struct {
	mu    sync.Mutex
	first map[batchStream]int32 // the first sequence number that was refused since the stream's last batch has arrived
}

type refusalsKey struct{}

// takeOrder is called when a batch arrives. It forgets the last refusal of its stream.
func takeOrder(conn *wire.Conn, s produceSlot) replica.BatchOrder {
	if s.sequence < 0 {
		return replica.Oldest
	}
	refused, wasRefused := takeRefusal(conn, s.stream)
	switch {
	case wasRefused && s.follows(refused):
		return replica.AfterRefused
	case wasRefused || s.sequence == 0:
		return replica.Oldest
	}
	return replica.AfterUnknown
}

func takeRefusal(conn *wire.Conn, stream batchStream) (sequence int32, ok bool) {
	v, ok := conn.Values.Load(refusalsKey{})
	if !ok {
		return 0, false
	}
	r := v.(*refusals)
	r.mu.Lock()
	defer r.mu.Unlock()
	sequence, ok = r.first[stream]
	delete(r.first, stream)
	return sequence, ok
}

// noteRefusal is called as soon as a batch has an error, on any goroutine.
func noteRefusal(conn *wire.Conn, s produceSlot) {
	if s.sequence < 0 {
		return
	}
	v, ok := conn.Values.Load(refusalsKey{})
	if !ok {
		v, _ = conn.Values.LoadOrStore(refusalsKey{}, &refusals{first: map[batchStream]int32{}})
	}
	r := v.(*refusals)
	r.mu.Lock()
	defer r.mu.Unlock()
	first, ok := r.first[s.stream]
	if !ok && len(r.first) >= refusalsMax {
		for stream := range r.first { // any one: most have moved to other leaders, or have a new epoch
			delete(r.first, stream)
			break
		}
	}
	if !ok || !s.follows(first) {
		r.first[s.stream] = s.sequence
	}
}
