package segment

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync/atomic"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/producer"
)

// abortedEntrySize is the size of an entry of a transaction index: version int16 (0), and the four int64 of a
// producer.Abort. All are big-endian.
const abortedEntrySize = 34

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// TxnIndex lists the aborted transactions that end in one segment. It is held in memory, since there are few. All
// methods but Summary and Sync are for the segment's writer.
type TxnIndex struct {
	seg     *Segment
	entries []producer.Abort
	current atomic.Pointer[logfile.TxnSummary] // summarizes entries for readers that do not hold the mutex
}

// summaryWith returns a summary after further entries.
func summaryWith(s logfile.TxnSummary, entries ...producer.Abort) logfile.TxnSummary {
	for _, e := range entries {
		s = logfile.TxnSummary{Count: s.Count + 1, Checksum: crc32.Update(s.Checksum, castagnoli, encodeAborted(e))}
	}
	return s
}

// Entries returns the transactions in the order of their markers. They never change, so the caller may keep the slice.
func (t *TxnIndex) Entries() []producer.Abort { return t.entries }

// Summary returns the number of entries and their checksum, which the file itself lacks.
func (t *TxnIndex) Summary() logfile.TxnSummary {
	if s := t.current.Load(); s != nil {
		return *s
	}
	return logfile.TxnSummary{}
}

// set replaces the entries in memory.
func (t *TxnIndex) set(entries []producer.Abort) {
	summary := summaryWith(logfile.TxnSummary{}, entries...)
	t.entries = entries
	t.current.Store(&summary)
}

// check returns an error unless the index begins with the entries of an earlier summary.
func (t *TxnIndex) check(saved logfile.TxnSummary) error {
	found := t.Summary()
	if found.Count < saved.Count {
		return fmt.Errorf("it lists %d aborted transactions instead of %d", found.Count, saved.Count)
	}
	if saved.Checksum != 0 && found != saved && summaryWith(logfile.TxnSummary{}, t.entries[:saved.Count]...) != saved {
		return fmt.Errorf("its checksum is not the one in %s", logfile.TxnSummaries)
	}
	return nil
}

func encodeAborted(e producer.Abort) []byte {
	b := make([]byte, abortedEntrySize)
	binary.BigEndian.PutUint64(b[2:], uint64(e.ProducerID))
	binary.BigEndian.PutUint64(b[10:], uint64(e.First))
	binary.BigEndian.PutUint64(b[18:], uint64(e.Last))
	binary.BigEndian.PutUint64(b[26:], uint64(e.LastStable))
	return b
}

func decodeAborted(data []byte) ([]producer.Abort, error) {
	if len(data)%abortedEntrySize != 0 {
		return nil, fmt.Errorf("%d bytes are no multiple of %d", len(data), abortedEntrySize)
	}
	var out []producer.Abort
	for ; len(data) > 0; data = data[abortedEntrySize:] {
		if v := binary.BigEndian.Uint16(data); v != 0 {
			return nil, fmt.Errorf("unknown version %d", v)
		}
		out = append(out, producer.Abort{
			ProducerID: int64(binary.BigEndian.Uint64(data[2:])),
			First:      int64(binary.BigEndian.Uint64(data[10:])),
			Last:       int64(binary.BigEndian.Uint64(data[18:])),
			LastStable: int64(binary.BigEndian.Uint64(data[26:])),
		})
	}
	return out, nil
}

// Create opens the file, and creates it if necessary. While the segment stays acquired, Append needs no descriptor.
func (t *TxnIndex) Create() error {
	_, err := t.seg.file(logfile.TxnIndexSuffix, true)
	return err
}

// Append adds a transaction, and writes it to the file without a sync.
func (t *TxnIndex) Append(e producer.Abort) error {
	f, err := t.seg.file(logfile.TxnIndexSuffix, true)
	if err != nil {
		return err
	}
	if _, err := f.WriteAt(encodeAborted(e), int64(len(t.entries))*abortedEntrySize); err != nil {
		return err
	}
	summary := summaryWith(t.Summary(), e)
	t.entries = append(t.entries, e)
	t.current.Store(&summary)
	return nil
}

// truncateTo removes the transactions that end at or after an offset.
func (t *TxnIndex) truncateTo(offset int64) error {
	for i, e := range t.entries {
		if e.Last < offset {
			continue
		}
		f, err := t.seg.file(logfile.TxnIndexSuffix, true)
		if err != nil {
			return err
		}
		t.set(t.entries[:i:i]) // readers may hold the longer slice
		return f.Truncate(int64(i) * abortedEntrySize)
	}
	return nil
}

// Clear removes all entries before they are built again, also from the file if that exists.
func (t *TxnIndex) Clear(exists bool) error {
	t.set(nil)
	if !exists {
		return nil
	}
	f, err := t.seg.file(logfile.TxnIndexSuffix, true)
	if err != nil {
		return err
	}
	return f.Truncate(0)
}

// Sync makes the file durable, if there is one.
func (t *TxnIndex) Sync() error {
	s := t.seg
	if s.noTxnIndex.Load() && !s.has(logfile.TxnIndexSuffix) {
		return nil
	}
	if f, err := s.file(logfile.TxnIndexSuffix, false); err == nil {
		return f.Sync()
	} else if !isNotExist(err) {
		return err
	}
	s.noTxnIndex.Store(true)
	return nil
}

// Load reads the file if it exists, and compares the entries with a Summary from before the start. After an error they
// have to be built again.
func (t *TxnIndex) Load(exists bool, saved logfile.TxnSummary) error {
	if exists {
		if err := t.read(); err != nil {
			return err
		}
	}
	return t.check(saved)
}

func (t *TxnIndex) read() error {
	data, err := vfs.ReadFile(t.seg.env.FS, t.seg.Path(logfile.TxnIndexSuffix))
	if err != nil {
		return err
	}
	entries, err := decodeAborted(data)
	if err == nil {
		for _, e := range entries {
			if e.Last < t.seg.base {
				err = fmt.Errorf("aborted transaction ends at %d, before the segment's base offset", e.Last)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("transaction index %s: %w", t.seg.Path(logfile.TxnIndexSuffix), err)
	}
	t.set(entries)
	return nil
}
