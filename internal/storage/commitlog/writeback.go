package commitlog

import (
	"context"
	"time"

	"klamm/internal/storage/segment"
)

// Linux leaves written pages in memory for half a minute, or until a sync. It then fills the disk's queue with all of
// them, and each append that needs a block of metadata waits behind those. So segments are written back as they grow.
// That makes nothing durable.

const (
	// writeBackStep is the amount of a segment that is written back at once.
	writeBackStep = 1 << 20
	// writeBackBacklog limits the segments that wait. If one is left out, its next step makes up for that.
	writeBackBacklog = 256
	// The cache of a virtual disk can hold seconds of writes, and the disk may serve no read while a sync empties it. So
	// the cache is flushed every cacheSteps steps. cacheInterval limits the rate, because a flush is slow on an HDD.
	cacheSteps, cacheInterval = 8, 200 * time.Millisecond
)

// noteGrowth schedules a write-back if a segment has completed a step since it had a size.
func (d *logDir) noteGrowth(s *segment.Segment, from int64) {
	if from/writeBackStep == s.Size()/writeBackStep {
		return
	}
	select {
	case d.grown <- s:
	default:
	}
}

// serveWriteBack runs until ctx ends. It has its own goroutine, because it waits while the disk's queue is full.
func (d *logDir) serveWriteBack(ctx context.Context) {
	steps, emptied := 0, time.Now()
	for {
		select {
		case s := <-d.grown:
			// Leave out the incomplete step: on some disks, an append to a page waits while that is being written.
			s.WriteBack(s.Size() / writeBackStep * writeBackStep)
		case <-ctx.Done():
			return
		}
		steps++
		if steps >= cacheSteps && time.Since(emptied) >= cacheInterval {
			d.volume.FlushCache()
			steps, emptied = 0, time.Now()
		}
	}
}
