package commitlog

import (
	"bytes"
	"maps"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
)

// Some doubts are only a precaution, such as those after the crash of a container. They cost a comparison of the
// replicas. A loss also aborts transactions, so this file tells the two apart.

// shortening has the facts about a log dir that integrity.Judge does not need.
type shortening struct {
	noReboot bool // see DirHistory
	noted    bool // logfile.Shortened exists
	// short has the replicas in that file: an earlier start has found that they lack records, whether synced or not.
	short map[logfile.Replica]bool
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
	// Only the start that has found the log short has that fact. Without it, a synced log would count as complete.
	f.Short = f.Short || f.Noted != cluster.NothingMissing && l.dir.shortening.short[l.replica()]
	if f.FormerEnd > l.LogEndOffset() {
		formerEnd = f.FormerEnd
	} else if f.Hole {
		f.Short = false // it is not the end that is missing
	}
	return integrity.Loss(f, election, hasSynced), formerEnd
}

func (l *Log) replica() logfile.Replica {
	return logfile.Replica{ID: l.TopicID(), Partition: l.tp.Partition}
}

// noteShortening writes or removes logfile.Shortened, before the verdicts of this start are stored.
func (d *logDir) noteShortening(logs []*Log) error {
	stored, err := vfs.ReadFile(d.fs, logfile.Shortened)
	if removeIfThere(err) != nil {
		return err
	}
	exists, doubts := err == nil, d.storedDoubts()
	s := &d.shortening
	*s = shortening{noReboot: d.history.NoReboot, short: map[logfile.Replica]bool{}}
	for _, r := range logfile.DecodeReplicas(stored) {
		if doubts[r] {
			s.short[r] = true
		}
	}
	for r := range doubts {
		if d.facts.OlderCopy {
			s.short[r] = true
		}
	}
	for _, l := range logs {
		if l.foundFacts().FormerEnd > 0 {
			s.short[l.replica()] = true
		}
	}
	s.noted = len(s.short) > 0 || integrity.Loss(s.evidence(integrity.Facts{Dir: d.facts}), cluster.FromISR, false) != "" ||
		exists && slices.Contains(slices.Collect(maps.Values(doubts)), true)
	switch data := logfile.EncodeReplicas(slices.Collect(maps.Keys(s.short))); {
	case s.noted && (!exists || !bytes.Equal(data, stored)):
		return vfs.WriteFileAtomic(d.fs, logfile.Shortened, data)
	case !s.noted && exists:
		return d.fs.Remove(logfile.Shortened)
	}
	return nil
}

// storedDoubts reports for each replica in the register or in the trash whether it has a stored doubt.
func (d *logDir) storedDoubts() map[logfile.Replica]bool {
	doubts, held := map[logfile.Replica]bool{}, d.m.Held()
	note := func(r logfile.Replica, m cluster.MissingRecords) {
		doubts[r] = doubts[r] || m != cluster.NothingMissing
	}
	d.m.removal.mu.Lock()
	for _, h := range held {
		if h.of.dir == d && h.of.held != nil {
			note(logfile.Replica{ID: h.TopicID, Partition: h.Partition}, h.of.held.facts.Noted)
		}
	}
	d.m.removal.mu.Unlock()
	d.register.mu.Lock()
	defer d.register.mu.Unlock()
	for tp, entry := range d.register.held {
		note(logfile.Replica{ID: entry.ID, Partition: tp.Partition}, entry.Missing)
	}
	return doubts
}
