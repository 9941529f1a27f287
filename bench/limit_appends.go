//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// appendPlainly is the machine's limit for a lasting load. It appends each record to a file for each replica, without
// a network or a consumer. It returns the latencies as stream does.
func (c *cluster) appendPlainly(ctx context.Context, f flow, segment int64) (latencies []float64, _ error) {
	dir, err := os.MkdirTemp(c.dir, "")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	logs, closeLogs := newPlainLogs(dir, lastingPartitions*c.layout.brokers, segment, fail)
	_, err = f.send(ctx, func(i int, due time.Time) {
		for replica := range c.layout.brokers {
			if err := logs[(i*c.layout.brokers+replica)%len(logs)].append(f.values[i%len(f.values)]); err != nil {
				fail(err)
			}
		}
		latencies = append(latencies, ms(time.Since(due)))
	})
	closeLogs()
	return latencies, cmp.Or(err, context.Cause(ctx))
}

// newPlainLogs returns n empty logs, and a function that closes them. fail gets the errors of their background work.
func newPlainLogs(dir string, n int, segment int64, fail func(error)) (_ []plainLog, closeAll func()) {
	later := make(chan func() error, 1<<16)
	var background sync.WaitGroup
	background.Go(func() {
		for work := range later {
			if err := work(); err != nil {
				fail(err)
			}
		}
	})
	logs := slices.Repeat([]plainLog{{dir: dir, segment: segment, later: later}}, n)
	return logs, func() {
		for _, l := range logs {
			if l.active != nil {
				later <- l.active.Close
			}
		}
		close(later)
		background.Wait()
	}
}

// A plainLog writes back each MiB, syncs a full segment, and then removes the one before. No append waits for that.
type plainLog struct {
	dir            string
	segment, size  int64
	active, sealed *os.File
	later          chan<- func() error
}

func (l *plainLog) append(record []byte) (err error) {
	const step = 1 << 20
	if l.active == nil || l.size >= l.segment {
		if err := l.roll(); err != nil {
			return err
		}
	}
	f, from := l.active, l.size/step*step
	_, err = f.Write(record)
	l.size += int64(len(record))
	if l.size >= from+step {
		l.later <- func() error { return unix.SyncFileRange(int(f.Fd()), from, step, unix.SYNC_FILE_RANGE_WRITE) }
	}
	return err
}

func (l *plainLog) roll() (err error) {
	if full := l.active; full != nil {
		l.later <- func() error { return errors.Join(full.Sync(), full.Close()) }
	}
	if old := l.sealed; old != nil {
		l.later <- func() error { return os.Remove(old.Name()) }
	}
	l.sealed, l.size = l.active, 0
	l.active, err = os.CreateTemp(l.dir, "")
	return err
}
