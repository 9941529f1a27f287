package round

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// unsoundMax limits the names in the node, which each round writes.
const unsoundMax = 1000

// checkMemory is what the checks of one controller know about the content of objects. The node has as much of it as the
// next controller needs to vouch for no more than this one.
type checkMemory struct {
	id       int64 // also in the node, until the check of another controller outdates this memory
	verdicts map[archive.Key]verdict
	reads    int // counts the verdicts
	// full is set from the first damage in the content of an object until all others are read.
	full *coord.FullCheck
}

// verdict is the result of reading a whole object.
type verdict struct {
	of     objstore.Object // as the list had it
	read   int             // orders the verdicts by age
	damage error           // nil for a sound object
}

// holdsFor reports whether a list shows no change since the read.
func (v verdict) holdsFor(o objstore.Object) bool {
	return v.of.Size == o.Size && v.of.Written.Equal(o.Written)
}

// inheritChecks continues from the result of another controller. If that has known more damage than it could name, or
// was of a release without full checks, the extent is unknown.
func inheritChecks(id int64, last coord.BucketCheck, listed archive.Listing) *checkMemory {
	m := &checkMemory{id: id, verdicts: map[archive.Key]verdict{}}
	for _, name := range last.Damage.Unsound {
		key := archive.Key(name)
		m.note(key, listed[key], fmt.Errorf("%s: %w", key, archive.ErrDamaged))
	}
	m.full = last.Damage.Full
	if last.Damage.Unnamed > 0 || last.Checker == 0 && last.Damage.Objects > 0 {
		m.beginFullCheck()
	}
	return m
}

// note records a verdict. New damage begins a full check, unless one is running.
func (m *checkMemory) note(key archive.Key, listed objstore.Object, damage error) {
	if damage != nil && !m.isUnsound(key) && m.full == nil {
		m.beginFullCheck()
	}
	m.reads++
	m.verdicts[key] = verdict{listed, m.reads, damage}
}

// beginFullCheck forgets the sound objects, since they may have been read before the damage.
func (m *checkMemory) beginFullCheck() {
	m.full = &coord.FullCheck{Through: math.MaxInt64}
	for key, v := range m.verdicts {
		if v.damage == nil {
			delete(m.verdicts, key)
		}
	}
}

func (m *checkMemory) isUnsound(key archive.Key) bool { return m.verdicts[key].damage != nil }

// unsound returns the damaged objects, the one that was read last at the end.
func (m *checkMemory) unsound() []archive.Key {
	keys := keysOf(m.verdicts, m.isUnsound)
	slices.SortFunc(keys, func(a, b archive.Key) int { return cmp.Compare(m.verdicts[a].read, m.verdicts[b].read) })
	return keys
}

// saveTo stores what inheritChecks needs.
func (m *checkMemory) saveTo(result *coord.BucketCheck) {
	keys, d := m.unsound(), &result.Damage
	result.Checker, d.Full, d.Unnamed = m.id, m.full, max(len(keys)-unsoundMax, 0)
	for _, key := range keys[d.Unnamed:] {
		d.Unsound = append(d.Unsound, string(key))
	}
}
