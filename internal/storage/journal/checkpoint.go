package journal

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

// SyncsAtOnce is the number of owners that are synced at a time. They share the flushes of the disk's cache.
const SyncsAtOnce = 16

// Checkpoint syncs the owners of a full file, which then becomes the spare one. Rounds go on meanwhile.
func (j *Journal) Checkpoint() error {
	j.checkpointing.Lock()
	defer j.checkpointing.Unlock()
	return j.endPrevious(true)
}

// A Mark stands for the bytes that the journal has taken up to some time.
type Mark uint64

// Mark returns the mark of the present. It does not wait for a round.
func (j *Journal) Mark() Mark { return Mark(j.rounds.Load()) }

// Erase removes all files if one may have bytes up to a mark. It syncs their owners first. Rounds go on in a new file
// meanwhile.
func (j *Journal) Erase(upTo Mark) error {
	j.checkpointing.Lock()
	defer j.checkpointing.Unlock()
	if upTo <= j.erased {
		return nil
	}
	j.mu.Lock()
	now, spare := j.Mark(), j.spare
	j.spare = nil
	j.mu.Unlock()
	if spare != nil {
		_ = spare.Close() // it is removed next
	}
	if err := cmp.Or(j.remove(logfile.JournalSpare), j.endPrevious(false)); err != nil {
		return err
	}
	j.mu.Lock()
	if j.round.buf = nil; j.previous == nil { // otherwise a round has just done the same
		j.current, j.previous = nil, j.current
	}
	j.mu.Unlock()
	if err := j.endPrevious(false); err != nil {
		return err
	}
	j.erased = now
	return nil
}

// endPrevious syncs the owners of the previous file, and takes that out of the journal. The caller holds checkpointing.
//
// That must be durable before the file is forgotten, because its owners then change their segments without retiring its
// entries. It also makes files leave in their order, so an entry never outlives the one that has retired it.
func (j *Journal) endPrevious(keepsSpare bool) error {
	j.mu.Lock()
	f, err := j.previous, j.err
	var owners []Owner
	if f != nil {
		owners = slices.Collect(maps.Keys(f.owners))
	}
	j.mu.Unlock()
	if f == nil || err != nil {
		return err
	}
	if err := SyncOwners(owners); err != nil {
		return err
	}
	if keepsSpare = keepsSpare && j.direct.Rename(f.name(), logfile.JournalSpare) == nil; !keepsSpare {
		if err := j.remove(f.name()); err != nil {
			return err
		}
	}
	if err := j.o.FS.SyncDir("."); err != nil {
		return err
	}
	j.mu.Lock()
	if j.previous = nil; keepsSpare {
		j.spare = f
	}
	j.mu.Unlock()
	if !keepsSpare {
		_ = f.Close() // it is removed. This frees its blocks, so rounds must not wait for it
	}
	return nil
}

// SyncOwners syncs several owners at a time, and returns the first error.
func SyncOwners[O Owner](owners []O) error {
	var g errgroup.Group
	g.SetLimit(SyncsAtOnce)
	for _, o := range owners {
		g.Go(o.Sync)
	}
	return g.Wait()
}

func (j *Journal) remove(name string) error { return removeFile(j.o.FS, name) }

func removeFile(fsys vfs.FS, name string) error {
	if err := fsys.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
