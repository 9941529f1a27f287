package bucket

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"klamm/internal/base/background"
	"klamm/internal/base/objstore"
	"klamm/internal/base/objurl"
	"klamm/internal/base/volume"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// uploader has the state of a leader's uploads.
type uploader struct {
	probed  atomic.Value // the last round.CopyRequest.Probe that was found
	buffers sync.Pool    // of *uploadBuffers
}

type uploadBuffers struct{ object, batches []byte }

func (s *Service) upload(ctx context.Context, req round.CopyRequest) (copied []round.Copied, _ error) {
	ctx, cancel := context.WithTimeout(ctx, req.Timeout)
	defer cancel()
	if err := s.checkSpace(); err != nil {
		return nil, err
	}
	if err := s.probe(ctx, req.Probe); err != nil {
		return nil, err
	}
	buf, _ := s.uploader.buffers.Get().(*uploadBuffers)
	if buf == nil {
		buf = new(uploadBuffers)
	}
	builder, err := s.objects.NewObject(req.Object, req.Format, buf.object)
	if err != nil {
		return nil, err
	}
	builder.Uncompressed = !s.cfg.Compresses
	limit := min(req.MaxBytes, archive.UploadBytes())
	o := &object{Builder: builder, limit: limit, batches: buf.batches}
	for _, r := range req.Ranges {
		c, err := s.addRange(o, r)
		if err != nil {
			o.DropExtent()
			c = round.Copied{Failed: err.Error()}
		}
		if err != nil || c.To > r.From {
			copied = append(copied, c)
		}
		if o.isFull {
			break
		}
	}
	buf.object, buf.batches = o.Seal(), o.batches
	if err := s.objects.Put(objstore.WithLimit(ctx, &s.uploadLimit), string(req.Object), buf.object); err != nil {
		return nil, err
	}
	for _, v := range s.sharedVolumes() {
		v.NoteCopy(int64(len(buf.object)))
	}
	s.uploader.buffers.Put(buf)
	return copied, nil
}

func (s *Service) probe(ctx context.Context, key archive.Key) error {
	if s.uploader.probed.Load() == key {
		return nil
	}
	switch err := archive.Exists(ctx, s.objects, key); {
	case errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrEmptyDir):
		return fmt.Errorf("its %s lacks the controller's restore point; all brokers need the same bucket.url, and a "+
			"directory must be on a file system that they share", s.url)
	case err != nil && !archive.IsLost(err):
		return err
	}
	s.uploader.probed.Store(key)
	return nil
}

// sharedVolumes returns the volumes of logs from which the backup takes its space.
func (s *Service) sharedVolumes() []*volume.Volume {
	l, err := objurl.Parse(s.url)
	if err != nil || l.Dir == "" {
		return nil
	}
	return slices.DeleteFunc(s.o.Logs.Volumes(), func(v *volume.Volume) bool { return !v.SharesSpaceWith(l.Dir) })
}

// checkSpace keeps a directory from taking the space that the logs need.
func (s *Service) checkSpace() error {
	for _, v := range s.sharedVolumes() {
		if v.Status().Room[volume.Copy] < round.UploadsPerBroker*archive.ObjectBytes {
			return fmt.Errorf("the backup's directory is on the disk of the log dir %s, which is nearly full; move the "+
				"backup to another disk", v.Name())
		}
	}
	return nil
}

var errLeadership = errors.New("its leadership has changed")

func (s *Service) addRange(o *object, r round.Range) (round.Copied, error) {
	log, epoch := s.o.SettledLog(r.TopicPartition)
	if log == nil || epoch != r.Epoch || log.TopicID().String() != r.TopicID {
		return round.Copied{}, errLeadership
	}
	c, err := o.add(log, r)
	if now, epoch := s.o.SettledLog(r.TopicPartition); now != log || epoch != r.Epoch {
		return c, errLeadership // as a follower it may have truncated the log
	}
	if damage, ok := errors.AsType[damagedBatch](err); ok {
		s.reportDamage(log, damage)
	}
	if err == nil {
		o.EndExtent()
	}
	return c, err
}

type damagedBatch struct {
	offset int64
	cause  error
}

func (d damagedBatch) Error() string {
	return fmt.Sprintf("the batch at offset %d is damaged on the disk: %v", d.offset, d.cause)
}

var readTask = background.Task{Name: "check of records before their upload",
	Effect: "Consumers cannot read that batch from this replica. If the backup has it already, it keeps the sound copy."}

// reportDamage is needed because the point may be whole all the same.
func (s *Service) reportDamage(log *commitlog.Log, damage damagedBatch) {
	tp := log.TopicPartition()
	s.o.Logs.Failures().NoteFinal(readTask.Of(tp.String(), tp.Topic), damage, func() bool {
		now, _ := s.o.Logs.Get(tp)
		return now != log || log.LogStartOffset() > damage.offset
	})
}

// object is an object that is being filled with batches.
type object struct {
	*archive.Builder
	limit   int    // of its batches
	batches []byte // the last read
	isFull  bool
}

// add appends the batches of a range, as far as they fit. It checks each, so that damage on a disk does not replace a
// sound copy.
func (o *object) add(log *commitlog.Log, r round.Range) (round.Copied, error) {
	from, gaps := min(max(r.From, log.Floor()), r.To), false
	next, markers := from, false
	for next < r.To && !o.isFull {
		batches, err := o.read(log, next)
		if err != nil {
			return round.Copied{}, err
		}
		if len(batches) == 0 && !o.isFull {
			next, gaps = r.To, true
		}
		whole := batches[:0]
		for first := next; len(batches) > 0 && next < r.To; {
			b, rest, err := record.NextBatch(batches)
			if errors.Is(err, record.ErrShort) && next > first {
				break
			}
			if err == nil {
				err = b.Validate()
			}
			if err == nil && (b.NextOffset() <= next || b.NextOffset() > log.LogEndOffset()) {
				err = fmt.Errorf("it has the offset %d", b.BaseOffset)
			}
			if err != nil {
				return round.Copied{}, damagedBatch{next, err}
			}
			if b.NextOffset() > r.To {
				next, gaps = r.To, true
				break
			}
			if b.BaseOffset < next {
				o.Add(whole)
				gaps = o.addFrom(b, next) || gaps
				whole, batches, next = rest[:0], rest, b.NextOffset()
				continue
			}
			markers = markers || b.IsControl()
			gaps = gaps || b.BaseOffset > next || b.NumRecords != b.LastOffsetDelta+1
			whole, batches, next = whole[:len(whole)+b.Size()], rest, b.NextOffset()
		}
		o.Add(whole)
	}
	c := round.Copied{Extent: o.Extent(from, next)}
	c.Gaps, c.NoMarkers, c.CompactedBelow = gaps, !markers, log.CompactedBelow()
	if gaps {
		c.Tombstones = tombstonesFrom(log, from, r.Epoch)
	}
	return c, nil
}

// tombstonesFrom must be called after the batches were read. Only those of the leader's own epoch are certainly not
// from another replica, which may have compacted them.
func tombstonesFrom(log *commitlog.Log, offset int64, epoch cluster.LeaderEpoch) round.Tombstones {
	removedBelow, knownFrom := log.RemovedTombstones()
	_, epochStart := log.OffsetForLeaderEpoch(epoch - 1)
	switch {
	case removedBelow > offset:
		return round.SomeRemoved
	case offset >= max(knownFrom, epochStart):
		return round.AllKept
	}
	return ""
}

// addFrom appends a batch without its deleted records below an offset. It reports whether others are missing.
func (o *object) addFrom(b record.Batch, offset int64) (gaps bool) {
	raw, err := b.Trim(offset)
	if err != nil {
		raw = b.Raw // it is too large to decompress, and the backup needs its other records
	}
	h, _ := record.ParseHeader(raw) // both are whole batches
	o.Add(raw)
	return int64(h.NumRecords) < b.NextOffset()-offset
}

// readBytes is small enough to check and compress batches while they are in the processor's cache.
const readBytes = 512 << 10

// read returns the next batches, unless the object is full. The last one may be cut off.
func (o *object) read(log *commitlog.Log, offset int64) ([]byte, error) {
	r, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: readBytes, Isolation: commitlog.HighWatermark,
		MinOneMessage: true, Hidden: true})
	if err != nil {
		return nil, err
	}
	defer r.Records.Release()
	size := r.Records.Len()
	if !o.Fits(size, o.limit) {
		o.isFull = true
		return nil, nil
	}
	o.batches = slices.Grow(o.batches[:0], size)[:size]
	_, err = r.Records.ReadInto(o.batches)
	return o.batches, err
}
