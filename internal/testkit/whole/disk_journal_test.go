package whole

import (
	"bytes"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"

	"klamm/internal/base/vfs"
	dirjournal "klamm/internal/storage/journal"
	"klamm/internal/storage/logfile"
)

// This file reads and spoils the journal of a log dir.

// entryOverlap is the number of bytes before the batches of an entry.
const entryOverlap = 16

// journalEntry has batches of one log.
type journalEntry struct {
	file, dir string
	batches   []byte
}

func (e journalEntry) isOf(t *topic) bool {
	tp, _, _ := logfile.ParseDir(e.dir)
	return tp.Topic == t.name
}

func isJournal(name string) bool {
	_, is := logfile.ParseJournalName(name)
	return is
}

// journalEntries returns all that the journal has of the last start, also if it is retired.
func (d *disk) journalEntries() (all []journalEntry) {
	still := d.files.Clone()                             // a broker may be running
	register, _ := vfs.ReadFile(still, logfile.Replicas) // a new disk has none
	start, _, _ := logfile.DecodeRegister(register)
	files := must(dirjournal.OpenFiles(still))
	defer files.Close()
	must(0, files.Scan(start.ID, func(e dirjournal.Stored) {
		all = append(all, journalEntry{e.File, e.Dir, must(e.Bytes(nil))[entryOverlap:]})
	}))
	return all
}

// damageEntry changes a byte of an entry, and so spoils its round.
func (d *disk) damageEntry(e journalEntry) {
	i := rand.N(len(e.batches))
	d.overwrite(e.file, bytes.Index(must(vfs.ReadFile(d.files, e.file)), e.batches)+i, ^e.batches[i])
}

// tearRound gives a disk that only has synced bytes a part of the round that was in the page cache, if there was one.
func (d *disk) tearRound(cache *vfs.Mem) (isTorn bool) {
	for _, file := range must(d.files.ReadDir(".")) {
		if !isJournal(file.Name()) {
			continue
		}
		cached, _ := vfs.ReadFile(cache, file.Name()) // it may have been renamed or removed
		synced := append(must(vfs.ReadFile(d.files, file.Name())), make([]byte, len(cached))...)
		var changed []int
		for i := range cached {
			if cached[i] != synced[i] {
				changed = append(changed, i)
			}
		}
		if len(changed) > 1 {
			d.overwrite(file.Name(), changed[0], cached[changed[0]:oneOf(changed[1:])]...)
			isTorn = true
		}
	}
	return isTorn
}

func (d *disk) overwrite(name string, at int, data ...byte) {
	f := must(d.files.OpenFile(name, os.O_RDWR, 0))
	defer f.Close()
	must(f.WriteAt(data, int64(at)))
	must(0, f.Sync())
}

func (d *disk) hasJournal() bool {
	return slices.ContainsFunc(must(d.files.ReadDir(".")), func(e fs.DirEntry) bool { return isJournal(e.Name()) })
}
