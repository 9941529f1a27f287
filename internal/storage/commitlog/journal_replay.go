package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"sync"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/journal"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// replayJournal durably writes the entries of the dir's last start into their segments, and removes the journal. It
// precedes all other changes of the dir, so it can be repeated after a crash at any point. last is "" if the register
// is lost. A clean shutdown leaves no journal, so one beside its mark is from before another program used the dir.
func (d *logDir) replayJournal(last string, isClean bool) error {
	files, err := journal.OpenFiles(d.fs)
	if err != nil {
		return err
	}
	defer files.Close()
	if isClean {
		return files.Remove()
	}
	entries, damaged, err := files.Live(last)
	if err != nil {
		return err
	}
	d.journaled = map[string]int64{}
	var mu sync.Mutex
	var filled int
	var g errgroup.Group
	g.SetLimit(journal.SyncsAtOnce)
	for dir, list := range entries {
		g.Go(func() error {
			end, wrote, err := d.replayLog(dir, list)
			if err != nil {
				return fmt.Errorf("write the journal's records into %s: %w", dir, err)
			}
			mu.Lock()
			defer mu.Unlock()
			if d.journaled[dir] = end; wrote {
				filled++
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if filled > 0 {
		d.m.log.Info("wrote records from the journal into their segments", "dir", d.path, "partitions", filled)
	}
	if damaged > 0 {
		d.m.log.Error("a log dir's journal is damaged, so acknowledged records may be lost. Check the disk",
			"dir", d.path, "places", damaged)
		if err := d.noteDamagedJournal(); err != nil {
			return err
		}
	}
	return files.Remove()
}

// noteDamagedJournal durably marks all replicas of the dir as short, because a damaged round does not tell whose last
// records it had. That must precede the removal of the journal, which is the only evidence. It must follow the replay,
// because the register gets the name of this start. The caller holds register.mu.
func (d *logDir) noteDamagedJournal() error {
	if !d.history.PowerCut { // the page cache has kept all segments
		return nil
	}
	stored, err := vfs.ReadFile(d.fs, logfile.Shortened)
	if removeIfThere(err) != nil {
		return err
	}
	r, short := &d.register, logfile.DecodeReplicas(stored)
	for tp, entry := range r.held {
		entry.Missing = max(entry.Missing, cluster.EndMissing)
		r.held[tp], short = entry, append(short, logfile.Replica{ID: entry.ID, Partition: tp.Partition})
	}
	if err := vfs.WriteFileAtomic(d.fs, logfile.Shortened, logfile.EncodeReplicas(short)); err != nil {
		return err
	}
	return r.rewrite(d)
}

// replayLog replays the entries of a partition's directory. It returns the offset that the log has reached by them,
// and whether its segment lacked some.
func (d *logDir) replayLog(dir string, entries []journal.Stored) (end int64, wrote bool, _ error) {
	data, err := vfs.ReadFile(d.fs, path.Join(dir, logfile.PartitionMeta))
	if err != nil && !isNotExist(err) {
		return 0, false, err
	}
	last := entries[len(entries)-1]
	if id, err := logfile.DecodePartitionMeta(data); err == nil && !last.TopicID.IsZero() && id != last.TopicID {
		return 0, false, nil
	}
	// The log has synced its earlier segments before it made an entry for this one.
	first := len(entries) - 1
	for first > 0 && entries[first-1].Base == last.Base {
		first--
	}
	name := path.Join(dir, logfile.Name(last.Base, logfile.LogSuffix))
	if wrote, err = d.fillSegment(name, entries[first:]); err == nil {
		err = d.syncReplayed(name, entries[first].Position)
	}
	return last.End, wrote, removeIfThere(err)
}

// syncReplayed makes a segment durable from a position on.
func (d *logDir) syncReplayed(name string, from int64) error {
	// After a kill the cache has all bytes, also those that the disk has refused (recover_cache.go).
	if !d.history.rebooted {
		rewritten, err := vfs.RewriteIfLost(d.fs, name, from)
		if err != nil {
			return err
		}
		if rewritten {
			d.hadErrors.Store(true)
		}
	}
	f, err := d.fs.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(vfs.SyncData(f), f.Close())
}

// fillSegment writes the entries that continue a segment, and that it lacks.
func (d *logDir) fillSegment(name string, entries []journal.Stored) (wrote bool, err error) {
	f, err := d.fs.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return wrote, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var want []byte
	have := make([]byte, journalOverlap+journalBytesMax)
	for _, e := range entries {
		if want, err = e.Bytes(want); err != nil {
			return wrote, err
		}
		n, err := f.ReadAt(have[:min(len(want), len(have))], e.Position)
		if err != nil && err != io.EOF {
			return wrote, err
		}
		// Without the overlap, an earlier entry is damaged, or the file is not the same any more.
		if bytes.Equal(have[:n], want) || n < journalOverlap || !bytes.HasPrefix(want, have[:journalOverlap]) {
			continue
		}
		if isOther, err := hasOtherBatch(f, e.Position, have[:n], want); isOther || err != nil {
			return wrote, err
		}
		if _, err := f.WriteAt(want, e.Position); err != nil {
			return wrote, err
		}
		wrote = true
	}
	return wrote, nil
}

// hasOtherBatch reports whether a segment has a valid batch in the place of one that is wanted. have are its bytes from
// that position on. A power cut cannot explain such a batch. Somebody has used the log dir without its journal, for
// example Kafka, and their records must stay.
func hasOtherBatch(f vfs.File, position int64, have, want []byte) (bool, error) {
	for at := journalOverlap; at < len(have); {
		own, err := record.ParseHeader(want[at:])
		if err != nil {
			return false, err
		}
		if found, err := record.ParseHeader(have[at:]); err == nil && found.CRC != own.CRC {
			size, err := f.Size()
			if err != nil {
				return false, err
			}
			from := position + int64(at)
			_, err = segment.ScanFile(f, from, min(from+int64(found.Size()), size), true, func(int64, record.Batch) error { return nil })
			if !errors.Is(err, segment.ErrCorrupt) {
				return true, err
			}
		}
		at += own.Size()
	}
	return false, nil
}
