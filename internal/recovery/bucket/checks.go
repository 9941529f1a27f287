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

// The controller's broker checks the backup from time to time. Each check reads the restore points that stay, looks for
// missing and damaged objects, and then deletes the expired points and the objects that no other point needs.
// round.Writer.Collect does that work, and this file decides when.

var expiryTask = background.Task{Name: "removal of expired restore points",
	Effect: "The bucket grows, and keeps deleted records for longer than bucket.history.ms."}

const (
	// checkEveryMax limits the time by which objects outlive the history. Checks are rare, because each reads all points.
	checkEveryMax = 6 * time.Hour
	// The size of the bucket is measured after measureIntervals. A failed check or prune waits at most retryIntervals.
	measureIntervals, retryIntervals = 10, 16
	// tickMax limits the time until the checker notices that rounds fail.
	tickMax = 2 * time.Second
)

// health is what only the controller's broker knows about its checks. The results are in coord.BucketCheck.
type health struct {
	checkErr, keysErr error
	checkingSince     time.Time // zero between checks
	logDir            string    // one on the same disk as the backup
}

func (s *Service) setHealth(change func(*health)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.health)
}

// runChecks checks the backup while this broker is the controller. It does not wait for new points, because a full
// bucket accepts none until something is deleted.
func (s *Service) runChecks(ctx context.Context, points <-chan *archive.Point) {
	ticks := time.NewTicker(min(s.cfg.Interval, tickMax))
	defer ticks.Stop()
	for c := (checker{Service: s}); ; {
		select {
		case <-ctx.Done():
			return
		case <-points:
		case <-ticks.C:
		}
		// Only the owner of a bucket may delete there. A cluster that was rebuilt from it has to adopt it first.
		stored := s.Stored()
		if s.o.IsController() && stored.URL == s.url && stored.Rebuild == nil {
			c.step(ctx, stored)
		} else { // another broker may check meanwhile, so the schedule and the results would be outdated
			c = checker{Service: s}
			s.setHealth(func(h *health) { *h = health{} })
		}
	}
}

// checker has the schedule of a controller's broker. In the zero value everything is due.
type checker struct {
	*Service
	checkAt, measureAt, compareAt time.Time
	retry                         time.Duration // 0 if the last check has left nothing to do

	// These are from the latest step.
	roundsFail bool
	prune      waitingPrune
}

// pruneNeed is what `klamm backup prune` needs from a check. A prune first has a new point written, and then the
// earlier ones deleted.
type pruneNeed uint8

const (
	// needsNothing: there is no prune, or a round is going to write its point.
	needsNothing pruneNeed = iota
	// needsRoom: its point is not written and rounds fail, perhaps because the bucket is full.
	needsRoom
	// needsDeletion: its point is written, so the earlier ones can go.
	needsDeletion
)

// waitingPrune is a prune that waits for a check. It is zero if none does.
type waitingPrune struct {
	requestedMs int64 // tells one request from the next
	need        pruneNeed
}

func waitingPruneOf(p *coord.Prune, roundsFail bool) waitingPrune {
	switch {
	case p == nil || p.AtMs == 0:
	case p.Final:
		return waitingPrune{p.AtMs, needsDeletion}
	case roundsFail:
		return waitingPrune{p.AtMs, needsRoom}
	}
	return waitingPrune{}
}

// step does the work that is due.
func (c *checker) step(ctx context.Context, stored coord.Bucket) {
	c.mu.Lock()
	roundsFail := c.roundErr != nil
	c.mu.Unlock()
	prune, now := waitingPruneOf(stored.Prune, roundsFail), time.Now()
	// Two events end the wait, which may be hours long. If rounds work again, the outage that has failed the last check
	// is probably over. And a prune cannot end without a check.
	hasRecovered := c.roundsFail && !roundsFail && c.retry > 0
	if hasRecovered || prune.need != needsNothing && prune != c.prune {
		c.checkAt, c.retry = now, 0
	}
	c.roundsFail, c.prune = roundsFail, prune
	switch {
	case !now.Before(c.checkAt):
		c.check(ctx)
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

// checkSetup looks for brokers with other keys, and for a backup on the disk of a log dir.
func (c *checker) checkSetup(ctx context.Context) {
	differs, _ := c.compareKeys(ctx, areSameKeys) // other findings report a silent broker
	logDir := ""
	if shared := c.sharedVolumes(); len(shared) > 0 {
		logDir = shared[0].Name()
	}
	c.setHealth(func(h *health) { h.keysErr, h.logDir = differs, logDir })
}

// checkResult is the outcome of a check.
type checkResult struct {
	lostObjects int   // the next round must upload their records again
	checkErr    error // why it is unknown whether the backup is sound
	deleteErr   error // why expired objects stay
}

// check checks the backup, deletes what has expired, and schedules the next check.
func (c *checker) check(ctx context.Context) {
	c.setHealth(func(h *health) { h.checkingSince = time.Now() })
	r := c.checkAndDelete(ctx)
	if ctx.Err() != nil {
		return // the broker stops, so an error says nothing about the bucket
	}
	if r.lostObjects > 0 {
		c.o.Log.Error("objects of the backup cannot be read, copying their records again; see `klamm backup status`",
			"url", c.url, "objects", r.lostObjects)
	}
	// The backup lacks the records of lost objects until a round has copied them. A round that has failed may find room
	// now.
	if r.lostObjects > 0 || c.roundsFail {
		c.wake.Set()
	}
	c.report(r.checkErr, r.deleteErr)
	c.schedule(r)
}

func (c *checker) checkAndDelete(ctx context.Context) checkResult {
	head, err := c.Newest(ctx)
	if err != nil {
		return checkResult{checkErr: err} // without the newest point, nothing shows which objects are needed
	}
	if c.prune.need == needsRoom {
		c.makeRoom(ctx, head)
	}
	lost, err := c.writer.Collect(ctx, head)
	if errors.As(err, new(round.CheckError)) {
		return checkResult{lostObjects: lost, checkErr: err}
	}
	return checkResult{lostObjects: lost, deleteErr: err}
}

// schedule sets the time of the next check.
func (c *checker) schedule(r checkResult) {
	usual := max(min(c.History()/8, checkEveryMax), c.cfg.Interval)
	retryWithin := func(longest time.Duration) {
		c.retry = min(max(2*c.retry, c.cfg.Interval), longest)
		c.checkAt = time.Now().Add(c.retry)
	}
	switch {
	case r.checkErr == nil && c.writer.IsCheckingAll():
		// After damage, all objects are read, a part in each check. The newest point counts as damaged until the end.
		c.checkAt, c.retry = time.Now(), 0
	case r.checkErr != nil, c.prune.need == needsRoom:
		// Damage would go unnoticed meanwhile, or no point can be written. So the pause stays short.
		retryWithin(min(usual, retryIntervals*c.cfg.Interval))
	case r.deleteErr != nil, r.lostObjects > 0:
		// Only a further check deletes the rest, or finds that a round has replaced the lost objects.
		retryWithin(usual)
	default:
		c.checkAt, c.retry = time.Now().Add(usual), 0
	}
}

// makeRoom lets a prune delete before its point is written. That gives up earlier points without a new one, so it
// needs a sign that space is what the rounds lack.
func (c *checker) makeRoom(ctx context.Context, head *archive.Point) {
	if c.checkSpace() == nil && !c.writer.IsFull(ctx) {
		return
	}
	if err := c.writer.MakeRoom(ctx, head); err != nil {
		c.o.Log.Warn("cannot make room for the prune, retrying", "url", c.url, "err", err)
		return
	}
	c.o.Log.Info("the bucket refuses writes, so the prune has deleted before its restore point is written", "url", c.url)
}

// report passes the errors of a check to the status and the doctor. It only logs the first of a series.
func (s *Service) report(checkErr, deleteErr error) {
	err := cmp.Or(checkErr, deleteErr)
	s.mu.Lock()
	isNew := err != nil && s.collectErr == nil
	s.collectErr, s.health.checkErr, s.health.checkingSince = err, checkErr, time.Time{}
	s.mu.Unlock()
	if isNew {
		s.o.Log.Warn("cannot check the backup or remove expired restore points, retrying", "url", s.url, "err", err)
	}
	if errors.Is(deleteErr, round.ErrPruneLocked) { // the check has done all that the bucket allows, and the status says so
		deleteErr = nil
	}
	s.o.Logs.Failures().NoteUntil(expiryTask, deleteErr, func() bool { return !s.o.IsController() })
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
	case !h.checkingSince.IsZero() && took > checkEveryMax:
		b.CheckError = fmt.Sprintf("the check has not ended after %s", klammapi.Duration(took))
	}
}
