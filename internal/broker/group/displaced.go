package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// displacement is a membership whose records precede those of another type in the log, without tombstones. Releases
// that skipped its type have left it there.
type displacement struct {
	old   Membership
	since map[string]laterRecord // the last value of each key of the group
	count int
}

type laterRecord struct {
	Record
	order int
}

// noteDisplacing keeps a record of a membership during a load, if its group has a displacement.
func (c *Core) noteDisplacing(r LoadRecord) {
	key := kbin.Reader{Src: r.Key[2:]} // each type begins with the group
	g := c.groups[key.String()]
	if g == nil || g.displaced == nil {
		return
	}
	d := g.displaced
	if r.Value == nil {
		delete(d.since, string(r.Key))
		return
	}
	d.count++
	d.since[string(r.Key)] = laterRecord{Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value),
		Note: bytes.Clone(r.Note), Resets: bytes.Clone(r.Resets)}, d.count}
}

// removeDisplaced writes the tombstones of a displaced membership, which would otherwise return when the group is
// deleted. Kafka 4.4 cannot load a partition in which they meet a group of another type. So that group is removed
// before them, and written again after them.
func (g *Group) removeDisplaced() {
	d := g.displaced
	g.displaced = nil
	if d == nil || d.old.Status().Type == g.Status().Type {
		return
	}
	var present []Record
	if g.members != nil {
		present = g.members.Tombstones()
	}
	g.Write(slices.Concat(present, d.old.Tombstones())...)
	isRemoved := map[string]bool{}
	for _, r := range present {
		isRemoved[string(r.Key)] = true
	}
	for _, r := range slices.SortedFunc(maps.Values(d.since), func(a, b laterRecord) int { return cmp.Compare(a.order, b.order) }) {
		if isRemoved[string(r.Key)] {
			g.Write(r.Record)
		}
	}
}
