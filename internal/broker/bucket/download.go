package bucket

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/volume"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// logsAtOnce is the number of logs that a download fills at a time.
const logsAtOnce = 4

// download makes held directories from the copies of partitions. A log depends only on the point, so all replicas get
// the same one without asking each other.
type download struct {
	Local
	bucket      *archive.Bucket
	point       *archive.Point
	class       volume.Class
	skipDamaged bool
	*progress
}

// progress counts bytes.
type progress struct{ done, total atomic.Int64 }

// replicaCopy is a replica with its copy in the bucket.
type replicaCopy struct {
	tp  cluster.TopicPartition
	id  cluster.TopicID
	cfg *config.LogConfig
	archive.Partition
}

// closingEpoch is the leader epoch of the batches that a download adds to a copy. The lost cluster has not reached it.
func closingEpoch(p archive.Partition) cluster.LeaderEpoch {
	return coord.PutBack(cluster.LeaderAndISR{LeaderEpoch: p.Epoch}, coord.InLogs{}).LeaderEpoch
}

// missing returns the replicas that no earlier attempt has finished, and sets the progress.
func (d *download) missing(replicas []replicaCopy) (rest []replicaCopy) {
	type key struct {
		id        cluster.TopicID
		partition int32
	}
	held := map[key]bool{}
	for _, h := range d.Logs.Held() {
		held[key{h.TopicID, h.Partition}] = true
	}
	for _, r := range replicas {
		if !held[key{r.id, r.tp.Partition}] {
			rest = append(rest, r)
		}
	}
	total := sizeOf(replicas)
	d.total.Store(total)
	d.done.Store(total - sizeOf(rest))
	return rest
}

func sizeOf(replicas []replicaCopy) (sum int64) {
	for _, r := range replicas {
		sum += archive.Bytes(r.Extents)
	}
	return sum
}

// run downloads the result of missing.
func (d *download) run(ctx context.Context, replicas []replicaCopy) error {
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(logsAtOnce)
	for _, r := range replicas {
		g.Go(func() error {
			log, err := d.Logs.Stage(r.tp, r.id, r.cfg, r.Start, d.class)
			if err != nil {
				return err
			}
			if err = d.fill(groupCtx, log, r); err != nil {
				log.Discard(ctx)
			}
			return err
		})
	}
	return g.Wait()
}

func (d *download) read(ctx context.Context, tp cluster.TopicPartition, p archive.Partition, visit func([]byte) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	var skip func(error)
	if d.skipDamaged {
		skip = func(err error) {
			d.Log.Error("restoring a partition without some records, as --skip-damaged allows", "err", err)
		}
	}
	return p.Read(ctx, d.bucket, tp, skip, visit)
}

func (d *download) fill(ctx context.Context, log *commitlog.Staged, r replicaCopy) error {
	offsets := newOffsets("")
	err := d.read(ctx, r.tp, r.Partition, func(batches []byte) error {
		d.done.Add(int64(len(batches)))
		if r.tp.Topic == cluster.GroupOffsetsTopic {
			if err := offsets.replay(batches); err != nil {
				return err
			}
		}
		return log.Append(batches)
	})
	if err != nil {
		return err
	}
	if err := log.SkipTo(r.End); err != nil {
		return err
	}
	lowerings, err := offsets.lowerings(d.point)
	if err != nil {
		return err
	}
	for _, batch := range append(d.aborts(log.Producers()), lowerings...) {
		record.Assign(batch, log.End(), int32(closingEpoch(r.Partition)), -1)
		if err := log.Append(batch); err != nil {
			return err
		}
	}
	return log.Hold()
}

// aborts returns the markers that end open transactions. No coordinator would, because none knows them.
func (d *download) aborts(producers []commitlog.ProducerState) (batches [][]byte) {
	for _, p := range producers {
		if p.CurrentTxnStartOffset >= 0 {
			m := record.EndTxnMarker{ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Type: record.Abort,
				CoordinatorEpoch: max(p.CoordinatorEpoch, 0), TimestampMs: d.point.Key.Time().UnixMilli()}
			batches = append(batches, m.Batch())
		}
	}
	return batches
}
