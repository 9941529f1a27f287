package change

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// CreateTopic plans a new topic, with the present defaults of the brokers for its shape. Data is a *klammapi.Topic.
func CreateTopic(ctx context.Context, c *ops.Client, t ops.NewTopic) (*Plan, error) {
	made, err := c.CreateTopic(ctx, t, true)
	if err != nil {
		return nil, err
	}
	t.Partitions, t.Copies = made.Partitions, made.Copies
	p := &Plan{Question: "Create " + t.Name + "?", Verb: "Create", Data: made}
	args := []any{t.Name}
	addNumber := func(label, option string, n int) {
		if n <= 0 { // brokers only tell it to those who may read the topic's settings
			p.addFact(label, "the brokers' default")
			return
		}
		p.addFact(label, n)
		args = append(args, shell.Option(option, n))
	}
	addNumber("Partitions", "--partitions", t.Partitions)
	addNumber("Replication factor", "--replication-factor", t.Copies)
	p.addFact("Retention", retentionText(t.Settings))
	p.Command = shell.Command("klamm topic create", append(args, settingWords(t.Settings))...)
	if cluster, err := c.Conn.Cluster(ctx); err == nil && t.Copies > 0 && t.Copies < min(3, len(cluster.Brokers)) {
		p.warn(fmt.Sprintf("With %s, records are lost if you lose %s. The cluster has enough brokers for more replicas.",
			klammapi.Plural(t.Copies, "replica"), klammapi.Plural(t.Copies, "disk")))
	}
	if strings.Contains(t.Name, ".") && strings.Contains(t.Name, "_") {
		p.warn("Topic names with . and _ can collide, so it is best to use only one of the two.")
	}
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		made, err := c.CreateTopic(ctx, t, false)
		if err != nil {
			return err
		}
		if r.Text = "Created " + made.Name + "."; made.Partitions > 0 {
			r.Text = fmt.Sprintf("Created %s with %s.", made.Name, klammapi.Plural(made.Partitions, "partition"))
		}
		r.Data, r.Undo = made, undoByDeletion(*made)
		return nil
	}
	return p, nil
}

// retentionText describes the records that a new topic with these settings keeps.
func retentionText(settings map[string]string) string {
	retention := settingText("retention.ms", settings["retention.ms"])
	switch settings["cleanup.policy"] {
	case "compact":
		return "the last record of each key"
	case "compact,delete":
		return "the last record of each key; time limit: " + retention
	}
	return retention
}

// GrowTopic plans more partitions for a topic. Data is their number before.
func GrowTopic(ctx context.Context, c *ops.Client, topic string, total int) (*Plan, error) {
	same, err := SameTopics(ctx, c, topic)
	if err != nil {
		return nil, err
	}
	before, err := c.GrowTopic(ctx, topic, total, true)
	if err != nil {
		return nil, err
	}
	p := &Plan{Question: "Add " + klammapi.Plural(total-before, "partition") + " to " + topic + "?", Verb: "Add",
		Effect: "This cannot be undone. Existing records stay in their partitions.", Data: before,
		Command: shell.Command("klamm topic alter", topic, shell.Option("--partitions", total))}
	p.addFact("Now", klammapi.Plural(before, "partition"))
	p.addFact("Afterwards", klammapi.Plural(total, "partition"))
	p.warn("New records of a key may go to a different partition than its earlier ones. Consumers can then get them " +
		"out of order, and compaction keeps the earlier value, too.")
	p.Assume(same)
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		had, err := c.GrowTopic(ctx, topic, total, false)
		if err == nil {
			r.Text = fmt.Sprintf("%s now has %d partitions, it had %d.", topic, total, had)
		}
		return err
	}
	return p, nil
}

// Truncation asks to delete the oldest records of a topic. Without Before and Offsets, that is all that it has now.
type Truncation struct {
	Topic   string
	Before  time.Time
	Offsets map[int32]int64 // the first ones that stay, by partition
	Purge   bool            // the caller purges the records afterwards
}

// Truncate plans the deletion of records up to fixed offsets, so that later ones stay. Data is their
// klammapi.RecordCount.
func Truncate(ctx context.Context, c *ops.Client, t Truncation) (*Plan, error) {
	same, err := SameTopics(ctx, c, t.Topic)
	if err != nil {
		return nil, err
	}
	before, ranges, err := c.PlanTruncation(ctx, t.Topic, t.Before, t.Offsets)
	if err != nil {
		return nil, err
	}
	count := c.CountRecords(ctx, ranges)
	p := &Plan{Question: t.Topic + " has no such records.", Data: count}
	switch {
	case !t.Before.IsZero():
		p.addFact("Records", "those before "+ops.ZonedTime(t.Before.UTC()))
	case t.Offsets == nil:
		p.addFact("Records", "all current records; later ones stay")
	}
	if len(ranges) == 0 && !t.Purge { // for a purge, the request ends the topic's earlier entries
		return p, nil
	}
	what := count.String() + " of " + t.Topic
	p.Question, p.Verb, p.Risk, p.Name = "Delete "+what+"?", "Delete records", Loses, t.Topic
	p.Effect = "Consumers that have not read them skip them."
	p.Assume(same)
	if outlook := p.foreseeUndo(ctx, c, t.Topic, t.Purge); len(p.NoRoom) == 0 {
		p.Effect = joined(p.Effect, outlook.ForTruncation())
	}
	args := []any{t.Topic, shell.Option("--offsets", offsetsText(before))}
	p.Command = shell.Command("klamm topic truncate", append(args, p.purgeOption(t.Purge)...)...)
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		outlook := c.Outlook(ctx, t.Topic)
		_, err := c.TruncateTopic(ctx, t.Topic, before)
		switch {
		case err == nil:
			r.Text = "Deleted " + what + "."
		case ops.Partial.Is(err):
			r.Text = "Deleted some records of " + t.Topic + "."
		default:
			return err
		}
		r.undoByEntry(c.EntrySince(ctx, outlook, "records", ""))
		return err
	}
	return p, nil
}

// offsetsText returns offsets by partition as ops.ParsePartitionOffsets reads them.
func offsetsText(offsets map[int32]int64) string {
	var pairs []string
	for _, partition := range slices.Sorted(maps.Keys(offsets)) {
		pairs = append(pairs, fmt.Sprintf("%d:%d", partition, offsets[partition]))
	}
	return strings.Join(pairs, ",")
}
