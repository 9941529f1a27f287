package commitlog

import (
	"errors"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/segment"
)

// Isolation limits the records that a read may return.
type Isolation int8

// The isolations.
const (
	LogEnd        Isolation = iota // all records: for followers
	HighWatermark                  // replicated records: for consumers
	TxnCommitted                   // records below the last stable offset: for read_committed consumers
)

// ReadOptions configure a read.
type ReadOptions struct {
	MaxBytes  int
	Isolation Isolation
	// MinOneMessage returns the complete first batch even if it is larger than MaxBytes.
	MinOneMessage bool
	Hidden        bool // the read may begin at the floor
}

// ReadResult is the result of a read. The caller must release Records.
type ReadResult struct {
	Records *segment.Slice // never nil
	Fetch   OffsetMetadata // the requested offset and the position of its batch
	// MaxOffset is the upper limit at the time of the read.
	MaxOffset                                       int64
	LogStartOffset, HighWatermark, LastStableOffset int64
	// FirstEntryIncomplete is set if MaxBytes has cut the first batch, which requires that MinOneMessage is not set.
	FirstEntryIncomplete bool
	// Aborted lists the aborted transactions that overlap with the records, only for TxnCommitted.
	Aborted []AbortedTxn
}

// nothing is the slice of reads without records.
var nothing segment.Slice

// Read locates the batches from an offset on. It does not read them: the slice does that, into the caller's buffer. For
// an offset below the log's start or above its end the error is OFFSET_OUT_OF_RANGE. For an offset at or above the
// isolation's limit the slice is empty.
func (l *Log) Read(offset int64, o ReadOptions) (ReadResult, error) {
	for {
		r, err := l.readOnce(offset, o)
		if err != errStaleSegments {
			return r, err
		}
		// A segment was removed after its list was loaded. Compaction may have replaced it with one whose records must
		// not be skipped, so wait for the running operation.
		l.mu.Lock()
		err = l.usable()
		l.mu.Unlock()
		if err != nil {
			return ReadResult{}, err
		}
	}
}

// errStaleSegments reports that a list of segments is outdated, because one of them is closed.
var errStaleSegments = errors.New("segment replaced")

func (l *Log) readOnce(offset int64, o ReadOptions) (ReadResult, error) {
	if err := l.usable(); err != nil {
		return ReadResult{}, err
	}
	l.marks.Lock()
	end, bound := l.marks.end, l.marks.hw
	l.marks.Unlock()
	r := ReadResult{Records: &nothing, LogStartOffset: l.start.Load(), HighWatermark: bound.Offset, LastStableOffset: bound.Offset}
	if u := l.unstable.Load(); u >= 0 && u < bound.Offset {
		r.LastStableOffset = u
	}
	switch o.Isolation {
	case LogEnd:
		bound = end
	case TxnCommitted:
		if r.LastStableOffset < bound.Offset {
			bound = OffsetMetadata{Offset: r.LastStableOffset, Position: -1}
		}
	}
	r.MaxOffset = bound.Offset
	r.Fetch = OffsetMetadata{Offset: offset, Position: -1}
	first := &l.start
	if o.Hidden {
		first = &l.floor
	}
	if offset < first.Load() || offset > end.Offset {
		return ReadResult{}, l.outOfRange(offset, r.LogStartOffset, end.Offset)
	}
	if offset >= bound.Offset {
		if offset == end.Offset {
			r.Fetch = end
		}
		return r, nil
	}
	list := *l.segments.Load()
	if bound.Position < 0 {
		if err := l.locate(list, &bound); err != nil {
			return ReadResult{}, err
		}
	}
	if err := l.readFrom(list, offset, bound, o, &r); err != nil {
		return ReadResult{}, err
	}
	if start := first.Load(); offset < start { // retention has passed the offset in the meantime, and the slice may start after it
		r.Records.Release()
		return ReadResult{}, l.outOfRange(offset, start, end.Offset)
	}
	return r, nil
}

func (l *Log) outOfRange(offset, start, end int64) error {
	return refuse(cluster.OffsetOutOfRange, "Received request for offset %d for partition %s, but we only have log segments in the range %d to %d.", offset, l.tp, start, end)
}

// locate sets the position of a limit to the start of the batch that contains it, since no part of that batch may be
// read.
func (l *Log) locate(list []*segment.Segment, bound *OffsetMetadata) error {
	for i := max(floorSegment(list, bound.Offset), 0); i < len(list); i++ {
		s := list[i]
		if !s.Acquire() {
			return errStaleSegments
		}
		at, found, err := s.Find(bound.Offset, s.Size())
		s.Release()
		if err != nil {
			return l.ioError(err)
		}
		if found {
			bound.SegmentBase, bound.Position = s.Base(), at.Position
			l.rememberBound(*bound)
			return nil
		}
	}
	last := list[len(list)-1]
	bound.SegmentBase, bound.Position = last.Base(), last.Size()
	return nil
}

// rememberBound stores the high watermark's position for the next read.
func (l *Log) rememberBound(bound OffsetMetadata) {
	l.marks.Lock()
	defer l.marks.Unlock()
	if l.marks.hw.Offset == bound.Offset && l.marks.hw.Position < 0 {
		l.marks.hw = bound
	}
}

// readFrom returns the slice from the first segment that has a batch at or after the offset. If compaction has removed
// records, the segment of the offset itself may have no such batch.
func (l *Log) readFrom(list []*segment.Segment, offset int64, bound OffsetMetadata, o ReadOptions, r *ReadResult) error {
	for i := max(floorSegment(list, offset), 0); i < len(list) && list[i].Base() <= bound.SegmentBase; i++ {
		s := list[i]
		upTo := s.Size()
		if s.Base() == bound.SegmentBase {
			upTo = min(upTo, bound.Position)
		}
		if !s.Acquire() {
			return errStaleSegments
		}
		at, found, err := s.PlaceOf(offset, upTo)
		if err != nil || !found {
			s.Release()
			if err != nil {
				return l.ioError(err)
			}
			continue
		}
		r.Fetch = OffsetMetadata{Offset: offset, SegmentBase: s.Base(), Position: at.Position}
		want := max(o.MaxBytes, 0)
		if want < at.Size {
			r.FirstEntryIncomplete = !o.MinOneMessage
			if o.MinOneMessage {
				want = at.Size
			}
		}
		n := int(min(int64(want), upTo-at.Position))
		if o.Isolation == TxnCommitted {
			if err := l.collectAborted(list[i:], offset, at.Position+int64(n), r); err != nil {
				s.Release()
				return l.ioError(err)
			}
		}
		if n == 0 {
			s.Release()
			return nil
		}
		r.Records = s.Slice(at.Position, n)
		return nil
	}
	return nil
}

// collectAborted lists the aborted transactions with records between an offset and a position in the first segment of
// list (Kafka: LocalLog.addAbortedTransactions).
func (l *Log) collectAborted(list []*segment.Segment, offset, endPosition int64, r *ReadResult) error {
	if !slices.ContainsFunc(list, func(s *segment.Segment) bool { return s.TxnIndex().Summary().Count > 0 }) {
		return nil
	}
	upper := r.MaxOffset
	after, ok, err := list[0].OffsetAfter(endPosition)
	if err != nil {
		return err
	}
	if ok {
		upper = after
	} else if len(list) > 1 {
		upper = list[1].Base()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range list {
		for _, a := range s.TxnIndex().Entries() {
			if a.Last >= offset && a.First < upper {
				r.Aborted = append(r.Aborted, AbortedTxn{a.ProducerID, a.First})
			}
			if a.LastStable >= upper {
				return nil
			}
		}
	}
	return nil
}

// AbortedTxn is an aborted transaction in a fetch response.
type AbortedTxn struct {
	ProducerID  int64
	FirstOffset int64
}
