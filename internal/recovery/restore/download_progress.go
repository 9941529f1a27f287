package restore

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
)

// progress counts the bytes of a download. It is safe for concurrent use.
type progress struct {
	mu          sync.Mutex
	done, total int64
	began       time.Time // of this attempt
	resumed     int64     // the part of done that is from earlier attempts
	cause       error     // for which requests wait
	waitsSince  time.Time
}

func (p *progress) begin(resumed, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done, p.total, p.began, p.resumed = resumed, total, time.Now(), resumed
}

func (p *progress) add(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done, p.waitsSince = min(p.done+bytes, p.total), time.Now()
}

// noteWait is the callback of objstore.Patient.
func (p *progress) noteWait(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cause == nil {
		p.waitsSince = time.Now()
	}
	p.cause = cause
}

// The pauses between two updates of a status, and between two lines in the log.
const (
	showEvery = time.Second
	logEvery  = 10 * time.Second
)

// describe leaves out errors that do not hold the download up.
func (p *progress) describe() klammapi.BucketDownload {
	p.mu.Lock()
	defer p.mu.Unlock()
	d := klammapi.BucketDownload{Done: klammapi.Bytes(p.done), Total: klammapi.Bytes(p.total)}
	if p.done > p.resumed {
		seconds := time.Since(p.began).Seconds() * float64(p.total-p.done) / float64(p.done-p.resumed)
		d.Left = klammapi.Age(math.Ceil(seconds) * 1000)
	}
	if p.cause != nil && time.Since(p.waitsSince) >= showEvery {
		d.Problem = p.cause.Error()
	}
	return d
}

// follow shows and logs the progress until stop is called.
func (p *progress) follow(ctx context.Context, log *slog.Logger, show func(string)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	show("it has just begun")
	logged, was := time.Now(), slog.LevelInfo
	running.Go(func() {
		wait.Every(ctx, showEvery, func(now time.Time) {
			d, level := p.describe(), slog.LevelInfo
			if d.Problem != "" {
				level = slog.LevelWarn
			}
			show(d.Progress())
			if level > was || now.Sub(logged) >= logEvery {
				log.Log(ctx, level, "downloading the replicas from the backup", "progress", d.Progress())
				logged, was = now, level
			}
		})
	})
	return func() {
		cancel()
		running.Wait()
	}
}
