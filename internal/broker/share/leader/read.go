package leader

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"sync"
	"syscall"

	"klamm/internal/broker/replica"
	"klamm/internal/broker/share"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/segment"
)

const (
	// readBytesMax limits the bytes of one partition in an answer, unless its first batch is larger.
	readBytesMax = 8 << 20
	// windowBytes is read at once to find the headers of batches below smallBatchBytes. Others are read one by one.
	windowBytes, smallBatchBytes = 32 << 10, 4 << 10
)

var windows = sync.Pool{New: func() any { return new([windowBytes]byte) }}

func isolationOf(g *config.Group) replica.Isolation {
	if g.ShareReadCommitted {
		return replica.ReadCommitted
	}
	return replica.ReadUncommitted
}

// readLocked locates the batches from the first available record on. The result has no records if none can be acquired.
// mustFit forbids a first batch above maxBytes.
func (p *partition) readLocked(log *commitlog.Log, maxBytes int32, mustFit bool) (from int64, found replica.FetchResult) {
	g := p.m.o.Config.Group(p.key.Group)
	from, ok := p.core.Next(log.LogStartOffset(), configOf(g))
	if !ok || from >= log.HighWatermark() {
		return from, found
	}
	found = p.fetch(from, min(maxBytes, readBytesMax), mustFit, isolationOf(g))
	if found.Err == cluster.OffsetOutOfRange { // retention has just passed the offset
		found.Err = cluster.None
	}
	return from, found
}

// fetch locates the batches from an offset on.
func (p *partition) fetch(from int64, maxBytes int32, mustFit bool, level replica.Isolation) (found replica.FetchResult) {
	p.m.o.Replicas.Fetch(replica.FetchRequest{
		ReplicaID: -1, ReplicaEpoch: cluster.NoBrokerEpoch, MaxBytes: maxBytes, HardMaxBytes: mustFit, Isolation: level,
		Partitions: []replica.FetchPartition{{TP: p.tp, TopicID: p.key.TopicID, FetchOffset: from, MaxBytes: maxBytes,
			CurrentLeaderEpoch: cluster.NoLeaderEpoch, LastFetchedEpoch: cluster.NoLeaderEpoch}},
	}, func(results []replica.FetchResult) { found = results[0] }) // at once, because it must not wait
	return found
}

// acquireLocked locks records for a member. The caller must release the records of the result, which are the batches
// from the first to the last acquired record.
func (p *partition) acquireLocked(log *commitlog.Log, w share.Want, maxBytes int32) (a share.Acquisition, found replica.FetchResult) {
	from, found := p.readLocked(log, maxBytes, w.HasOthers)
	if found.Records == nil {
		return a, found
	}
	s := scan{file: found.Records.(*segment.Slice), aborted: found.AbortedTxns}
	slices.SortFunc(s.aborted, func(a, b commitlog.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	if a = p.core.Acquire(from, s.batches, w, p.config()); a.Records > 0 {
		found.Records = s.between(a.Ranges[0].First, a.Ranges[len(a.Ranges)-1].Last)
		return a, found
	}
	found.Records.Release()
	if found.Records = nil; s.err != nil {
		p.warn("cannot read records for a share group", "offset", from, "err", s.err)
		found.Err = cluster.KafkaStorageError
	}
	return a, found
}

// scan reads the headers of the batches in a part of a log.
type scan struct {
	file     *segment.Slice
	aborted  []commitlog.AbortedTxn // that have not begun yet, by first offset
	aborting map[int64]bool         // the producers whose present transactions are aborted
	seen     []place                // of the batches with records
	err      error
}

type place struct {
	last     int64 // offset
	from, to int
}

// batches yields the complete batches.
func (s *scan) batches(yield func(share.Batch) bool) {
	buf := windows.Get().(*[windowBytes]byte)
	defer windows.Put(buf)
	var window []byte // begins at the position at
	for at, ahead := 0, record.HeaderSize; at+record.HeaderSize <= s.file.Len(); {
		if len(window) < record.HeaderSize {
			window = buf[:min(ahead, s.file.Len()-at)]
			if _, s.err = s.file.ReadAt(window, int64(at)); s.err != nil {
				return
			}
		}
		h, err := record.ParseHeader(window)
		if s.err = err; err != nil || at+h.Size() > s.file.Len() {
			return
		}
		void := s.isAborted(&h) || h.IsControl() || h.NumRecords == 0
		if !void {
			s.seen = append(s.seen, place{h.LastOffset(), at, at + h.Size()})
		}
		if !yield(share.Batch{First: h.BaseOffset, Last: h.LastOffset(), Void: void}) {
			return
		}
		at, window, ahead = at+h.Size(), window[min(h.Size(), len(window)):], record.HeaderSize
		if h.Size() < smallBatchBytes {
			ahead = windowBytes
		}
	}
}

// isAborted must be called for each batch in order.
func (s *scan) isAborted(h *record.BatchHeader) bool {
	for ; len(s.aborted) > 0 && s.aborted[0].FirstOffset <= h.LastOffset(); s.aborted = s.aborted[1:] {
		if s.aborting == nil {
			s.aborting = map[int64]bool{}
		}
		s.aborting[s.aborted[0].ProducerID] = true
	}
	if h.IsControl() {
		delete(s.aborting, h.ProducerID)
	}
	return h.IsTransactional() && s.aborting[h.ProducerID]
}

// between returns the batches from that of one offset to that of another.
func (s *scan) between(first, last int64) wire.RecordSource {
	of := func(offset int64) place {
		i, _ := slices.BinarySearchFunc(s.seen, offset, func(p place, offset int64) int { return cmp.Compare(p.last, offset) })
		return s.seen[i]
	}
	from := of(first).from
	return section{io.NewSectionReader(s.file, int64(from), int64(of(last).to-from)), s.file}
}

// section is a part of a slice of a log. It implements wire.FileSource.
type section struct {
	*io.SectionReader
	file *segment.Slice
}

func (s section) Len() int { return int(s.Size()) }
func (s section) Release() { s.file.Release() }

func (s section) ReadInto(dst []byte) (int, error) {
	n, err := s.ReadAt(dst[:s.Len()], 0)
	if err != nil {
		err = fmt.Errorf("read records for a share group: %w", err)
	}
	return n, err
}

func (s section) File() (file syscall.Conn, position int64, ok bool) {
	file, position, ok = s.file.File()
	_, from, _ := s.Outer()
	return file, position + from, ok
}
