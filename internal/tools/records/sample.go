package records

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

// The size of a sample.
const (
	sampledPartitions = 8
	sampledOffsets    = 20 // of each
	sampledBytes      = 4 << 20
)

// sample says how the producers of a topic write, judged by the newest records of some partitions. Only they know their
// partitioners and schemas, but their records show both.
type sample struct {
	topic     kadm.TopicDetail
	isEmpty   bool // the topic is known to have no records
	isMissing bool // it has some that the user may read, but their leaders have not sent any
	isLate    bool // the time has ended before any record came, or before their schemas did

	records, bytes int
	keys           []placedKey // each once
	parts          map[schemas.Part]*sampledPart
}

// placedKey is a key with its partition.
type placedKey struct {
	schemas.Field
	partition int32
}

// sampledPart counts the keys or the values of a sample that are not null.
type sampledPart struct {
	types          []sampledType // the newest first
	plain, encoded int
	// unknown counts those that begin like a record with a schema, but cannot be decoded. unknownID is the id in one.
	unknown   int
	unknownID string
	failure   error // of a registry that could not say which schema one of them has
}

// sampledType is a type of a schema that records have.
type sampledType struct {
	*schemas.Schema
	name     string
	inHeader bool
	newest   time.Time
}

// awaitSample takes the sample, again and for longer while it is late. Without it, a key could get another partition or
// schema id than it has in the topic, and so be another key, and a value could get the wrong type. The first limit is
// short, so that one silent leader does not hold up a sample of the other partitions.
func awaitSample(ctx context.Context, c *ops.Client, r Read, topic kadm.TopicDetail,
	registry *ops.Registry) (*sample, error) {
	for limit := optionalTimeout; ; limit *= 2 {
		s := takeSample(ctx, c, r, topic, registry, limit)
		if !s.isLate {
			return s, nil
		}
		if ctx.Err() != nil {
			return s, &ops.Error{Kind: ops.TimedOut, Cause: ctx.Err(),
				Text: fmt.Sprintf("could not read the newest records of %s and their schemas in time", r.Topic),
				Next: "Try again, or see the leaders: " + shell.Command("klamm partition list", r.Topic)}
		}
	}
}

// takeSample reads the sample of a topic, for a limited time. r has its name, and may have a Fetcher. registry may be
// nil.
func takeSample(ctx context.Context, c *ops.Client, r Read, topic kadm.TopicDetail, registry *ops.Registry,
	limit time.Duration) *sample {
	key, value := &sampledPart{}, &sampledPart{}
	s := &sample{topic: topic, parts: map[schemas.Part]*sampledPart{schemas.KeyPart: key, schemas.ValuePart: value}}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer func() {
		s.isLate = ctx.Err() != nil && mayRead(topic) && (s.records == 0 || key.unknown+value.unknown > 0)
	}()
	isComplete := true
	r.Partition, r.Offset, r.Skipped = -1, -1, func(int32) { isComplete = false }
	from, until, err := offsetsFor(ctx, c, r, topic, nil)
	if s.isEmpty = err == nil && isComplete && len(from) == 0; len(from) == 0 || !mayRead(topic) {
		return s
	}
	for i, p := range slices.Sorted(maps.Keys(from)) {
		if from[p] = max(from[p], until[p]-sampledOffsets); i >= sampledPartitions {
			delete(from, p)
			delete(until, p)
		}
	}
	err = r.fetcher(c).Fetch(ctx, r.span(topic, from, until), func(rec *kgo.Record) bool {
		s.add(ctx, rec, registry, r.Meter)
		return s.bytes < sampledBytes
	})
	s.isMissing = err != nil && s.records == 0
	for _, part := range s.parts {
		slices.SortStableFunc(part.types, func(a, b sampledType) int { return b.newest.Compare(a.newest) })
	}
	return s
}

// mayRead reports whether the user may read a topic. A broker would log the denial of an attempt.
func mayRead(topic kadm.TopicDetail) bool { return ops.Allows(topic, "read") }

func (s *sample) add(ctx context.Context, rec *kgo.Record, registry *ops.Registry, meter Meter) {
	s.records, s.bytes = s.records+1, s.bytes+storedBytes(rec)
	if len(rec.Key) > 0 && !slices.Contains(s.partitionsOf(rec.Key), rec.Partition) {
		s.keys = append(s.keys, placedKey{schemas.KeyPart.Of(rec).Clone(), rec.Partition})
	}
	for part, counts := range s.parts {
		if f := part.Of(rec); f.Data() != nil {
			d, err := decodeBriefly(ctx, registry, f, meter) // then it has no Schema
			if schemas.IsUnavailable(err) {
				counts.failure = err
			}
			counts.add(f, d, rec.Timestamp)
		}
	}
}

// decodeBriefly decodes a field whose JSON is not kept. registry and meter may be nil.
func decodeBriefly(ctx context.Context, registry *ops.Registry, f schemas.Field, meter Meter) (schemas.Decoded, error) {
	switch {
	case registry == nil:
		return schemas.Decoded{Data: f.Data()}, nil
	case meter == nil:
		return registry.Decode(ctx, f)
	}
	reserved := 0
	defer func() { meter.Release(reserved) }()
	return registry.DecodeWithin(ctx, f, func(n int) error {
		err := meter.Reserve(ctx, n)
		if err == nil {
			reserved += n
		}
		return err
	})
}

func (p *sampledPart) add(f schemas.Field, d schemas.Decoded, at time.Time) {
	if d.Schema == nil {
		if f.LooksEncoded() {
			p.unknown, p.unknownID = p.unknown+1, f.SchemaID()
		} else {
			p.plain++
		}
		return
	}
	p.encoded++
	i := slices.IndexFunc(p.types, func(t sampledType) bool {
		return t.ID == d.Schema.ID && t.GUID == d.Schema.GUID && t.name == d.Type
	})
	if own := (sampledType{d.Schema, d.Type, f.HasHeader(), at}); i < 0 {
		p.types = slices.Insert(p.types, 0, own) // of records with the same time, the later one is the newer
	} else if !at.Before(p.types[i].newest) {
		p.types = slices.Insert(slices.Delete(p.types, i, i+1), 0, own)
	}
}

// hasSchemas reports whether most of the keys or values have a schema. A few others may be mistakes, or older.
func (p *sampledPart) hasSchemas() bool { return p.encoded > 0 && p.encoded >= p.plain }

// hasUnknownSchema reports whether all of them seem to have a schema, of which the registry knows none.
func (p *sampledPart) hasUnknownSchema() bool { return p.unknown > 0 && p.encoded+p.plain == 0 }

// fitting returns the partitioners that explain the most keys, the most usual first, and whether they explain all. It
// returns none if they do not explain three quarters. Some keys may be from other producers, or from before the topic
// has grown.
func (s *sample) fitting() (best []Partitioner, explainAll bool) {
	most := 0
	for _, p := range keyPartitioners {
		fits := 0
		for _, key := range s.keys {
			if p.partitionOf(key.Data(), len(s.topic.Partitions)) == key.partition {
				fits++
			}
		}
		if fits > most {
			best, most = nil, fits
		}
		if fits == most && 4*fits >= 3*len(s.keys) {
			best = append(best, p)
		}
	}
	return best, most == len(s.keys)
}

// isConclusive reports whether the keys are so many that no partitioner fits them by chance.
func (s *sample) isConclusive() bool {
	const odds = 1000
	return len(s.topic.Partitions) == 1 || math.Pow(float64(len(s.topic.Partitions)), float64(len(s.keys))) >= odds
}

// partitionsOf returns the partitions in which the sample has a key.
func (s *sample) partitionsOf(key []byte) (partitions []int32) {
	for _, k := range s.keys {
		if bytes.Equal(k.Data(), key) {
			partitions = append(partitions, k.partition)
		}
	}
	return partitions
}

// hasElsewhere reports whether the sample has a key, but not in a partition.
func (s *sample) hasElsewhere(key []byte, partition int32) bool {
	partitions := s.partitionsOf(key)
	return partitions != nil && !slices.Contains(partitions, partition)
}

// errNoLeader is the error of a search that has left out a partition.
var errNoLeader = errors.New("no leader of a partition answers")

// readTails calls yield with the records of the last offsets of each partition, or of r.Partition. 0 stands for all.
func readTails(ctx context.Context, c *ops.Client, r Read, topic kadm.TopicDetail, offsets int64,
	yield func(*kgo.Record) bool) error {
	var skipped error
	r.Offset, r.Skipped = -1, func(int32) { skipped = errNoLeader }
	from, until, err := offsetsFor(ctx, c, r, topic, nil)
	if err = cmp.Or(err, skipped); err != nil || len(from) == 0 {
		return err
	}
	for p := range from {
		if offsets > 0 {
			from[p] = max(from[p], until[p]-offsets)
		}
	}
	return r.fetcher(c).Fetch(ctx, r.span(topic, from, until), yield)
}
