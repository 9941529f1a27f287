package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/volume"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/recovery/bucket"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// A fill appends the records of the backup to the replicas of partitions without a leader. Each running replica gets
// them, so the unclean election that follows keeps them, whichever it chooses. The rules for logs that have lost their
// ends then repair groups and transactions.

// FillerOptions configures a Filler. All fields are required.
type FillerOptions struct {
	Log      *slog.Logger
	Broker   cluster.BrokerID
	Logs     *commitlog.Manager
	Topics   *metadata.Cache
	Replicas *replica.Manager
	Backup   *bucket.Access
}

// Filler runs the fills of one broker, one at a time. The logs have their progress, so a restart loses nothing. It is
// safe for concurrent use.
type Filler struct {
	o        FillerOptions
	requests chan klammapi.BucketFill // has room for one

	mu        sync.Mutex // guards the fields below
	isRunning bool
	progress  *progress                    // of the last fill
	err       error                        // likewise
	finished  map[*commitlog.Log]fillState // the logs that were filled since the start, as they were then
}

// NewFiller returns a Filler. The caller must run it.
func NewFiller(o FillerOptions) *Filler {
	return &Filler{o: o, requests: make(chan klammapi.BucketFill, 1), finished: map[*commitlog.Log]fillState{}}
}

// offlineReplicas returns those of a topic, or of all if it is empty, without their copies. The error names a partition
// whose state is changing. After a restart, the metadata has a leader until that has refused to lead with a lost log.
func (f *Filler) offlineReplicas(topic string) (all []offlineReplica, changing error) {
	if !f.o.Topics.Image().HasBroker(f.o.Broker) {
		return nil, errors.New("the broker does not know its replicas yet; try again")
	}
	for t := range f.o.Topics.Image().Topics() {
		for _, partition := range t.Partitions {
			isOffline := partition.Leader == cluster.NoBroker && slices.Contains(partition.Replicas, f.o.Broker)
			if !isOffline && partition.Leader != f.o.Broker || topic != "" && t.Name != topic {
				continue
			}
			tp := cluster.TopicPartition{Topic: t.Name, Partition: partition.Index}
			switch local, isKnown := f.o.Replicas.Leaderless(tp); {
			case isOffline && !isKnown, !isOffline && local != nil:
				changing = fmt.Errorf("the leader of %s is changing; try again", tp)
			case local != nil && local.Log.TopicID() == t.ID:
				saved := replicaCopy{tp: tp, id: t.ID, cfg: local.Log.Config()}
				all = append(all, offlineReplica{log: local.Log, guard: local.Guard, saved: saved})
			}
		}
	}
	return all, changing
}

// addCopies compares replicas with the newest point that can be read, and returns that. The controller's broker does
// not take it from memory, so that all replicas get the same.
func (f *Filler) addCopies(ctx context.Context, b *archive.Bucket, replicas []offlineReplica) (*archive.Point, error) {
	if err := f.o.Backup.Refresh(ctx); err != nil {
		return nil, err
	}
	key := archive.Key(f.o.Backup.Stored().Point)
	if key == "" {
		return nil, bucket.ErrNoPoint
	}
	p, err := round.LoadCopies(ctx, b, key)
	if err != nil {
		return nil, err
	}
	if p.IsSubstitute() && len(p.Topics) == 0 {
		p.Unread = key // the whole bucket may be missing
	}
	names := p.TopicNames()
	for i, r := range replicas {
		tp := cluster.TopicPartition{Topic: cmp.Or(names[r.saved.id], r.saved.tp.Topic), Partition: r.saved.tp.Partition}
		if err := replicas[i].compare(p.Copy(tp, r.saved.id)); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// isDone reports whether a replica needs nothing from the backup. After a restart, the last steps are repeated.
func (f *Filler) isDone(r offlineReplica) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.finished[r.log] == r.state() {
		return true
	}
	return !r.lacksRecords && !(r.log.IsFilled() && r.log.LogEndOffset() == r.copied.End)
}

// Plan compares this broker's replicas of partitions without a leader with the backup.
func (f *Filler) Plan(ctx context.Context, q klammapi.BucketFill, sees func(string) bool) ([]klammapi.OfflineReplica, error) {
	replicas, err := f.offlineReplicas(q.Topic)
	if err != nil || len(replicas) == 0 {
		return nil, err
	}
	if _, err := f.addCopies(ctx, f.o.Backup.Objects(), replicas); err != nil {
		return nil, err
	}
	var out []klammapi.OfflineReplica
	for _, r := range replicas {
		tp, asOfMs := r.saved.tp, r.saved.AsOfMs
		described := klammapi.OfflineReplica{Topic: tp.Topic, Partition: tp.Partition, LogEnd: r.log.LogEndOffset(),
			CopyStart: r.copied.Start, CopyEnd: r.copied.End, Done: f.isDone(r), Unread: r.copied.Unread.Time()}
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

// Begin starts a fill, unless one is running.
func (f *Filler) Begin(q klammapi.BucketFill) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.isRunning {
		f.isRunning, f.progress, f.err = true, &progress{}, nil
		f.requests <- q
	}
	return nil
}

// Describe describes the running fill, or the last one if that has failed. Otherwise it returns nil.
func (f *Filler) Describe() *klammapi.BucketDownload {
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

// Run carries out the fills until ctx ends.
func (f *Filler) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case q := <-f.requests:
			err := f.fill(ctx, q)
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				f.o.Log.Error("cannot fill replicas from the backup", "err", err)
			}
			f.mu.Lock()
			f.isRunning, f.err = false, err
			f.mu.Unlock()
		}
	}
}

func (f *Filler) fill(ctx context.Context, q klammapi.BucketFill) (err error) {
	d := &downloader{log: f.o.Log, logs: f.o.Logs, bucket: patient(f.o.Backup.Objects(), f.progress),
		class: volume.Produce, skipDamaged: q.SkipDamaged, progress: f.progress}
	replicas, _ := f.offlineReplicas(q.Topic) // the command compares again before it elects
	if d.point, err = f.addCopies(ctx, d.bucket, replicas); err != nil {
		return err
	}
	replicas = slices.DeleteFunc(replicas, f.isDone)
	if err := d.checkFill(ctx, replicas); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(partitionsAtOnce())
	for _, r := range replicas {
		g.Go(func() error {
			switch err := d.fillReplica(ctx, r); {
			case errors.Is(err, replica.ErrHasLeader):
				return nil
			case err != nil:
				return err
			}
			f.o.Log.Info("filled a replica from the backup", "partition", r.saved.tp.String(), "offset", r.saved.End)
			f.noteFinished(r)
			return nil
		})
	}
	return g.Wait()
}

func (f *Filler) noteFinished(r offlineReplica) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.finished[r.log] = r.state()
}

// checkFill compares the objects and the free space before any log is changed, and sets the progress.
func (d *downloader) checkFill(ctx context.Context, replicas []offlineReplica) error {
	var extents []placedExtent
	needs, total := map[*volume.Volume]int64{}, int64(0)
	for _, r := range replicas {
		missing, _ := r.missing()
		needs[r.log.Volume()] += max(needOf(missing).Bytes-commitlog.BytesAfterLoss(r.log), 0)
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

func (d *downloader) fillReplica(ctx context.Context, r offlineReplica) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := d.readReplacement(ctx, &r); err != nil || !r.lacksRecords && r.rest != nil {
		return err
	}
	missing, restarts := r.missing()
	staging := d.staging(r.saved)
	staging.Start = min(max(staging.Start, commitlog.DeletedBelow(r.log)), r.saved.End)
	how := commitlog.Continue
	switch {
	case restarts && r.log.IsFilled() && !d.skipDamaged:
		how = commitlog.DiscardAll
	case restarts:
		how = commitlog.SetAsideAll
	}
	log, err := commitlog.Fill(r.log, staging, how, r.rest, r.guard)
	if err != nil {
		return err
	}
	err = d.read(ctx, r.saved.tp, missing, r.log, func(batches []byte) error {
		defer d.add(int64(len(batches)))
		return log.Append(ctx, batches)
	})
	if err != nil {
		return err
	}
	return log.Finish(ctx, r.saved.End)
}

// readReplacement reads the part of a copy that is to replace the records after a hole, before the log gives them up.
// With skipDamaged, the log keeps its own from the first damaged object on.
func (d *downloader) readReplacement(ctx context.Context, r *offlineReplica) error {
	if r.rest == nil || r.rest.IsSaved() {
		return nil
	}
	missing, _ := r.missing()
	sound := missing.Start
	err := missing.Read(ctx, d.bucket, r.saved.tp, nil, func(batches []byte) error {
		return archive.EachBatch(batches, func(b record.Batch) error { sound = b.NextOffset(); return nil })
	})
	if archive.IsLost(err) && d.skipDamaged {
		r.closeHolesBelow(sound)
		return nil
	}
	return err
}
