package segment

import (
	"errors"
	"os"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// owner stands for a log.
type owner struct {
	t       *testing.T
	env     Env
	repairs []*Segment
}

func newOwner(t *testing.T, maxOpenFiles int) *owner {
	o := &owner{t: t}
	o.env = Env{FS: vfs.NewMem(), OpenFiles: NewOpenFiles(maxOpenFiles), Owner: o}
	return o
}

func (o *owner) Path(name string) string     { return name }
func (o *owner) ReportError(err error) error { return err }
func (o *owner) RequestRepair(s *Segment)    { o.repairs = append(o.repairs, s) }

func (o *owner) check(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

// filled returns a sealed segment with batches of one record. Each but the first has an index entry.
func (o *owner) filled(base, batches int64) *Segment {
	s := New(&o.env, base, 0)
	for offset := base; offset < base+batches; offset++ {
		builder := record.NewBuilder(record.BuilderOptions{})
		builder.Append(1000+offset, nil, []byte("value"))
		b, err := builder.Build()
		o.check(err)
		record.Assign(b, offset, 0, -1)
		o.check(s.Append(b, 0))
	}
	o.check(s.Seal())
	return s
}

// reloaded returns another segment with the files of s, and their sizes.
func (o *owner) reloaded(s *Segment) (*Segment, FileSizes) {
	s.Drop()
	files := FileSizes{}
	for _, suffix := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix} {
		info, err := o.env.FS.Stat(s.Path(suffix))
		o.check(err)
		files[s.Path(suffix)] = info.Size()
	}
	again := New(&o.env, s.Base(), 0)
	again.Adopt(files[s.Path(logfile.LogSuffix)], 0)
	return again, files
}

func (o *owner) overwrite(name string, position int64, b ...byte) {
	f, err := o.env.FS.OpenFile(name, os.O_RDWR, 0)
	o.check(err)
	_, err = f.WriteAt(b, position)
	o.check(errors.Join(err, f.Close()))
}

func (o *owner) find(s *Segment, offset int64) BatchAt {
	o.t.Helper()
	at, found, err := s.Find(offset, s.Size())
	if err != nil || !found || at.Header.BaseOffset != offset {
		o.t.Fatalf("the search for offset %d returns %+v, %t, %v", offset, at, found, err)
	}
	return at
}

func TestASliceOutlivesTheFilesOfItsSegment(t *testing.T) {
	o := newOwner(t, 0)
	s := o.filled(100, 5)
	if !s.Acquire() {
		t.Fatal("the segment was dropped")
	}
	at := o.find(s, 103)
	slice := s.Slice(at.Position, at.Header.Size())
	o.check(s.RemoveFiles())
	if s.Acquire() {
		t.Error("a removed segment accepts a new reader")
	}
	data := make([]byte, slice.Len())
	_, err := slice.ReadInto(data)
	o.check(err)
	if b, _, err := record.NextBatch(data); err != nil || b.BaseOffset != 103 {
		t.Errorf("read offset %d, %v", b.BaseOffset, err)
	}
	slice.Release()
	if open := o.env.OpenFiles.Use().Open; open != 0 {
		t.Errorf("%d files stay open", open)
	}
}

func TestAWrongIndexEntryChangesNoAnswerAndIsReportedOnce(t *testing.T) {
	o := newOwner(t, 0)
	s, files := o.reloaded(o.filled(100, 5))
	o.overwrite(s.Path(logfile.IndexSuffix), 2*logfile.OffsetEntryWidth-4, 0, 0, 0, 1) // the position of offset 102
	o.check(s.LoadIndexes(files, true))
	o.find(s, 102)
	o.find(s, 102)
	if len(o.repairs) != 1 || !s.TakeRepair() {
		t.Fatalf("%d requests for a repair", len(o.repairs))
	}
	found, err := s.Reindex(files, 0)
	o.check(errors.Join(err, found.Damage, s.Seal()))
	o.find(s, 102)
	if found.End != 105 || len(o.repairs) != 1 {
		t.Errorf("the repair ends at offset %d; %d requests", found.End, len(o.repairs))
	}
}

func TestRecoveryOnlyPassesADamagedBatchThatWasDurable(t *testing.T) {
	for recoveryPoint, want := range map[int64]int64{102: 102, 103: 105} {
		o := newOwner(t, 0)
		s := o.filled(100, 5)
		o.overwrite(s.Path(logfile.LogSuffix), o.find(s, 103).Position-2, 'X') // in the value of offset 102
		s, _ = o.reloaded(s)
		next, _, err := s.Recover(recoveryPoint, 0, func(record.Batch, error) error { return nil })
		if next != want || errors.Is(err, ErrCorrupt) != (want < 105) {
			t.Errorf("recovery point %d: the segment ends at %d, want %d; %v", recoveryPoint, next, want, err)
		}
	}
}

func TestSegmentsStayReadableBeyondTheLimitOfOpenFiles(t *testing.T) {
	o := newOwner(t, 3)
	var list []*Segment
	for base := range int64(10) {
		list = append(list, o.filled(10*base, 2))
	}
	for _, s := range list {
		o.find(s, s.Base()+1)
	}
	if use := o.env.OpenFiles.Use(); use.Open > 3 || !use.Reached {
		t.Errorf("%+v", use)
	}
}
