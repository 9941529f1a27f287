package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/producer"
	"klamm/internal/storage/segment"
)

// takeSnapshot writes the state as of mapEnd, without a sync. The caller holds the log's mutex.
func (p *producerState) takeSnapshot() error {
	l := p.log
	l.owedFiles.set(l.dir.volume, 0)
	if p.mapEnd <= p.snapEnd && slices.Contains(p.snapshots, p.mapEnd) {
		return nil
	}
	name := l.path(logfile.Name(p.mapEnd, logfile.SnapshotSuffix))
	if err := vfs.WriteFile(l.dir.fs, name, p.Snapshot(l.m.producerExpiry().Milliseconds())); err != nil {
		return err
	}
	p.snapEnd = p.mapEnd
	if i, found := slices.BinarySearch(p.snapshots, p.mapEnd); !found {
		p.snapshots = slices.Insert(p.snapshots, i, p.mapEnd)
	}
	return nil
}

// removeSnapshots deletes the snapshot files whose offset matches.
func (p *producerState) removeSnapshots(match func(offset int64) bool) error {
	return p.unlinkSnapshots(p.forgetSnapshots(match))
}

// forgetSnapshots removes the snapshots whose offset matches from the list, and returns them. The caller holds mu.
func (p *producerState) forgetSnapshots(match func(offset int64) bool) (offsets []int64) {
	for _, offset := range p.snapshots {
		if match(offset) {
			offsets = append(offsets, offset)
		}
	}
	p.snapshots = slices.DeleteFunc(p.snapshots, match)
	return offsets
}

func (p *producerState) unlinkSnapshots(offsets []int64) error {
	var errs []error
	for _, offset := range offsets {
		errs = append(errs, removeIfThere(p.log.dir.fs.Remove(p.log.path(logfile.Name(offset, logfile.SnapshotSuffix)))))
	}
	return errors.Join(errs...)
}

// setAsideSnapshots removes the snapshots after an offset from the list and returns their offsets.
func (p *producerState) setAsideSnapshots(after int64) []int64 {
	i, _ := slices.BinarySearch(p.snapshots, after+1)
	aside := slices.Clone(p.snapshots[i:])
	p.snapshots = p.snapshots[:i]
	return aside
}

// confirmSnapshots handles the snapshots that were set aside. It keeps the one at the present offset if it equals the
// present state. It removes the others, unless they were written again in the meantime.
func (p *producerState) confirmSnapshots(aside []int64) error {
	l := p.log
	var errs []error
	for _, offset := range aside {
		name := l.path(logfile.Name(offset, logfile.SnapshotSuffix))
		i, again := slices.BinarySearch(p.snapshots, offset)
		if again {
			continue
		}
		if offset == p.mapEnd && p.Len() > 0 {
			data, err := vfs.ReadFile(l.dir.fs, name)
			if err == nil && bytes.Equal(data, p.Snapshot(l.m.producerExpiry().Milliseconds())) {
				p.snapshots, p.snapEnd = slices.Insert(p.snapshots, i, offset), offset
				continue
			}
		}
		errs = append(errs, removeIfThere(l.dir.fs.Remove(name)))
	}
	return errors.Join(errs...)
}

// loadSnapshot sets the state to the newest readable snapshot at or below an offset, or clears it if there is none. It
// removes unreadable snapshots, because the batches have the same information.
func (p *producerState) loadSnapshot(upTo int64) error {
	l := p.log
	start := l.floor.Load()
	p.reset(start)
	p.snapEnd = start
	for i := len(p.snapshots) - 1; i >= 0; i-- {
		offset := p.snapshots[i]
		if offset > upTo || offset <= start {
			continue
		}
		err := p.readSnapshot(offset)
		if err == nil {
			p.mapEnd, p.snapEnd = offset, offset
			return nil
		}
		if !errors.Is(err, segment.ErrCorrupt) {
			return err
		}
		l.m.log.Warn("removed a damaged producer snapshot", "partition", l.tp.String(), "offset", offset, "err", err)
		if err := p.removeSnapshots(func(o int64) bool { return o == offset }); err != nil {
			return err
		}
	}
	return nil
}

// readSnapshot fills the empty table of producers from a snapshot.
func (p *producerState) readSnapshot(offset int64) error {
	l := p.log
	name := l.path(logfile.Name(offset, logfile.SnapshotSuffix))
	data, err := vfs.ReadFile(l.dir.fs, name)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w: %w", segment.ErrCorrupt, err)
	}
	if err != nil {
		return err
	}
	now := time.Now().UnixMilli()
	o := producer.LoadOptions{WallMs: now, MonotonicMs: clock.Millis(), SeenMs: l.m.Millis(),
		EarliestMs: min(now, l.m.AgeMillis()), ExpiryMs: l.m.producerExpiry().Milliseconds()}
	if err := p.Load(data, o, l.epochs.forOffset); err != nil {
		return fmt.Errorf("%w: snapshot %s: %w", segment.ErrCorrupt, name, err)
	}
	return nil
}

// removeStraySnapshots keeps the newest snapshot at or below the end, and those at the start of a segment.
func (p *producerState) removeStraySnapshots(end int64) error {
	bases := map[int64]bool{}
	for _, s := range *p.log.segments.Load() {
		bases[s.Base()] = true
	}
	newest := int64(-1)
	for _, o := range p.snapshots {
		if o <= end {
			newest = max(newest, o)
		}
	}
	return p.removeSnapshots(func(o int64) bool { return o > end || o != newest && !bases[o] })
}
