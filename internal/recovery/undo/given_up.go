package undo

import (
	"maps"

	"klamm/internal/config"
)

// The decisions about the records that entries give up to a full disk. space.go has their IO.

// givenUpMax limits the partitions with such records in one subject, so that its node fits into the stores.
const givenUpMax = 5000

// givenUpBelow returns the offset below which the entry has given up the records of a partition, or 0.
func (e entry) givenUpBelow(p partition) int64 {
	if len(e.GivenUpBelow) == 0 {
		return 0
	}
	return e.GivenUpBelow[p.topic.String()][p.index]
}

// givenUp yields each partition of which the entry has given up records, and the offset below which it has.
func (e entry) givenUp(yield func(partition, int64) bool) {
	for topic, offsets := range e.GivenUpBelow {
		for index, below := range offsets {
			if !yield(partition{parseID(topic), index}, below) {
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

// entriesKeeping returns the entries that keep something of a claim on a partition.
func (t topicState) entriesKeeping(p partition, cfg *config.LogConfig, c claim) (list []entry) {
	for _, e := range t.entries {
		from, keeps := e.start(p)
		if !keeps { // the leader may not have hidden the records yet
			_, keeps = e.former(cfg)
			from = max(c.start, e.givenUpBelow(p))
		}
		if keeps && from < c.below || c.compaction && e.holdsCompaction(cfg) {
			list = append(list, e)
		}
	}
	return list
}

// giveUpBelow stores claims in an entry. It reports false, and changes nothing, if there would be too many partitions,
// or if a claim is for compaction, which removes records at any offset.
func (d *draft) giveUpBelow(at int, claims map[partition]claim) bool {
	offsets := map[string]map[int32]int64{}
	for topic, old := range d.Entries[at].GivenUpBelow {
		offsets[topic] = maps.Clone(old)
	}
	count := 0
	for _, e := range d.Entries {
		for _, of := range e.GivenUpBelow {
			count += len(of)
		}
	}
	for p, c := range claims {
		topic := p.topic.String()
		if offsets[topic] == nil {
			offsets[topic] = map[int32]int64{}
		}
		if offsets[topic][p.index] == 0 {
			count++
		}
		if c.compaction || count > givenUpMax {
			return false
		}
		offsets[topic][p.index] = max(offsets[topic][p.index], c.below)
	}
	d.Entries[at].GivenUpBelow = offsets
	return true
}
