package bucket

import (
	"context"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/storage/archive"
)

var collectTask = background.Task{Name: "removal of expired restore points",
	Effect: "The bucket grows, and keeps deleted records for longer than bucket.history.ms."}

// collectEveryMax limits the time by which objects outlive the history. Each collection reads all points.
const collectEveryMax = 6 * time.Hour

func (s *Service) runCollections(ctx context.Context, points <-chan *archive.Point) {
	var due time.Time
	every := min(s.history()/8, collectEveryMax)
	for retry := s.cfg.Interval; ; {
		var p *archive.Point
		select {
		case <-ctx.Done():
			return
		case p = <-points:
		}
		if time.Now().Before(due) && s.known().Prune == nil {
			continue
		}
		missing, err := s.writer.Collect(ctx, p)
		if ctx.Err() != nil {
			return
		}
		if missing > 0 {
			s.Log.Error("objects of the backup are missing or damaged, copying their records again. Check that no "+
				"lifecycle rule deletes them, and run `klamm bucket verify`", "url", s.url, "objects", missing)
			s.wake.Set()
		}
		if err != nil {
			s.Log.Warn("cannot remove expired restore points, retrying", "url", s.url, "err", err)
			due, retry = time.Now().Add(retry), min(2*retry, every)
		} else {
			due, retry = time.Now().Add(every), s.cfg.Interval
		}
		s.Logs.Failures().NoteUntil(collectTask, err, func() bool { return !s.IsController() })
		s.mu.Lock()
		s.collectErr = err
		s.mu.Unlock()
	}
}
