package commitlog

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/producer"
	"klamm/internal/storage/segment"
)

// StagedAtOnce is the number of Staged logs that a caller may fill at a time. They share the memory of one compaction.
const StagedAtOnce = 4

// Staging describes a log that is filled from a backup.
type Staging struct {
	cluster.TopicPartition
	ID     cluster.TopicID
	Config *config.LogConfig
	// Source names the origin of the records. Only a log with the same one is continued.
	Source string
	Start  int64 // the log start offset
	// Compacted is the offset below which the log is compacted, whatever its settings are.
	Compacted int64
	Class     volume.Class // of its writes
	// AppendTime, if set, returns the time from which the retention of the records below an offset counts.
	AppendTime func(end int64) int64
}

func (s Staging) sourceHash() int64 {
	sum := sha256.Sum256([]byte(s.Source))
	return int64(binary.BigEndian.Uint64(sum[:]) >> 1)
}

func (s Staging) dirName(saved OffsetMetadata) string {
	return logfile.StagedDir{TopicPartition: s.TopicPartition, ID: s.ID, Source: s.sourceHash(), End: saved.Offset,
		Segment: saved.SegmentBase, Position: saved.Position}.Name()
}

// Staged is a log that is filled from a backup, and that nothing else knows. Hold makes it a held directory, which
// GetOrCreate takes like that of a restored topic. Otherwise its use ends with Suspend or Discard. Only one goroutine
// may use it.
type Staged struct {
	l     *Log
	o     Staging
	dirty int64 // the bytes below Compacted since the last compaction
}

// Space is the room for Staged logs on a volume.
type Space struct {
	Dirs []string // the log dirs on it
	Room int64
}

// stagingRoom gives copies only the room that they can have without pushing anything out of the trash.
func stagingRoom(v *volume.Volume, class volume.Class) int64 {
	status := v.Refresh()
	if class == volume.Copy {
		return volume.TrashRoom(status.Facts, v.Settings())
	}
	return status.Room[class]
}

// StagingSpace returns the volumes with log dirs that take new logs.
func (m *Manager) StagingSpace(class volume.Class) (all []Space) {
	isOpen := func(d *logDir) bool { return d.online() && !m.IsCordoned(d.path) }
	if !slices.ContainsFunc(m.dirs, isOpen) {
		isOpen = (*logDir).online
	}
	for _, v := range m.Volumes() {
		v.SetContents(m.Contents(v))
		s := Space{Room: stagingRoom(v, class)}
		for _, d := range m.dirs {
			if d.volume == v && isOpen(d) {
				s.Dirs = append(s.Dirs, d.path)
			}
		}
		if len(s.Dirs) > 0 {
			all = append(all, s)
		}
	}
	return all
}

// Stage continues an unfinished log from its last Save, or else begins one in a log dir.
func (m *Manager) Stage(ctx context.Context, o Staging, dir string) (*Staged, error) {
	if s := m.resume(ctx, o); s != nil {
		return s, nil
	}
	for _, d := range m.dirs {
		if d.path == dir && d.online() {
			return m.newStaged(d, o.dirName(OffsetMetadata{}), o), nil
		}
	}
	return nil, fmt.Errorf("the log dir %s is offline", dir)
}

func (m *Manager) newStaged(d *logDir, name string, o Staging) *Staged {
	cfg := *o.Config
	if status := d.volume.Status(); o.Compacted > 0 && status.Total > 0 {
		// The copy of a segment must fit into the space that is left when appends are refused.
		spare := status.Room[volume.Upkeep] - status.Room[volume.Produce]
		cfg.SegmentBytes = int(min(int64(cfg.SegmentBytes), max(spare/4, stagedStep)))
	}
	l := newLog(m, d, o.TopicPartition, o.ID, &cfg)
	l.name.Store(&name)
	l.future.Store(true)
	l.staged = true
	return &Staged{l: l, o: o}
}

// ErrNoRoom is the error of a Staged log that does not fit on its disk.
var ErrNoRoom = errors.New("the disk has no space for the records")

func (s *Staged) noRoom() error { return fmt.Errorf("log dir %s: %w", s.l.dir.path, ErrNoRoom) }

// stagedStep is the size of a write. A volume lets the last one cross its limit.
const stagedStep = 1 << 20

// Append appends whole batches with their offsets and leader epochs. If space runs out, it compacts what it has.
func (s *Staged) Append(ctx context.Context, batches []byte) error {
	for len(batches) > 0 {
		first, rest, err := record.NextBatch(batches)
		if err != nil {
			return err
		}
		last := first
		for len(batches)-len(rest) < stagedStep {
			b, after, err := record.NextBatch(rest)
			if err != nil || s.isCompacted(b) != s.isCompacted(first) {
				break
			}
			last, rest = b, after
		}
		if err := s.write(ctx, first, last, batches[:len(batches)-len(rest)]); err != nil {
			return err
		}
		batches = rest
	}
	return nil
}

func (s *Staged) isCompacted(b record.Batch) bool { return b.NextOffset() <= s.o.Compacted }

func (s *Staged) write(ctx context.Context, first, last record.Batch, batches []byte) error {
	err := s.admit(ctx, len(batches))
	switch {
	case err != nil:
	case !s.l.onDisk.Load():
		err = s.SkipTo(min(s.o.Start, first.BaseOffset))
	case !s.isCompacted(first):
		err = s.sealCompacted()
	}
	if err != nil {
		return err
	}
	if s.isCompacted(first) {
		s.dirty += int64(len(batches))
	}
	var appendedMs int64
	if s.o.AppendTime != nil {
		appendedMs = s.o.AppendTime(last.NextOffset())
	}
	_, err = s.l.AppendCopy(batches, appendedMs)
	s.l.MaybeIncrementHighWatermark(s.End()) // otherwise the log remembers each transaction
	return err
}

func (s *Staged) admit(ctx context.Context, bytes int) error {
	v := s.l.dir.volume
	if !s.isCompactionDue() && v.Admit(s.o.Class, bytes) {
		return nil
	}
	if err := s.Compact(ctx); err != nil {
		return err
	}
	if v.Refresh().Pending > 0 {
		vfs.Settle(s.l.dir.fs)
		v.Refresh()
	}
	if !v.Admit(s.o.Class, bytes) {
		return s.noRoom()
	}
	return nil
}

// isCompactionDue keeps outdated records from filling the disk, which would stop producers or purge the trash. Each
// compaction reads the whole log, so that must have grown since the last one.
func (s *Staged) isCompactionDue() bool {
	return s.dirty > max(s.l.Size()/16, stagedStep) &&
		stagingRoom(s.l.dir.volume, s.o.Class) < 2*int64(s.l.Config().SegmentBytes+stagedStep)
}

// sealCompacted ends a segment with records to compact, because only whole segments are compacted.
func (s *Staged) sealCompacted() (err error) {
	s.l.lockSegments()
	defer s.l.unlockSegments()
	if s.End() <= s.o.Compacted {
		_, err = s.l.rollLocked(s.End())
	}
	return err
}

// Compact compacts the log below Staging.Compacted, as far as no transaction is open. It removes no tombstone, and the
// records that stay depend neither on the time nor on earlier calls.
func (s *Staged) Compact(ctx context.Context) error {
	s.dirty = 0
	upper, err := s.prepareCompaction()
	if err != nil {
		return err
	}
	return s.compactBelow(ctx, upper)
}

func (s *Staged) prepareCompaction() (upper int64, _ error) {
	if s.o.Compacted <= s.o.Start || !s.l.onDisk.Load() {
		return 0, nil
	}
	if err := cmp.Or(s.sealCompacted(), s.Save()); err != nil { // the saved position must not be rewritten
		return 0, err
	}
	s.l.MaybeIncrementHighWatermark(s.End())
	return s.cleanableEnd()
}

func (s *Staged) compactBelow(ctx context.Context, upper int64) error {
	l := s.l
	for max(firstDirty(l), l.FirstStoredOffset()) < upper {
		l.dir.volume.Refresh()
		job := cleanJob{log: l, truncations: l.truncations.Load(), dirty: firstDirty(l), upper: upper}
		switch err := job.run(ctx, l.m.o.CleanerDedupeBytes()/StagedAtOnce); {
		case errors.Is(err, errNoRoomToClean):
			return s.noRoom()
		case err != nil:
			return cmp.Or(ctx.Err(), err)
		}
	}
	return nil
}

// cleanableEnd returns the base of the first segment that Compact must leave. After a gap, that is beyond Compacted.
func (s *Staged) cleanableEnd() (int64, error) {
	list := *s.l.segments.Load()
	i, stable := max(floorSegment(list, s.o.Compacted), 0), max(floorSegment(list, s.l.LastStableOffset()), 0)
	if stable <= i {
		return list[stable].Base(), nil
	}
	if !list[i].Acquire() {
		return 0, errLogGone
	}
	defer list[i].Release()
	end := list[i].Base()
	err := list[i].Headers(0, list[i].Size(), func(first segment.BatchAt) bool {
		if first.Header.NextOffset() <= s.o.Compacted {
			end = list[i+1].Base()
		}
		return false
	})
	return end, err
}

// Save makes the records durable, so that Stage continues after them.
func (s *Staged) Save() error {
	l := s.l
	name := s.o.dirName(l.EndOffsetMetadata())
	if !l.onDisk.Load() || name == *l.name.Load() {
		return nil
	}
	if err := cmp.Or(l.Flush(), l.syncNames()); err != nil || !l.staged { // that of a Filling keeps its name
		return err
	}
	return cmp.Or(l.rename(name), l.dir.fs.SyncDir("."))
}

// Scan passes each batch to visit.
func (s *Staged) Scan(visit func(batch []byte) error) error {
	for _, seg := range *s.l.segments.Load() {
		if err := scanSegment(seg, func(b record.Batch) error { return visit(b.Raw) }); err != nil {
			return err
		}
	}
	return nil
}

// SkipTo raises the log end offset without records.
func (s *Staged) SkipTo(offset int64) error {
	l := s.l
	l.lockSegments()
	defer l.unlockSegments()
	if offset <= s.End() {
		return nil
	}
	if l.onDisk.Load() {
		if err := l.noteGap(); err != nil {
			return err
		}
	}
	l.tombstones.noteUnknown(offset)
	active, err := l.rollLocked(offset)
	if err != nil {
		return err
	}
	l.setEnd(OffsetMetadata{Offset: offset, SegmentBase: offset})
	return cmp.Or(l.materialize(), l.makeSegmentFile(active))
}

// End returns the log end offset.
func (s *Staged) End() int64 { return s.l.LogEndOffset() }

// Producers returns the producers of the batches so far.
func (s *Staged) Producers() []producer.State { return s.l.ActiveProducers() }

// AbortsIn is Log.AbortsIn.
func (s *Staged) AbortsIn(lost cluster.OffsetRange, epoch cluster.LeaderEpoch) []byte {
	return s.l.AbortsIn(lost, epoch)
}

// Hold makes the log durable, and gives it the name of a held directory.
func (s *Staged) Hold() error {
	l := s.l
	l.loadStart(max(s.o.Start, l.FirstStoredOffset()))
	l.MaybeIncrementHighWatermark(s.End())
	if err := l.complete(true); err != nil {
		return err
	}
	if err := l.flushRest(); err != nil {
		return err
	}
	// Once the log has its name, no checkpoint has its recovery point at first. Only the list then shows after a power
	// cut that the gaps between its segments are no loss.
	if err := l.segmentList.sync(); err != nil {
		return err
	}
	report, name := l.Report(), l.heldDirName()
	l.release()
	if err := cmp.Or(l.rename(name), l.dir.fs.SyncDir("."), l.dir.lengthenRegister()); err != nil {
		return err
	}
	held, _ := parseHeldName(name)
	held.at.clean, held.report = true, &report
	now := time.Now()
	l.m.removal.add(&removal{dir: l.dir, name: name, held: &held, since: now, due: now})
	return nil
}

// Suspend closes the log. Its files stay for the next Stage, or until RemoveUnfinished.
func (s *Staged) Suspend(ctx context.Context) {
	l := s.l
	l.abandon()
	if !l.m.unfinished.add(l.dir, *l.name.Load()) { // Hold has failed at its last step
		s.Discard(ctx)
	}
}

// Discard removes the log.
func (s *Staged) Discard(ctx context.Context) {
	s.l.abandon()
	s.l.m.removeNow(ctx, s.l.dir, *s.l.name.Load())
}
