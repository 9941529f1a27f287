package commitlog

import (
	"fmt"
	"hash/fnv"
	"slices"
	"sync"
	"sync/atomic"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
)

// A log dir whose volume was rolled back by a moment looks like that of a killed process. So the end of each log is
// also kept in shared memory, which survives the process and is not part of the volume. It is stored before a record is
// acknowledged. The next start compares the logs with it. Without that memory, a kill counts as a power cut.
// A clean shutdown writes the same table into its mark.

// An entry of a table of ends has these numbers. The first entry of a table names the start instead of a partition.
const (
	endKey     = iota // hash of the partition's name; 0 in a free entry
	endOffset         // the log end offset
	endEpoch          // leader epoch of the last record, or NoLeaderEpoch; see leaderAcks.withEpoch
	endWritten        // a writtenMark
	endWords   = 4    // divides the size of a page
)

// endRegister is the size of the register in the first entry, or 0. A replica that was created or deleted after a
// snapshot may leave no other sign of a rollback.
const endRegister = 1

// endFailed is 1 in the first entry after a storage error, which the disk itself may be unable to store.
const endFailed = 2

type endEntry [endWords]atomic.Int64

// endTable is the table of one log dir.
type endTable struct {
	mu     sync.Mutex // guards the fields below; a leaf lock
	header *endEntry  // nil while the table is not in use
	free   []*endEntry
}

func endKeyOf(parts ...any) int64 {
	h := fnv.New64a()
	_, _ = fmt.Fprintln(h, parts...) // it never fails
	return int64(h.Sum64() | 1)
}

// endsName returns the name of the dir's table. Each start replaces the table of the one before.
func (d *logDir) endsName() string {
	return fmt.Sprintf("klamm-%016x", uint64(endKeyOf(d.m.o.ClusterID, d.m.o.BrokerID, d.path)))
}

// tableOfEnds returns a table with the present ends of logs.
func (d *logDir) tableOfEnds(logs []*Log) []int64 {
	table := make([]int64, endWords, endWords*(1+len(logs)))
	table[endKey] = endKeyOf(d.history.Start)
	for _, l := range logs {
		if epoch, end := l.LastRecord(); end > 0 && !l.future.Load() {
			entry := [endWords]int64{endKey: endKeyOf(l.tp), endOffset: end, endEpoch: l.getLeaderAcks().withEpoch(epoch, end)}
			table = append(table, entry[:]...)
		}
	}
	return table
}

// checkEnds compares the logs with the table of the previous start, and notes which ones are too short.
func (d *logDir) checkEnds(logs []*Log) integrity.Ends {
	table := d.endsAtStop
	d.endsAtStop = nil
	if d.history.Clean && table == nil || !d.history.Clean && d.m.o.Shared == nil {
		return integrity.EndsNotKept
	}
	if !d.history.Clean {
		table, _ = d.m.o.Shared.Read(d.endsName()) // a table that cannot be read is lost
	}
	if d.compareEnds(table, logs) {
		return integrity.EndsKnown
	}
	return integrity.EndsLost
}

// formerEntries returns the entries of a table by their keys. ok is false if it is not that of the previous start.
func (d *logDir) formerEntries(table []int64) (entries map[int64][]int64, ok bool) {
	if len(table) < endWords || len(table)%endWords != 0 || table[endKey] != endKeyOf(d.history.Before) {
		return nil, false
	}
	entries = map[int64][]int64{}
	for entry := range slices.Chunk(table[endWords:], endWords) {
		if entry[endKey] != 0 {
			entries[entry[endKey]] = entry
		}
	}
	return entries, true
}

// compareEnds notes which logs end before their entries in a table. It returns false if the table is not that of the
// previous start, or if the dir does not know all replicas that it had then.
func (d *logDir) compareEnds(table []int64, logs []*Log) bool {
	entries, ok := d.formerEntries(table)
	if !ok {
		return false
	}
	for _, l := range slices.Concat(logs, d.unplaced) {
		key := endKeyOf(l.tp)
		entry := entries[key]
		if entry != nil {
			l.setLeaderAcks(leaderAcksIn(entry[endEpoch], entry[endOffset]))
		}
		if entry != nil && !l.reaches(entry[endOffset], cluster.LeaderEpoch(entry[endEpoch])) {
			d.m.log.Warn("a log lacks records that it had when the broker stopped; it leads again after catching up, or if no other replica has more",
				"partition", l.tp.String(), "dir", d.path, "offset", l.LogEndOffset(), "before", entry[endOffset])
			l.learn(endedAt(entry[endOffset]))
		}
		delete(entries, key)
	}
	d.register.mu.Lock()
	defer d.register.mu.Unlock()
	for tp, held := range d.register.held {
		if held.Missing != cluster.NothingMissing {
			delete(entries, endKeyOf(tp)) // its missing directory is known already
		}
	}
	return len(entries) == 0 && d.register.sizeFound >= table[endRegister]
}

// reaches reports whether the log has the record before an offset, from this leader epoch.
func (l *Log) reaches(end int64, epoch cluster.LeaderEpoch) bool {
	if l.LogEndOffset() < end {
		return false
	}
	found, known := l.epochs.forOffset(end - 1)
	return epoch == cluster.NoLeaderEpoch || !known || end <= l.Floor() || found == epoch
}

// startEnds replaces the dir's table. The marks of compareEnds must be durable before.
func (d *logDir) startEnds() {
	t := &d.ends
	t.mu.Lock()
	if err := d.m.o.Shared.Remove(d.endsName()); err != nil {
		d.giveUpEndsLocked(err)
	} else {
		t.header = d.takeEndLocked()
	}
	t.mu.Unlock()
	for _, l := range d.m.logsIn(d) {
		l.mu.Lock()
		l.noteEnd(l.LogEndOffset())
		l.mu.Unlock()
	}
	d.register.mu.Lock()
	d.noteRegisterSize(d.register.size)
	d.register.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.header != nil {
		t.header[endKey].Store(endKeyOf(d.history.Start)) // only a complete table is valid
	}
}

// noteRegisterSize stores the size of the register in the table. The caller holds the register's mu.
func (d *logDir) noteRegisterSize(size int64) {
	d.ends.mu.Lock()
	defer d.ends.mu.Unlock()
	if d.ends.header != nil {
		d.ends.header[endRegister].Store(size)
	}
}

// noteStorageError makes the next start distrust all that was not synced.
func (d *logDir) noteStorageError() {
	d.ends.mu.Lock()
	defer d.ends.mu.Unlock()
	if d.ends.header != nil {
		d.ends.header[endFailed].Store(1)
	}
}

// takeEndLocked returns a free entry, or nil if there is no memory.
func (d *logDir) takeEndLocked() *endEntry {
	t := &d.ends
	if len(t.free) == 0 {
		page, err := d.m.o.Shared.Extend(d.endsName())
		if err != nil {
			d.giveUpEndsLocked(err)
			return nil
		}
		for words := range slices.Chunk(page, endWords) {
			t.free = append(t.free, (*endEntry)(words))
		}
	}
	entry := t.free[0]
	t.free = t.free[1:]
	return entry
}

// giveUpEndsLocked makes the table invalid, because it would lack a log.
func (d *logDir) giveUpEndsLocked(err error) {
	d.m.log.Warn("cannot keep the ends of the logs in shared memory; after a kill, this broker's replicas will count as incomplete until they have caught up. "+
		"Give it a writable /dev/shm with free space", "dir", d.path, "err", err)
	if t := &d.ends; t.header != nil {
		t.header[endKey].Store(0)
		t.header = nil
	}
}

// removeEnds removes the table after a clean shutdown, whose mark has the ends.
func (d *logDir) removeEnds() {
	d.ends.mu.Lock()
	defer d.ends.mu.Unlock()
	if d.ends.header != nil {
		d.ends.header = nil
		_ = d.m.o.Shared.Remove(d.endsName()) // the next start replaces a table that is left
	}
}

// noteEnd stores the log's end in its dir's table. The caller holds mu. A kill between a truncation and this call only
// makes the replica catch up before it leads.
func (l *Log) noteEnd(end int64) {
	l.leaderAcks.end = min(l.leaderAcks.end, end)
	if l.endEntry == nil && (end == 0 || l.staged || !l.takeEndEntry()) {
		return
	}
	epoch, _ := l.epochs.forOffset(end - 1)
	l.endEntry[endWritten].Store(int64(l.writtenMark()))
	l.endEntry[endOffset].Store(end)
	l.endEntry[endEpoch].Store(l.leaderAcks.withEpoch(epoch, end))
}

func (l *Log) takeEndEntry() bool {
	t := &l.dir.ends
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.header != nil {
		l.endEntry = l.dir.takeEndLocked()
	}
	if l.endEntry == nil {
		return false
	}
	l.endEntry[endOffset].Store(0)
	l.endEntry[endWritten].Store(0)
	l.endEntry[endKey].Store(endKeyOf(l.tp))
	return true
}

// dropEnd frees the entry of a deleted log. The caller holds mu.
func (l *Log) dropEnd() {
	if l.endEntry == nil {
		return
	}
	t := &l.dir.ends
	t.mu.Lock()
	defer t.mu.Unlock()
	l.endEntry[endKey].Store(0)
	t.free, l.endEntry = append(t.free, l.endEntry), nil
}
