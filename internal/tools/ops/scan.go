package ops

import (
	"cmp"
	"container/heap"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	scanBytes   = 32 << 20 // for the records that a scan has read ahead
	firstWindow = 64       // offsets that a scan reads ahead in a partition at first
)

// Scan reads the present records of a topic in the order of their time, and can be continued by a later one. It merges
// the partitions, so each of them keeps the order of its offsets, even if its times are not in order.
type Scan struct {
	// Read selects the records by Topic, Partition, Since and Offset. It needs a Meter, and may have an Outline.
	Read     Read
	Backward bool // the newest first
	// Expected is the number of records that the caller will probably take. Each read decodes whole batches, so a
	// few large reads cost less than many small ones.
	Expected int64
	// At has the places at which an earlier scan has stopped, by partition. Client.Scan replaces it.
	At map[int32]int64

	// Client.Scan sets these fields. It counts offsets, and some of those may have no record.
	All, Left int64
	Skipped   []int32 // partitions whose leaders have not answered; set before the first record
}

// lane is one partition of a scan.
type lane struct {
	partition   int32
	from, until int64 // the offsets that have not been passed on
	window      int64 // the number of offsets for the next read
	ahead       []*Record
	bytes       int   // of ahead
	reached     int64 // the place after the last record of ahead
	outsize     bool  // ahead has one record without its content, which is too large to wait in memory
}

// scanner is a running scan. It is a heap of the lanes with records ahead, with the next record on top.
type scanner struct {
	*Scan
	c     *Client
	topic kadm.TopicDetail
	share int // bytes for each lane
	open  []*lane
}

// Scan calls yield for each record until it returns false or the end is reached. The last record counts as passed on.
func (c *Client) Scan(ctx context.Context, s *Scan, yield func(*Record) bool) error {
	topic, err := c.detailFor(ctx, s.Read)
	if err != nil {
		return err
	}
	sc := &scanner{Scan: s, c: c, topic: topic}
	lanes, err := sc.lanes(ctx)
	if err != nil {
		return err
	}
	sc.share = s.Read.Meter.share(scanBytes, newestShare) / max(len(lanes), 1)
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
	from, until, err := s.c.span(ctx, r, s.topic)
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

func (s *scanner) merge(ctx context.Context, lanes []*lane, yield func(*Record) bool) error {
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
func (s *scanner) pass(ctx context.Context, l *lane, yield func(*Record) bool) (goOn bool, err error) {
	rec := l.ahead[0]
	if goOn = true; l.outsize {
		from, until := map[int32]int64{l.partition: rec.Offset}, map[int32]int64{l.partition: rec.Offset + 1}
		err = s.fetch(ctx, from, until, func(whole *Record) bool {
			goOn = yield(whole)
			return false
		})
	} else {
		goOn = yield(rec)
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
	size := MemoryOf(l.ahead[0])
	s.Read.Meter.Release(size)
	l.ahead[0] = nil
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
	from, until := map[int32]int64{}, map[int32]int64{}
	for p, l := range lanes {
		size := min(l.window, l.until-l.from)
		if l.window = 2 * size; s.Backward {
			from[p], until[p], l.reached = l.until-size, l.until, l.until-size
		} else {
			from[p], until[p], l.reached = l.from, l.from+size, l.from+size
		}
	}
	var keepErr error
	err := s.fetch(ctx, from, until, func(rec *Record) bool {
		l := lanes[rec.Partition]
		for len(l.ahead) > 0 && (l.outsize || l.bytes+MemoryOf(rec) > s.share) {
			if !s.Backward {
				l.reached, l.window, until[l.partition] = rec.Offset, rec.Offset-l.from, rec.Offset
				return true
			}
			l.reached = l.ahead[0].Offset + 1
			l.window = l.until - l.reached
			s.dropFirst(l)
		}
		keepErr = s.keep(ctx, l, rec)
		return keepErr == nil
	})
	return cmp.Or(err, keepErr)
}

func (s *scanner) keep(ctx context.Context, l *lane, rec *Record) error {
	if l.outsize = MemoryOf(rec) > s.share; l.outsize {
		rec = &Record{Partition: rec.Partition, Offset: rec.Offset, Timestamp: rec.Timestamp}
	}
	kept, err := s.Read.Meter.Keep(ctx, rec)
	if err == nil {
		l.ahead, l.bytes = append(l.ahead, kept), l.bytes+MemoryOf(kept)
	}
	return err
}

func (s *scanner) fetch(ctx context.Context, from, until map[int32]int64, yield func(*Record) bool) error {
	r := s.Read
	if len(from) == 1 { // a lane could not keep more, and a response always has one whole batch
		r.fetchBytes = max(s.share, 1)
	}
	return s.c.fetch(ctx, r, s.topic, from, until, yield)
}

func (s *scanner) Len() int      { return len(s.open) }
func (s *scanner) Swap(i, j int) { s.open[i], s.open[j] = s.open[j], s.open[i] }
func (s *scanner) Push(x any)    { s.open = append(s.open, x.(*lane)) }

func (s *scanner) Less(i, j int) bool {
	return byTime{s.open[i].ahead[0], s.open[j].ahead[0]}.Less(0, 1) != s.Backward
}

func (s *scanner) Pop() any {
	last := s.open[len(s.open)-1]
	s.open = s.open[:len(s.open)-1]
	return last
}
