package bucket

import (
	"cmp"
	"context"
	"time"

	"klamm/internal/base/objurl"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// PlanAdoption names the records that only the bucket has.
func (s *Service) PlanAdoption(ctx context.Context, sees func(topic string) bool) (plan klammapi.BucketAdoption, _ error) {
	if s.cfg.URL == "" {
		return plan, nil
	}
	if err := cmp.Or(s.Refresh(ctx), s.checkNewPrefix()); err != nil {
		return plan, err
	}
	a, err := s.writer.PlanAdoption(ctx)
	if err != nil {
		return plan, err
	}
	plan.Drops = a.Drops
	for _, k := range a.Lost {
		kept := klammapi.BucketKept{Point: k.Point.Time(), Partitions: len(k.Losses)}
		for _, l := range k.Losses {
			if sees(l.Topic) {
				kept.Losses = append(kept.Losses, DescribeLoss(l))
			}
		}
		plan.OnlyInBucket = append(plan.OnlyInBucket, kept)
	}
	return plan, nil
}

// hasBatch answers a round.BatchQuery.
func (s *Service) hasBatch(_ context.Context, q round.BatchQuery) (bool, error) {
	log, epoch := s.o.SettledLog(q.TopicPartition)
	if log == nil || epoch != q.Epoch || log.TopicID().String() != q.TopicID {
		return false, errLeadership
	}
	if q.Offset >= log.HighWatermark() {
		return false, nil
	}
	r, err := log.Read(q.Offset, commitlog.ReadOptions{MaxBytes: 1, Isolation: commitlog.HighWatermark,
		MinOneMessage: true, Hidden: true})
	if err != nil {
		return false, err
	}
	defer r.Records.Release()
	batch := make([]byte, r.Records.Len())
	if _, err := r.Records.ReadInto(batch); err != nil {
		return false, err
	}
	h, err := record.ParseHeader(batch)
	return err == nil && h.LastOffset() == q.Offset && h.CRC == q.CRC, err
}

// Adopt makes the cluster the writer of its bucket, and ends the pause of retention.
func (s *Service) Adopt(ctx context.Context) error {
	if err := s.Refresh(ctx); err != nil {
		return err
	}
	if s.Stored().Rebuild != nil {
		if err := cmp.Or(s.checkNewPrefix(), s.checkRebuilt()); err != nil {
			return err
		}
	}
	var err error
	if s.cfg.URL == "" {
		err = coord.UpdateBucket(ctx, s.store, func(b *coord.Bucket) error { b.Rebuild = nil; return nil })
	} else if err = s.chooseFormat(ctx); err == nil {
		err = s.writer.Adopt(ctx, s.checkAbandoned)
	}
	if err != nil {
		return err
	}
	s.noteRound(nil)
	s.wake.Set()
	return s.Refresh(ctx)
}

// checkRebuilt refuses while a partition depends on a broker that has yet to download it, because brokers download
// nothing after the adoption.
func (s *Service) checkRebuilt() error {
	image := s.o.Topics.Image()
	for t := range image.Topics() {
		for _, p := range t.Partitions {
			if p.Leader == cluster.NoBroker {
				return refuse("partition %s-%d has no leader; start its brokers %v, and wait for their downloads", t.Name,
					p.Index, p.Replicas)
			}
		}
	}
	return nil
}

// checkNewPrefix keeps a cluster that was restored from old versions from continuing the objects that replaced them.
func (s *Service) checkNewPrefix() error {
	from, _ := objurl.Parse(s.Stored().URL) // both are valid or empty
	to, _ := objurl.Parse(s.cfg.URL)
	if s.Stored().Rebuild != nil && !from.VersionsAt.IsZero() && from.Bucket == to.Bucket && from.Prefix == to.Prefix {
		return refuse("the cluster was restored from old versions, so the present objects at bucket.url may be damaged " +
			"or forged; give bucket.url a new prefix on all brokers, and restart them")
	}
	return nil
}

// checkAbandoned keeps a rehearsal from taking the bucket of a cluster that runs.
func (s *Service) checkAbandoned(other archive.Key) error {
	silence := max(3*s.cfg.Interval, 3*time.Second)
	if age := time.Since(other.Time()); other != "" && age < silence {
		return refuse("another cluster wrote a restore point %s ago, and would lose its backup. A rehearsal needs no "+
			"adoption. Otherwise stop that cluster, and try again after %s", klammapi.Duration(age), klammapi.Duration(silence))
	}
	return nil
}
