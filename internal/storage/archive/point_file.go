package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/protocol/cluster"
)

// The text of a point is JSON Lines: its Head, and then its changes since the last point of Head.Chain. So a round
// writes only what is new, however much the bucket holds.

// change is a line of a point. With ID it gives a topic its number of partitions, which is 0 for a deleted one. With
// Copy it changes a partition. With GoneID it sets or removes an entry of Point.Gone.
type change struct {
	Topic      string `json:"topic,omitempty"`
	ID         string `json:"id,omitempty"`
	Partitions int    `json:"partitions,omitempty"`

	Partition  int        `json:"partition,omitempty"`
	Keep       [2]int     `json:"keep,omitzero"` // the range of the former extents that precedes those of Copy
	KeepRecopy [2]int     `json:"keep_recopy,omitzero"`
	Copy       *Partition `json:"copy,omitempty"`

	GoneID string `json:"gone_id,omitempty"`
	Gone   Gone   `json:"gone,omitzero"`
}

// Put stores a point. base is the last point of its chain, and is ignored if that is empty.
func (p *Point) Put(ctx context.Context, s *Bucket, base *Point) error {
	if len(p.Chain) == 0 {
		base = &Point{}
	}
	return putText(ctx, s, p.Key, s.formatOf(p), func(w io.Writer) error {
		enc := json.NewEncoder(w)
		err := enc.Encode(p.Head)
		p.diff(base, func(c change) {
			if err == nil {
				err = enc.Encode(c)
			}
		})
		return err
	})
}

func keysOfBoth[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (p *Point) diff(base *Point, emit func(change)) {
	for _, name := range keysOfBoth(p.Topics, base.Topics) {
		now, before := p.Topics[name], base.Topics[name]
		if now.ID != before.ID || len(now.Partitions) != len(before.Partitions) {
			emit(change{Topic: name, ID: now.ID.String(), Partitions: len(now.Partitions)})
		}
		for n, partition := range now.Partitions {
			old, _ := base.Partition(cluster.TopicPartition{Topic: name, Partition: int32(n)}, now.ID)
			if !partition.equal(old) {
				c := change{Topic: name, Partition: n, Copy: &partition}
				c.Keep, c.Copy.Extents = diffExtents(old.Extents, partition.Extents)
				c.KeepRecopy, c.Copy.Recopy.Extents = diffExtents(old.Recopy.Extents, partition.Recopy.Extents)
				emit(c)
			}
		}
	}
	for _, id := range keysOfBoth(p.Gone, base.Gone) {
		if p.Gone[id] != base.Gone[id] {
			emit(change{GoneID: id, Gone: p.Gone[id]})
		}
	}
}

// diffExtents returns the range of old extents with which the new ones begin, and the rest of those.
func diffExtents(old, now []Extent) (keep [2]int, added []Extent) {
	from, n := 0, 0
	if len(now) > 0 {
		from = max(slices.Index(old, now[0]), 0)
	}
	for from+n < len(old) && n < len(now) && old[from+n] == now[n] {
		n++
	}
	return [2]int{from, from + n}, now[n:]
}

// prependKept is the inverse of diffExtents. It reports whether the range is valid.
func prependKept(added *[]Extent, old []Extent, keep [2]int) bool {
	if keep[0] < 0 || keep[0] > keep[1] || keep[1] > len(old) {
		return false
	}
	if keep[0] < keep[1] {
		*added = append(old[keep[0]:keep[1]], *added...)
	}
	return true
}

// partitionsMax is far above the partitions of any topic.
const partitionsMax = 1 << 22

// apply changes a point that is being loaded.
func (p *Point) apply(c change) error {
	t := p.Topics[c.Topic]
	switch {
	case c.GoneID != "" && c.Gone == Gone{}:
		delete(p.Gone, c.GoneID)
	case c.GoneID != "":
		p.Gone[c.GoneID] = c.Gone
	case c.Copy != nil:
		if c.Partition < 0 || c.Partition >= len(t.Partitions) {
			return fmt.Errorf("topic %q has no partition %d", c.Topic, c.Partition)
		}
		old, now := t.Partitions[c.Partition], *c.Copy
		if !prependKept(&now.Extents, old.Extents, c.Keep) ||
			!prependKept(&now.Recopy.Extents, old.Recopy.Extents, c.KeepRecopy) {
			return fmt.Errorf("partition %d of topic %q does not continue the point before", c.Partition, c.Topic)
		}
		t.Partitions[c.Partition] = now
	case c.Partitions == 0:
		delete(p.Topics, c.Topic)
	default:
		id, err := cluster.ParseTopicID(c.ID)
		if err != nil || c.Partitions < 0 || c.Partitions > partitionsMax {
			return fmt.Errorf("topic %q has the id %q and %d partitions", c.Topic, c.ID, c.Partitions)
		}
		p.Topics[c.Topic] = Topic{id, make([]Partition, c.Partitions)}
		if id == t.ID {
			copy(p.Topics[c.Topic].Partitions, t.Partitions)
		}
	}
	return nil
}

// pointFile is the text of a point after its head.
type pointFile struct {
	key Key
	Head
	rest *json.Decoder
}

func openPoint(ctx context.Context, s *Bucket, key Key) (*pointFile, error) {
	text, err := GetText(ctx, s, key)
	if err != nil {
		return nil, err
	}
	f := &pointFile{key: key, rest: json.NewDecoder(text)}
	if err := f.rest.Decode(&f.Head); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", key, ErrDamaged, err)
	}
	return f, nil
}

func (f *pointFile) each(visit func(change) error) error {
	for {
		var c change
		err := f.rest.Decode(&c)
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = visit(c)
		}
		if err != nil {
			return fmt.Errorf("%s: %w: %w", f.key, ErrDamaged, err)
		}
	}
}

// Load reads a point. It returns ErrKey if the key of any extent is missing, so that no work begins that cannot end.
func Load(ctx context.Context, s *Bucket, key Key) (*Point, error) {
	last, err := openPoint(ctx, s, key)
	if err != nil {
		return nil, err
	}
	p := &Point{Key: key, Head: last.Head, Topics: map[string]Topic{}, Gone: map[string]Gone{}}
	open := func(ctx context.Context, link Key) (*pointFile, error) {
		f, err := openPoint(ctx, s, link)
		if err != nil {
			return nil, linkError{err, link}
		}
		return f, nil
	}
	err = inOrder(ctx, p.Chain, func(Key) int { return 0 }, open, func(_ Key, f *pointFile) error { return f.each(p.apply) })
	if err == nil {
		err = last.each(p.apply)
	}
	if err == nil {
		err = s.checkKeys(p)
	}
	if err != nil {
		return nil, err
	}
	for tp, partition := range p.All() {
		if !partition.isCovered() {
			return nil, fmt.Errorf("%s: %w: the extents of %s do not cover its offsets", key, ErrDamaged, tp)
		}
	}
	return p, nil
}

func (p Partition) isCovered() bool {
	next := p.Start
	for i, e := range p.Extents {
		if e.From > next || i > 0 && e.From < next || e.To <= next || min(e.Size, e.Stored, e.Position) < 0 {
			return false
		}
		next = e.To
	}
	return next == p.End && p.Start >= 0
}

// Names returns the head of a point, and the objects that it names beyond those of its chain. Each has its last
// extent, which is zero for the state.
func Names(ctx context.Context, s *Bucket, key Key) (Head, map[Key]Extent, error) {
	f, err := openPoint(ctx, s, key)
	if err != nil {
		return Head{}, nil, err
	}
	names := map[Key]Extent{f.State: {}}
	delete(names, "")
	err = f.each(func(c change) error {
		if c.Copy != nil {
			for _, e := range c.Copy.AllExtents() {
				if e.End() >= names[e.Object].End() {
					names[e.Object] = e
				}
			}
		}
		return nil
	})
	return f.Head, names, err
}

// ErrEmpty reports a bucket without points.
var ErrEmpty = errors.New("there is no backup of klamm at this URL; compare it with the cluster's bucket.url")

// Newest returns the newest point that began at or before a time, and the newest whole one, which may be empty. The
// zero time is no limit.
func Newest(ctx context.Context, s objstore.Store, at time.Time) (newest, whole Key, _ error) {
	keys, err := List(ctx, s, Points, 0)
	if err != nil {
		return "", "", err
	}
	if len(keys) == 0 {
		return "", "", ErrEmpty
	}
	for _, key := range keys {
		if !at.IsZero() && key.Time().After(at) {
			continue
		}
		newest = key
		if key.IsWhole() {
			whole = key
		}
	}
	if newest == "" {
		return "", "", fmt.Errorf("the backup has no restore point from %s or earlier; its oldest is from %s",
			at.UTC().Format(time.RFC3339), keys[0].Time().Format(time.RFC3339))
	}
	return newest, whole, nil
}
