package records

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/lazy"
	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

// For compaction and for the order of records, two keys are one only if they have the same bytes and the same
// partition. Both depend on the producer: on its partitioner, the id of its schema, and its spelling of JSON. So a
// keyFinder follows the topic's records. Mostly the sample shows one rule that all of them obey. If it does not, the
// finder searches the topic for the key. It always does so for a tombstone, which would otherwise leave a value for
// ever.
type keyFinder struct {
	*Composer
	// fitting has the partitioners that may be those of the producers. The first places a new key.
	fitting []Partitioner
	// placesAlike and spellsAlike are set if all sampled keys are where those put them, and have the bytes that the
	// encoder gives them.
	placesAlike, spellsAlike bool
	isConclusive             bool            // as the sample
	shapes                   map[string]bool // of the sampled keys that are plain JSON

	hasPlacedValue bool  // without a search
	undecoded      error // of a key that a search has read
	searches       int
	index          map[string][]keyPlace // all keys that the second search has read, by their spelling
	isWhole        bool                  // index has the whole topic
	isTooBig       bool                  // it would have exceeded indexBytes
}

// keyPlace is one form of a key in one partition.
type keyPlace struct {
	placedKey
	newest   time.Time
	hasValue bool // in some record
}

const (
	indexBytes = 128 << 20 // the memory for the keys of a topic
	placeBytes = 200       // that of a keyPlace, without its key
	// recentBytes is about what a search reads for a record that neither replaces nor deletes another.
	recentBytes = 64 << 20
)

func newKeyFinder(ctx context.Context, c *Composer) *keyFinder {
	k := &keyFinder{Composer: c, spellsAlike: true, shapes: map[string]bool{}}
	if k.fitting, k.placesAlike = c.sampled(ctx).fitting(); len(k.fitting) == 0 {
		k.fitting = []Partitioner{Murmur2}
	}
	if k.isConclusive = c.sample.isConclusive(); k.isPlaced() {
		k.fitting, k.placesAlike = []Partitioner{c.Partitioner}, true
	}
	for _, key := range c.sample.keys {
		d, _ := decodeBriefly(ctx, c.Registry, key.Field, c.Read.Meter)
		typed := schemas.KeyPart.Of(&kgo.Record{Topic: c.Read.Topic, Key: d.SelfContained()})
		again, _, err := c.key.encode(ctx, typed, nil)
		k.spellsAlike = k.spellsAlike && err == nil && bytes.Equal(again.Data(), key.Data())
		if d.Schema == nil && isStructured(key.Data()) {
			k.shapes[shapeOf(key.Data())] = true
		}
	}
	return k
}

// isPlaced reports whether the user has chosen the partitions.
func (k *keyFinder) isPlaced() bool { return k.Partition >= 0 || k.Partitioner != "" }

// isStructured reports whether a key may be a JSON object or array.
func isStructured(key []byte) bool { return len(key) > 1 && (key[0] == '{' || key[0] == '[') }

var scalarInJSON = lazy.Regexp(`("(?:[^"\\]|\\.)*"\s*:)|"(?:[^"\\]|\\.)*"|[-+.\w]+`)

// shapeOf returns JSON without its strings, numbers and booleans. It keeps the names, their order and the white space.
func shapeOf(key []byte) string { return string(scalarInJSON().ReplaceAll(key, []byte("$1"))) }

// spellingOf returns the same for all keys that a person would call the same.
func (k *keyFinder) spellingOf(d schemas.Decoded) string {
	switch {
	case k.Registry == nil: // the user means the bytes
	case isStructured(d.Data):
		if text, err := jsontext.AppendFormat(nil, d.Data, jsontext.ReorderRawObjects(true)); err == nil {
			return string(text)
		}
	case d.Schema != nil && d.Data[0] == '"':
		if text, err := jsontext.AppendUnquote(nil, d.Data); err == nil {
			return string(text)
		}
	}
	return string(d.Data)
}

// needsSearch reports whether the sample leaves a doubt about the place of a key.
func (k *keyFinder) needsSearch(key []byte, isEncoded, isTombstone bool) bool {
	partitions := len(k.topic.Partitions)
	isElsewhere := func(p Partitioner) bool {
		return p.partitionOf(key, partitions) != k.fitting[0].partitionOf(key, partitions)
	}
	switch {
	case k.sample.isMissing && !k.isPlaced() && partitions > 1:
		return true
	case k.sample.isEmpty, len(k.sample.keys) == 0 && !isTombstone:
		return false
	case isTombstone && !k.isPlaced(), !k.placesAlike, !k.spellsAlike:
		return true
	case !k.isPlaced() && !k.isConclusive && k.sample.partitionsOf(key) == nil:
		return true
	case k.Registry != nil && !isEncoded && isStructured(key) && !k.shapes[shapeOf(key)]:
		return true
	}
	return slices.ContainsFunc(k.fitting[1:], isElsewhere)
}

// find returns the places that a record must have: none if the topic does not have its key, or if nothing tells. typed
// is the key as the user has written it. isExact is set if the user has named its schema, and so means these bytes.
func (k *keyFinder) find(ctx context.Context, typed []byte, isExact bool, out Composed) ([]keyPlace, error) {
	rec, encoder, isTombstone := out.Record, out.KeyEncoder, out.Value == nil
	if !k.needsSearch(rec.Key, encoder != nil, isTombstone) {
		k.hasPlacedValue = k.hasPlacedValue || !isTombstone
		return nil, nil
	}
	if !mayRead(k.topic) {
		return nil, k.checkBlindTombstone(encoder)
	}
	places, err := k.search(ctx, k.spellingsOf(ctx, typed, schemas.KeyPart.Of(rec)), isTombstone || k.isCompacted(ctx))
	if err != nil {
		return nil, err
	}
	places = slices.DeleteFunc(places, func(p keyPlace) bool {
		switch {
		case isExact && !bytes.Equal(p.Data(), rec.Key):
			return true
		case k.Partitioner == SamePartition:
			return p.partition != rec.Partition
		}
		return k.Partitioner != "" && p.partition != k.Partitioner.partitionOf(p.Data(), len(k.topic.Partitions))
	})
	slices.SortStableFunc(places, func(a, b keyPlace) int { return b.newest.Compare(a.newest) })
	switch {
	case len(places) > 0, !isTombstone, k.isTooBig:
	case k.undecoded != nil && !k.isPlaced():
		return nil, &ops.Error{Text: fmt.Sprintf("the key may be among those of %s that klamm cannot decode: %v",
			k.Read.Topic, k.undecoded),
			Next: "Try again, or write the tombstone anyway with --partitioner or --partition.", Cause: k.undecoded}
	case k.undecoded == nil && k.Absent != nil:
		k.Absent(typed)
	}
	withValue := slices.DeleteFunc(slices.Clone(places), func(p keyPlace) bool { return !p.hasValue })
	if isTombstone && len(withValue) > 0 {
		places = withValue
	} else {
		places = places[:min(len(places), 1)]
	}
	if isTombstone && k.hasPlacedValue && len(places) > 0 {
		places = k.withUsualPlace(places, rec)
	}
	return places, nil
}

// withUsualPlace adds the place that a key gets without a search. An earlier record of the same input may be there,
// which the search has not seen yet.
func (k *keyFinder) withUsualPlace(places []keyPlace, rec *kgo.Record) []keyPlace {
	usual := keyPlace{placedKey: placedKey{schemas.KeyPart.Of(rec), k.partitionOf(rec)}}
	if slices.ContainsFunc(places, func(p keyPlace) bool { return p.is(usual.Data(), usual.partition) }) {
		return places
	}
	return append(places, usual)
}

// partitionOf returns the partition of a record whose key the topic does not have.
func (k *keyFinder) partitionOf(rec *kgo.Record) int32 {
	if rec.Partition >= 0 {
		return rec.Partition
	}
	return k.fitting[0].partitionOf(rec.Key, len(k.topic.Partitions))
}

func (p placedKey) is(key []byte, partition int32) bool {
	return p.partition == partition && bytes.Equal(p.Data(), key)
}

// checkBlindTombstone returns an error if a tombstone could miss its key, in a topic that the user may not read.
func (k *keyFinder) checkBlindTombstone(encoder *Encoder) error {
	e := &ops.Error{Kind: ops.Usage, Text: "a tombstone only deletes a key with the same bytes in the same partition, " +
		"and klamm cannot look for those without READ on topic " + k.Read.Topic}
	switch {
	case len(k.topic.Partitions) > 1:
		e.Next = "Name the partitioner of its producers: --partitioner murmur2 (Java), crc32 (librdkafka) or fnv1a (Sarama)."
	case encoder != nil && encoder.Version > 1 && !k.key.isChosen:
		e.Next = "Name the version that its keys have, with --key-schema-version."
	default:
		return nil
	}
	return e
}

// spellingsOf returns the spellings under which the topic may have a key. Each version of a schema adds its defaults.
func (k *keyFinder) spellingsOf(ctx context.Context, typed []byte, key schemas.Field) []string {
	all := []string{k.spellingOf(schemas.Decoded{Data: typed})}
	forms := []schemas.Field{key}
	if k.key.usual != nil {
		if latest, err := k.key.usual.Encode(schemas.KeyPart, typed, k.Dialect); err == nil {
			forms = append(forms, latest)
		}
	}
	for _, form := range forms {
		rec := &kgo.Record{Topic: k.Read.Topic}
		form.PutInto(rec)
		d, _ := decodeBriefly(ctx, k.Registry, schemas.KeyPart.Of(rec), k.Read.Meter)
		all = append(all, k.spellingOf(d))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// search returns the places of the keys with some spellings, in the whole topic or in its recent records. The first
// search keeps only those. The second keeps all keys, so that no further one is needed.
func (k *keyFinder) search(ctx context.Context, spellings []string, whole bool) (places []keyPlace, err error) {
	index := k.index
	switch {
	case k.isTooBig:
	case k.searches == 0:
		index, err = k.readKeys(ctx, whole, func(s string) bool { return slices.Contains(spellings, s) })
	case index == nil || whole && !k.isWhole:
		k.index, k.isWhole = nil, whole
		index, err = k.readKeys(ctx, whole, func(string) bool { return true })
		k.index, k.isTooBig = index, errors.Is(err, errTooManyKeys)
	}
	k.searches++
	switch {
	case k.isTooBig && k.placesAlike && k.spellsAlike:
		return nil, nil
	case k.isTooBig:
		return nil, &ops.Error{Kind: ops.Usage, Next: "Write one key with each command, or name --partitioner and --raw.",
			Text: fmt.Sprintf("the producers of %s partition or serialize keys in different ways, and its keys need "+
				"more than %d MiB",
				k.Read.Topic, indexBytes>>20)}
	case errors.Is(err, errNoLeader):
		return nil, &ops.Error{Kind: ops.TimedOut, Text: fmt.Sprintf("cannot look for the key in %s: %v", k.Read.Topic, err),
			Next: "Name its partition with --partition, or see the leaders: " + shell.Command("klamm partition list",
				k.Read.Topic)}
	}
	for _, spelling := range spellings {
		places = append(places, index[spelling]...)
	}
	return places, err
}

var errTooManyKeys = errors.New("too many keys")

// readKeys returns the places of the keys whose spelling is wanted.
func (k *keyFinder) readKeys(ctx context.Context, whole bool, isWanted func(string) bool) (map[string][]keyPlace, error) {
	r, offsets := k.Read, int64(0)
	if r.Partition = k.Partition; !whole {
		offsets = max(int64(recentBytes/max(k.sample.bytes/max(k.sample.records, 1), 1)/len(k.topic.Partitions)), sampledOffsets)
	}
	index, size := map[string][]keyPlace{}, 0
	err := readTails(ctx, k.client, r, k.topic, offsets, func(rec *kgo.Record) bool {
		if k.Searching != nil {
			k.Searching()
		}
		key := schemas.KeyPart.Of(rec)
		d, err := decodeBriefly(ctx, k.Registry, key, r.Meter) // with an error, its bytes are its spelling
		if schemas.IsFailure(err) {
			k.undecoded = err
		}
		spelling := k.spellingOf(d)
		if rec.Key == nil || !isWanted(spelling) {
			return true
		}
		places := index[spelling]
		i := slices.IndexFunc(places, func(p keyPlace) bool { return p.is(rec.Key, rec.Partition) })
		if i < 0 {
			i, places = len(places), append(places, keyPlace{placedKey: placedKey{key.Clone(), rec.Partition}})
			index[spelling], size = places, size+placeBytes+len(rec.Key)+len(spelling)
		}
		places[i].newest, places[i].hasValue = rec.Timestamp, places[i].hasValue || rec.Value != nil
		return size <= indexBytes
	})
	if size > indexBytes {
		return nil, errTooManyKeys
	}
	return index, err
}

// isCompacted reports whether a record may replace an older one with its key.
func (k *keyFinder) isCompacted(ctx context.Context) bool {
	if k.settings == nil {
		if k.settings = visibleSettings(ctx, k.client, k.topic); k.settings == nil {
			k.settings = map[string]string{}
		}
	}
	return strings.Contains(k.settings["cleanup.policy"], "compact")
}
