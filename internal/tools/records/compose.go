package records

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

// ComposeRequest says how the records that a person writes become those of a topic.
type ComposeRequest struct {
	// Read has the topic. It may have a Fetcher and a Meter for reading the records that the topic has.
	Read Read
	// Registry is nil if keys and values are written as they are.
	Registry   *ops.Registry
	Key, Value SchemaChoice
	Dialect    schemas.Dialect
	// PrintedDialect replaces Dialect for a key or a value with the schema that it had when it was printed.
	PrintedDialect schemas.Dialect
	// Partition is -1, and Partitioner "", if each key goes where the topic's producers put it.
	Partition   int32
	Partitioner Partitioner

	// Searching is called for each record that the search for a key reads, and Absent for the key of a tombstone that it
	// has not found. Both may be nil.
	Searching func()
	Absent    func(key []byte)
}

// Composer makes records like those that the producers of a topic write: with their schemas, and with the bytes and the
// partition that a key has already. The command line and the console share it. It is not safe for concurrent use.
type Composer struct {
	ComposeRequest
	client     *ops.Client
	topic      kadm.TopicDetail
	settings   map[string]string // once they are needed
	sample     *sample           // the same
	finder     *keyFinder        // the same
	key, value *partEncoder
	pinned     context.Context // see Partitioning
}

// NewComposer prepares for an existing topic. ctx is that of the records, and lookup limits this call. With an error
// about the schemas, the Composer is not nil.
func NewComposer(ctx, lookup context.Context, client *ops.Client, r ComposeRequest) (_ *Composer, err error) {
	c := &Composer{ComposeRequest: r, client: client, pinned: context.WithValue(ctx, isPinned{}, true)}
	if c.topic, err = client.TopicDetail(lookup, r.Read.Topic); err != nil {
		return nil, err
	}
	if _, ok := c.topic.Partitions[r.Partition]; r.Partition >= 0 && !ok {
		return nil, ops.NoPartition(r.Read.Topic, r.Partition)
	}
	s := &sample{}
	if r.Registry != nil {
		if c.sample, err = awaitSample(lookup, client, r.Read, c.topic, r.Registry); err != nil {
			return c, err
		}
		s = c.sample
	}
	if c.value, err = newPartEncoder(lookup, r, schemas.ValuePart, r.Value, s); err == nil {
		c.key, err = newPartEncoder(lookup, r, schemas.KeyPart, r.Key, s)
	}
	return c, err
}

func (c *Composer) sampled(ctx context.Context) *sample {
	if c.sample == nil {
		c.sample = takeSample(ctx, c.client, c.Read, c.topic, c.Registry, optionalTimeout)
	}
	return c.sample
}

// Usual returns the encoder for a part that names no type, or nil if such a part is written as it is.
func (c *Composer) Usual(part schemas.Part) *Encoder {
	switch {
	case part == schemas.ValuePart:
		return c.value.usual
	case c.key.ofKeys != nil:
		return c.key.ofKeys
	}
	return c.key.usual
}

// Draft is a record as a person has written it, or as klamm consume has printed it.
type Draft struct {
	*kgo.Record
	// KeySchema and ValueSchema are those that it had then, or nil.
	KeySchema, ValueSchema *schemas.Schema
}

// Composed is the outcome for a Draft.
type Composed struct {
	// Record has the Partition -1 if any will do.
	*kgo.Record
	// Others are further tombstones, if the topic has the key in several forms or partitions.
	Others []*kgo.Record
	// KeyEncoder and ValueEncoder are nil for a part that was not encoded.
	KeyEncoder, ValueEncoder *Encoder
}

// Compose encodes a record and chooses its partition. It changes the record. An error about its content is a Misfit.
func (c *Composer) Compose(ctx context.Context, d Draft) (out Composed, err error) {
	rec, typed := d.Record, d.Key
	rec.Topic, out.Record = c.Read.Topic, rec
	if c.value.mayEncode(rec.Value, d.ValueSchema) {
		if out.ValueEncoder, err = c.value.encodeIn(ctx, rec, d.ValueSchema); err != nil {
			return out, err
		}
	}
	if c.key.mayEncode(rec.Key, d.KeySchema) {
		if out.KeyEncoder, err = c.key.encodeIn(ctx, rec, d.KeySchema); err != nil {
			return out, err
		}
	}
	if c.Partitioner != SamePartition {
		rec.Partition = c.Partition
	} else if _, ok := c.topic.Partitions[rec.Partition]; !ok {
		return out, &ops.Error{Kind: ops.Usage, Next: "Leave it out, so that the keys choose the partitions.",
			Text: fmt.Sprintf("--partitioner same needs a partition %d in %s", rec.Partition, c.Read.Topic)}
	}
	if rec.Partition >= 0 {
		rec.Context = c.pinned
	}
	if rec.Key == nil {
		return out, nil
	}
	if c.finder == nil {
		c.finder = newKeyFinder(ctx, c)
	}
	places, err := c.finder.find(ctx, typed, c.key.isChosen || d.KeySchema != nil, out)
	c.place(&out, places)
	return out, err
}

// place gives a record with a key its partition, and the bytes with which the topic has the key there.
func (c *Composer) place(out *Composed, places []keyPlace) {
	if out.Partition = c.finder.partitionOf(out.Record); len(places) == 0 {
		return
	}
	own := *out.Record
	for i, p := range places {
		rec := out.Record
		if i > 0 {
			rec = new(own)
			out.Others = append(out.Others, rec)
		}
		p.PutInto(rec)
		rec.Partition, rec.Context = p.partition, c.pinned
	}
}

// isPinned is the key in the context of a record whose Partition holds.
type isPinned struct{}

// Partitioning returns the option for the producer of the records. It places keys again, so that they follow the topic
// if that grows during a long input, unless a search or the user has chosen their partition.
func (c *Composer) Partitioning() kgo.Opt {
	const stickyBytes = 64 << 10 // as by default
	byKey := func(key []byte, partitions int) int { return int(c.finder.fitting[0].partitionOf(key, partitions)) }
	return kgo.RecordPartitioner(pinning{kgo.UniformBytesPartitioner(stickyBytes, true, true, byKey)})
}

type pinning struct{ others kgo.Partitioner }

func (p pinning) ForTopic(topic string) kgo.TopicPartitioner {
	return topicPinning{p.others.ForTopic(topic).(kgo.TopicBackupPartitioner)}
}

type topicPinning struct{ kgo.TopicBackupPartitioner }

func (p topicPinning) RequiresConsistency(r *kgo.Record) bool {
	return r.Context.Value(isPinned{}) != nil || p.TopicBackupPartitioner.RequiresConsistency(r)
}

func (p topicPinning) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Context.Value(isPinned{}) != nil {
		return int(r.Partition)
	}
	return p.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
}
