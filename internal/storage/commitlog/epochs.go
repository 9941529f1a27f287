package commitlog

import (
	"slices"
	"sync"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// epochCache holds a log's leader epochs (Kafka: LeaderEpochFileCache). Its file is written after the appends. Until
// then recovery finds the epochs in the headers of the batches, because the recovery point never passes an epoch that
// is not durable.
//
// Invariant: both epochs and start offsets strictly increase.
type epochCache struct {
	mu      sync.Mutex // guards the fields below; not held during IO
	entries []logfile.EpochStart
	version int // counts changes
	saved   int // version of the file
	synced  int // version of the file that is durable
}

// assign records the start offset of an epoch and removes entries that contradict it. It reports whether anything
// changed.
func (c *epochCache) assign(epoch cluster.LeaderEpoch, start int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.entries); n > 0 {
		if last := c.entries[n-1]; last.Epoch == epoch && start >= last.Start {
			return false
		}
	}
	for n := len(c.entries); n > 0 && (c.entries[n-1].Epoch >= epoch || c.entries[n-1].Start >= start); n-- {
		c.entries = c.entries[:n-1]
	}
	c.entries = append(c.entries, logfile.EpochStart{Epoch: epoch, Start: start})
	c.version++
	return true
}

// confirm makes the cache agree with a batch on disk. After a power cut the epoch file may be newer than the batches,
// because it becomes durable before a truncation of the log does. The log then has older batches at the offsets of the
// new epochs.
func (c *epochCache) confirm(epoch cluster.LeaderEpoch, at int64) {
	if known, ok := c.forOffset(at); ok && known == epoch {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.version++
	n := len(c.entries)
	for n > 0 && (c.entries[n-1].Start >= at || c.entries[n-1].Epoch > epoch) {
		n--
	}
	c.entries = c.entries[:n]
	if n == 0 || c.entries[n-1].Epoch < epoch {
		c.entries = append(c.entries, logfile.EpochStart{Epoch: epoch, Start: at})
	}
}

func (c *epochCache) latest() (logfile.EpochStart, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.entries) == 0 {
		return logfile.EpochStart{Epoch: cluster.NoLeaderEpoch, Start: -1}, false
	}
	return c.entries[len(c.entries)-1], true
}

// endOffset returns the largest known epoch that is not above the given one, and the offset after its last record
// (KIP-279). It returns -1, -1 if there is none.
func (c *epochCache) endOffset(epoch cluster.LeaderEpoch, logEnd int64) (cluster.LeaderEpoch, int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.entries)
	if epoch < 0 || n == 0 {
		return cluster.NoLeaderEpoch, -1
	}
	if c.entries[n-1].Epoch == epoch {
		return epoch, logEnd
	}
	higher := slices.IndexFunc(c.entries, func(e logfile.EpochStart) bool { return e.Epoch > epoch })
	switch higher {
	case -1: // the given epoch is newer than all entries
		return cluster.NoLeaderEpoch, -1
	case 0: // it is older than all entries: it ends where the first one starts
		return epoch, c.entries[0].Start
	}
	return c.entries[higher-1].Epoch, c.entries[higher].Start
}

// forOffset returns the epoch of an offset.
func (c *epochCache) forOffset(offset int64) (cluster.LeaderEpoch, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := len(c.entries) - 1; i >= 0; i-- {
		if c.entries[i].Start <= offset {
			return c.entries[i].Epoch, true
		}
	}
	return cluster.NoLeaderEpoch, false
}

// truncateFromEnd removes epochs that start at or after the log's new end.
func (c *epochCache) truncateFromEnd(end int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n := len(c.entries); n > 0 && c.entries[n-1].Start >= end; n-- {
		c.entries = c.entries[:n-1]
		c.version++
	}
}

// dropUnused removes epochs that start at or after the log's end, because no batch has them. It does not mark the file
// as outdated: loading removes such entries, too (Kafka: UnifiedLog.initializeLeaderEpochCache), and the first batch at
// that offset replaces them. So a broker that hands over thousands of partitions without having written to them need
// not write thousands of files.
func (c *epochCache) dropUnused(end int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n := len(c.entries); n > 0 && c.entries[n-1].Start >= end; n-- {
		c.entries = c.entries[:n-1]
	}
}

// truncateFromStart removes epochs that end before the log's new start. The epoch that contains the new start then
// begins there.
func (c *epochCache) truncateFromStart(start int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for n < len(c.entries) && c.entries[n].Start <= start {
		n++
	}
	if n == 0 || n == 1 && c.entries[0].Start == start {
		return
	}
	c.entries = slices.Clone(c.entries[n-1:])
	c.entries[0].Start = start
	c.version++
}

func (c *epochCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.entries) > 0 {
		c.entries = nil
		c.version++
	}
}

// pending returns the contents for the file. want is false if the file already has them, and durably so if that is
// required.
func (c *epochCache) pending(durably bool) (data []byte, version int, want bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	have := c.saved
	if durably {
		have = c.synced
	}
	if have == c.version {
		return nil, 0, false
	}
	return logfile.EncodeEpochs(c.entries), c.version, true
}

// wrote records the version in the file.
func (c *epochCache) wrote(version int, durably bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.saved = max(c.saved, version)
	if durably {
		c.synced = max(c.synced, version)
	}
}
