package commitlog

import (
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
)

// A start gives its log dir a new name and removes the mark of a clean shutdown before it loads the logs. That can take
// minutes, and only then can it compare them with their former ends. If it is killed meanwhile, the next start must
// find the same evidence. Otherwise complete replicas would be in doubt, and their partitions would wait for absent
// ones. So the first step of a start is to inherit the table: to store it as valid for both names.

// formerEnds is the table of ends that a start has found.
type formerEnds struct {
	state   integrity.Ends
	entries map[int64][]int64 // by their keys; nil unless the table is that of the previous start
	// register and flags are the numbers of the first entry.
	register, flags int64
	// followsStart is set if the previous start may have ended while it loaded the logs.
	followsStart bool
}

// endsOfStart decodes a table, which is lost unless it is valid for the start with that name.
func endsOfStart(table []int64, start string) formerEnds {
	if len(table) < endWords || len(table)%endWords != 0 {
		return formerEnds{state: integrity.EndsLost, followsStart: table != nil}
	}
	key := endKeyOf(start)
	f := formerEnds{state: integrity.EndsKnown, flags: table[endFlags], followsStart: table[endKey] != key || table[endHeir] != 0}
	switch key {
	case table[endKey]:
		f.register = table[endRegister]
	case table[endHeir]: // it has replaced the register, after it has compared the size
	default:
		f.state = integrity.EndsLost
		return f
	}
	f.entries = map[int64][]int64{}
	for entry := range slices.Chunk(table[endWords:], endWords) {
		if entry[endKey] != 0 {
			f.entries[entry[endKey]] = entry
		}
	}
	return f
}

// findEnds returns the ends of the previous start. marked is the table in the mark of a clean shutdown, which Kafka
// does not write.
func (d *logDir) findEnds(marked []int64, registerSize int64) formerEnds {
	h, f := d.history, formerEnds{state: integrity.EndsNotKept}
	if h.Clean && marked == nil {
		return formerEnds{state: integrity.EndsNotKept, entries: map[int64][]int64{}} // no log can be too short
	}
	if h.Clean {
		f = endsOfStart(marked, h.Before)
	}
	// An interrupted start may have left the mark, whose table has an earlier name then.
	if f.entries == nil && d.m.o.Shared != nil {
		table, _ := d.m.o.Shared.Read(d.endsName()) // a table that cannot be read is lost
		f = endsOfStart(table, h.Before)
	}
	if registerSize < f.register {
		f.flags |= mayLackReplicas
	}
	return f
}

// table encodes the ends for the start with that name.
func (f formerEnds) table(start string) []int64 {
	table := make([]int64, endWords, endWords*(1+len(f.entries)))
	if table[endFlags] = f.flags; f.entries != nil {
		table[endKey] = endKeyOf(start)
	}
	for _, key := range slices.Sorted(maps.Keys(f.entries)) {
		table = append(table, f.entries[key]...)
	}
	return table
}

// inheritEnds replaces the dir's table in one step, by one with the former ends. It is valid for the previous start and
// for this one, because the register gets the new name afterwards.
func (d *logDir) inheritEnds() {
	shared, t, name := d.m.o.Shared, &d.ends, d.endsName()+".new"
	if shared == nil {
		return
	}
	table := d.former.table(d.history.Before)
	if d.former.entries != nil {
		table[endRegister], table[endHeir] = d.former.register, endKeyOf(d.history.Start)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.inherited = map[int64]*endEntry{}
	err := shared.Remove(name)
	for words := range slices.Chunk(table, endWords) {
		var entry *endEntry
		if err == nil {
			entry, err = t.takeLocked(shared, name)
		}
		if err != nil {
			break
		}
		for i, word := range words {
			entry[i].Store(word)
		}
		if t.heading == nil {
			t.heading = entry
		} else {
			t.inherited[words[endKey]] = entry
		}
	}
	if err == nil {
		err = shared.Rename(name, d.endsName())
	}
	if err != nil {
		d.giveUpEndsLocked(err)
		_, _ = shared.Remove(name), shared.Remove(d.endsName()) // neither is valid for this start
	}
}

// checkEnds notes which logs end before their former ends. The table counts as lost if the dir does not know all
// replicas that it had then.
func (d *logDir) checkEnds(logs []*Log) integrity.Ends {
	if d.former.state != integrity.EndsKnown {
		return d.former.state
	}
	entries := maps.Clone(d.former.entries)
	for _, l := range slices.Concat(logs, d.unplaced) {
		key := endKeyOf(l.tp)
		entry := entries[key]
		if entry != nil {
			l.setLeaderAcks(leaderAcksIn(entry[endEpoch], entry[endOffset]))
		}
		if entry != nil && !l.reaches(entry[endOffset], cluster.LeaderEpoch(entry[endEpoch])) {
			d.m.log.Warn("a log lacks records that it had when the broker stopped; it leads again after catching up, or if no other replica has more",
				"partition", l.tp.String(), "dir", d.path, "offset", l.LogEndOffset(), "before", entry[endOffset])
			l.learn(endedAt(entry[endOffset]))
		}
		delete(entries, key)
	}
	for _, l := range d.m.liveLogs() { // those that have just moved to another dir
		if len(entries) == 0 {
			break
		}
		if entry := entries[endKeyOf(l.tp)]; entry != nil && l.reaches(entry[endOffset], cluster.LeaderEpoch(entry[endEpoch])) {
			delete(entries, entry[endKey])
		}
	}
	d.register.mu.Lock()
	defer d.register.mu.Unlock()
	for tp, held := range d.register.held {
		if held.Missing != cluster.NothingMissing {
			delete(entries, endKeyOf(tp)) // its missing directory is known already
		}
	}
	if len(entries) > 0 || d.former.flags&mayLackReplicas != 0 {
		return integrity.EndsLost
	}
	return integrity.EndsKnown
}
