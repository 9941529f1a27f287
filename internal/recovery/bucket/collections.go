package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/archive"
)

var collectTask = background.Task{Name: "removal of expired restore points",
	Effect: "The bucket grows, and keeps deleted records for longer than bucket.history.ms."}

const (
	// collectEveryMax limits the time by which objects outlive the history. Each collection reads all points.
	collectEveryMax = 6 * time.Hour
	// The size of the bucket is measured after measureIntervals. A failed check or prune waits at most retryIntervals.
	measureIntervals, retryIntervals = 10, 16
	// tickMax limits the time until a collection notices that rounds fail.
	tickMax = 2 * time.Second
)

// health is what only the controller's broker knows about its checks. The results are in coord.BucketCheck.
type health struct {
	checkErr, keysErr error
	checkingSince     time.Time // zero between collections
	logDir            string    // one on the same disk as the backup
}

func (s *Service) setHealth(change func(*health)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.health)
}

// runCollections checks and collects while this broker is the controller, whether or not points are written.
func (s *Service) runCollections(ctx context.Context, points <-chan *archive.Point) {
	ticks := time.NewTicker(min(s.cfg.Interval, tickMax))
	defer ticks.Stop()
	for c := (collector{Service: s}); ; {
		select {
		case <-ctx.Done():
			return
		case <-points:
		case <-ticks.C:
		}
		stored := s.Stored()
		if s.o.IsController() && stored.URL == s.url && stored.Rebuild == nil {
			c.step(ctx, stored)
		} else {
			c = collector{Service: s}
			s.setHealth(func(h *health) { *h = health{} })
		}
	}
}

// collector has the schedule of a controller's broker. In the zero value everything is due.
type collector struct {
	*Service
	collectAt, measureAt, compareAt time.Time
	retry                           time.Duration // 0 if the last collection has left nothing to do
	last                            occasion
}

// occasion has the facts whose change makes unfinished work due at once.
type occasion struct {
	roundsFail   bool
	pruneMs      int64
	pruneIsFinal bool
}

func (c *collector) step(ctx context.Context, stored coord.Bucket) {
	c.mu.Lock()
	o := occasion{roundsFail: c.roundErr != nil}
	c.mu.Unlock()
	if p := stored.Prune; p != nil && (p.Final || o.roundsFail) {
		o.pruneMs, o.pruneIsFinal = p.AtMs, p.Final
	}
	now := time.Now()
	hasRecovered := c.last.roundsFail && !o.roundsFail && c.retry > 0
	isNewPrune := o.pruneMs != 0 && (o.pruneMs != c.last.pruneMs || o.pruneIsFinal != c.last.pruneIsFinal)
	if hasRecovered || isNewPrune {
		c.collectAt, c.retry = now, 0
	}
	c.last = o
	switch {
	case !now.Before(c.collectAt):
		c.collect(ctx, o.pruneMs != 0 && !o.pruneIsFinal)
		c.measureAt = now.Add(c.cfg.Interval)
	case !now.Before(c.measureAt):
		_ = c.writer.Measure(ctx) // the status has the age of the size, and rounds report an outage
		c.measureAt = now.Add(measureIntervals * c.cfg.Interval)
	}
	if !now.Before(c.compareAt) {
		c.checkSetup(ctx)
		c.compareAt = now.Add(c.cfg.Interval)
	}
}

func (c *collector) checkSetup(ctx context.Context) {
	differs, _ := c.compareKeys(ctx, areSameKeys) // other findings report a silent broker
	logDir := ""
	if shared := c.sharedVolumes(); len(shared) > 0 {
		logDir = shared[0].Name()
	}
	c.setHealth(func(h *health) { h.keysErr, h.logDir = differs, logDir })
}

func (c *collector) collect(ctx context.Context, pruneIsStuck bool) {
	c.setHealth(func(h *health) { h.checkingSince = time.Now() })
	var lost int
	var err error
	head, checkErr := c.Newest(ctx)
	if checkErr == nil {
		if pruneIsStuck {
			c.makeRoom(ctx, head)
		}
		lost, err = c.writer.Collect(ctx, head)
	}
	if ctx.Err() != nil {
		return
	}
	if errors.As(err, new(round.CheckError)) {
		checkErr, err = err, nil
	}
	if lost > 0 {
		c.o.Log.Error("objects of the backup cannot be read, copying their records again; see `klamm backup status`",
			"url", c.url, "objects", lost)
	}
	if lost > 0 || c.last.roundsFail { // there may be room now
		c.wake.Set()
	}
	c.report(checkErr, err)

	if checkErr == nil && c.writer.IsCheckingAll() {
		c.collectAt, c.retry = time.Now(), 0
		return
	}
	longest := max(min(c.History()/8, collectEveryMax), c.cfg.Interval)
	if checkErr == nil && err == nil && lost == 0 && !pruneIsStuck {
		c.collectAt, c.retry = time.Now().Add(longest), 0
		return
	}
	if checkErr != nil || pruneIsStuck {
		longest = min(longest, retryIntervals*c.cfg.Interval)
	}
	c.retry = min(max(2*c.retry, c.cfg.Interval), longest)
	c.collectAt = time.Now().Add(c.retry)
}

func (c *collector) makeRoom(ctx context.Context, head *archive.Point) {
	if c.checkSpace() == nil && !c.writer.IsFull(ctx) {
		return
	}
	if err := c.writer.MakeRoom(ctx, head); err != nil {
		c.o.Log.Warn("cannot make room for the prune, retrying", "url", c.url, "err", err)
		return
	}
	c.o.Log.Info("the bucket refuses writes, so the prune has deleted before its restore point is written", "url", c.url)
}

func (s *Service) report(checkErr, deleteErr error) {
	err := cmp.Or(checkErr, deleteErr)
	s.mu.Lock()
	isNew := err != nil && s.collectErr == nil
	s.collectErr, s.health.checkErr, s.health.checkingSince = err, checkErr, time.Time{}
	s.mu.Unlock()
	if isNew {
		s.o.Log.Warn("cannot check the backup or remove expired restore points, retrying", "url", s.url, "err", err)
	}
	if errors.Is(deleteErr, round.ErrPruneLocked) {
		deleteErr = nil
	}
	s.o.Logs.Failures().NoteUntil(collectTask, deleteErr, func() bool { return !s.o.IsController() })
}

// describeHealth adds the results of the checks to a status.
func (s *Service) describeHealth(b *klammapi.Bucket, c coord.BucketCheck) {
	s.mu.Lock()
	h := s.health
	s.mu.Unlock()
	b.BucketHealth = klammapi.BucketHealth{Stored: klammapi.Bytes(c.Size.Bytes), Damaged: c.Damage.Objects,
		DamagedInNewest: c.Damage.InNewest, Damage: c.Damage.Example, Refusal: c.Refused.Example, LogDir: h.logDir}
	if full := c.Damage.Full; full != nil {
		b.CheckingAll, b.Unread = true, full.Unread
	}
	if c.AtMs > 0 {
		b.Checked = time.UnixMilli(c.AtMs)
	}
	if c.Size.AtMs > 0 {
		b.Measured = time.UnixMilli(c.Size.AtMs)
	}
	if key := s.chosenFormat().Key; key != archive.Unencrypted {
		b.KeyID = key.String()
	}
	if h.keysErr != nil {
		b.KeyError = h.keysErr.Error()
	}
	switch took := time.Since(h.checkingSince); {
	case h.checkErr != nil:
		b.CheckError = h.checkErr.Error()
	case !h.checkingSince.IsZero() && took > collectEveryMax:
		b.CheckError = fmt.Sprintf("the check has not ended after %s", klammapi.Duration(took))
	}
}
