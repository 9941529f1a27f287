package commitlog

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/storage/compact"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/retention"
	"klamm/internal/storage/segment"
)

// cleaner compacts the logs of a broker, as far as retention.Judge allows (Kafka: LogCleaner).
type cleaner struct{ m *Manager }

// erasurePause is the first pause after a new erasure, which usually waits for one fetch of the followers.
const erasurePause = 20 * time.Millisecond

// serve works until nothing is due, and then pauses.
func (c cleaner) serve(ctx context.Context) {
	for pause := c.m.o.CleanerBackoff(); ; {
		select {
		case <-ctx.Done():
			return
		case <-c.m.retainer.erasures:
			pause = erasurePause
		case <-time.After(pause):
			pause = max(2*pause, erasurePause)
		}
		if isErasing := c.work(ctx); !isErasing || pause > c.m.o.CleanerBackoff() {
			pause = c.m.o.CleanerBackoff()
		}
	}
}

// work erases and compacts. It reports whether an erasure has to wait.
func (c cleaner) work(ctx context.Context) (isErasing bool) {
	isErasing = c.erase(ctx)
	if !c.m.o.CleanerEnable {
		return isErasing
	}
	c.rollOverdue() // not in the loop, which a producer of old timestamps would never let end
	for c.round(ctx) {
		isErasing = c.erase(ctx)
	}
	return isErasing
}

// rollOverdue ends the active segments whose records have waited for max.compaction.lag.ms. Otherwise only the next
// record would.
func (c cleaner) rollOverdue() {
	nowMs := c.m.AgeMillis()
	for _, l := range c.m.sortedLogs() {
		cfg := l.Config()
		dueMs := nowMs - cfg.MaxCompactionLag.Milliseconds()
		if !cfg.Compact || dueMs <= 0 || l.uncleanable.Load() {
			continue
		}
		err := rollIf(l, func(active *segment.Segment) bool {
			firstMs := firstTimestampOf([]*segment.Segment{active})
			return firstMs > 0 && firstMs < dueMs && l.admitRollLocked(active)
		})
		l.report(Compaction, l.ioError(err))
	}
}

// round compacts each log that is due, the dirtiest first. It reports whether it has compacted any.
func (c cleaner) round(ctx context.Context) (compacted bool) {
	for i, job := range c.allowed(ctx, c.due(c.m.Logs())) {
		jobs := []cleanJob{job}
		if i > 0 { // the earlier compactions took time
			jobs = c.allowed(ctx, c.due([]*Log{job.log}))
		}
		if ctx.Err() != nil {
			return false
		}
		if len(jobs) > 0 && c.clean(ctx, jobs[0]) {
			compacted = true
		}
	}
	return compacted
}

// allowed returns the jobs that no hold prevents, with their verdicts. The jobs must be older than the call, so that
// the holds cover all their records.
func (c cleaner) allowed(ctx context.Context, jobs []cleanJob) (out []cleanJob) {
	if len(jobs) == 0 {
		return nil
	}
	logs := make([]*Log, len(jobs))
	for i, job := range jobs {
		logs[i] = job.log
	}
	r := &c.m.retainer
	checks, _ := r.begin(ctx, logs, r.compactionSources...) // the retention check reports a failure
	for i, job := range jobs {
		checks[i].cfg, checks[i].overdue = job.cfg, job.overdue
		job.log.report(Compaction, checks[i].judge(func(_ retention.Log, v retention.Verdict) error {
			job.verdict = v.Compaction
			if v.Compaction.LagMs > job.cfg.MinCompactionLag.Milliseconds() {
				if err := job.limit(v.Compaction.LagMs); err != nil {
					return err
				}
			}
			if job.verdict.Allowed && job.isDue() {
				out = append(out, job)
			}
			return nil
		}))
	}
	return out
}

// clean runs a job, and reports whether it has succeeded.
func (c cleaner) clean(ctx context.Context, job cleanJob) bool {
	m, l := c.m, job.log
	if job.verdict.Yielded {
		m.retainer.keeper.GaveWay(EarlyRemoval{Topic: l.tp.Topic, Compacted: true})
	}
	began, before := time.Now(), l.Size()
	err := job.run(ctx, m.o.CleanerDedupeBytes())
	if errors.Is(err, errNoRoomToClean) {
		l.report(compactionSpaceTask, err)
		return false
	}
	l.report(compactionSpaceTask, nil)
	if err != nil && !errors.Is(err, errCleanAborted) {
		l.reportFinal(Compaction, l.ioError(err))
		l.uncleanable.Store(true) // until the next start, as in Kafka
		return false
	}
	if err == nil && job.erasure != nil {
		job.erasure.recompacted = true
	}
	if err == nil {
		m.log.Info("compacted a log", "partition", l.tp.String(), "offset", l.cleaned.Load(), "from", before,
			"to", l.Size(), "duration", time.Since(began))
	}
	m.reportDir(l.dir, cleanedTask, m.checkpointCleaned(l.dir, m.logsIn(l.dir)))
	return err == nil
}

// errCleanAborted ends a compaction whose log has changed or whose broker stops.
var errCleanAborted = errors.New("compaction aborted")

// errNoRoomToClean ends a compaction that is tried again later.
var errNoRoomToClean = errors.New("the disk has no space for the compacted copy of a segment")

// cleanJob is a range to compact. Records from dirty to upper (exclusive) are new. All segments below upper are
// rewritten.
type cleanJob struct {
	log          *Log
	cfg          *config.LogConfig // the one that was in force
	nowMs        int64
	truncations  int64 // of the log until then
	dirty, upper int64
	ratio        float64
	overdue      bool     // by max.compaction.lag.ms
	erasure      *erasure // nil unless one is pending
	verdict      retention.Compaction
}

// isDue reports whether the share of dirty bytes exceeds the minimum, records have waited too long, or an erasure
// asks for it.
func (job cleanJob) isDue() bool {
	return job.upper > job.dirty && (job.ratio > job.cfg.MinCleanableDirtyRatio || job.overdue) ||
		job.erasure.asksFor(job)
}

// due returns the jobs that are due, the dirtiest first.
func (c cleaner) due(logs []*Log) (jobs []cleanJob) {
	nowMs := c.m.AgeMillis()
	for _, l := range logs {
		cfg := l.cfg.Load()
		if !cfg.Compact || !l.onDisk.Load() || l.uncleanable.Load() || c.m.isMoving(l.tp) {
			continue
		}
		job, err := newCleanJob(l, cfg, nowMs)
		l.report(Compaction, l.ioError(err))
		if err == nil && job.isDue() {
			jobs = append(jobs, job)
		}
	}
	slices.SortStableFunc(jobs, func(a, b cleanJob) int { return cmp.Compare(b.ratio, a.ratio) })
	return jobs
}

// newCleanJob returns the part of a log that can be compacted now. It excludes the active segment, unstable and
// unreplicated records, and records younger than min.compaction.lag.ms (Kafka: LogCleanerManager.cleanableOffsets).
func newCleanJob(l *Log, cfg *config.LogConfig, nowMs int64) (cleanJob, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	job := cleanJob{log: l, cfg: cfg, nowMs: nowMs, truncations: l.truncations.Load(), dirty: firstDirty(l)}
	if l.usable() != nil {
		return job, nil
	}
	job.erasure = pendingErasure(l)
	job.upper = min(l.LastStableOffset(), l.active().Base())
	err := job.limit(cfg.MinCompactionLag.Milliseconds())
	return job, err
}

// firstDirty returns the offset from which a log is not compacted yet.
func firstDirty(l *Log) int64 {
	if cleaned := l.cleaned.Load(); cleaned <= l.active().Base() {
		return max(cleaned, l.Floor())
	}
	return l.Floor()
}

// limit leaves out the records that are younger than a lag, and measures the rest. The caller holds the log's mutex.
func (job *cleanJob) limit(lagMs int64) error {
	list := *job.log.segments.Load()
	job.ratio, job.overdue = 0, false
	numbers := numbersOf(list, job.nowMs)
	var clean, dirty int64
	for i, s := range list[:len(list)-1] {
		if list[i+1].Base() <= job.dirty {
			clean += s.Size()
			continue
		}
		if s.Base() >= job.upper {
			break
		}
		if lagMs > 0 && numbers[i].NewestMs > job.nowMs-lagMs {
			job.upper = min(job.upper, s.Base())
			break
		}
		first, err := s.FirstTimestamp()
		if err != nil {
			return err
		}
		if first > 0 && job.nowMs-first > job.cfg.MaxCompactionLag.Milliseconds() {
			job.overdue = true
		}
		dirty += s.Size()
	}
	// Use the start of a segment as the limit, because only whole segments are compacted.
	job.upper = list[max(floorSegment(list, job.upper), 0)].Base()
	if dirty > 0 {
		job.ratio = float64(dirty) / float64(clean+dirty)
	}
	return nil
}

// newCleanerPace returns a function that the cleaner calls with the bytes that it reads and writes. It waits as long as
// log.cleaner.io.max.bytes.per.second requires, and returns errCleanAborted if the compaction must end.
//
// With fewer than four cores, it also leaves up to half of its core to clients while they write, unless a volume
// needs space.
func newCleanerPace(ctx context.Context, l *Log) func(bytes int) error {
	const step = 100 * time.Millisecond // after it, a wait notices a new rate or a deleted log
	owed, paidAt := 0.0, time.Now()
	pace := wait.NewPace(max(float64(runtime.GOMAXPROCS(0))/4, 0.5))
	return func(bytes int) error {
		if l.dir.isWritten() && !l.staged && !l.m.needsSpace() {
			pace.Pause(ctx)
		}
		owed += float64(bytes)
		for ctx.Err() == nil && l.usable() == nil {
			rate, now := l.m.o.CleanerRate(), time.Now()
			owed, paidAt = max(0, owed-rate*now.Sub(paidAt).Seconds()), now
			if isAhead := rate > 0 && !l.staged && owed > rate*step.Seconds(); !isAhead {
				return nil
			}
			wait.Sleep(ctx, step)
		}
		return errCleanAborted
	}
}

// run compacts all segments below the job's upper limit.
func (job cleanJob) run(ctx context.Context, dedupeBytes int64) error {
	l := job.log
	l.rewriting.Lock()
	defer l.rewriting.Unlock()
	pace := newCleanerPace(ctx, l)
	list := *l.segments.Load()
	if l.truncations.Load() != job.truncations {
		return errCleanAborted
	}
	dirty, err := job.readDirty(list, dedupeBytes, pace)
	if err != nil {
		return err
	}
	if err := flushSealed(l); err != nil {
		return err
	}
	l.compacting.Store(max(l.compacting.Load(), dirty.End()))
	round := compact.NewRound(compact.Config{Dirty: dirty, Aborts: abortedFrom(l, list, list[0].Base()), Upper: job.upper,
		NowMs: l.m.AgeMillis(), RemovesTombstones: job.verdict.RemovesTombstones})
	c := &compaction{log: l, cfg: l.cfg.Load(), round: round, pace: pace}
	limits := *c.cfg // the copy of a group must fit beside it
	room := min(l.dir.volume.FileMax(), l.dir.volume.Status().Room[volume.Upkeep]/2)
	limits.SegmentBytes = int(min(int64(limits.SegmentBytes), room))
	for _, group := range groupSegments(list, dirty.End(), &limits) {
		if err := c.rewrite(group, job.truncations); err != nil {
			return err
		}
		l.m.reclaimIfShort(ctx, l.dir.volume)
	}
	if !job.markCleaned(dirty.End()) {
		return errCleanAborted
	}
	l.retained.tombstones.Store(c.heldTombstones)
	l.reportFinal(largeBatchTask, c.skipped)
	return nil
}

// markCleaned raises the cleaner's offset. It reports false if a truncation may have replaced the compacted records.
func (job cleanJob) markCleaned(end int64) bool {
	l := job.log
	l.marks.Lock()
	defer l.marks.Unlock()
	if l.truncations.Load() != job.truncations {
		return false
	}
	l.cleaned.Store(end)
	return true
}

// groupSegments joins neighbouring segments below an offset that fit into a single one (Kafka:
// Cleaner.groupSegmentsBySize).
func groupSegments(list []*segment.Segment, end int64, cfg *config.LogConfig) [][]*segment.Segment {
	var groups [][]*segment.Segment
	var size, offsets, times int64
	for i, s := range list {
		if s.Base() >= end || i == len(list)-1 {
			break
		}
		o, t := s.IndexSizes()
		n := len(groups)
		if n > 0 && size+s.Size() <= int64(cfg.SegmentBytes) && offsets+o <= int64(cfg.SegmentIndexBytes) &&
			times+t <= int64(cfg.SegmentIndexBytes) && groups[n-1][0].Fits(list[i+1].Base()-1) {
			groups[n-1] = append(groups[n-1], s)
			size, offsets, times = size+s.Size(), offsets+o, times+t
			continue
		}
		groups = append(groups, []*segment.Segment{s})
		size, offsets, times = s.Size(), o, t
	}
	return groups
}

// checkpointCleaned writes cleaner-offset-checkpoint.
func (m *Manager) checkpointCleaned(d *logDir, logs []*Log) error {
	return d.writeCheckpoint(logfile.CleanerOffsets, logs, func(l *Log) (int64, bool) {
		cleaned := l.cleaned.Load()
		return cleaned, cleaned > 0
	})
}
