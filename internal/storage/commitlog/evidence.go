package commitlog

import (
	"errors"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
)

// This file collects the facts at a start from which integrity.Judge concludes which records may be missing.

// Witness holds the names of the log dirs' last starts (DirHistory.Start), stored outside of the log dirs. It is nil
// at the first start.
type Witness []string

// replacedPrefix marks the names of dirs that were missing while all log dirs were online. If such a dir returns, it is
// older: the broker has run without it.
const replacedPrefix = "replaced:"

// JudgeStart compares the log dirs with the witness and with the former ends of their logs. It durably marks the
// replicas that may lack records. Those without a trace in any dir are judged when the controller names them.
//
// It returns the names to store outside of the log dirs. They include those of missing dirs until SettledStart, because
// a start that ends before a controller has named the replicas must leave the evidence to the next one.
//
// The broker calls it once, before it registers. However many starts end before that, or before their names are stored,
// the verdicts are the same.
func (m *Manager) JudgeStart(known Witness) (Witness, error) {
	var now Witness
	var errs []error
	var start integrity.Facts
	gone := slices.Clone(known)
	for _, d := range m.dirs {
		// A dir that fails keeps its former name in the witness, so that a later start misses it or judges it again.
		if !d.online() {
			continue
		}
		err := d.judge(known)
		if errs = append(errs, err); !d.online() {
			continue
		}
		if d.former = nil; err == nil {
			d.startEnds()
		} else { // the dir is used without durable verdicts
			d.ends.mu.Lock()
			d.giveUpEndsLocked(err)
			d.ends.mu.Unlock()
		}
		gone = slices.DeleteFunc(gone, func(name string) bool { return strings.TrimPrefix(name, replacedPrefix) == d.history.Witnessed })
		now, start.Dir = append(now, d.history.Start), integrity.Worst(start.Dir, d.facts)
	}
	for _, name := range gone {
		if !m.HasOfflineDir() { // otherwise it may be that dir's name
			name = replacedPrefix + strings.TrimPrefix(name, replacedPrefix)
		}
		now, start.Dirs = append(now, name), integrity.DirsMissing
	}
	m.untraced.mu.Lock()
	m.untraced.start = start
	m.untraced.mu.Unlock()
	if len(gone) > 0 && !m.HasOfflineDir() {
		m.log.Warn("log dirs of this broker's last start are missing or empty, their replicas have to copy the records from a leader", "dirs_gone", len(gone))
	}
	return now, errors.Join(errs...)
}

// judge adds the facts about the dir to those about its replicas, and makes the verdicts durable.
func (d *logDir) judge(known Witness) error {
	h, logs := d.history, d.m.logsIn(d)
	d.facts = integrity.Dir{
		Stop: h.stop(),
		Ends: d.checkEnds(logs),
		// A dir without a name whose logs exist was filled by hand, perhaps from an old backup.
		OlderCopy: known != nil && !slices.Contains(known, h.Witnessed) && (h.Before != "" || len(logs) > 0),
	}
	if v := integrity.Judge(integrity.Facts{Dir: d.facts}); v.Missing >= cluster.EndMissing {
		d.m.log.Warn("the last records of a log dir may be missing: its replicas lead again after catching up, or if no other replica has more",
			"dir", d.path, "reason", v.Reason)
	}
	for _, l := range logs {
		l.learn(func(f *integrity.Facts) { f.Dir = d.facts })
	}
	if err := d.noteShortening(logs); err != nil {
		return d.ioError(err)
	}
	if err := d.judgeHeld(); err != nil {
		return d.ioError(err)
	}
	logs = slices.DeleteFunc(logs, func(l *Log) bool { return l.future.Load() }) // the register lists no copies
	if err := d.noteVerdicts(logs); err != nil {
		return err
	}
	return d.checkpointShortenedLogs()
}

// isInDoubt reports whether each replica that the dir had at the start may lack records.
func (d *logDir) isInDoubt() bool {
	return integrity.Lasting(integrity.Facts{Dir: d.facts}) != cluster.NothingMissing
}

// checkpointShortenedLogs stores the offsets that loading has lowered, for the reasons of Log.lowerCheckpoints and
// Log.TruncateTo. The verdicts must be durable before, because the former offsets are evidence of the loss.
func (d *logDir) checkpointShortenedLogs() error {
	if !d.checkpointsAhead.Load() {
		return nil
	}
	logs := d.m.logsIn(d)
	return errors.Join(d.m.checkpointCleaned(d, logs), d.m.checkpointRecoveryPoints(d, logs),
		d.m.checkpointHighWatermarks(d, logs))
}

func (h DirHistory) stop() integrity.Stop {
	switch {
	case h.Clean:
		return integrity.Clean
	case h.New:
		return integrity.Unknown
	case h.PowerCut:
		return integrity.PowerCut
	}
	return integrity.Killed
}

// SettledStart returns the names to store after a controller has named all replicas of this broker, because the lost
// ones are marked by then. It returns nil if no controller has done so yet, or if a log dir is offline.
func (m *Manager) SettledStart() Witness {
	if !m.named.Load() || m.HasOfflineDir() {
		return nil
	}
	var now Witness
	for _, d := range m.dirs {
		now = append(now, d.history.Start)
	}
	return now
}

// noteVerdicts durably writes the doubts about the dir's replicas to its register, because this run replaces their
// evidence: the checkpoints, the table of ends and the boot.
func (d *logDir) noteVerdicts(logs []*Log) error {
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	changed := false
	for tp, entry := range r.held {
		f, absent := d.absent[tp]
		if !absent {
			f = integrity.Facts{Files: integrity.NeverWritten, Noted: entry.Missing}
		}
		f.Dir = d.facts
		if missing := integrity.Lasting(f); missing != entry.Missing {
			r.held[tp], changed = logfile.Registered{ID: entry.ID, Missing: missing}, true
		}
	}
	d.absent = nil
	for _, l := range logs {
		if entry := l.entry(); entry.Missing != cluster.NothingMissing && entry != r.held[l.tp] {
			r.held[l.tp], changed = entry, true
		}
	}
	if changed {
		if err := r.rewrite(d); err != nil {
			return d.ioError(err)
		}
	}
	if err := r.noteBoot(d); err != nil {
		return d.ioError(err)
	}
	return nil
}

// judgeHeld adds the facts about the dir to its held directories. A doubt goes into their names, so that it lasts and
// concerns no directory that is deleted later.
func (d *logDir) judgeHeld() error {
	inDoubt := d.isInDoubt()
	var marked []*removal
	held := d.m.Held()
	d.m.removal.mu.Lock()
	for _, h := range held {
		x := h.of
		if x.dir != d || x.held == nil {
			continue
		}
		if inDoubt && x.held.facts.Noted == cluster.NothingMissing {
			marked = append(marked, x)
		}
		x.held.facts.Dir = d.facts
	}
	d.m.removal.mu.Unlock()
	if len(marked) == 0 {
		return nil
	}
	for _, x := range marked {
		name := logfile.WithDoubt(x.name, cluster.EndMissing)
		if err := d.fs.Rename(x.name, name); err != nil {
			return err
		}
		d.m.removal.mu.Lock()
		x.name = name
		d.m.removal.mu.Unlock()
	}
	return d.fs.SyncDir(".")
}

// miss finds the replicas without a directory that had files according to a checkpoint, or may have had some because
// there are no checkpoints. It marks them at once, because loading removes them from the checkpoints.
func (d *logDir) miss(found map[cluster.TopicPartition]bool, points, marks map[cluster.TopicPartition]int64, hasCheckpoints bool) error {
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	files := integrity.Unrecorded
	if hasCheckpoints {
		files = integrity.Vanished
	} else if d.history.New && len(found) == 0 { // rm -r DIR/* leaves the register
		files = integrity.Removed
	}
	d.absent = map[cluster.TopicPartition]integrity.Facts{}
	var changed []cluster.TopicPartition
	for tp, had := range r.held {
		_, flushed := points[tp]
		_, committed := marks[tp]
		// A log only gets a directory with its first record. So the register alone does not show that one is missing.
		if found[tp] || hasCheckpoints && !flushed && !committed {
			continue
		}
		d.absent[tp] = integrity.Facts{Files: files, Noted: had.Missing}
		if missing := integrity.Lasting(d.absent[tp]); missing != had.Missing {
			r.held[tp], changed = logfile.Registered{ID: had.ID, Missing: missing}, append(changed, tp)
		}
	}
	if len(changed) == 0 {
		return nil
	}
	d.m.log.Warn("partitions that may have had records have no directory, the replicas have to copy the records from a leader",
		"dir", d.path, "partitions", len(changed), "first", slices.MinFunc(changed, cluster.TopicPartition.Compare).String())
	return r.rewrite(d)
}

// checkEnd compares the end of a loaded log with the checkpoints and the journal. The log has reached these offsets
// before they were written, and a truncation lowers or retires them. So an earlier end means that records are missing.
func (ld *loader) checkEnd(end int64) {
	l := ld.l
	if known := max(ld.at.highWatermark, ld.at.recoveryPoint, ld.at.journaled); known > end {
		l.m.log.Warn("a log ends before its last checkpoint, records are missing", "partition", l.tp.String(), "offset", end, "checkpoint", known)
		l.learn(endedAt(known))
	}
}
