package commitlog

import (
	"context"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
	"klamm/internal/storage/producer"
	"klamm/internal/storage/segment"
)

// A producer can start a segment with every batch: with timestamps that are segment.ms apart, or with small settings of
// its topic. A batch of 70 bytes then takes four files, their syncs and a kilobyte of memory, and a log dir fails when
// its file system has no inode left. So a broker with many small segments postpones such rolls. It refuses no record.
const (
	smallSegmentBytes = 1 << 20 // the smallest segment.bytes of Kafka 4 (KIP-1030)
	// postponeMax limits the delay of a roll, because retention and compaction wait for it.
	postponeMax = time.Hour
	// fewSegments is the number of segments up to which a log may roll until the broker has twice its limit. So the
	// logs of others do not notice a client that has reached the limit.
	fewSegments = 4
	// Each roll writes a snapshot of all producers. With more than fewProducers, a segment must be larger than that.
	fewProducers = 1000

	paceWindow   = 20 * time.Second
	paceMin      = 1000 // rolls in a paceWindow
	recountEvery = 30 * time.Second
)

// smallSegments counts the small segments of all logs. Rolls add to the count, and recountSmallSegments corrects it.
type smallSegments struct {
	count     atomic.Int64
	postponed atomic.Pointer[time.Time] // the last roll that the limit postponed
	due       atomic.Int64              // by clock.Nanos: when the rolls so far are within the rate
}

// keepsPace counts a roll, and reports whether it is within the rate. A tenth of the limit may be used at once, and
// again in each paceWindow. Faster rolls would slow down the writes of others with their files and syncs.
func (s *smallSegments) keepsPace(limit int64) bool {
	for {
		now, due := clock.Nanos(), s.due.Load()
		next := max(due, now) + int64(paceWindow)/max(limit/10, paceMin)
		if next-now > int64(paceWindow) {
			return false
		}
		if s.due.CompareAndSwap(due, next) {
			return true
		}
	}
}

// SmallSegments is the state of the limit for small segments.
type SmallSegments struct {
	Count, Max int
	Reached    bool // a roll was postponed recently
}

// SmallSegments returns the state of Options.MaxSmallSegments.
func (m *Manager) SmallSegments() SmallSegments {
	last := m.small.postponed.Load()
	return SmallSegments{int(m.small.count.Load()), m.o.MaxSmallSegments, last != nil && time.Since(*last) < 2*recountEvery}
}

// admitRollLocked reports whether the active segment may be rolled now, and counts it if it is small. The caller holds
// mu.
func (l *Log) admitRollLocked(s *segment.Segment) bool {
	size, most, small := s.Size(), int64(l.m.o.MaxSmallSegments), &l.m.small
	if size == 0 || size >= smallSegmentBytes {
		return true
	}
	if most > 0 && s.Age() < postponeMax {
		if n := int64(l.producers.Len()); n > fewProducers && size < n*producer.SnapshotEntrySize {
			return false
		}
		hasFew := len(*l.segments.Load()) < fewSegments
		if hasFew {
			most *= 2
		}
		if small.count.Load() >= most || !hasFew && !small.keepsPace(most) {
			small.postponed.Store(new(time.Now()))
			return false
		}
	}
	small.count.Add(1)
	return true
}

func (m *Manager) serveSmallSegments(ctx context.Context) {
	m.recountSmallSegments()
	wait.Every(ctx, recountEvery, func(time.Time) { m.recountSmallSegments() })
}

// recountSmallSegments also counts deleted segments whose files still exist, because a topic chooses that delay.
func (m *Manager) recountSmallSegments() {
	n := m.removal.segments()
	for _, l := range m.liveLogs() {
		list := *l.segments.Load()
		for _, s := range list[:len(list)-1] {
			if s.Size() < smallSegmentBytes {
				n++
			}
		}
	}
	m.small.count.Store(int64(n))
}

// segments returns the number of segments that wait for their removal.
func (r *removals) segments() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for x := range r.all {
		if x.name == "" {
			n++
		}
	}
	return n
}
