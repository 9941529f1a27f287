package bucket

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/volume"
	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// A fill appends the records of the backup to the replicas of partitions without a leader. Each running replica gets
// them, so the unclean election that follows keeps them, whichever it chooses. The rules for logs that have lost their
// ends then repair groups and transactions.

// filler has the state of this broker's last fill. The logs have its progress, so a restart loses nothing.
type filler struct {
	requests chan klammapi.BucketFill // has room for one

	mu        sync.Mutex
	isRunning bool
	progress  *progress
	err       error
	finished  map[*commitlog.Log]int64 // with the end offset of the copy
}

// offlineReplica is a replica without a leader, with its copy in the newest point.
type offlineReplica struct {
	*replica.Leaderless
	saved replicaCopy
}

// lacksRecords reports whether the copy is more complete than the log.
func (r offlineReplica) lacksRecords() bool {
	log, extents := r.Log.Report(), r.saved.Extents
	if len(extents) == 0 { // as with bucket.copy=false, where the replica's records are better than a later offset
		return log.Epoch == cluster.NoLeaderEpoch && log.End < r.saved.End
	}
	copied := cluster.ReplicaLog{Epoch: extents[len(extents)-1].Epoch, End: r.saved.End}
	return !log.Has(copied) || r.Log.HasLostSegments() && copied.Has(log)
}

// missing returns the part of the copy to download. restarts is set if that replaces the records of the log: the copy
// may lack their tombstones.
func (r offlineReplica) missing() (_ archive.Partition, restarts bool) {
	all := copyFrom(r.saved.Partition, r.Log.LogStartOffset())
	rest := all
	for _, e := range slices.Backward(all.Extents) {
		if r.Log.EpochAt(e.To-1) == e.Epoch {
			rest = copyFrom(all, e.To)
			break
		}
	}
	if r.Log.Size() > 0 && slices.ContainsFunc(rest.Extents, func(e archive.Extent) bool { return e.Gaps }) {
		return all, true
	}
	return rest, false
}

// offlineReplicas returns those of a topic, or of all if it is empty, without their copies. The error names a partition
// whose state is changing. After a restart, the metadata has a leader until that has refused to lead with a lost log.
func (s *Service) offlineReplicas(topic string) (all []offlineReplica, changing error) {
	for t := range s.Topics.Image().Topics() {
		for _, partition := range t.Partitions {
			isOffline := partition.Leader == cluster.NoBroker && slices.Contains(partition.Replicas, s.Broker)
			if !isOffline && partition.Leader != s.Broker || topic != "" && t.Name != topic {
				continue
			}
			tp := cluster.TopicPartition{Topic: t.Name, Partition: partition.Index}
			switch local, isKnown := s.Replicas.Leaderless(tp); {
			case isOffline && !isKnown, !isOffline && local != nil:
				changing = fmt.Errorf("the leader of %s is changing; try again", tp)
			case local != nil && local.Log.TopicID() == t.ID:
				all = append(all, offlineReplica{local, replicaCopy{tp: tp, id: t.ID, cfg: local.Log.Config()}})
			}
		}
	}
	return all, changing
}

func addCopies(replicas []offlineReplica, p *archive.Point) {
	for i, r := range replicas {
		replicas[i].saved.Partition, _ = p.Partition(r.saved.tp, r.saved.id)
	}
}

// isDone reports whether a replica needs nothing from the backup. After a restart, the last steps are repeated.
func (f *filler) isDone(r offlineReplica) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !r.Log.IsFilled() || r.Log.LogEndOffset() != r.saved.End {
		return !r.lacksRecords()
	}
	return f.finished[r.Log] == r.saved.End
}

// PlanFill compares this broker's replicas of partitions without a leader with the backup.
func (s *Service) PlanFill(ctx context.Context, q klammapi.BucketFill, sees func(string) bool) ([]klammapi.OfflineReplica, error) {
	if err := s.checkVersion("a fill"); err != nil {
		return nil, err
	}
	replicas, err := s.offlineReplicas(q.Topic)
	if err != nil || len(replicas) == 0 {
		return nil, err
	}
	head, err := s.head(ctx)
	if err != nil {
		return nil, err
	}
	addCopies(replicas, head)
	var out []klammapi.OfflineReplica
	for _, r := range replicas {
		tp, asOfMs := r.saved.tp, r.saved.AsOfMs
		described := klammapi.OfflineReplica{Topic: tp.Topic, Partition: tp.Partition, LogEnd: r.Log.LogEndOffset(),
			CopyStart: r.saved.Start, CopyEnd: r.saved.End, Done: s.filler.isDone(r)}
		if !r.saved.Behind {
			asOfMs = head.CutMs()
		}
		if asOfMs > 0 {
			described.AsOf = time.UnixMilli(asOfMs)
		}
		if !described.Done {
			missing, _ := r.missing()
			described.Bytes = klammapi.Bytes(archive.Bytes(missing.Extents))
		}
		if sees(tp.Topic) {
			out = append(out, described)
		}
	}
	return out, nil
}

// Fill begins a fill, unless one is running.
func (s *Service) Fill(q klammapi.BucketFill) error {
	if err := s.checkVersion("a fill"); err != nil {
		return err
	}
	f := &s.filler
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.isRunning {
		f.isRunning, f.progress, f.err = true, &progress{}, nil
		f.requests <- q
	}
	return nil
}

// Filling describes the running fill, or the last one if that has failed. Otherwise it returns nil.
func (s *Service) Filling() *klammapi.BucketDownload {
	f := &s.filler
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.err != nil:
		return &klammapi.BucketDownload{Problem: f.err.Error(), Stopped: true}
	case f.isRunning:
		return new(f.progress.describe())
	}
	return nil
}

func (s *Service) runFills(ctx context.Context) {
	for f := &s.filler; ; {
		select {
		case <-ctx.Done():
			return
		case q := <-f.requests:
			err := s.fill(ctx, q)
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				s.Log.Error("cannot fill replicas from the bucket", "err", err)
			}
			f.mu.Lock()
			f.isRunning, f.err = false, err
			f.mu.Unlock()
		}
	}
}

func (s *Service) fill(ctx context.Context, q klammapi.BucketFill) error {
	if err := s.Refresh(ctx); err != nil {
		return err
	}
	d, err := s.newDownload(ctx, s.bucket, archive.Key(s.known().Point), volume.Produce, s.filler.progress)
	if err != nil {
		return err
	}
	d.skipDamaged = q.SkipDamaged
	replicas, _ := s.offlineReplicas(q.Topic) // the command compares again before it elects
	addCopies(replicas, d.point)
	replicas = slices.DeleteFunc(replicas, s.filler.isDone)
	if err := d.checkFill(ctx, replicas); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(commitlog.StagedAtOnce)
	for _, r := range replicas {
		g.Go(func() error {
			switch err := d.fillReplica(ctx, r); {
			case errors.Is(err, replica.ErrHasLeader):
				return nil
			case err != nil:
				return err
			}
			s.Log.Info("filled a replica from the bucket", "partition", r.saved.tp.String(), "offset", r.saved.End)
			s.filler.noteFinished(r)
			return nil
		})
	}
	return g.Wait()
}

func (f *filler) noteFinished(r offlineReplica) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.finished[r.Log] = r.saved.End
}

// checkFill compares the objects and the free space before any log is changed, and sets the progress.
func (d *download) checkFill(ctx context.Context, replicas []offlineReplica) error {
	var extents []placedExtent
	needs, total := map[*volume.Volume]int64{}, int64(0)
	for _, r := range replicas {
		missing, _ := r.missing()
		needs[r.Log.Volume()] += needOf(missing).Bytes
		extents = appendExtents(extents, r.saved.tp, missing)
		total += archive.Bytes(missing.Extents)
	}
	for v, bytes := range needs {
		if room := max(v.Refresh().Room[d.class], 0); bytes > room {
			return fmt.Errorf("%w: they need %s in the log dir %s, which has room for %s. Add space, or fill single topics",
				commitlog.ErrNoRoom, klammapi.Bytes(bytes), v.Name(), klammapi.Bytes(room))
		}
	}
	d.begin(0, total)
	_, err := checkExtents(ctx, d.bucket, extents, d.skipDamaged, "Put the objects back")
	return err
}

func (d *download) fillReplica(ctx context.Context, r offlineReplica) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	missing, restarts := r.missing()
	staging := d.staging(r.saved)
	staging.Start = min(max(staging.Start, r.Log.LogStartOffset()), r.saved.End)
	log, err := r.Log.Fill(staging, restarts, r.Guard)
	if err != nil {
		return err
	}
	err = d.read(ctx, r.saved.tp, missing, func(batches []byte) error {
		defer d.add(int64(len(batches)))
		return log.Append(ctx, batches)
	})
	if err != nil {
		return err
	}
	return log.Finish(ctx, r.saved.End)
}
