package restore

import (
	"context"
	"errors"
	"log/slog"
	"sort"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/memory"
	"klamm/internal/base/objstore"
	"klamm/internal/base/volume"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/producer"
)

// saveEvery limits the work that a kill or a power cut can undo.
const saveEvery = 2 * time.Second

// partitionsAtOnce returns the number of partitions that a download reads at a time. Each holds at least one object,
// both as it is stored and as batches.
func partitionsAtOnce() int { return min(memory.Fit(2*commitlog.StagedAtOnce), commitlog.StagedAtOnce) }

// downloader makes held directories from the copies of partitions. A log depends only on the point, so all replicas get
// the same one without asking each other.
type downloader struct {
	log         *slog.Logger
	logs        *commitlog.Manager
	bucket      *archive.Bucket
	point       *archive.Point
	class       volume.Class // of the disk space that the logs may take
	skipDamaged bool
	// keepsAges is set if records get the age that they had at the point, so that a whole cluster needs no more space
	// than it did. Otherwise their retention begins again, because somebody has asked for just these records.
	keepsAges bool
	*progress
}

// patient returns a bucket whose requests wait as long as it takes, and tell p why.
func patient(b *archive.Bucket, p *progress) *archive.Bucket {
	return b.Via(objstore.Patient(newSlowStart(b.Store), p.noteWait))
}

// replicaCopy is a replica with its copy in the bucket.
type replicaCopy struct {
	tp  cluster.TopicPartition
	id  cluster.TopicID
	cfg *config.LogConfig
	archive.Partition
}

func (d *downloader) staging(r replicaCopy) commitlog.Staging {
	s := commitlog.Staging{TopicPartition: r.tp, ID: r.id, Config: r.cfg, Source: string(d.point.Key), Start: r.Start,
		Compacted: min(r.Compacted, r.End), Class: d.class}
	if d.keepsAges {
		since := max(time.Since(d.point.Key.Time()).Milliseconds(), 0)
		s.AppendTime = func(end int64) int64 { return copiedBy(r.Extents, end, d.point.Key.Time().UnixMilli()) + since }
	}
	return s
}

// copiedBy returns a time at which the records below an offset existed. An extent that was joined from several has the
// time of the first one, so only the next extent limits its records.
func copiedBy(extents []archive.Extent, end, pointMs int64) int64 {
	i := sort.Search(len(extents), func(i int) bool { return extents[i].To >= end })
	if i+1 >= len(extents) {
		return pointMs
	}
	return max(extents[i].CopiedMs, extents[i+1].CopiedMs)
}

// copyFrom returns the part of a copy from an offset on.
func copyFrom(p archive.Partition, offset int64) archive.Partition {
	p.Start = max(p.Start, offset)
	for len(p.Extents) > 0 && p.Extents[0].To <= p.Start {
		p.Extents = p.Extents[1:]
	}
	return p
}

// closingEpoch is the leader epoch of the batches that a download adds to a copy. The lost cluster has not reached it.
func closingEpoch(p archive.Partition) cluster.LeaderEpoch {
	return coord.PutBack(cluster.LeaderAndISR{LeaderEpoch: p.Epoch}, coord.InLogs{}).LeaderEpoch
}

// missing returns the replicas that no earlier attempt has finished, and sets the progress.
func (d *downloader) missing(replicas []replicaCopy) (rest []replicaCopy) {
	type key struct {
		id        cluster.TopicID
		partition int32
	}
	held := map[key]bool{}
	for _, h := range d.logs.Held() {
		held[key{h.TopicID, h.Partition}] = true
	}
	var total, left int64
	for _, r := range replicas {
		total += archive.Bytes(r.Extents)
		if !held[key{r.id, r.tp.Partition}] {
			rest = append(rest, r)
			left += archive.Bytes(copyFrom(r.Partition, d.logs.Unfinished(d.staging(r)).End).Extents)
		}
	}
	d.begin(total-left, total)
	return rest
}

// run downloads the result of missing, if that fits on the disks. After an error, the unfinished logs stay for the next
// run, or until commitlog.Manager.RemoveUnfinished.
func (d *downloader) run(ctx context.Context, replicas []replicaCopy) error {
	needs := make([]need, len(replicas))
	for i, r := range replicas {
		needs[i] = needOf(r.Partition).after(d.logs.Unfinished(d.staging(r)))
	}
	plan, err := awaitLayout(ctx, d.logs, d.class, needs)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(min(plan.atOnce, partitionsAtOnce()))
	for _, i := range plan.order {
		g.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			log, err := d.logs.Stage(ctx, d.staging(replicas[i]), plan.dirs[i])
			if err != nil {
				return err
			}
			if err = d.complete(ctx, log, replicas[i]); err != nil {
				log.Suspend(ctx)
			}
			return err
		})
	}
	return g.Wait()
}

// target is what gets the batches of a copy.
type target interface {
	// AbortsIn returns abort markers for the transactions that may have ended among lost batches.
	AbortsIn(lost cluster.OffsetRange, epoch cluster.LeaderEpoch) []byte
}

// read passes the batches of a copy to visit, which gives them to log. A skipped object may have had abort markers, so
// visit gets some in its place.
func (d *downloader) read(ctx context.Context, tp cluster.TopicPartition, p archive.Partition, log target,
	visit func([]byte) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if !d.skipDamaged {
		return p.Read(ctx, d.bucket, tp, nil, visit)
	}
	return p.Read(ctx, d.bucket, tp, func(e archive.Extent, err error) error {
		d.log.Error("restoring a partition without some records, as --skip-damaged allows", "err", err)
		if e.NoMarkers {
			return nil
		}
		return visit(log.AbortsIn(cluster.OffsetRange{From: e.From, To: min(e.To, p.End)}, e.Epoch))
	}, visit)
}

// complete writes the rest of a log, and makes it a held directory. Each step finds nothing to do if an earlier attempt
// has done it.
func (d *downloader) complete(ctx context.Context, log *commitlog.Staged, r replicaCopy) error {
	if err := d.appendCopy(ctx, log, r); err != nil {
		return err
	}
	if err := appendClosing(ctx, log, r, d.aborts(log.Producers())); err != nil {
		return err
	}
	if err := log.Compact(ctx); err != nil {
		return err
	}
	if r.tp.Topic == cluster.GroupOffsetsTopic {
		if err := d.lowerOffsets(ctx, log, r); err != nil {
			return err
		}
	}
	return log.Hold()
}

func (d *downloader) appendCopy(ctx context.Context, log *commitlog.Staged, r replicaCopy) error {
	rest, saved := copyFrom(r.Partition, log.End()), time.Now()
	left := archive.Bytes(rest.Extents)
	var writeErr error
	err := d.read(ctx, r.tp, rest, log, func(batches []byte) error {
		writeErr = log.Append(ctx, batches)
		if writeErr == nil && time.Since(saved) >= saveEvery {
			writeErr = log.Save()
			saved = time.Now()
		}
		left -= int64(len(batches))
		d.add(int64(len(batches)))
		return writeErr
	})
	switch {
	case writeErr != nil:
		return writeErr
	case err != nil:
		return errors.Join(err, log.Save())
	}
	d.add(left) // deleted or damaged
	return log.SkipTo(r.End)
}

func appendClosing(ctx context.Context, log *commitlog.Staged, r replicaCopy, batches [][]byte) error {
	for _, batch := range batches {
		record.Assign(batch, log.End(), int32(closingEpoch(r.Partition)), -1)
		if err := log.Append(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

func (d *downloader) lowerOffsets(ctx context.Context, log *commitlog.Staged, r replicaCopy) error {
	offsets := newOffsets("")
	if err := log.Scan(offsets.replay); err != nil {
		return err
	}
	lowerings, err := offsets.lowerings(d.point)
	if err != nil {
		return err
	}
	return appendClosing(ctx, log, r, lowerings)
}

// aborts returns the markers that end open transactions. No coordinator would, because none knows them.
func (d *downloader) aborts(producers []producer.State) (batches [][]byte) {
	for _, p := range producers {
		if p.CurrentTxnStartOffset >= 0 {
			m := record.EndTxnMarker{ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Type: record.Abort,
				CoordinatorEpoch: max(p.CoordinatorEpoch, 0), TimestampMs: d.point.Key.Time().UnixMilli()}
			batches = append(batches, m.Batch())
		}
	}
	return batches
}
