package records

import (
	"cmp"
	"container/heap"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/ops"
)

const (
	scanBytes   = 32 << 20 // for the records that a scan has read ahead
	firstWindow = 64       // offsets that a scan reads ahead in a partition at first
	longestRun  = 1000     // records that a scan passes over at once
	// windowBytes limits the records of a window that are passed over, so that they fit into one response of 4 MiB.
	windowBytes = 3 << 20
	batchSlack  = 64 << 10 // a window seldom begins where a batch does
)

// Scan reads the present records of a topic in the order of their time, and can be continued by a later one. It merges
// the partitions, so each of them keeps the order of its offsets, even if its times are not in order.
type Scan struct {
	// Read selects the records by Topic, Partition, Since and Offset. It may have an Outline. It needs a Meter, and a
	// Fetcher that ends a partition early if yield lowers its offset in Span.Until.
	Read     Read
	Backward bool // the newest first
	// Expected is the number of records that the caller will probably take. Each read decodes whole batches, so a
	// few large reads cost less than many small ones.
	Expected int64
	// At has the places at which an earlier scan has stopped, by partition. Run replaces it.
	At map[int32]int64
	// Unwanted lets a search pass over records as they are read, so that they need not be copied and merged. It is asked
	// in any order, and sometimes twice. In their turn, PassedOver gets the number of those records instead of yield, and
	// reports whether to go on. Both may be nil.
	Unwanted   func(*kgo.Record) bool
	PassedOver func(records int) bool

	// Run sets these fields. It counts offsets, and some of those may have no record.
	All, Left int64
	Skipped   []int32 // partitions whose leaders have not answered; set before the first record
}

// lane is one partition of a scan.
type lane struct {
	partition   int32
	from, until int64 // the offsets that have not been passed on
	window      int64 // the number of offsets for the next read
	ahead       []waiting
	bytes       int   // of ahead
	reached     int64 // the place after the last record of ahead
	outsize     bool  // ahead has one record without its content, which is too large to wait in memory
	// A search measures its last window: the bytes of all records, and those for one offset. They are 0 if unknown.
	readBytes, perOffset int64
}

// waiting is a record that was read ahead, or a run of unwanted ones. A run has the time of the record with which the
// scan enters it, and the offset of that with which it leaves.
type waiting struct {
	*kgo.Record
	unwanted int   // the length of the run; 0 for a record
	last     int64 // the highest offset
}

// scanner is a running scan. It is a heap of the lanes with records ahead, with the next record on top.
type scanner struct {
	*Scan
	c     *ops.Client
	topic kadm.TopicDetail
	share int // bytes for each lane
	open  []*lane
}

// Run calls yield for each record until it returns false or the end is reached. The last record counts as passed on.
func (s *Scan) Run(ctx context.Context, c *ops.Client, yield func(*kgo.Record) bool) error {
	topic, err := detailFor(ctx, c, s.Read)
	if err != nil {
		return err
	}
	sc := &scanner{Scan: s, c: c, topic: topic}
	lanes, err := sc.lanes(ctx)
	if err != nil {
		return err
	}
	sc.share = min(scanBytes, s.Read.Meter.KeptMax()) / max(len(lanes), 1)
	err = sc.merge(ctx, lanes, yield)
	for _, l := range lanes {
		s.Read.Meter.Release(l.bytes)
		s.Left += l.until - l.from
		if s.At[l.partition] = l.from; s.Backward {
			s.At[l.partition] = l.until
		}
	}
	return err
}

// lanes returns the partitions with records, and resets the results of the scan.
func (s *scanner) lanes(ctx context.Context) (lanes []*lane, err error) {
	r, earlier := s.Read, s.At
	s.At, s.All, s.Left, s.Skipped = map[int32]int64{}, 0, 0, nil
	r.Skipped = func(p int32) { s.Skipped = append(s.Skipped, p) }
	from, until, err := offsetsFor(ctx, s.c, r, s.topic, &heldBack{})
	slices.Sort(s.Skipped)
	for p := range s.topic.Partitions {
		at, continues := earlier[p]
		if _, hasRecords := from[p]; !hasRecords {
			_, skipped := slices.BinarySearch(s.Skipped, p)
			if continues || s.Backward && !skipped { // later records must not appear among the older ones
				s.At[p] = at
			}
			continue
		}
		l := &lane{partition: p, from: min(max(from[p], r.Offset), until[p]), until: until[p], window: max(firstWindow, s.Expected/int64(len(from)))}
		s.All += l.until - l.from
		if at = min(max(at, l.from), l.until); continues && s.Backward {
			l.until = at
		} else if continues {
			l.from = at
		}
		lanes = append(lanes, l)
	}
	return lanes, err
}

func (s *scanner) merge(ctx context.Context, lanes []*lane, yield func(*kgo.Record) bool) error {
	if err := s.fill(ctx, lanes...); err != nil {
		return err
	}
	for len(s.open) > 0 {
		l := heap.Pop(s).(*lane)
		goOn, err := s.pass(ctx, l, yield)
		if err != nil || !goOn {
			return err
		}
		if len(l.ahead) > 0 {
			heap.Push(s, l)
		} else if err := s.fill(ctx, l); err != nil {
			return err
		}
	}
	return nil
}

// pass passes on the next record of a lane.
func (s *scanner) pass(ctx context.Context, l *lane, yield func(*kgo.Record) bool) (goOn bool, err error) {
	rec := l.ahead[0]
	switch goOn = true; {
	case rec.unwanted > 0:
		goOn = s.PassedOver(rec.unwanted)
	case l.outsize:
		from, until := map[int32]int64{l.partition: rec.Offset}, map[int32]int64{l.partition: rec.Offset + 1}
		err = s.fetch(ctx, from, until, s.share, func(whole *kgo.Record) bool {
			goOn = yield(whole)
			return false
		})
	default:
		goOn = yield(rec.Record)
	}
	if err != nil {
		return false, err
	}
	s.dropFirst(l)
	switch {
	case len(l.ahead) == 0:
		s.moveTo(l, l.reached)
	case s.Backward:
		s.moveTo(l, rec.Offset)
	default:
		s.moveTo(l, rec.Offset+1)
	}
	return goOn, nil
}

func (s *scanner) moveTo(l *lane, place int64) {
	if s.Backward {
		l.until = place
	} else {
		l.from = place
	}
}

func (s *scanner) dropFirst(l *lane) {
	size := MemoryOf(l.ahead[0].Record)
	s.Read.Meter.Release(size)
	l.ahead[0] = waiting{}
	l.ahead, l.bytes, l.outsize = l.ahead[1:], l.bytes-size, false
}

// fill reads until each of the lanes is in the heap or at its end. Compaction and transactions leave empty windows.
func (s *scanner) fill(ctx context.Context, lanes ...*lane) error {
	for {
		empty := map[int32]*lane{}
		for _, l := range lanes {
			if len(l.ahead) == 0 && l.from < l.until {
				empty[l.partition] = l
			}
		}
		if len(empty) == 0 {
			return nil
		}
		if err := s.readWindows(ctx, empty); err != nil {
			return err
		}
		for _, l := range empty {
			if s.Backward {
				slices.Reverse(l.ahead)
			}
			if len(l.ahead) == 0 {
				s.moveTo(l, l.reached)
			} else {
				heap.Push(s, l)
			}
		}
	}
}

// readWindows reads the next offsets of the lanes. A window doubles until its records exceed the share of a lane.
func (s *scanner) readWindows(ctx context.Context, lanes map[int32]*lane) error {
	from, until, fetchBytes := map[int32]int64{}, map[int32]int64{}, s.share
	for p, l := range lanes {
		size := min(l.window, l.until-l.from)
		if l.perOffset > 0 { // what a response has beyond the window is fetched in vain
			size = min(size, max(windowBytes/l.perOffset, 1))
			fetchBytes = min(s.share, int(size*l.perOffset)+batchSlack)
		}
		if l.window, l.readBytes = 2*size, 0; s.Backward {
			from[p], until[p], l.reached = l.until-size, l.until, l.until-size
		} else {
			from[p], until[p], l.reached = l.from, l.from+size, l.from+size
		}
	}
	var keepErr error
	err := s.fetch(ctx, from, until, fetchBytes, func(rec *kgo.Record) bool {
		l, next := lanes[rec.Partition], waiting{Record: rec, last: rec.Offset}
		if s.Unwanted != nil {
			l.readBytes += int64(storedBytes(rec))
			if s.Unwanted(rec) {
				if s.extendRun(l, rec) {
					return true
				}
				next.Record, next.unwanted = placeOf(rec), 1
			}
		}
		for len(l.ahead) > 0 && (l.outsize || l.bytes+MemoryOf(next.Record) > s.share) {
			if !s.Backward {
				l.reached, l.window, until[l.partition] = rec.Offset, rec.Offset-l.from, rec.Offset
				return true
			}
			l.reached = l.ahead[0].last + 1
			l.window = l.until - l.reached
			s.dropFirst(l)
		}
		keepErr = s.keep(ctx, l, next)
		return keepErr == nil
	})
	for p, l := range lanes {
		l.perOffset = l.readBytes / max(until[p]-from[p], 1)
	}
	return cmp.Or(err, keepErr)
}

// storedBytes returns about the size of a record in a batch without compression.
func storedBytes(rec *kgo.Record) int {
	const lengthsAndDeltas = 12
	n := lengthsAndDeltas + len(rec.Key) + len(rec.Value)
	for _, h := range rec.Headers {
		n += 2 + len(h.Key) + len(h.Value)
	}
	return n
}

// extendRun adds an unwanted record to the run at the end of a lane, and reports whether it could.
func (s *scanner) extendRun(l *lane, rec *kgo.Record) bool {
	if len(l.ahead) == 0 {
		return false
	}
	run := &l.ahead[len(l.ahead)-1]
	if run.unwanted == 0 || run.unwanted == longestRun {
		return false
	}
	run.unwanted, run.last = run.unwanted+1, rec.Offset
	if s.Backward {
		run.Timestamp = rec.Timestamp
	} else {
		run.Offset = rec.Offset
	}
	return true
}

// placeOf returns a record without its content.
func placeOf(rec *kgo.Record) *kgo.Record {
	return &kgo.Record{Partition: rec.Partition, Offset: rec.Offset, Timestamp: rec.Timestamp}
}

func (s *scanner) keep(ctx context.Context, l *lane, next waiting) (err error) {
	if l.outsize = MemoryOf(next.Record) > s.share; l.outsize {
		next.Record = placeOf(next.Record)
	}
	if next.Record, err = Keep(ctx, s.Read.Meter, next.Record); err == nil {
		l.ahead, l.bytes = append(l.ahead, next), l.bytes+MemoryOf(next.Record)
	}
	return err
}

// fetch reads offsets of the lanes. For a single lane, it asks for no more than laneBytes at a time.
func (s *scanner) fetch(ctx context.Context, from, until map[int32]int64, laneBytes int, yield func(*kgo.Record) bool) error {
	span := s.Read.span(s.topic, from, until)
	if len(from) == 1 { // a response always has one whole batch
		span.ResponseBytes = max(laneBytes, 1)
	}
	return s.Read.Fetcher.Fetch(ctx, span, yield)
}

func (s *scanner) Len() int      { return len(s.open) }
func (s *scanner) Swap(i, j int) { s.open[i], s.open[j] = s.open[j], s.open[i] }
func (s *scanner) Push(x any)    { s.open = append(s.open, x.(*lane)) }

func (s *scanner) Less(i, j int) bool {
	return entryOf(s.open[i].ahead[0].Record).isBefore(entryOf(s.open[j].ahead[0].Record)) != s.Backward
}

func (s *scanner) Pop() any {
	last := s.open[len(s.open)-1]
	s.open = s.open[:len(s.open)-1]
	return last
}
