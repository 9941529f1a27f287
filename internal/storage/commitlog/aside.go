package commitlog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// Recovery keeps the records that it cuts off a log, and a truncation keeps acknowledged ones. They create a directory
// in the partition's directory, named after logfile.CutPrefix and the time. That holds the bytes as segment files, and
// logfile.About. Kafka ignores such directories. They move with the log to another log dir. They are deleted with the
// replica, or earlier when one of the limits below is reached, the oldest first.
//
// A leader that gives up lost segments creates such a directory with logfile.LostPrefix. It only holds logfile.About.
const (
	// AsideAge is the time for which records that were set aside are kept at least; see SetAside.hasExpired.
	AsideAge = 7 * 24 * time.Hour
	// AsideCount is the maximum number of sets of records in one log dir.
	AsideCount = 1000
	// AsideShare is the divisor of the volume's size that yields their maximum size in one log dir, if the volume is
	// crowded.
	AsideShare = 10
)

// SetAside is a set of records that recovery cut off a log, or a note about records that are lost.
type SetAside struct {
	log     *Log
	name    string // in the partition's directory
	Since   time.Time
	Offset  int64 // offset of the first record, or where it would be
	Records int   // in batches with readable headers
	Bytes   int64

	acknowledged logfile.Acknowledged
}

// Path returns the directory that holds the records.
func (s *SetAside) Path() string { return path.Join(s.log.dir.path, s.log.path(s.name)) }

// TopicPartition returns the partition of the records.
func (s *SetAside) TopicPartition() cluster.TopicPartition { return s.log.tp }

// Lost reports whether the records are lost, so that the directory only describes them.
func (s *SetAside) Lost() bool { return strings.HasPrefix(s.name, logfile.LostPrefix) }

// cutOff is the part of a log that recovery is going to cut off.
type cutOff struct {
	why    string
	offset int64              // new end of the log
	tail   *segment.Segment   // the segment to truncate; nil if only whole segments are cut off
	from   int64              // position in tail where the cut is
	size   int64              // size of tail's file
	rest   []*segment.Segment // later segments

	acknowledged logfile.Acknowledged // if that is known
}

// setAside copies the cut part of a segment, and moves the segments after it. It does not change the log in memory.
func setAside(l *Log, c cutOff) error {
	a, err := prepareAside(l, c)
	if err != nil {
		return err
	}
	return a.take(c)
}

// prepareAside does the part of setAside that leaves the log's files alone. So it can be repeated after an error.
func prepareAside(l *Log, c cutOff) (*SetAside, error) {
	a, err := newAside(l, logfile.CutPrefix, c.offset)
	if err != nil {
		return nil, err
	}
	a.acknowledged = c.acknowledged
	if c.tail != nil {
		err = a.copyTail(c)
	}
	for _, s := range c.rest {
		err = cmp.Or(err, a.count(s))
	}
	if err == nil && !a.isEmpty() {
		err = a.finish(logfile.AboutCut(c.why, a.Offset, a.Records, a.Bytes) + a.acknowledged.About())
	}
	if err != nil {
		_ = a.remove() // the next start finds what is left
		return nil, err
	}
	return a, nil
}

// isEmpty reports whether there were only empty segments, or the zeros of a preallocated file.
func (a *SetAside) isEmpty() bool { return a.Bytes == 0 && a.acknowledged.End == 0 }

func (a *SetAside) remove() error {
	l := a.log
	return errors.Join(removeTree(l.dir, l.path(a.name), &pacer{ctx: context.Background()}), l.dir.fs.SyncDir(*l.name.Load()))
}

// newAside creates an empty directory for the records from an offset on.
func newAside(l *Log, prefix string, offset int64) (*SetAside, error) {
	for now := time.Now(); ; now = now.Add(time.Nanosecond) { // the clock may not have moved since the last one
		a := &SetAside{log: l, name: logfile.NoteDirName(prefix, now), Since: now, Offset: offset}
		if err := l.dir.fs.Mkdir(l.path(a.name), vfs.DirPerm); !errors.Is(err, fs.ErrExist) {
			return a, err
		}
	}
}

// finish writes logfile.About, makes the directory durable, and adds it to the log dir's list.
func (a *SetAside) finish(about string) error {
	l := a.log
	err := errors.Join(vfs.WriteFileSync(l.dir.fs, l.path(path.Join(a.name, logfile.About)), []byte(about)),
		l.dir.fs.SyncDir(l.path(a.name)), l.dir.fs.SyncDir(*l.name.Load()))
	if err == nil {
		l.dir.keepAside(a)
	}
	return err
}

// copyTail copies the end of a segment into a segment file that is named after its first offset.
func (a *SetAside) copyTail(c cutOff) error {
	in, err := c.tail.File()
	if err != nil {
		return err
	}
	return a.copyFrom(in, c)
}

// copyFrom is copyTail for any file with batches.
func (a *SetAside) copyFrom(in vfs.File, c cutOff) error {
	fsys, name := a.log.dir.fs, a.log.path(path.Join(a.name, logfile.Name(c.offset, logfile.LogSuffix)))
	out, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE, vfs.FilePerm)
	if err != nil {
		return err
	}
	content := false
	buf := make([]byte, min(copyBuffer, c.size-c.from))
	for pos := c.from; pos < c.size && err == nil; pos += int64(len(buf)) {
		n := 0
		if n, err = readFull(in, buf[:min(int64(len(buf)), c.size-pos)], pos); err == nil {
			content = content || len(bytes.Trim(buf[:n], "\x00")) > 0
			_, err = out.WriteAt(buf[:n], pos-c.from)
		}
	}
	if err == nil && content {
		a.Bytes += c.size - c.from
		a.Records += countRecords(out, c.size-c.from)
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err != nil || content {
		return err
	}
	return fsys.Remove(name)
}

// count adds the size of a segment.
func (a *SetAside) count(s *segment.Segment) error {
	size := s.Size()
	if size == 0 {
		return nil
	}
	f, err := s.File()
	if err != nil {
		return err
	}
	a.Bytes += size
	a.Records += countRecords(f, size)
	return nil
}

// take durably moves the files of the whole segments into the directory.
func (a *SetAside) take(c cutOff) error {
	l := a.log
	for _, s := range slices.Backward(c.rest) { // in reverse, so that a crash in between leaves no hole
		for _, kind := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix} {
			name := logfile.Name(s.Base(), kind)
			if err := removeIfThere(l.dir.fs.Rename(l.path(name), l.path(path.Join(a.name, name)))); err != nil {
				return err
			}
		}
		s.Drop()
	}
	if a.isEmpty() {
		return a.remove()
	}
	l.m.log.Warn("recovery truncated a log and kept the records that it cut off", "partition", l.tp.String(),
		"reason", c.why, "offset", a.Offset, "records", a.Records, "bytes", a.Bytes, "dir", a.Path(),
		"until", a.Since.Add(AsideAge).UTC().Format(time.RFC3339), "command", shell.Command("klamm log dump", a.Path()))
	if len(c.rest) == 0 {
		return nil
	}
	return errors.Join(l.dir.fs.SyncDir(l.path(a.name)), l.dir.fs.SyncDir(*l.name.Load()))
}

// countRecords adds up the counts in the batches' headers, up to the first unreadable one.
func countRecords(f vfs.File, size int64) int {
	var b [record.HeaderSize]byte
	n := 0
	for pos := int64(0); pos+record.HeaderSize <= size; {
		if _, err := f.ReadAt(b[:], pos); err != nil {
			break
		}
		h, err := record.ParseHeader(b[:])
		if err != nil {
			break
		}
		n += max(int(h.NumRecords), 0)
		pos += int64(h.Size())
	}
	return n
}

// foundAside registers records that an earlier recovery set aside.
func (ld *loader) foundAside(e fs.DirEntry) error {
	a := &SetAside{log: ld.l, name: e.Name()}
	fi, err := e.Info()
	if err != nil {
		return removeIfThere(err)
	}
	a.Since = fi.ModTime()
	if at, ok := logfile.NoteTime(a.name); ok {
		a.Since = at
	}
	about, err := vfs.ReadFile(ld.l.dir.fs, ld.l.path(path.Join(a.name, logfile.About)))
	if err != nil && !isNotExist(err) {
		return err
	}
	a.Offset, a.Records, a.Bytes, a.acknowledged = logfile.ParseAbout(about)
	ld.l.dir.keepAside(a)
	return nil
}

func (d *logDir) keepAside(a *SetAside) {
	d.aside.Lock()
	defer d.aside.Unlock()
	d.aside.list = append(d.aside.list, a)
}

// SetAside lists the records that recovery has set aside and that still exist, and the notes about lost records. The
// oldest come first.
func (m *Manager) SetAside() []*SetAside {
	var out []*SetAside
	isElsewhere := func(a *SetAside) bool { return a.log.gone.Load() || a.log.future.Load() }
	for _, d := range m.dirs {
		d.aside.Lock()
		out = append(out, slices.DeleteFunc(slices.Clone(d.aside.list), isElsewhere)...)
		d.aside.Unlock()
	}
	slices.SortStableFunc(out, func(a, b *SetAside) int { return a.Since.Compare(b.Since) })
	return out
}

// hasExpired reports whether the time of a set is over. Acknowledged records may have no other copy, and their producer
// counts on the retention of their topic. But a whole compacted log has values that were deleted since, and might
// never expire by its retention.
func (s *SetAside) hasExpired(now time.Time) bool {
	age := now.Sub(s.Since)
	if s.acknowledged.End == 0 || s.acknowledged.From > 0 || s.Bytes == 0 {
		return age > AsideAge
	}
	r := s.log.Config().Retention()
	return r.Delete && r.Ms >= 0 && age > AsideAge && age.Milliseconds() > r.Ms
}

// trimAside removes the sets of records that exceed the limits.
func (m *Manager) trimAside(d *logDir, p *pacer, now time.Time) {
	room := int64(-1)
	if u := d.volume.Refresh(); u.Total > 0 && u.Crowded {
		room = u.Total / AsideShare
	}
	d.aside.Lock()
	var excess []*SetAside
	list := slices.DeleteFunc(d.aside.list, func(a *SetAside) bool { return a.log.gone.Load() })
	slices.SortFunc(list, func(a, b *SetAside) int { return b.Since.Compare(a.Since) }) // newest first
	sum, kept := int64(0), list[:0]
	for _, a := range list {
		if sum += a.Bytes; a.hasExpired(now) || len(kept) >= AsideCount || room >= 0 && sum > room && len(kept) > 0 {
			excess = append(excess, a)
			continue
		}
		kept = append(kept, a)
	}
	clear(list[len(kept):])
	d.aside.list = kept
	d.aside.Unlock()
	for _, a := range excess {
		if err := removeTree(d, a.log.path(a.name), p); err != nil {
			m.o.Failures.NoteFinal(removalTask.Of(a.Path(), a.log.tp.Topic), err, a.log.hasEnded)
			m.log.Warn("cannot remove old records that recovery set aside, retrying at the next start", "dir", a.Path(), "errno", errno(err), "err", err)
		} else if !a.Lost() {
			m.log.Info("removed old records that recovery had set aside", "partition", a.log.tp.String(), "offset", a.Offset, "records", a.Records, "bytes", a.Bytes,
				"since", a.Since)
		}
	}
}

// forgetRemovedAside drops the directories from the lists that a person has removed.
func (d *logDir) forgetRemovedAside() {
	d.aside.Lock()
	sets, strays := slices.Clone(d.aside.list), slices.Clone(d.aside.strays)
	d.aside.Unlock()
	exists := func(name string) bool { _, err := d.fs.Stat(name); return !isNotExist(err) }
	sets = slices.DeleteFunc(sets, func(a *SetAside) bool { return exists(a.log.path(a.name)) })
	strays = slices.DeleteFunc(strays, func(k KeptLog) bool { return exists(path.Base(k.Path)) })
	d.aside.Lock()
	defer d.aside.Unlock()
	d.aside.list = slices.DeleteFunc(d.aside.list, func(a *SetAside) bool { return slices.Contains(sets, a) })
	d.aside.strays = slices.DeleteFunc(d.aside.strays, func(k KeptLog) bool { return slices.Contains(strays, k) })
}

func (m *Manager) serveAside(ctx context.Context) {
	p := &pacer{ctx: ctx}
	for delay := max(m.o.InitialTaskDelay, time.Millisecond); wait.Sleep(ctx, delay); delay = m.o.RetentionInterval {
		for _, d := range m.dirs {
			if d.online() {
				d.forgetRemovedAside()
				m.trimAside(d, p, time.UnixMilli(m.age.Millis()))
			}
		}
	}
}

// copyBuffer is the number of bytes of a file that are copied at once.
const copyBuffer = 256 << 10

// readFull reads len(b) bytes, or fewer at the end of the file.
func readFull(f vfs.File, b []byte, pos int64) (int, error) {
	n, err := f.ReadAt(b, pos)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}
