package journal

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"os"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

// Files are the files of a journal, opened for reading.
type Files struct {
	fs   vfs.FS
	list []storedFile // the oldest first
}

type storedFile struct {
	vfs.File
	name       string
	generation uint32 // 0 for the spare file
}

// Stored is an entry in a file.
type Stored struct {
	Entry
	File string // its name in the log dir

	from io.ReaderAt
	at   int64
}

// Bytes reads the entry's bytes into buf, or into a larger buffer.
func (s Stored) Bytes(buf []byte) ([]byte, error) {
	buf = slices.Grow(buf[:0], s.Size)[:s.Size]
	_, err := s.from.ReadAt(buf, s.at)
	return buf, err
}

// OpenFiles opens the journal of a log dir, which may have no files.
func OpenFiles(fsys vfs.FS) (*Files, error) {
	entries, err := fsys.ReadDir(".")
	if err != nil {
		return nil, err
	}
	files := &Files{fs: fsys}
	for _, e := range entries {
		generation, ok := logfile.ParseJournalName(e.Name())
		if !ok {
			continue
		}
		f, err := fsys.OpenFile(e.Name(), os.O_RDONLY, 0)
		if err != nil {
			files.Close()
			return nil, err
		}
		files.list = append(files.list, storedFile{f, e.Name(), generation})
	}
	slices.SortFunc(files.list, func(a, b storedFile) int { return cmp.Compare(a.generation, b.generation) })
	return files, nil
}

// Close closes the files. Their entries cannot be read afterwards.
func (files *Files) Close() {
	for _, f := range files.list {
		_ = f.Close() // opened for reading
	}
}

// Remove durably removes the files, the oldest first; see Journal.endPrevious.
func (files *Files) Remove() error {
	for _, f := range files.list {
		if err := cmp.Or(removeFile(files.fs, f.name), files.fs.SyncDir(".")); err != nil {
			return err
		}
	}
	return nil
}

// Live returns the entries of a start that are not retired, by directory and in their order. If the name of the start
// is "", it is that of the first round. damaged is the number of places where rounds are missing before a valid one.
//
// A round is only written after the sync of the one before. So the last one may be torn, and any other is damaged.
func (files *Files) Live(start string) (entries map[string][]Stored, damaged int, _ error) {
	entries = map[string][]Stored{}
	key, isKnown := keyOf(start), start != ""
	var last *storedRound
	for _, f := range files.list {
		accepts := func(h roundHeader) bool { return h.generation == f.generation && (h.key == key || !isKnown) }
		err := f.scan(accepts, func(r storedRound) {
			// A round that has found no space keeps its number, and may be valid all the same.
			if last == nil && r.at > 0 || last != nil && r.number-last.number > 1 {
				damaged++
			}
			key, isKnown, last = r.key, true, &r
			for _, e := range r.entries {
				if e.Size == 0 {
					delete(entries, e.Dir)
				} else {
					entries[e.Dir] = append(entries[e.Dir], e)
				}
			}
		})
		if err != nil {
			return nil, 0, err
		}
	}
	return entries, damaged, nil
}

// OpenFiles opens the files of a journal that is in use. Later rounds may overwrite their entries.
func (j *Journal) OpenFiles() (*Files, error) {
	j.checkpointing.Lock() // no file is renamed or removed
	defer j.checkpointing.Unlock()
	j.mu.Lock()
	defer j.mu.Unlock()
	return OpenFiles(j.o.FS)
}

// Scan calls visit for each entry of a start that has bytes, also if it is retired, or from an earlier generation.
func (files *Files) Scan(start string, visit func(Stored)) error {
	key := keyOf(start)
	for _, f := range files.list {
		err := f.scan(func(h roundHeader) bool { return h.key == key }, func(r storedRound) {
			for _, e := range r.entries {
				if e.Size > 0 {
					visit(e)
				}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// storedRound is a round with the right checksum.
type storedRound struct {
	roundHeader
	at      int64
	entries []Stored
}

// scan calls visit for each valid round whose header is accepted. It looks at each sector that is not in such a round,
// so damage only costs the rounds that it touches.
func (f storedFile) scan(accepts func(roundHeader) bool, visit func(storedRound)) error {
	size, err := f.Size()
	if err != nil {
		return err
	}
	in := bufio.NewReaderSize(io.NewSectionReader(f, 0, size), 256<<10)
	var buf []byte
	for at, step := int64(0), 0; at+roundHeaderSize <= size; at += int64(step) {
		head, err := in.Peek(roundHeaderSize)
		if err != nil {
			return err
		}
		h := parseRoundHeader(head)
		n := roundHeaderSize + int64(h.size)
		if step = alignment; h.size > 0 && n <= size-at && accepts(h) {
			buf = slices.Grow(buf[:0], int(n))[:n]
			if _, err := f.ReadAt(buf, at); err != nil {
				return err
			}
			if entries, ok := f.parseRound(buf, at); ok && checksumOf(buf) == h.checksum {
				step = aligned(len(buf))
				visit(storedRound{h, at, entries})
			}
		}
		if _, err := in.Discard(step); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	return nil
}

func (f storedFile) parseRound(round []byte, at int64) (entries []Stored, ok bool) {
	for i := roundHeaderSize; i < len(round); {
		e, bytesAt, ok := parseEntry(round[i:])
		if !ok {
			return nil, false
		}
		entries = append(entries, Stored{Entry: e, File: f.name, from: f.File, at: at + int64(i+bytesAt)})
		i += bytesAt + e.Size
	}
	return entries, true
}
