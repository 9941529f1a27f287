package records

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recordfile"
)

// The sample of a target's keys: the last offsets of some partitions.
const (
	sampledPartitions = 8
	sampledOffsets    = 20
)

// choosePartitioner keeps the partitions if both topics have as many, which is right for any producer. Otherwise a key
// belongs where the producers of the target put it. Only they know their partitioner, but their records show it.
func (cp *Copy) choosePartitioner(ctx context.Context, c *ops.Client) error {
	targets := cp.target.Partitions()
	for p := targets; p < len(cp.rest.from) && cp.Partitioner == SamePartition; p++ {
		if cp.rest.from[p] < cp.rest.until[p] {
			return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("--partitioner same needs a partition %d in %s, which has %s", p, cp.To,
				klammapi.Plural(targets, "partition")), Next: "Leave it out, so that the keys choose the partitions."}
		}
	}
	if targets > 1 && slices.Contains(cp.target.leaders.topic.AuthorizedOperations, kadm.OpRead) {
		cp.fitting, cp.hasKeys = fittingPartitioner(sampleKeys(ctx, c, cp.To), targets)
	}
	switch {
	case cp.Partitioner != "":
	case targets == cp.source.Partitions():
		cp.Partitioner = SamePartition
	case cp.fitting != "":
		cp.Partitioner = cp.fitting
	default:
		cp.Partitioner = Murmur2
	}
	return nil
}

// sampleKeys returns the keys and partitions of some recent records. It returns fewer if the brokers do not answer.
func sampleKeys(ctx context.Context, c *ops.Client, topic string) (sample []recordfile.Record) {
	all, err := NewExport(ctx, c, topic, optionalTimeout)
	if err != nil {
		return nil
	}
	from, sampled := slices.Clone(all.until), 0
	for p := range from {
		if all.from[p] < all.until[p] && sampled < sampledPartitions {
			from[p], sampled = max(all.from[p], all.until[p]-sampledOffsets), sampled+1
		}
	}
	_ = all.within(from, all.until).Run(ctx, func(r *recordfile.Record) error {
		if len(r.Key) > 0 {
			sample = append(sample, recordfile.Record{Partition: r.Partition, Key: slices.Clone(r.Key)})
		}
		return nil
	})
	return sample
}

// copyTally counts the selected records that deserve a warning.
type copyTally struct {
	keyed, keyless int
	tombstones     int
	expired        int  // older than the retention of the target
	misplaced      int  // the producers of the target put their keys elsewhere
	repeats        bool // the mark of Resume does not apply
	retainedFrom   int64
}

func (cp *Copy) restartCounts() {
	cp.Checked, cp.Selected = 0, 0
	cp.tally = copyTally{repeats: cp.tally.repeats, retainedFrom: cp.target.RetainedFrom(cp.Now())}
}

func (cp *Copy) count(r *recordfile.Record, target int32) {
	t := &cp.tally
	if r.Key == nil {
		t.keyless++
	} else {
		t.keyed++
	}
	if r.Value == nil {
		t.tombstones++
	}
	if cp.KeepTimestamps && r.Timestamp >= 0 && r.Timestamp < t.retainedFrom {
		t.expired++
	}
	if len(r.Key) > 0 && cp.fitting != "" && cp.fitting != cp.Partitioner && cp.fitting.place(r, cp.target.Partitions()) != target {
		t.misplaced++
	}
}

// Plan returns the sentences about partitions, timestamps and tombstones, after Count.
func (cp *Copy) Plan() (out []string) {
	targets := cp.target.Partitions()
	byKeys := fmt.Sprintf("Keys choose among the %d partitions of %s by %s, as in %s.", targets, cp.To, cp.Partitioner,
		cp.Partitioner.clients())
	switch {
	case targets == 1:
	case cp.Partitioner == SamePartition:
		out = append(out, "Records keep the number of their partition.")
	case cp.tally.keyed == 0:
		out = append(out, "The records have no keys, so those of one partition stay together.")
	case cp.fitting == cp.Partitioner:
		out = append(out, byKeys, "That fits the keys that it has.")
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
	if strings.Contains(settings["cleanup.policy"], "compact") {
		if t.keyed > 0 {
			add("%s is compacted. The copies replace the values that their keys have there, even newer ones, and tombstones delete them.", cp.To)
		}
		if t.keyless > 0 {
			add("%s is compacted, so it refuses %s without a key. The copy stops at the first.", cp.To, klammapi.Plural(t.keyless, "record"))
		}
	}
	if t.misplaced > 0 {
		add("the keys of %s fit %s, which puts %s into another partition. To follow it, add --partitioner %[2]s.", cp.To, cp.fitting, klammapi.Plural(t.misplaced, "record"))
	}
	if cp.hasKeys && cp.fitting == "" && cp.Partitioner != SamePartition && t.keyed > 0 {
		add("the keys of %s fit no partitioner that klamm knows, so a copy may get another partition than the other records of its key.", cp.To)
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
