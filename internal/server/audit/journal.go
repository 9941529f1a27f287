package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/klammapi"
	"klamm/internal/storage/logfile"
)

// journal is the state of the goroutine that writes logfile.Audit, with which the changes outlast a restart. Lines
// are appended without a sync, and a power cut can lose the last ones.
type journal struct {
	dir     vfs.FS
	last    *klammapi.Change // the newest change in the file
	lines   int
	size    int64
	damaged bool // the file must be replaced, because it may end with a part of a line
}

// load returns the changes in the file, oldest first. It skips lines that it cannot read.
func (j *journal) load() (changes []*klammapi.Change, err error) {
	data, err := vfs.ReadFile(j.dir, logfile.Audit)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range bytes.Lines(data) {
		c := new(klammapi.Change)
		if j.lines++; json.Unmarshal(line, c) == nil {
			changes, j.last = appendBounded(changes, c), c
		}
	}
	j.size, j.damaged = int64(len(data)), err != nil || len(data) > 0 && data[len(data)-1] != '\n'
	return changes, err
}

// save appends the changes that the file lacks. It replaces the file if that has twice as many lines as are kept.
func (j *journal) save(changes []*klammapi.Change) error {
	at := slices.Index(changes, j.last)
	replace := j.damaged || j.lines >= 2*kept || at < 0 && j.last != nil
	if !replace {
		changes = changes[at+1:]
	}
	if len(changes) == 0 {
		return nil
	}
	var text bytes.Buffer
	lines := json.NewEncoder(&text)
	for _, c := range changes {
		if err := lines.Encode(c); err != nil {
			return err
		}
	}
	var err error
	if replace {
		j.lines, j.size, err = 0, 0, vfs.WriteFileAtomic(j.dir, logfile.Audit, text.Bytes())
	} else {
		err = j.append(text.Bytes())
	}
	j.last, j.lines, j.size, j.damaged = changes[len(changes)-1], j.lines+len(changes), j.size+int64(text.Len()), err != nil
	return err
}

func (j *journal) append(text []byte) error {
	f, err := j.dir.OpenFile(logfile.Audit, os.O_RDWR|os.O_CREATE, vfs.FilePerm)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(text, j.size)
	return errors.Join(err, f.Close())
}

// RunJournal writes the remembered changes to the log dir until ctx ends.
func (a *Audit) RunJournal(ctx context.Context) error {
	for failing, ended := false, false; !ended; {
		select {
		case <-ctx.Done():
			ended = true
		case <-a.noted:
		}
		if a.journal.dir == nil {
			continue
		}
		a.mu.Lock()
		changes := slices.Clone(a.mu.kept)
		a.mu.Unlock()
		err := a.journal.save(changes)
		if err != nil && !failing {
			a.o.Log.Warn("cannot write the audit log to the log dir; its last changes are lost at the next restart. Check the disk",
				"dir", a.journal.dir.Path(), "file", logfile.Audit, "err", err)
		}
		failing = err != nil
	}
	return nil
}
