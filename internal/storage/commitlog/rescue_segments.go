package commitlog

import (
	"errors"
	"math"
	"os"
	"path"
	"slices"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/retention"
	"klamm/internal/storage/segment"
)

// RescueTerms are what is known about a topic before the start.
type RescueTerms struct {
	Settings  *config.LogConfig // nil if they are unknown
	Protected bool
	Holds     []retention.Hold
}

// rescueLog is a log that is not loaded. The timestamps of a segment are only read when its turn comes.
type rescueLog struct {
	rescueDir
	retention.Log
	topic string
	holds []retention.Hold
	done  bool // its oldest segment has to stay
}

// RemoveExpired removes hidden and expired segments, the oldest first. Nobody can read the undo entries yet, so it
// returns the topics that have lost some.
func (r *Rescue) RemoveExpired(termsOf func(topic string) RescueTerms) (topics []string) {
	nowMs := time.Now().UnixMilli()
	holds := []retention.Hold{
		{Reason: retention.UndoUnreadable},
		{Reason: retention.Clock, AheadMs: max(nowMs-lastWrite(r.dirs).Add(24*time.Hour).UnixMilli(), 0)},
	}
	starts := map[string]map[cluster.TopicPartition]int64{}
	for _, d := range r.dirs {
		starts[d.Path], _, _ = readOffsets(d.FS, logfile.LogStarts) // without them, fewer segments have expired
	}
	var candidates []retention.Candidate
	var owners []*rescueLog
	r.each(func(d rescueDir) {
		tp, ok := logfile.ParsePartitionDir(d.name)
		if !ok || slices.ContainsFunc(d.files, isSwap) {
			return
		}
		terms := termsOf(tp.Topic)
		if terms.Settings == nil || !terms.Settings.Delete {
			return
		}
		segments, err := d.segments()
		r.warn(err)
		l := &rescueLog{rescueDir: d, topic: tp.Topic, holds: slices.Concat(holds, terms.Holds), Log: retention.Log{
			Segments: segments, Start: starts[d.Path][tp], HighWatermark: math.MaxInt64, End: math.MaxInt64,
			Settings: terms.Settings.Retention(), NowMs: nowMs, Pressure: retention.Short,
		}}
		like := retention.Candidate{Reason: retention.UndoUnreadable, Rank: retention.Rank{Protected: terms.Protected}}
		for _, c := range l.Candidates(l.End, like) {
			candidates, owners = append(candidates, c), append(owners, l)
		}
	})
	for _, i := range retention.Choose(candidates, retention.Need{Pressure: retention.Short, Bytes: math.MaxInt64}) {
		l := owners[i]
		for !l.done && len(l.Segments) > 0 && l.Segments[0].Base < candidates[i].End && !r.enough() {
			goes, err := l.judgeOldest()
			if goes {
				topics = append(topics, l.topic)
				r.log.Info("deleting an old segment, because the start needs its space", "partition", l.name,
					"offset", l.Segments[0].Base)
				err = l.removeOldest()
			}
			r.warn(err)
			l.done = !goes || err != nil
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

func (d rescueDir) segments() (list []retention.Segment, _ error) {
	for _, f := range d.files {
		if base, suffix, ok := logfile.ParseName(f.Name()); ok && suffix == logfile.LogSuffix {
			info, err := f.Info()
			if err != nil {
				return nil, err
			}
			list = append(list, retention.Segment{Base: base, Bytes: info.Size(), NewestMs: info.ModTime().UnixMilli()})
		}
	}
	return list, nil
}

// judgeOldest reads the oldest segment, and reports whether it may go.
func (l *rescueLog) judgeOldest() (bool, error) {
	s := &l.Segments[0]
	end, newest, err := l.scan(s.Base, s.Bytes)
	if err != nil {
		return false, err
	}
	isLast := len(l.Segments) == 1
	if end == s.Base { // it has no record
		return !isLast, nil
	}
	if isLast {
		l.End = end
	}
	s.NewestMs = retention.Newest(s.NewestMs, newest, l.NowMs)
	return retention.Judge(l.Log, l.holds).Yield >= end, nil
}

func (l *rescueLog) removeOldest() error {
	if len(l.Segments) == 1 { // the name of an empty segment keeps the log's end
		if err := vfs.WriteFile(l.FS, path.Join(l.name, logfile.Name(l.End, logfile.LogSuffix)), nil); err != nil {
			return err
		}
	}
	base := l.Segments[0].Base
	l.Segments = l.Segments[1:]
	return l.removeSegment(base)
}

// scan returns the offset after a segment's last whole batch, and its largest timestamp. A full disk leaves half a
// batch at the end. Any other damage is an error.
func (d rescueDir) scan(base, size int64) (end, newest int64, err error) {
	f, err := d.FS.OpenFile(path.Join(d.name, logfile.Name(base, logfile.LogSuffix)), os.O_RDONLY, 0)
	if err != nil {
		return 0, 0, err
	}
	defer func() { _ = f.Close() }() // it was only read
	end, newest = base, -1
	whole, err := segment.ScanFile(f, 0, size, true, func(_ int64, b record.Batch) error {
		end, newest = b.NextOffset(), max(newest, b.MaxTimestamp)
		return nil
	})
	if errors.Is(err, segment.ErrCorrupt) && size-whole < tornMax {
		if _, why := (logfile.Segment{File: f, Size: size}).Summary(whole); errors.Is(why, logfile.ErrSegmentEnds) {
			err = nil
		}
	}
	return end, newest, err
}

// tornMax is the longest rest of a segment that counts as half a batch, and not as batches behind a damaged length.
const tornMax = 8 << 20

// removeSegment first removes the segment list, by which the segment would count as lost.
func (d rescueDir) removeSegment(base int64) (err error) {
	remove := func(name string) { err = errors.Join(err, removeIfThere(d.FS.Remove(path.Join(d.name, name)))) }
	for _, f := range d.files {
		if logfile.IsSegmentList(f.Name()) {
			remove(f.Name())
		}
	}
	if err := errors.Join(err, d.FS.SyncDir(d.name)); err != nil {
		return err
	}
	for _, kind := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix} {
		remove(logfile.Name(base, kind))
	}
	return errors.Join(err, d.FS.SyncDir(d.name))
}
