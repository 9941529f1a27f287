package commitlog

import (
	"errors"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
)

// Some doubts are only a precaution, such as those after the crash of a container. They cost a comparison of the replicas.
// A loss also aborts transactions, so this file tells the two apart.

// shortening has the facts about a log dir that integrity.Judge does not need.
type shortening struct {
	noReboot bool // see DirHistory
	noted    bool // logfile.Shortened exists
}

// evidence replaces the facts that are a precaution by a lost table of ends, which is a doubt and no loss.
func (s shortening) evidence(f integrity.Facts) integrity.Facts {
	if f.Dir.Stop == integrity.PowerCut && s.noReboot {
		f.Dir.Stop, f.Dir.Ends = integrity.Killed, integrity.EndsLost
	}
	if f.Noted == cluster.EndMissing && !s.noted {
		f.Noted, f.Dir.Ends = cluster.NothingMissing, integrity.EndsLost
	}
	return f
}

// Loss returns why the partition may lose its last records if this log begins to lead, or "". See cluster.LostEnd.
// hasSynced is set if each batch was synced before it was confirmed, until the broker's last stop.
func (l *Log) Loss(election cluster.Election, hasSynced bool) (cause cluster.LossCause, formerEnd int64) {
	f := l.dir.shortening.evidence(l.facts())
	if f.FormerEnd > l.LogEndOffset() {
		formerEnd = f.FormerEnd
	} else if f.Hole {
		f.Short = false // it is not the end that is missing
	}
	return integrity.Loss(f, election, hasSynced), formerEnd
}

// noteShortening creates or removes logfile.Shortened, before the verdicts of this start are stored.
func (d *logDir) noteShortening(logs []*Log) error {
	s := &d.shortening
	*s = shortening{noReboot: d.history.NoReboot}
	s.noted = integrity.Loss(s.evidence(integrity.Facts{Dir: d.facts}), cluster.FromISR, false) != "" ||
		slices.ContainsFunc(logs, func(l *Log) bool { return l.foundFacts().FormerEnd > 0 })
	_, err := d.fs.Stat(logfile.Shortened)
	switch {
	case isNotExist(err) && s.noted:
		return errors.Join(vfs.WriteFile(d.fs, logfile.Shortened, nil), d.fs.SyncDir("."))
	case err != nil:
		return removeIfThere(err)
	case s.noted || d.hasStoredDoubts():
		s.noted = true
		return nil
	}
	return d.fs.Remove(logfile.Shortened)
}

func (d *logDir) hasStoredDoubts() bool {
	held := d.m.Held()
	d.m.removal.mu.Lock()
	inTrash := slices.ContainsFunc(held, func(h HeldLog) bool {
		return h.of.dir == d && h.of.held != nil && h.of.held.facts.Noted != cluster.NothingMissing
	})
	d.m.removal.mu.Unlock()
	d.register.mu.Lock()
	defer d.register.mu.Unlock()
	for _, entry := range d.register.held {
		if entry.Missing != cluster.NothingMissing {
			return true
		}
	}
	return inTrash
}
