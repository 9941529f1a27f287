package commitlog

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// A Filling closes a hole as a follower does: it truncates the log there and appends, so that indexes, transactions and
// producers need no repair. The records that are later than the backup wait in the file logfile.Filled meanwhile. That
// has a Rest as JSON, and then the batches.

// Rest describes the records of a log from an offset on.
type Rest struct {
	From  int64                 `json:"from"`
	End   int64                 `json:"end"`
	Epoch cluster.LeaderEpoch   `json:"epoch"` // of the last record
	Holes []cluster.OffsetRange `json:"holes,omitempty"`

	position int64 // of the batches in the file; 0 until they are saved
}

// IsSaved reports whether the records have left the log.
func (r *Rest) IsSaved() bool { return r.position > 0 }

// RestFrom returns the Rest for Fill.
func RestFrom(l *Log, offset int64) *Rest {
	r := &Rest{From: offset, Holes: slices.DeleteFunc(l.Holes(), func(h cluster.OffsetRange) bool { return h.To <= offset })}
	r.Epoch, r.End = l.LastRecord()
	return r
}

// SavedRest returns the Rest of an interrupted Filling, or nil if the log reaches as far without one.
func SavedRest(l *Log) (*Rest, error) {
	r, err := readRest(l)
	epoch, end := l.LastRecord()
	if r == nil || (cluster.ReplicaLog{Epoch: epoch, End: end}).Has(cluster.ReplicaLog{Epoch: r.Epoch, End: r.End}) {
		return nil, err
	}
	return r, nil
}

// readRest returns the Rest in the file, or nil.
func readRest(l *Log) (*Rest, error) {
	if !l.IsFilled() {
		return nil, nil
	}
	f, err := l.dir.fs.OpenFile(l.path(logfile.Filled), os.O_RDONLY, 0)
	if err != nil {
		return nil, removeIfThere(err)
	}
	defer func() { _ = f.Close() }() // opened for reading
	r, text := new(Rest), json.NewDecoder(io.NewSectionReader(f, 0, math.MaxInt64))
	switch err := text.Decode(r); {
	case err == io.EOF:
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read %s/%s: %w", l.dir.path, l.path(logfile.Filled), err)
	}
	r.position = text.InputOffset()
	return r, nil
}

// LastRecordWithRest is LastRecord after the Filling. The election that follows one goes by earlier reports.
func (l *Log) LastRecordWithRest() (cluster.LeaderEpoch, int64) {
	if r, _ := SavedRest(l); r != nil { // the Filling reports an error
		return r.Epoch, r.End
	}
	return l.LastRecord()
}

// saveRest durably replaces the file, unless it has the records of the rest already.
func (f *Filling) saveRest() error {
	r := f.rest
	if r == nil || r.IsSaved() {
		return nil
	}
	head, err := json.Marshal(r)
	if err != nil {
		return err
	}
	err = f.replaceFile(func(w io.Writer) error {
		_, err := w.Write(head)
		return errors.Join(err, f.copyBatches(w, r.From))
	})
	if err != nil {
		return fmt.Errorf("save the records of %s from offset %d on, which the backup lacks: %w", f.staged.l.tp, r.From, err)
	}
	r.position = int64(len(head))
	return nil
}

func (f *Filling) replaceFile(write func(io.Writer) error) error {
	l := f.staged.l
	name := l.path(logfile.Filled)
	file, err := l.dir.fs.OpenFile(name+".tmp", os.O_RDWR|os.O_CREATE|os.O_TRUNC, vfs.FilePerm)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(file, 0), copyBuffer)
	if err := errors.Join(write(w), w.Flush(), file.Sync(), file.Close()); err != nil {
		return errors.Join(err, l.dir.fs.Remove(name+".tmp"))
	}
	return errors.Join(l.dir.fs.Rename(name+".tmp", name), l.dir.fs.SyncDir(*l.name.Load()))
}

// copyBatches writes the batches from an offset on.
func (f *Filling) copyBatches(w io.Writer, from int64) error {
	l := f.staged.l
	list := *l.segments.Load()
	for _, s := range list[max(floorSegment(list, from), 0):] {
		err := scanSegment(s, func(b record.Batch) error {
			if b.BaseOffset < from {
				return nil
			}
			if !l.dir.volume.Admit(volume.Produce, len(b.Raw)) {
				return ErrNoRoom
			}
			_, err := w.Write(b.Raw)
			return err
		})
		isShort := slices.ContainsFunc(l.segmentList.lost(), func(e logfile.ListedSegment) bool { return e.Base == s.Base() })
		if err != nil && !(isShort && errors.Is(err, segment.ErrCorrupt)) { // it may end inside a batch
			return err
		}
	}
	return nil
}

// appendRest moves the saved records back into the log.
func (f *Filling) appendRest(ctx context.Context) error {
	s, l := &f.staged, f.staged.l
	info, err := l.dir.fs.Stat(l.path(logfile.Filled))
	if err != nil {
		return err
	}
	file, err := l.dir.fs.OpenFile(l.path(logfile.Filled), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	// The backup ends before the rest if it has lost its newest point since the rest was saved.
	holes := append([]cluster.OffsetRange{{To: f.rest.From}}, f.rest.Holes...)
	passHoles := func(next int64) (err error) {
		for ; err == nil && len(holes) > 0 && holes[0].To <= next; holes = holes[1:] {
			err = f.leaveHole(holes[0].To)
		}
		return err
	}
	_, err = segment.ScanFile(file, f.rest.position, info.Size(), true, func(_ int64, b record.Batch) error {
		if err := passHoles(b.BaseOffset); err != nil {
			return err
		}
		return s.Append(ctx, b.Raw)
	})
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := errors.Join(passHoles(f.rest.End), s.SkipTo(f.rest.End), s.Save()); err != nil {
		return err
	}
	return f.replaceFile(func(io.Writer) error { return nil })
}

// setRestAside keeps the saved records of a Filling that an election has ended. No other replica may have them.
func setRestAside(l *Log) error {
	r, err := readRest(l)
	if r == nil || r.From >= r.End {
		return err
	}
	file, err := l.dir.fs.OpenFile(l.path(logfile.Filled), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // opened for reading
	size, err := file.Size()
	if err != nil {
		return err
	}
	a, err := newAside(l, logfile.CutPrefix, r.From)
	if err != nil {
		return err
	}
	if err := a.copyFrom(file, cutOff{offset: r.From, from: r.position, size: size}); err != nil {
		return err
	}
	return a.finish(logfile.AboutCut("a fill from the backup has not finished", a.Offset, a.Records, a.Bytes))
}

// leaveHole continues the log at an offset. The records before it count as a lost segment again, so that a follower
// fetches them, and a leader reports them.
func (f *Filling) leaveHole(to int64) error {
	l, from := f.staged.l, f.staged.End()
	if from >= to {
		return nil
	}
	l.mu.Lock()
	err := l.segmentList.setLost(append(slices.Clone(l.segmentList.lost()), logfile.ListedSegment{Base: from, Size: 1, Lost: true}))
	l.mu.Unlock()
	if err != nil {
		return err
	}
	return f.staged.SkipTo(to)
}
