package commitlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync/atomic"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/producer"
)

// AbortedTxn is an aborted transaction in a fetch response.
type AbortedTxn struct {
	ProducerID  int64
	FirstOffset int64
}

// abortedEntrySize is the size of an entry of a transaction index: version int16 (0), and the four int64 of a
// producer.Abort. All are big-endian.
const abortedEntrySize = 34

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// txnIndex lists the aborted transactions that end in one segment. It is held in memory, since there are few. The log's
// mutex guards it. Published entries never change, so readers may keep a slice of them.
type txnIndex struct {
	seg     *segment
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

func (t *txnIndex) summary() logfile.TxnSummary {
	if s := t.current.Load(); s != nil {
		return *s
	}
	return logfile.TxnSummary{}
}

// set replaces the entries in memory.
func (t *txnIndex) set(entries []producer.Abort) {
	summary := summaryWith(logfile.TxnSummary{}, entries...)
	t.entries = entries
	t.current.Store(&summary)
}

// check returns an error unless the index begins with the entries of an earlier summary.
func (t *txnIndex) check(saved logfile.TxnSummary) error {
	found := t.summary()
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

func (t *txnIndex) append(e producer.Abort) error {
	f, err := t.seg.file(logfile.TxnIndexSuffix, true)
	if err != nil {
		return err
	}
	if _, err := f.WriteAt(encodeAborted(e), int64(len(t.entries))*abortedEntrySize); err != nil {
		return err
	}
	summary := summaryWith(t.summary(), e)
	t.entries = append(t.entries, e)
	t.current.Store(&summary)
	return nil
}

// truncateTo removes the transactions that end at or after an offset.
func (t *txnIndex) truncateTo(offset int64) error {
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

// load reads the index file.
func (t *txnIndex) load() error {
	data, err := vfs.ReadFile(t.seg.log.dir.fs, t.seg.path(logfile.TxnIndexSuffix))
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
		return fmt.Errorf("transaction index %s: %w", t.seg.path(logfile.TxnIndexSuffix), err)
	}
	t.set(entries)
	return nil
}
