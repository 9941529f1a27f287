package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"strings"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/compact"
	"klamm/internal/storage/journal"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// This file lists and reads what the disks really have, whatever the Manager knows of it. Files are renamed meanwhile,
// so after fs.ErrNotExist a search has to begin again.

// StoredDir is a directory of a partition.
type StoredDir struct {
	LogDir, Name string
	Partition    int32
	Suffix       string          // see logfile.ParseDir
	ID           cluster.TopicID // zero if it is unknown
	Log          *Log            // nil unless a replica or its moving copy uses the directory

	fs vfs.FS
}

// StoredDirs returns the directories that have the name or the id of a topic, and the log dirs that cannot be read.
func StoredDirs(m *Manager, topic string, id cluster.TopicID) (dirs []StoredDir, unread []string) {
	for _, d := range m.dirs {
		var entries []fs.DirEntry
		err := d.usable()
		if err == nil {
			entries, err = d.fs.ReadDir(".")
		}
		if err != nil {
			unread = append(unread, d.path)
		}
		for _, e := range entries {
			tp, suffix, ok := logfile.ParseDir(e.Name())
			if !ok || e.Type().IsRegular() {
				continue
			}
			dir := StoredDir{LogDir: d.path, Name: e.Name(), Partition: tp.Partition, Suffix: suffix, fs: d.fs}
			dir.identify(m, tp)
			isCutOff := len(dir.Name) == logfile.MaxName && strings.HasPrefix(topic, tp.Topic)
			if tp.Topic == topic || isCutOff || dir.ID == id && !id.IsZero() {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs, unread
}

// identify sets ID and Log.
func (d *StoredDir) identify(m *Manager, tp cluster.TopicPartition) {
	l, ok := m.Get(tp)
	if d.Suffix == logfile.FutureDirSuffix {
		l, ok = m.Future(tp)
	}
	if ok && l.dir.path == d.LogDir && *l.name.Load() == d.Name {
		d.ID, d.Log = l.TopicID(), l
	} else if t, ok := logfile.ParseTrashedDir(d.Name); ok {
		d.ID = t.ID
	} else if data, err := vfs.ReadFile(d.fs, path.Join(d.Name, logfile.PartitionMeta)); err == nil {
		d.ID, _ = logfile.DecodePartitionMeta(data) // without it the name decides
	}
}

// StoredFile is a file with batches.
type StoredFile struct {
	Path    string // in the log dir
	Base    int64  // it has no lower offset
	Aside   bool   // a recovery has cut it off the log
	Deleted bool   // it waits for its removal

	fs    vfs.FS
	limit int64 // later bytes are being written
}

// Files returns the files with batches, also those that were set aside.
func (d StoredDir) Files() ([]StoredFile, error) { return d.filesIn(d.Name) }

func (d StoredDir) filesIn(dir string) (files []StoredFile, _ error) {
	entries, err := d.fs.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			inner, err := d.filesIn(name)
			if err != nil {
				return nil, err
			}
			files = append(files, inner...)
			continue
		}
		base, suffix, ok := logfile.ParseName(e.Name())
		if !ok || !strings.HasPrefix(suffix, logfile.LogSuffix) {
			continue
		}
		f := StoredFile{Path: name, Base: base, Aside: dir != d.Name, fs: d.fs, limit: math.MaxInt64,
			Deleted: strings.HasSuffix(suffix, logfile.DeletedSuffix)}
		if d.Log != nil && !f.Aside && suffix == logfile.LogSuffix {
			if active := d.Log.active(); active.Base() == base {
				f.limit = active.Size()
			}
		}
		files = append(files, f)
	}
	return files, nil
}

// Scan calls visit for each batch. Bytes that are no batch are an error.
func (f StoredFile) Scan(visit func(record.Batch) error) error {
	file, err := f.fs.OpenFile(f.Path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // opened for reading
	size, err := file.Size()
	if err != nil {
		return err
	}
	_, err = segment.ScanFile(file, 0, min(size, f.limit), true, func(_ int64, b record.Batch) error { return visit(b) })
	return err
}

// StoredEntry is an entry in the journal of a log dir. It may have records that the segments have lost on purpose.
type StoredEntry struct {
	LogDir string
	journal.Stored
}

// StoredEntries returns the entries that have the name or the id of a topic, by partition, and the online log dirs
// whose journals cannot be read. The entries can be scanned until done is called.
func StoredEntries(m *Manager, topic string, id cluster.TopicID) (
	entries map[int32][]StoredEntry, unread []string, done func()) {
	entries = map[int32][]StoredEntry{}
	var opened []*journal.Files
	for _, d := range m.dirs {
		if !d.online() {
			continue
		}
		files, err := d.journal.OpenFiles()
		if err == nil {
			opened = append(opened, files)
			err = files.Scan(d.history.Start, func(e journal.Stored) {
				if tp, ok := logfile.ParsePartitionDir(e.Dir); ok && (tp.Topic == topic || e.TopicID == id && !id.IsZero()) {
					entries[tp.Partition] = append(entries[tp.Partition], StoredEntry{d.path, e})
				}
			})
		}
		if err != nil {
			unread = append(unread, d.path)
		}
	}
	return entries, unread, func() {
		for _, files := range opened {
			files.Close()
		}
	}
}

// Scan calls visit for each batch that has not been overwritten since.
func (e StoredEntry) Scan(visit func(record.Batch) error) error {
	rest, err := e.Bytes(nil)
	if err != nil {
		return err
	}
	for rest = rest[journalOverlap:]; len(rest) > 0 && err == nil; {
		var b record.Batch
		if b, rest, err = record.NextBatch(rest); err != nil || b.Validate() != nil {
			return nil
		}
		err = visit(b)
	}
	return err
}

// ScanLog calls visit for each batch of a log. aborted means nothing for a marker.
func ScanLog(l *Log, visit func(b record.Batch, aborted bool) error) error {
	list := *l.segments.Load()
	txns := compact.NewTxns(abortedFrom(l, list, list[0].Base()))
	for _, s := range list {
		err := scanSegment(s, func(b record.Batch) error {
			aborted, err := txns.Observe(b)
			if err != nil {
				return err
			}
			return visit(b, aborted)
		})
		if errors.Is(err, errCleanAborted) {
			return fmt.Errorf("segment %d of %s: %w", s.Base(), l.tp, fs.ErrNotExist)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
