package audit

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/klammapi"
	"klamm/internal/storage/logfile"
)

// spool is the state of the goroutine that writes logfile.Audit, with which the queue outlasts a restart. The file only
// exists while entries wait. Lines are appended without a sync, and a power cut can lose the last ones.
type spool struct {
	dir     vfs.FS
	last    *klammapi.Change // the newest entry in the file
	lines   int
	size    int64
	damaged bool // the file must be replaced, because it may end with a part of a line
}

// load returns the entries in the file, oldest first. It skips lines that it cannot read.
func (s *spool) load() (changes []*klammapi.Change, err error) {
	data, err := vfs.ReadFile(s.dir, logfile.Audit)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range bytes.Lines(data) {
		s.lines++
		if c := decode(line); c != nil {
			changes, s.last = append(changes, c), c
		}
	}
	s.size, s.damaged = int64(len(data)), err != nil || len(data) > 0 && data[len(data)-1] != '\n'
	return changes, err
}

// save appends the entries of the queue that the file lacks. It replaces a file with many that have left the queue,
// and removes it when the queue is empty.
func (s *spool) save(queue []*klammapi.Change) error {
	if len(queue) == 0 {
		return s.remove()
	}
	at := slices.Index(queue, s.last)
	replace := s.damaged || s.lines >= len(queue)+keptWithoutTopic || at < 0 && s.last != nil
	if !replace {
		queue = queue[at+1:]
	}
	if len(queue) == 0 {
		return nil
	}
	var text []byte
	for _, c := range queue {
		line, err := encode(c)
		if err != nil {
			return err
		}
		text = append(append(text, line...), '\n')
	}
	var err error
	if replace {
		s.lines, s.size, err = 0, 0, vfs.WriteFileAtomic(s.dir, logfile.Audit, text)
	} else {
		err = s.append(text)
	}
	s.last, s.lines, s.size, s.damaged = queue[len(queue)-1], s.lines+len(queue), s.size+int64(len(text)), err != nil
	return err
}

func (s *spool) append(text []byte) error {
	f, err := s.dir.OpenFile(logfile.Audit, os.O_RDWR|os.O_CREATE, vfs.FilePerm)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(text, s.size)
	return errors.Join(err, f.Close())
}

func (s *spool) remove() error {
	if s.lines == 0 {
		return nil
	}
	if err := s.dir.Remove(logfile.Audit); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	*s = spool{dir: s.dir}
	return nil
}

// RunSpool keeps the spool file in step with the queue until ctx ends.
func (a *Audit) RunSpool(ctx context.Context) error {
	for failing, runs := false, true; runs; {
		if runs = a.changed.Await(ctx); a.spool.dir == nil {
			continue
		}
		err := a.spool.save(a.queue())
		if err != nil && !failing {
			a.o.Log.Warn("cannot write to the log dir; a restart would lose the entries that wait for the audit log. Check the disk",
				"dir", a.spool.dir.Path(), "file", logfile.Audit, "err", err)
		}
		failing = err != nil
	}
	return nil
}
