package remains

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// Only a replica knows what is deleted, so each leader searches the copy of its partition. The controller's broker
// searches those of deleted topics.

const wholeBackup = "the backup"

// backup is the bucket during a search.
type backup struct {
	*archive.Inventory
	objects *archive.Bucket
	isLate  bool // so pending objects are not those of a round that is about to end
}

func (s *search) openBackup(ctx context.Context) {
	status := s.Bucket.Status(func(string) bool { return false })
	if status == nil {
		return
	}
	b := &backup{objects: s.Bucket.Objects(), isLate: status.IsLate() || status.Error != ""}
	err := objstore.ErrNotFound
	for try := 0; try < tries && isOvertaken(err); try++ {
		b.Inventory, err = archive.TakeInventory(ctx, b.objects, s.Topic, s.id)
	}
	if err == nil && b.Newest.Time().Before(status.Point) {
		err = errors.New("the bucket does not list the cluster's newest restore point")
	}
	if err != nil {
		s.addFailure(wholeBackup, err)
		return
	}
	s.backup, s.out.Backup = b, true
}

// searchCopy searches all points for the deleted records of a partition.
func (s *search) searchCopy(ctx context.Context, tp cluster.TopicPartition, f *filter) {
	if s.backup == nil || f.end() == 0 {
		return
	}
	var extents []archive.Extent
	all := s.backup.Extents[s.id][tp.Partition]
	for _, e := range all {
		if e.From <= max(f.end(), all[0].From) { // earlier releases have copied all of the first batch
			extents = append(extents, e)
		}
	}
	err := archive.ScanExtents(ctx, s.backup.objects, tp, extents, f.visit)
	s.addFromBackup(tp.String(), err)
	if err != nil || s.Key != nil {
		return
	}
	cleanSinceMs := int64(math.MaxInt64)
	if start, _, isNoted := s.Erasure.Offsets(tp.Partition); isNoted && f.end() <= start {
		cleanSinceMs = s.Erasure.AtMs + uploadTimeMax.Milliseconds()
	}
	s.suspectUnaccounted(cleanSinceMs, s.backup.Ends[tp.Partition] < f.end())
}

// uploadTimeMax is far above the time between the read of batches and the note of their upload, on any broker's clock.
const uploadTimeMax = time.Hour

const unaccounted = "objects of expired or unfinished restore points, whose topics are unknown"

// suspectUnaccounted reports the objects from before a time that no point explains. Batches do not name their topic.
func (s *search) suspectUnaccounted(beforeMs int64, alsoPending bool) {
	suspect := alsoPending && len(s.backup.Pending) > 0
	for _, copiedMs := range s.backup.Unaccounted {
		suspect = suspect || copiedMs < beforeMs
	}
	if suspect {
		s.addFromBackup(unaccounted, errFound)
	}
}

func (s *search) searchRestOfBackup(ctx context.Context) {
	if s.backup == nil || !s.IsController {
		return
	}
	f := s.everything()
	for id, partitions := range s.backup.Extents {
		if id == s.id || s.isRenamed(id) {
			continue
		}
		var err error
		for p, extents := range partitions {
			if err == nil {
				tp := cluster.TopicPartition{Topic: s.Topic, Partition: p}
				err = archive.ScanExtents(ctx, s.backup.objects, tp, extents, f.visit)
			}
		}
		s.addFromBackup("the deleted topic with the id "+id.String(), err)
	}
	switch {
	case s.Key != nil:
		s.addFromBackup(unaccounted, s.scanUnaccounted(ctx, f))
	case !s.exists || s.backup.HadNamesake:
		s.suspectUnaccounted(math.MaxInt64, s.backup.isLate)
	}
}

func (s *search) scanUnaccounted(ctx context.Context, f *filter) error {
	for _, key := range slices.AppendSeq(s.backup.Pending, maps.Keys(s.backup.Unaccounted)) {
		if err := archive.ScanObject(ctx, s.backup.objects, key, f.visit); err != nil && !isOvertaken(err) {
			return err
		}
	}
	return nil
}

// addFromBackup reports the result of a scan.
func (s *search) addFromBackup(where string, err error) {
	switch {
	case err == nil:
	case !errors.Is(err, errFound):
		s.addFailure(wholeBackup, err)
	case s.exists:
		s.add(klammapi.InBackup, where, "When no log has the records, erase them with all earlier restore points: "+
			shell.Command("klamm backup prune", s.Topic))
	default:
		s.add(klammapi.InBackup, where, "Erase the topic with all earlier restore points: klamm backup prune")
	}
}
