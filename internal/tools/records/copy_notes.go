package records

import (
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/recordfile"
)

// copyTally counts the selected records that deserve a warning.
type copyTally struct {
	keyed        int
	tombstones   int
	expired      int  // older than the retention of the target
	repeats      bool // the mark of Resume does not apply
	retainedFrom int64
}

func (cp *Copy) restartCounts() {
	cp.Checked, cp.Selected = 0, 0
	cp.tally = copyTally{repeats: cp.tally.repeats, retainedFrom: cp.target.RetainedFrom(cp.Now())}
}

func (cp *Copy) count(r *recordfile.Record) {
	t := &cp.tally
	if r.Key != nil {
		t.keyed++
	}
	if r.Value == nil {
		t.tombstones++
	}
	if cp.KeepTimestamps && r.Timestamp >= 0 && r.Timestamp < t.retainedFrom {
		t.expired++
	}
}

// Plan returns the sentences about partitions, timestamps and tombstones, after Count.
func (cp *Copy) Plan() (out []string) {
	targets := cp.target.Partitions()
	byKeys := fmt.Sprintf("Keys are hashed to the %s of %s with %s, as in %s.",
		klammapi.Plural(int(targets), "partition"),
		cp.To, cp.Partitioner, cp.Partitioner.clients())
	switch {
	case targets == 1:
	case cp.Partitioner == SamePartition:
		out = append(out, "Records keep their partition number.")
	case cp.tally.keyed == 0:
		out = append(out, "The records have no keys, so those of one partition stay together.")
	case slices.Contains(cp.check.fitting, cp.Partitioner):
		out = append(out, byKeys, "That matches the keys that are already there.")
	default:
		out = append(out, byKeys, "If its producers have another partitioner, name that with --partitioner.")
	}
	if cp.KeepTimestamps {
		out = append(out, "The copies keep their timestamps.")
	} else {
		out = append(out, "The copies get new timestamps.")
	}
	if n := cp.tally.tombstones; n > 0 { // dead letters of a share group have no values unless it is set to copy them
		out = append(out, "The selection has "+klammapi.Plural(n, "record")+" without a value.")
	}
	return out
}

// Warnings returns the sentences about what may be lost or misplaced, after Count or Run.
func (cp *Copy) Warnings() (out []string) {
	add := func(format string, args ...any) { out = append(out, "Warning: "+fmt.Sprintf(format, args...)) }
	t, settings := cp.tally, cp.target.leaders.settings
	if cp.deleted > 0 {
		add("%s no longer has %s that the first copy had not reached. Their records are missing.", cp.Read.Topic, klammapi.Plural(int(cp.deleted), "offset"))
	}
	if t.repeats {
		add("the partitions of %s or the partitioner have changed since the first copy, so some of its last records are copied again.", cp.To)
	}
	if cp.check.isCompacted && t.keyed > 0 {
		add("%s is compacted. The copies replace the values that their keys have there, even newer ones, and tombstones delete them.", cp.To)
	}
	if t.expired > 0 {
		add("the retention of %s may soon delete %s with an older timestamp. Leave out --keep-timestamps, or keep them: %s",
			cp.To, klammapi.Plural(t.expired, "record"), shell.Command("klamm topic alter", cp.To, "retention.ms=-1"))
	}
	if cp.KeepTimestamps && (cp.target.Restamped || settings["message.timestamp.type"] == "LogAppendTime") {
		add("%s has message.timestamp.type=LogAppendTime, so it replaces the timestamps.", cp.To)
	}
	return out
}

// Held returns the number of partitions in which an open transaction ends the copy early.
func (cp *Copy) Held() (partitions int) {
	for p, until := range cp.rest.until {
		if max(cp.rest.from[p], cp.readableEnd(int32(p))) < until {
			partitions++
		}
	}
	return partitions
}
