package archive

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// Inventory is what all points together have of some topics.
type Inventory struct {
	// Extents are sorted by their first offsets, for each topic and partition.
	Extents map[cluster.TopicID]map[int32][]Extent
	// Unaccounted has the objects with batches that no point may name, so that their topics are unknown: those of
	// failed rounds, and tails that have outlived their first point. The value is when they were copied at the earliest.
	Unaccounted map[Key]int64
	// Pending has the objects of a round that has no point yet.
	Pending []Key
	Newest  Key // of the points
	// HadNamesake is set if a point remembers the deletion of another topic with the name.
	HadNamesake bool
	// Ends has the end offsets in the newest point, for the topic with the id.
	Ends map[int32]int64
}

// TakeInventory reads all points, for the topic with an id and all that have had a name. If a point expires meanwhile,
// the error is objstore.ErrNotFound.
func TakeInventory(ctx context.Context, s *Bucket, name string, id cluster.TopicID) (*Inventory, error) {
	pieces, piecesErr := List(ctx, s, Pieces, 0)
	tails, tailsErr := List(ctx, s, Tails, 0)
	points, err := List(ctx, s, Points, 0)
	if err := cmp.Or(piecesErr, tailsErr, err); err != nil {
		return nil, err
	}
	r := &inventoryReader{name: name, id: id, wanted: map[cluster.TopicID]bool{id: true}, missed: true}
	for r.missed {
		if err := r.read(ctx, s, points); err != nil {
			return nil, err
		}
	}
	in := &Inventory{Extents: map[cluster.TopicID]map[int32][]Extent{}, Unaccounted: map[Key]int64{}, Ends: r.ends,
		HadNamesake: r.hadNamesake}
	if len(points) > 0 {
		in.Newest = points[len(points)-1]
	}
	byOffset := func(a, b Extent) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Object, b.Object)) }
	for _, e := range slices.SortedFunc(maps.Keys(r.extents), byOffset) {
		of := r.extents[e]
		if in.Extents[of.id] == nil {
			in.Extents[of.id] = map[int32][]Extent{}
		}
		in.Extents[of.id][of.partition] = append(in.Extents[of.id][of.partition], e)
	}
	for _, key := range slices.Concat(pieces, tails) {
		// An object's number follows that of the point on which its round was based.
		base, hasBase := slices.BinarySearchFunc(points, key.Number()-1, func(p Key, n int64) int {
			return cmp.Compare(p.Number(), n)
		})
		copiedMs, isNamed := r.copiedMs[key]
		switch {
		case isNamed && (key.In(Pieces) || r.rounds[key.Number()] || r.isOfPrune(key)):
		case key.Number() > in.Newest.Number():
			in.Pending = append(in.Pending, key)
		case hasBase:
			in.Unaccounted[key] = points[base].Time().UnixMilli()
		default:
			in.Unaccounted[key] = copiedMs
		}
	}
	return in, nil
}

type partitionID struct {
	id        cluster.TopicID
	partition int32
}

type inventoryReader struct {
	name        string
	id          cluster.TopicID
	wanted      map[cluster.TopicID]bool
	missed      bool // a topic had another name first, so its earlier extents were skipped
	hadNamesake bool
	pruned      Head // of the point that has ended a prune, if the tails of that prune lack the topic

	extents  map[Extent]partitionID
	ends     map[int32]int64
	copiedMs map[Key]int64  // of all objects that points name
	rounds   map[int64]bool // the numbers of the objects whose first point exists
}

func (r *inventoryReader) read(ctx context.Context, s *Bucket, points []Key) error {
	r.extents, r.copiedMs, r.rounds, r.missed = map[Extent]partitionID{}, map[Key]int64{}, map[int64]bool{}, false
	r.ends = map[int32]int64{}
	ids, skipped := map[string]cluster.TopicID{}, map[cluster.TopicID]bool{}
	visit := func(c change) (err error) {
		if c.Partitions > 0 {
			ids[c.Topic], err = cluster.ParseTopicID(c.ID)
		}
		if c.Copy == nil {
			r.hadNamesake = r.hadNamesake || c.Gone.Name == r.name && c.GoneID != r.id.String()
			return err
		}
		id := ids[c.Topic]
		if c.Topic == r.name {
			r.wanted[id], r.missed = true, r.missed || skipped[id]
		}
		if id == r.id {
			r.ends[int32(c.Partition)] = c.Copy.End
		}
		skipped[id] = !r.wanted[id]
		for _, e := range c.Copy.AllExtents() {
			r.copiedMs[e.Object] = e.CopiedMs
			if r.wanted[id] && e.Size > 0 {
				r.extents[e] = partitionID{id, int32(c.Partition)}
			}
		}
		return nil
	}
	open := func(ctx context.Context, key Key) (*pointFile, error) { return openPoint(ctx, s, key) }
	return inOrder(ctx, points, func(Key) int { return 0 }, open, func(_ Key, f *pointFile) error {
		if len(f.Before) > 0 {
			r.rounds[f.Before[0].Number()+1] = true
		}
		if err := f.each(visit); err != nil {
			return err
		}
		_, hasName := ids[r.name]
		lacksTopic := slices.Contains(f.Pruning.Topics, r.name) || !hasName && len(r.ends) == 0
		if f.key.Number() == f.PrunedBelow && lacksTopic && !f.Pruning.Deletions {
			r.pruned = f.Head
		}
		return nil
	})
}

func (r *inventoryReader) isOfPrune(object Key) bool {
	from := r.pruned.Pruning.From
	return from > 0 && object.Number() >= from && object.Number() <= r.pruned.PrunedBelow
}

// ScanExtents calls visit for all batches of extents, which may overlap.
func ScanExtents(ctx context.Context, s *Bucket, tp cluster.TopicPartition, extents []Extent,
	visit func(record.Batch) error) error {
	return Partition{Extents: extents}.Read(ctx, s, tp, nil, func(batches []byte) error { return EachBatch(batches, visit) })
}

// ScanObject calls visit for all batches of a piece or a tail.
func ScanObject(ctx context.Context, s *Bucket, key Key, visit func(record.Batch) error) error {
	batches, err := s.content(ctx, key)
	if err != nil {
		return err
	}
	return EachBatch(batches, visit)
}
