package commitlog

import (
	"errors"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// This file collects the evidence at a start for records that may be missing.

// Witness holds the names of the log dirs' last starts (DirHistory.Start), stored outside of the log dirs. It is nil
// at the first start.
type Witness []string

// replacedPrefix marks the names of dirs that were missing while all log dirs were online. If such a dir returns, it is
// older: the broker has run without it.
const replacedPrefix = "replaced:"

// JudgeStart compares the log dirs with the witness and durably marks replicas that may lack records:
//
//   - all replicas in a dir whose machine stopped before everything was on disk
//   - all replicas in a dir that was replaced by an older copy
//   - replicas that end earlier than at the last stop or kill; all replicas of the dir if their former ends are lost
//   - if a dir is missing, replicas without a trace in any dir; they are marked when the controller names them
//
// It returns the names to store outside of the log dirs. They include those of missing dirs until SettledStart, because
// a start that ends before a controller has named the replicas must leave the evidence to the next one.
//
// The broker calls it once, before it registers. A dir is unknown to the witness if the last start ended before its
// name was stored. It then counts as an older copy. That causes some replication, but loses no record.
func (m *Manager) JudgeStart(known Witness) (Witness, error) {
	var now Witness
	var errs []error
	gone := slices.Clone(known)
	for _, d := range m.dirs {
		// A dir that fails keeps its former name in the witness, so that a later start misses it or judges it again.
		if !d.online() {
			continue
		}
		if err := d.judge(known); err != nil {
			errs = append(errs, err)
			if !d.online() {
				continue
			}
		} else if m.o.Shared != nil {
			d.startEnds()
		}
		gone = slices.DeleteFunc(gone, func(name string) bool { return strings.TrimPrefix(name, replacedPrefix) == d.history.Before })
		now = append(now, d.history.Start)
	}
	for _, start := range gone {
		if !m.HasOfflineDir() { // otherwise it may be that dir's name
			start = replacedPrefix + strings.TrimPrefix(start, replacedPrefix)
		}
		now = append(now, start)
	}
	m.allDirsHere.Store(len(gone) == 0)
	m.dirsMissing.Store(len(gone) > 0)
	if len(gone) > 0 && !m.HasOfflineDir() {
		m.log.Warn("log dirs of this broker's last start are missing or empty, their replicas have to copy the records from a leader", "dirs_gone", len(gone))
	}
	return now, errors.Join(errs...)
}

// judge durably marks the dir's replicas that may lack records.
func (d *logDir) judge(known Witness) error {
	h, logs := d.history, d.m.logsIn(d)
	// A dir without a name whose logs exist was filled by hand, perhaps from an old backup.
	older := known != nil && !slices.Contains(known, h.Before) && (h.Before != "" || len(logs) > 0)
	unproven := !h.New && !h.PowerCut && !older && !d.checkEnds(logs)
	logs = slices.DeleteFunc(logs, func(l *Log) bool { return l.future.Load() }) // the register does not list copies
	if !h.PowerCut && !older && !unproven {
		return d.enter(slices.DeleteFunc(logs, (*Log).Complete)) // the next checkpoints replace the evidence
	}
	d.m.log.Warn("the last records of a log dir may be missing: its replicas lead again after catching up, or if no other replica has more",
		"dir", d.path, "power_cut", h.PowerCut, "older_copy", older, "ends_unknown", unproven)
	return d.markAllIncomplete(logs)
}

// SettledStart returns the names to store after a controller has named all replicas of this broker, because the lost
// ones are marked by then. It returns nil if no controller has done so yet, or if a log dir is offline.
func (m *Manager) SettledStart() Witness {
	if !m.told.Load() || m.HasOfflineDir() {
		return nil
	}
	var now Witness
	for _, d := range m.dirs {
		now = append(now, d.history.Start)
	}
	return now
}

// markAllIncomplete marks all replicas in the dir.
func (d *logDir) markAllIncomplete(logs []*Log) error {
	for _, l := range logs {
		l.incomplete.Store(true)
	}
	d.doubted = true
	r := &d.register
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range logs {
		r.held[l.tp] = l.entry()
	}
	if d.history.PowerCut { // it may remove a new directory, like any other recent write
		for _, tp := range d.vanished {
			if h, ok := r.held[tp]; ok {
				r.held[tp] = logfile.Registered{ID: h.ID}
			}
		}
	}
	for tp, h := range r.held {
		h.Missing = max(h.Missing, cluster.EndMissing)
		r.held[tp] = h
	}
	if err := r.rewrite(d); err != nil {
		return d.ioError(err)
	}
	return r.noteBoot(d)
}

// judgeWithoutFiles determines which records a replica may have lost that is not new and has no directory. It may never
// have had any. The arguments are the results of Manager.home.
func (l *Log) judgeWithoutFiles(home *logDir, held logfile.Registered, whole bool) {
	dirs := []*logDir{home}
	lost, incomplete := held.Missing == cluster.AllMissing, held.Missing != cluster.NothingMissing
	if home == nil {
		dirs = l.m.dirs
		lost = whole && !l.m.allDirsHere.Load()
		incomplete = lost || l.m.dirsMissing.Load()
	}
	l.lost.Store(lost)
	l.incomplete.Store(incomplete)
	// Only the checkpoints of a clean shutdown list every directory. Without one, the dir may also be a copy that was
	// made before the first record.
	l.unproven.Store(slices.ContainsFunc(dirs, func(d *logDir) bool { return !d.history.Clean && !d.history.New }))
}

// Missing returns which records the log may have lost before this start of the broker.
func (l *Log) Missing() cluster.MissingRecords {
	switch lost := l.lostEntries(); {
	case len(lost) > 0 && lost[0].Base < l.active().base: // otherwise only the end is missing
		return cluster.SegmentsMissing
	case l.lost.Load() && l.incomplete.Load() && l.LogEndOffset() == l.LogStartOffset():
		return cluster.AllMissing
	case l.incomplete.Load():
		return cluster.EndMissing
	case l.unproven.Load():
		return cluster.EndUnproven
	}
	return cluster.NothingMissing
}

// SetLost records that the replica has lost all records that this broker acknowledged for it.
func (l *Log) SetLost() {
	l.lost.Store(true)
	l.incomplete.Store(true)
}

// SetProven records that the log has caught up with a leader since this start, or leads.
func (l *Log) SetProven() { l.unproven.Store(false) }

// LastRecord returns the leader epoch of the last record and the log end offset. The epoch is NoLeaderEpoch if there is
// no record.
func (l *Log) LastRecord() (cluster.LeaderEpoch, int64) {
	end := l.LogEndOffset()
	if end == l.LogStartOffset() {
		return cluster.NoLeaderEpoch, end
	}
	epoch, _ := l.epochs.forOffset(end - 1)
	return epoch, end
}

// checkEnd compares the end of a loaded log with the checkpoints.
func (ld *loader) checkEnd(end int64) {
	l := ld.l
	if !ld.stopped {
		l.unproven.Store(true)
	}
	if known := max(ld.at.highWatermark, ld.at.recoveryPoint); known > end {
		l.m.log.Warn("a log ends before its last checkpoint, records are missing", "partition", l.tp.String(), "offset", end, "checkpoint", known)
		l.incomplete.Store(true)
	}
}
