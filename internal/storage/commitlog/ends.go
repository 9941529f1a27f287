package commitlog

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"sync"
	"sync/atomic"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
)

// A log dir whose volume was rolled back by a moment looks like that of a killed process. So the end of each log is
// also kept in shared memory, which survives the process and is not part of the volume. It is stored before a record is
// acknowledged. The next start compares the logs with it. Without that memory, a kill counts as a power cut.
// A clean shutdown writes the same table into its mark. ends_former.go has what a start does with either.

// An entry of a table of ends has these numbers. The first entry of a table names the start instead of a partition.
const (
	endKey     = iota // hash of the partition's name; 0 in a free entry
	endOffset         // the log end offset
	endEpoch          // leader epoch of the last record, or NoLeaderEpoch; see leaderAcks.withEpoch
	endWritten        // a writtenMark
	endWords   = 4    // divides the size of a page
)

// The first entry has the hash of the start's name in endKey, or 0 if the table is not valid. Then it has these
// numbers.
const (
	// endRegister is the size of the register, or 0. A replica that was created or deleted after a snapshot may leave no
	// other sign of a rollback.
	endRegister = iota + 1
	endFlags
	endHeir // hash of the name of a later start that has not judged the logs yet, or 0; see inheritEnds
)

// The bits of endFlags.
const (
	// afterStorageError is set after an error that the disk itself may be unable to store.
	afterStorageError = 1 << iota
	// mayLackReplicas is set if the register may lack replicas with records. Their doubts cannot be stored before a
	// controller has named them.
	mayLackReplicas
)

type endEntry [endWords]atomic.Int64

// endTable is the table of one log dir.
type endTable struct {
	mu     sync.Mutex // guards the fields below; a leaf lock
	header *endEntry  // nil while the table is not in use
	free   []*endEntry
	// inherited has the entries from the previous start that no log has taken over, by their keys. heading is the first
	// entry of that table, until startEnds.
	inherited map[int64]*endEntry
	heading   *endEntry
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
	table[endKey], table[endFlags] = endKeyOf(d.history.Start), d.doubtFlags()
	for _, l := range logs {
		if epoch, end := l.LastRecord(); end > 0 && !l.future.Load() {
			entry := [endWords]int64{endKey: endKeyOf(l.tp), endOffset: end, endEpoch: l.getLeaderAcks().withEpoch(epoch, end)}
			table = append(table, entry[:]...)
		}
	}
	return table
}

// reaches reports whether the log has the record before an offset, from this leader epoch.
func (l *Log) reaches(end int64, epoch cluster.LeaderEpoch) bool {
	if l.LogEndOffset() < end {
		return false
	}
	found, known := l.epochs.forOffset(end - 1)
	return epoch == cluster.NoLeaderEpoch || !known || end <= l.Floor() || found == epoch
}

// doubtFlags returns mayLackReplicas while a doubt about the dir has not reached all its replicas.
func (d *logDir) doubtFlags() int64 {
	if d.isInDoubt() && !d.m.named.Load() {
		return mayLackReplicas
	}
	return 0
}

// startEnds puts the present ends into the inherited table. The verdicts must be durable before. The table stays valid
// after each step, because until the first append both ends of a log lead to the same verdict.
func (d *logDir) startEnds() {
	t := &d.ends
	t.mu.Lock()
	if t.header, t.heading = t.heading, nil; t.header != nil {
		t.header[endFlags].Store(d.doubtFlags())
	}
	t.mu.Unlock()
	for _, l := range d.m.logsIn(d) {
		l.mu.Lock()
		l.noteEnd(l.LogEndOffset())
		l.mu.Unlock()
	}
	d.register.mu.Lock()
	defer d.register.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, entry := range t.inherited {
		entry[endKey].Store(0)
		t.free = append(t.free, entry)
	}
	if t.inherited = nil; t.header != nil {
		t.header[endRegister].Store(0) // that of the former name
		t.header[endKey].Store(endKeyOf(d.history.Start))
		t.header[endHeir].Store(0)
		t.header[endRegister].Store(d.register.size)
	}
}

// noteNamed is called when the register has the replicas that a controller has named.
func (d *logDir) noteNamed() {
	d.ends.mu.Lock()
	defer d.ends.mu.Unlock()
	if d.ends.header != nil {
		d.ends.header[endFlags].And(^mayLackReplicas)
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
		d.ends.header[endFlags].Or(afterStorageError)
	}
}

// takeLocked returns a free entry of the table with that name.
func (t *endTable) takeLocked(shared vfs.Shared, name string) (*endEntry, error) {
	if len(t.free) == 0 {
		page, err := shared.Extend(name)
		if err != nil {
			return nil, err
		}
		for words := range slices.Chunk(page, endWords) {
			t.free = append(t.free, (*endEntry)(words))
		}
	}
	entry := t.free[0]
	t.free = t.free[1:]
	return entry, nil
}

// giveUpEndsLocked makes the table invalid, because it would lack a log.
func (d *logDir) giveUpEndsLocked(err error) {
	d.m.log.Warn("cannot keep the ends of the logs in shared memory; after a kill, this broker's replicas will count as incomplete until they have caught up. "+
		"Give it a writable /dev/shm with free space", "dir", d.path, "err", err)
	t := &d.ends
	if first := cmp.Or(t.header, t.heading); first != nil {
		first[endHeir].Store(0)
		first[endKey].Store(0)
	}
	t.header, t.heading = nil, nil
}

// removeEnds removes the table after a clean shutdown, whose mark has the ends.
func (d *logDir) removeEnds() {
	d.ends.mu.Lock()
	defer d.ends.mu.Unlock()
	if t := &d.ends; t.header != nil || t.heading != nil {
		t.header, t.heading = nil, nil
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
	l.endEntry[endWritten].Store(int64(writtenMarkOf(*l.segments.Load())))
	l.endEntry[endOffset].Store(end)
	l.endEntry[endEpoch].Store(l.leaderAcks.withEpoch(epoch, end))
}

func (l *Log) takeEndEntry() bool {
	t := &l.dir.ends
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.header == nil {
		return false
	}
	key := endKeyOf(l.tp)
	if l.endEntry = t.inherited[key]; l.endEntry != nil {
		delete(t.inherited, key)
		return true
	}
	var err error
	if l.endEntry, err = t.takeLocked(l.m.o.Shared, l.dir.endsName()); err != nil {
		l.dir.giveUpEndsLocked(err)
		return false
	}
	l.endEntry[endOffset].Store(0)
	l.endEntry[endWritten].Store(0)
	l.endEntry[endKey].Store(key)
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
