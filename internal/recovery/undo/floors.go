package undo

import (
	"maps"

	"klamm/internal/protocol/config"
)

// The decisions about the floors of entries, without IO. See space.go.

// floorsPerSubject keeps a node below the limits of the stores.
const floorsPerSubject = 5000

// floor returns the offset below which the entry has given up the records of a partition, or 0.
func (e entry) floor(p partition) int64 {
	if len(e.Floors) == 0 {
		return 0
	}
	return e.Floors[p.topic.String()][p.index]
}

// floors yields all floors of the entry.
func (e entry) floors(yield func(partition, int64) bool) {
	for topic, floors := range e.Floors {
		for index, floor := range floors {
			if !yield(partition{parseID(topic), index}, floor) {
				return
			}
		}
	}
}

// holdsCompaction reports whether the change compacts more.
func (e entry) holdsCompaction(cfg *config.LogConfig) bool {
	former, keeps := e.former(cfg)
	return keeps && cfg.Retention().CompactsMore(former)
}

// keepers returns the entries that keep something of a claim on a partition.
func (t topicState) keepers(p partition, cfg *config.LogConfig, c claim) (list []entry) {
	for _, e := range t.entries {
		from, keeps := e.start(p)
		if !keeps { // the leader may not have hidden the records yet
			_, keeps = e.former(cfg)
			from = max(c.start, e.floor(p))
		}
		if keeps && from < c.floor || c.compaction && e.holdsCompaction(cfg) {
			list = append(list, e)
		}
	}
	return list
}

// raiseFloors stores claims in an entry. It reports false, and changes nothing, if there would be too many floors, or
// if a claim is for compaction, which removes records at any offset.
func (d *draft) raiseFloors(at int, claims map[partition]claim) bool {
	floors := map[string]map[int32]int64{}
	for topic, old := range d.Entries[at].Floors {
		floors[topic] = maps.Clone(old)
	}
	count := 0
	for _, e := range d.Entries {
		for _, of := range e.Floors {
			count += len(of)
		}
	}
	for p, c := range claims {
		topic := p.topic.String()
		if floors[topic] == nil {
			floors[topic] = map[int32]int64{}
		}
		if floors[topic][p.index] == 0 {
			count++
		}
		if c.compaction || count > floorsPerSubject {
			return false
		}
		floors[topic][p.index] = max(floors[topic][p.index], c.floor)
	}
	d.Entries[at].Floors = floors
	return true
}
