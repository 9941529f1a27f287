package inplace

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/base/vfs"
	"klamm/internal/compat/convert"
	"klamm/internal/compat/kraft"
	"klamm/internal/storage/logfile"
)

// A journal lists all changes before the first one. Each step can be repeated, in either direction:
//
//  1. each meta.properties gets a version that both programs refuse
//  2. entries are renamed
//  3. files are created
//  4. each meta.properties gets its new content
//
// So the first and the last meta.properties show how far a migration has come.
type journal struct {
	Version int    `json:"version"`
	Plan    string `json:"plan"`
	// Done is set when the migration was finished. The contents of files are gone then, because they have secrets.
	Done  bool      `json:"done"`
	Aside string    `json:"aside"`
	Dirs  []changes `json:"dirs"` // parallel to Node.dirs
	Etcd  *changes  `json:"etcd,omitempty"`
}

// changes are those of one directory.
type changes struct {
	Path       string `json:"path"`
	FormerMeta []byte `json:"former_meta,omitempty"`
	Meta       []byte `json:"meta,omitempty"`
	Moves      []move `json:"moves,omitempty"`
	Files      []file `json:"files,omitempty"`
}

type move struct {
	From string `json:"from"`
	To   string `json:"to"`
}

type file struct {
	Name string `json:"name"`
	Data []byte `json:"data,omitempty"`
}

var inMigration = fmt.Appendf(nil, "# klamm migrate was interrupted. Run the same command again, or with --undo.\nversion=%d\n", logfile.MetaInMigration)

func (n *Node) journalName() string {
	if n.Direction == convert.ToKRaft {
		return logfile.ToKRaft
	}
	return logfile.FromKRaft
}

func (n *Node) save(j *journal) error {
	data, _ := json.Marshal(j) // no field can fail
	return vfs.WriteFileAtomic(n.metadata, n.journalName(), data)
}

// Progress tells how far the migration of a node has come.
type Progress int8

// The kinds of progress.
const (
	NotBegun Progress = iota
	Interrupted
	UndoInterrupted
	Finished
)

// Status describes the migration of a node.
type Status struct {
	Progress Progress
	Plan     string // its id
	// Aside has the paths of what the migration has set aside. Neither program uses them.
	Aside []string

	journal *journal
}

// Status reads the journal.
func (n *Node) Status() (s Status, err error) {
	data, err := readOptional(n.metadata, n.journalName())
	if err != nil || data == nil {
		return s, err
	}
	first, err := n.dirs[0].meta()
	source, target := n.versions()
	if err != nil || first.Version == source || first.Version == noMeta { // the former program may have run since
		return s, err
	}
	name, j := path.Join(n.metadata.Path(), n.journalName()), &journal{}
	if err := errors.Join(logfile.CheckVersion(name, data), json.Unmarshal(data, j)); err != nil {
		return s, fmt.Errorf("%s: %w", name, err)
	}
	var used, now []string
	for _, c := range j.Dirs {
		if used = append(used, c.Path); len(c.Moves) > 0 {
			s.Aside = append(s.Aside, path.Join(c.Path, j.Aside))
		}
	}
	for _, d := range n.dirs {
		now = append(now, d.Path())
	}
	if j.Etcd != nil {
		used, s.Aside = append(used, j.Etcd.Path), append(s.Aside, path.Join(j.Etcd.Path, j.Etcd.Moves[0].To))
		if n.etcd != nil {
			now = append(now, n.etcd.Path())
		}
	}
	if !slices.Equal(used, now) {
		return s, convert.Refuse("this node was migrated with the directories %v, and the configuration has %v", used, now)
	}
	last, err := n.dirs[len(n.dirs)-1].meta()
	switch s.journal, s.Plan = j, j.Plan; {
	case last.Version == target:
		s.Progress = Finished
	case j.Done:
		s.Progress = UndoInterrupted
	default:
		s.Progress = Interrupted
	}
	return s, err
}

// Finish completes a migration that is Interrupted.
func (n *Node) Finish(s Status) error { return n.finish(s.journal) }

func (n *Node) finish(j *journal) error {
	for _, d := range n.dirs {
		if err := vfs.WriteFileAtomic(d, logfile.Meta, inMigration); err != nil {
			return err
		}
	}
	for i, d := range n.dirs {
		if err := j.Dirs[i].apply(d); err != nil {
			return err
		}
	}
	if j.Etcd != nil {
		if err := j.Etcd.apply(n.etcd); err != nil {
			return err
		}
	}
	for i, d := range n.dirs {
		if err := vfs.WriteFileAtomic(d, logfile.Meta, j.Dirs[i].Meta); err != nil {
			return err
		}
		for k := range j.Dirs[i].Files {
			j.Dirs[i].Files[k].Data = nil
		}
	}
	j.Done = true
	return n.save(j)
}

func (c *changes) apply(fsys vfs.FS) error {
	if len(c.Moves) > 0 {
		if err := makeDir(fsys, path.Dir(c.Moves[0].To)); err != nil {
			return err
		}
	}
	if err := c.rename(fsys, false); err != nil {
		return err
	}
	for _, f := range c.Files {
		if err := errors.Join(makeDir(fsys, path.Dir(f.Name)), vfs.WriteFileAtomic(fsys, f.Name, f.Data)); err != nil {
			return err
		}
	}
	return nil
}

func makeDir(fsys vfs.FS, name string) error {
	if name == "." {
		return nil
	}
	return errors.Join(fsys.MkdirAll(name, vfs.DirPerm), fsys.SyncDir("."))
}

// rename durably makes the moves that are not made yet, or takes back those that are.
func (c *changes) rename(fsys vfs.FS, back bool) (err error) {
	for _, m := range c.Moves {
		switch made := exists(fsys, m.To); {
		case made && back:
			err = fsys.Rename(m.To, m.From)
		case !made && !back:
			err = fsys.Rename(m.From, m.To)
		}
		if err != nil {
			return err
		}
	}
	if len(c.Moves) > 0 && exists(fsys, path.Dir(c.Moves[0].To)) {
		err = fsys.SyncDir(path.Dir(c.Moves[0].To))
	}
	return errors.Join(err, fsys.SyncDir("."))
}

// CanUndo returns an error if the other program has written, so that the former state is out of date, or if that state
// was removed.
func (n *Node) CanUndo(s Status) error {
	if s.Progress != Finished {
		return nil
	}
	back := map[convert.Direction]convert.Direction{convert.ToKRaft: convert.FromKRaft, convert.FromKRaft: convert.ToKRaft}[n.Direction]
	written, err := n.wasWritten(s.journal)
	if err != nil {
		return err
	} else if written {
		return convert.Refuse("%s has run on this node, so the former state is out of date. The way back is %s",
			n.Direction.Target(), shell.Command("klamm migrate", back))
	}
	all, changed := s.journal.Dirs, []vfs.FS{}
	for _, d := range n.dirs {
		changed = append(changed, d)
	}
	if s.journal.Etcd != nil {
		all, changed = append(slices.Clone(all), *s.journal.Etcd), append(changed, n.etcd)
	}
	for i, c := range all {
		for _, m := range c.Moves {
			if !exists(changed[i], m.To) {
				return convert.Refuse("%s/%s was removed. The way back is %s",
					c.Path, m.To, shell.Command("klamm migrate", back))
			}
		}
	}
	return nil
}

// wasWritten reports whether the other program may have changed a log. klamm creates its register before it opens one.
// A broker of Kafka opens none before its metadata log has records.
func (n *Node) wasWritten(j *journal) (bool, error) {
	if n.Direction == convert.FromKRaft {
		return slices.ContainsFunc(n.dirs, func(d *dir) bool { return exists(d, logfile.Replicas) }), nil
	}
	names, snapshot, err := segments(n.metadata, kraft.LogDir)
	if err != nil {
		return false, err
	}
	for _, name := range names {
		if info, err := n.metadata.Stat(name); err != nil || info.Size() > 0 {
			return true, err
		}
	}
	isOurs := func(f file) bool { return f.Name == path.Join(kraft.LogDir, snapshot) }
	return !slices.ContainsFunc(j.Dirs[len(j.Dirs)-1].Files, isOurs), nil
}

// Undo takes back a migration that has begun. It goes through the directories in the opposite order.
func (n *Node) Undo(s Status) error {
	if err := n.CanUndo(s); err != nil {
		return err
	}
	j := s.journal
	for _, d := range slices.Backward(n.dirs) {
		if err := vfs.WriteFileAtomic(d, logfile.Meta, inMigration); err != nil {
			return err
		}
	}
	if j.Etcd != nil {
		if err := j.Etcd.rename(n.etcd, true); err != nil {
			return err
		}
	}
	for i, d := range slices.Backward(n.dirs) {
		if err := n.revert(d, &j.Dirs[i], j.Aside); err != nil {
			return err
		}
	}
	for i, d := range slices.Backward(n.dirs) {
		var err error
		if former := j.Dirs[i].FormerMeta; former != nil {
			err = vfs.WriteFileAtomic(d, logfile.Meta, former)
		} else {
			err = errors.Join(d.Remove(logfile.Meta), d.SyncDir("."))
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(n.metadata.Remove(n.journalName()), n.metadata.SyncDir("."))
}

func (n *Node) revert(d *dir, c *changes, aside string) error {
	for _, f := range c.Files {
		name := f.Name
		if path.Dir(name) == kraft.LogDir {
			name = kraft.LogDir
		}
		// An entry of that name is the former one, unless that is set aside.
		if slices.ContainsFunc(c.Moves, func(m move) bool { return m.From == name && !exists(d, m.To) }) {
			continue
		}
		if err := errors.Join(d.RemoveAll(name), d.RemoveAll(name+".tmp"), d.SyncDir(path.Dir(name))); err != nil {
			return err
		}
	}
	// A broker that waited for the other members has left its etcd, and Kafka does not start with that in a log dir.
	wasThere := slices.ContainsFunc(c.Moves, func(m move) bool { return m.From == d.etcd && !exists(d, m.To) })
	if n.Direction == convert.FromKRaft && d.etcd != "" && exists(d, d.etcd) && !wasThere {
		if err := errors.Join(makeDir(d, aside), d.Rename(d.etcd, path.Join(aside, "unused-etcd"))); err != nil {
			return err
		}
	}
	if err := c.rename(d, true); err != nil {
		return err
	}
	if rest, err := d.ReadDir(aside); err != nil || len(rest) > 0 {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	return d.Remove(aside)
}
