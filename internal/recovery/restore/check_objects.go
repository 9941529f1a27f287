package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/objstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// placedExtent is an extent with its partition.
type placedExtent struct {
	tp cluster.TopicPartition
	archive.Extent
}

// checkObjects refuses a restore of the selected topics that would meet a missing, short or archived object. With
// skipDamaged it returns a note about the first two. Only a download finds damage within an object.
func checkObjects(ctx context.Context, b *archive.Bucket, p *archive.Point, selected func(topic string) bool,
	skipDamaged bool) (notes []string, _ error) {
	var extents []placedExtent
	for tp, saved := range p.All() {
		if selected(tp.Topic) {
			extents = appendExtents(extents, tp, saved)
		}
	}
	return checkExtents(ctx, b, extents, skipDamaged, "Put the objects back, choose another point with --at")
}

func appendExtents(extents []placedExtent, tp cluster.TopicPartition, p archive.Partition) []placedExtent {
	for _, e := range p.Extents {
		if e.Size > 0 {
			extents = append(extents, placedExtent{tp, e})
		}
	}
	return extents
}

// checkExtents is checkObjects for single extents. remedies go before --skip-damaged in its refusal.
func checkExtents(ctx context.Context, b *archive.Bucket, extents []placedExtent, skipDamaged bool,
	remedies string) (notes []string, _ error) {
	doubted, err := unlisted(ctx, b, extents)
	if err != nil {
		return nil, err
	}
	lost, err := findLost(ctx, b, doubted)
	switch {
	case errors.Is(err, objstore.ErrArchived):
		return nil, refuse("%v. Restore all archived objects in %s/ and %s/, and try again", err, archive.Pieces, archive.Tails)
	case err != nil || len(lost) == 0:
		return nil, err
	case skipDamaged:
		return []string{"These records are left out, as --skip-damaged allows: " + listFirst(lost, error.Error) + "."}, nil
	}
	return nil, refuse("the backup lacks records of this restore point: %s. %s, or go on without these records with "+
		"--skip-damaged", listFirst(lost, error.Error), remedies)
}

// unlisted returns the extents that the list of objects does not show as readable.
func unlisted(ctx context.Context, b *archive.Bucket, extents []placedExtent) ([]placedExtent, error) {
	sizes := map[archive.Key]int64{}
	for _, e := range extents {
		sizes[e.Object] = 0
	}
	for _, folder := range []string{archive.Pieces, archive.Tails} {
		objects, err := b.List(ctx, folder, "")
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			if _, isNeeded := sizes[archive.Key(o.Key)]; isNeeded && !o.NeedsThaw() {
				sizes[archive.Key(o.Key)] = o.Size
			}
		}
	}
	return slices.DeleteFunc(extents, func(e placedExtent) bool { return sizes[e.Object] >= e.End() }), nil
}

// probesAtOnce is the number of small reads in flight.
const probesAtOnce = 32

// findLost reads the last byte of each extent, because a list can be incomplete and does not show a thaw.
func findLost(ctx context.Context, b *archive.Bucket, extents []placedExtent) (lost []error, _ error) {
	lost = make([]error, len(extents))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(probesAtOnce)
	for i, e := range extents {
		g.Go(func() error {
			err := b.ReadAt(ctx, string(e.Object), make([]byte, 1), e.End()-1)
			if archive.IsLost(err) {
				lost[i], err = fmt.Errorf("offsets %d to %d of %s (%w)", e.From, e.To-1, e.tp, err), nil
			}
			return err
		})
	}
	err := g.Wait()
	return slices.DeleteFunc(lost, func(err error) bool { return err == nil }), err
}
