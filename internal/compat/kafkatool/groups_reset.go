package kafkatool

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/base/javatime"
)

// groupOffset is a new offset.
type groupOffset struct {
	group, topic string
	partition    int32
	offset       int64
}

// reset is one run of --reset-offsets.
type reset struct {
	*call
	scenario string        // one of resetScenarios
	at       time.Time     // of --to-datetime and --by-duration
	file     []groupOffset // of --from-file
}

func resetOffsets(c *call) error {
	if !c.has("execute") && !c.has("dry-run") {
		c.errorf("WARN: No action will be performed as the --execute option is missing.In a future major release, the default behavior of this command will be to prompt the user before executing the reset rather than doing a dry run. You should add the --dry-run option explicitly if you are scripting this command and want to keep the current default behavior without prompting.\n")
	}
	r := &reset{call: c, scenario: c.oneOf(resetScenarios...)}
	names, err := c.groupNames()
	if err == nil {
		err = r.readTarget(names)
	}
	if err != nil {
		return err
	}
	groups, err := c.describedGroups(names)
	if err != nil {
		return err
	}
	var rows []groupOffset
	for _, name := range names {
		switch g := groups[name]; {
		case g.Err != nil:
			return g.Err
		case g.State != "Empty" && g.State != "Dead":
			r.notef("\nError: Assignments can only be reset if the group '%s' is inactive, but the current state is %s.\n", name, g.State)
			continue
		}
		planned, err := r.plan(name)
		if err != nil {
			return err
		}
		rows = append(rows, planned...)
	}
	// All groups are planned first. Otherwise a repetition after a refusal would shift the first ones twice.
	if c.has("execute") {
		if err := c.commit(rows); err != nil {
			return err
		}
	}
	if c.has("export") {
		c.printf("%s\n", formatOffsetFile(rows, len(c.all("group")) != 1))
		return nil
	}
	if len(names) > 0 {
		c.printf("\n%-30s %-30s %-10s %-15s", "GROUP", "TOPIC", "PARTITION", "NEW-OFFSET")
		for _, r := range rows {
			c.printf("%s%-30s %-30s %-10d %-15d", c.rowStart(), r.group, r.topic, r.partition, r.offset)
		}
		c.printf("\n")
	}
	return nil
}

// notef prints a remark. Kafka's tool also writes it into an export, which it then cannot read back.
func (r *reset) notef(format string, args ...any) {
	if r.has("export") {
		r.errorf(format, args...)
	} else {
		r.printf(format, args...)
	}
}

// readTarget reads the time or the file of the scenario.
func (r *reset) readTarget(groups []string) (err error) {
	text := r.value(r.scenario)
	switch r.scenario {
	case "from-file":
		r.file, err = readOffsetFile(text, groups)
	case "to-datetime":
		var ok bool
		if r.at, ok = javatime.ParseDateTime(text); !ok {
			return says(`Unparseable date: "%s". Write it like 2026-03-01T02:30:00.000 for UTC, or add a zone such as +01:00.`, text)
		}
	case "by-duration":
		ms, ok := javatime.ParseDuration(text)
		now := r.now().UnixMilli()
		if !ok || ms < now-math.MaxInt64 {
			return says("Text cannot be parsed to a Duration: %s. Write it like P1DT12H or PT30M.", text)
		}
		r.at = time.UnixMilli(now - ms)
	}
	if r.at.UnixMilli() < 0 { // brokers take some negative times for commands, such as -1 for the end
		r.at = time.UnixMilli(0)
	}
	return err
}

// scope returns the partitions of a group that get a new offset, and the offsets of a file.
func (r *reset) scope(group string, committed kadm.Offsets) (set kadm.TopicsSet, inFile kadm.Offsets, _ error) {
	switch {
	case r.scenario == "from-file":
		for _, o := range r.file {
			if o.group == group {
				inFile.Delete(o.topic, o.partition) // the last line counts, and AddOffset would keep the highest offset
				inFile.AddOffset(o.topic, o.partition, o.offset, -1)
			}
		}
		if len(inFile) == 0 {
			r.notef("\nError: No reset plan for group %s found\n", group)
		}
		return inFile.TopicsSet(), inFile, nil
	case r.has("all-topics"):
		return committed.TopicsSet(), nil, nil
	}
	set, unknown, err := r.topicPartitions()
	for _, topic := range slices.Sorted(maps.Keys(unknown)) {
		err = cmp.Or(err, fmt.Errorf("topic %s: %w", topic, unknown[topic]))
	}
	return set, nil, err
}

// plan returns the new offsets of a group.
func (r *reset) plan(group string) ([]groupOffset, error) {
	committed, err := r.committedOffsets(group)
	if err != nil {
		return nil, err
	}
	return r.planFrom(group, committed)
}

// planFrom is plan for a group with the given offsets. A negative one is none.
func (r *reset) planFrom(group string, committed kadm.Offsets) (rows []groupOffset, _ error) {
	set, inFile, err := r.scope(group, committed)
	if err != nil {
		return nil, err
	}
	// The ends are read before the search by time. Otherwise a record that arrives in between would be skipped.
	starts, ends := r.listOffsets(set, earliestOffset), r.listOffsets(set, latestOffset)
	var found kadm.ListedOffsets
	if r.scenario == "to-datetime" || r.scenario == "by-duration" {
		found = r.listOffsets(set, r.at.UnixMilli())
	}
	for _, t := range set.Sorted() {
		for _, p := range t.Partitions {
			start, end, after := starts[t.Topic][p], ends[t.Topic][p], found[t.Topic][p]
			if err := cmp.Or(start.Err, end.Err, after.Err); err != nil { // a commit of -1 would discard the group's offset
				return nil, fmt.Errorf("partition %s-%d: %w", t.Topic, p, err)
			}
			now, hasCommitted := committed.Lookup(t.Topic, p)
			offset := end.Offset
			switch r.scenario {
			case "to-earliest":
				offset = start.Offset
			case "to-current":
				if hasCommitted && now.At >= 0 {
					offset = now.At
				}
			case "to-offset":
				offset = r.within(r.number("to-offset", 0), start, end)
			case "from-file":
				offset = r.within(inFile[t.Topic][p].At, start, end)
			case "shift-by":
				if !hasCommitted {
					return nil, usage("Cannot shift offset for partition %s-%d since there is no current committed offset", t.Topic, p)
				}
				offset = r.within(now.At+min(r.number("shift-by", 0), math.MaxInt64-now.At), start, end)
			case "to-datetime", "by-duration":
				if after.Offset >= 0 {
					offset = after.Offset
				} else {
					r.notef("\nWarn: Partition %d from topic %s is empty. Falling back to latest known offset.\n", p, t.Topic)
				}
			}
			rows = append(rows, groupOffset{group, t.Topic, p, offset})
		}
	}
	return rows, nil
}

// within brings an offset into the range of its log.
func (r *reset) within(offset int64, start, end kadm.ListedOffset) int64 {
	const class, text = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand", "New offset (%d) is %s offset for topic partition %s-%d. Value will be set to %d"
	switch {
	case offset > end.Offset:
		r.logged("WARN", class, text, offset, "higher than latest", end.Topic, end.Partition, end.Offset)
		return end.Offset
	case offset < start.Offset:
		r.logged("WARN", class, text, offset, "lower than earliest", start.Topic, start.Partition, start.Offset)
		return start.Offset
	}
	return offset
}

// commit sets the offsets of one group after the other.
func (c *call) commit(rows []groupOffset) error {
	byGroup := map[string]kadm.Offsets{}
	for _, r := range rows {
		offsets := byGroup[r.group]
		offsets.AddOffset(r.topic, r.partition, r.offset, -1)
		byGroup[r.group] = offsets
	}
	groups := slices.Sorted(maps.Keys(byGroup))
	for i, group := range groups {
		if err := c.adm.CommitAllOffsets(c, group, byGroup[group]); err != nil {
			return says("Cannot reset the offsets of group '%s': %s. Groups that were reset before it: %v", group, strings.TrimSuffix(errorText(err), "."), groups[:i])
		}
	}
	return nil
}
