// Package deadletter writes the records that share groups give up to their dead letter topics (KIP-1191; Kafka:
// ShareGroupDLQStateManager).
package deadletter

import (
	"fmt"

	"klamm/internal/broker/share"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// Source is the group and the partition that dead letters come from.
type Source struct {
	Group string
	cluster.TopicPartition
}

// Letter is a dead letter, with a copy of its record if the group asks for one.
type Letter struct {
	share.DeadLetter
	Key, Value []byte
	Codec      record.Codec // of the record's batch
}

// headers returns those of Kafka 4.4, with its texts.
func (l *Letter) headers(from Source) []record.Header {
	message := "Offset delivery count exceeded the threshold."
	if l.Rejected {
		message = "Offset rejected by client."
	}
	header := func(name string, value any) record.Header {
		return record.Header{Key: "__dlq.errors." + name, Value: fmt.Append(nil, value)}
	}
	return []record.Header{
		header("topic", from.Topic), header("partition", from.Partition), header("offset", l.Offset),
		header("group", from.Group), header("delivery.count", l.Count), header("message", message),
	}
}

// encode returns a batch of at most maxBytes with the first n letters. n is 0 if not even one fits. The batch has the
// codec of the first record, which may only have fitted into its own topic because of that.
func encode(from Source, letters []Letter, nowMs int64, maxBytes int) (batch []byte, n int, err error) {
	for n = len(letters); n > 0; n /= 2 {
		b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1, Compression: record.Compression{Codec: letters[0].Codec}})
		for _, l := range letters[:n] {
			b.Append(nowMs, l.Key, l.Value, l.headers(from)...)
		}
		batch, err = b.Build()
		if err != nil || len(batch) <= maxBytes {
			return batch, n, err
		}
	}
	return nil, 0, nil
}
