package bucket

import (
	"context"
	"net/http"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/archive"
)

// Prune begins to remove all earlier points, and with them deleted topics. It copies some topics again.
func (s *Service) Prune(ctx context.Context, q klammapi.BucketPrune) error {
	if s.config.Broker().TrashLocked {
		return &klammapi.Refusal{Status: http.StatusForbidden,
			Text: "log.trash.locked forbids the removal of restore points; they expire after bucket.history.ms"}
	}
	for _, topic := range q.Topics {
		if _, exists := s.o.Topics.Image().Topic(topic); !exists {
			return notFound("there is no topic %s to copy again; deleted topics are erased without their names", topic)
		}
	}
	return s.changeStored(ctx, func(b *coord.Bucket) error {
		switch {
		case b.Rebuild != nil:
			return refuse("%v", round.ErrRebuilt)
		case b.Prune != nil:
			return refuse("the backup is being pruned already; see `klamm backup status`, or cancel that with --cancel")
		case b.Point == "":
			return refuse("%v", ErrNoPoint)
		case slices.ContainsFunc(b.Kept, func(k coord.KeptPoint) bool { return !k.Released }):
			return refuse("%s", klammapi.PruneWaitsForRelease)
		}
		b.Prune = &coord.Prune{After: archive.Key(b.Point).Number(), Topics: q.Topics, All: q.All,
			AtMs: s.o.Logs.Clock().Now().UnixMilli()}
		b.Unpruned, b.PruneCancelled = coord.Unpruned{}, false
		s.mu.Lock()
		defer s.mu.Unlock()
		s.collectErr = nil
		return nil
	})
}

// CancelPrune ends the uploads of a prune, and keeps the earlier points.
func (s *Service) CancelPrune(ctx context.Context) error {
	return s.changeStored(ctx, func(b *coord.Bucket) error {
		if b.Prune != nil && b.Prune.Final {
			return refuse("it is too late to cancel the prune: the earlier restore points are being deleted")
		}
		b.Prune, b.PruneCancelled = nil, b.PruneCancelled || b.Prune != nil
		return nil
	})
}

// Release lets kept points expire like any other.
func (s *Service) Release(ctx context.Context, q klammapi.BucketRelease) error {
	return s.changeStored(ctx, func(b *coord.Bucket) error {
		for i, kept := range b.Kept {
			b.Kept[i].Released = kept.Released || slices.ContainsFunc(q.Points, archive.Key(kept.Point).Time().Equal)
		}
		return nil
	})
}

// changeStored changes what the metadata store says about the backup, and starts a round, which acts on that.
func (s *Service) changeStored(ctx context.Context, change func(*coord.Bucket) error) error {
	if err := coord.UpdateBucket(ctx, s.store, change); err != nil {
		return err
	}
	defer s.wake.Set()
	return s.Refresh(ctx)
}

func describeKept(stored coord.Bucket, sees func(topic string) bool) (out []klammapi.BucketKept) {
	for _, noted := range stored.Kept {
		kept := klammapi.BucketKept{Point: archive.Key(noted.Point).Time(), Partitions: noted.Partitions}
		for _, l := range noted.Losses {
			if sees(l.Topic) {
				kept.Losses = append(kept.Losses, DescribeLoss(archive.Loss(l)))
			}
		}
		if !noted.Released {
			out = append(out, kept)
		}
	}
	return out
}

// DescribeLoss returns lost records in the form for clients.
func DescribeLoss(l archive.Loss) klammapi.BucketLoss {
	return klammapi.BucketLoss{Topic: l.Topic, TopicID: l.TopicID, Partition: l.Partition, From: l.From, To: l.To,
		Doubt: klammapi.LossDoubt(l.Doubt)}
}
