package api

import (
	"hash/maphash"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

// An idempotent producer has up to five batches in flight. If the first is refused, a log normally refuses the others
// for their sequence numbers. But a producer's first batch after a restore may have any number. It would overtake the
// refused one, and the producer would then write all of them again in a new epoch.
//
// So a restored topic refuses a batch that follows a refused one on its connection. Any other batch ends that, because
// a producer that has got the responses begins again with its oldest one.

// refusalsMax limits the batches that a connection remembers.
const refusalsMax = 10_000

// refusals has, for each stream of a connection whose last batch was refused, the sequence number after that batch.
// Only the connection's reader uses it.
type refusals map[batchStream]int32

type refusalsKey struct{}

// batchStream is the batches of a producer for a partition.
type batchStream struct {
	topic      uint64 // a hash of its name or id, as the client sends it
	producerID int64
	partition  int32
	epoch      int16
}

var streamSeed = maphash.MakeSeed()

// streamOf returns the stream and the header of a batch, if its producer is idempotent.
func streamOf(req *kmsg.ProduceRequest, at produceSlot) (_ batchStream, _ record.BatchHeader, ok bool) {
	t := &req.Topics[at.topic]
	p := &t.Partitions[at.partition]
	h, err := record.ParseHeader(p.Records)
	topic := maphash.String(streamSeed, t.Topic) ^ maphash.Comparable(streamSeed, t.TopicID)
	return batchStream{topic, h.ProducerID, p.Partition, h.ProducerEpoch}, h, err == nil && h.HasProducerID()
}

// noteRefusal remembers a batch that was not appended, if its producer will repeat it.
func noteRefusal(conn *wire.Conn, req *kmsg.ProduceRequest, at produceSlot, code cluster.ErrorCode) {
	stream, h, ok := streamOf(req, at)
	if !ok || !kerr.IsRetriable(kerr.ErrorForCode(int16(code))) {
		return
	}
	v, _ := conn.Values.LoadOrStore(refusalsKey{}, refusals{})
	all := v.(refusals)
	if len(all) >= refusalsMax {
		clear(all) // most are of streams that have moved to other leaders
	}
	all[stream] = (h.LastSequence() + 1) & math.MaxInt32
}

// overtakes reports whether a batch for a topic must be refused, because the one before it was.
func overtakes(conn *wire.Conn, req *kmsg.ProduceRequest, at produceSlot, im *metadata.Image, topic string) bool {
	v, _ := conn.Values.Load(refusalsKey{})
	all, _ := v.(refusals)
	if len(all) == 0 {
		return false
	}
	stream, h, ok := streamOf(req, at)
	next, wasRefused := all[stream]
	delete(all, stream)
	if !ok || !wasRefused || h.BaseSequence != next {
		return false
	}
	t, isAnnounced := im.Topic(topic)
	return !isAnnounced || t.MayBeRestored()
}
