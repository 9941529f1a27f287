package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
)

// retentionKeys are the settings of a topic that decide which records it keeps. Brokers have their defaults under the
// same keys with the prefix "log.".
var retentionKeys = []string{"retention.ms", "retention.bytes", "cleanup.policy"}

// retention has the values of retentionKeys.
type retention map[string]string

func (r retention) has(policy string) bool { return strings.Contains(r["cleanup.policy"], policy) }

// limit returns retention.ms or retention.bytes, or a negative number if it does not apply.
func (r retention) limit(key string) int64 {
	n, err := strconv.ParseInt(r[key], 10, 64)
	if err != nil || !r.has("delete") {
		return -1
	}
	return n
}

// lowers reports whether a limit is lower than it was before.
func (r retention) lowers(key string, before retention) bool {
	return r.limit(key) >= 0 && (before.limit(key) < 0 || r.limit(key) < before.limit(key))
}

// retentionChange is the retention of a topic before and after a change of settings.
type retentionChange struct{ before, after retention }

// lossBySettings describes the records that brokers would delete after changes of a topic's settings, or of the
// brokers' settings if topic is "". It returns "" if they would delete none now.
func (c *Client) lossBySettings(ctx context.Context, topic string, changes []Change) (string, error) {
	changed, err := c.retentionChanges(ctx, topic, changes)
	if err != nil {
		return "", err
	}
	return c.describeLoss(ctx, changed)
}

// retentionChanges returns the retention of a topic, or of all if topic is "", unless changes are about other settings.
func (c *Client) retentionChanges(ctx context.Context, topic string, changes []Change) (map[string]retentionChange, error) {
	values, err := c.retentionAfter(ctx, topic == "", changes)
	if err != nil || len(values) == 0 {
		return nil, err
	}
	topics := []string{topic}
	if topic == "" {
		if topics, err = c.TopicNames(ctx); err != nil || len(topics) == 0 {
			return nil, c.Conn.Failed("list topics", err)
		}
	}
	described, err := c.Conn.Admin.DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return nil, c.Conn.Failed("read the settings of the topics", err)
	}
	changed := map[string]retentionChange{}
	for _, t := range described {
		x := retentionChange{retention{}, retention{}}
		for _, s := range t.Configs {
			if !slices.Contains(retentionKeys, s.Key) {
				continue
			}
			x.before[s.Key], x.after[s.Key] = s.MaybeValue(), s.MaybeValue()
			if value, ok := values[s.Key]; ok && (topic != "" || sourceOf(s.Source) != "topic") {
				x.after[s.Key] = value
			}
		}
		if t.Err == nil {
			changed[t.Name] = x
		}
	}
	return changed, nil
}

// retentionAfter returns the new values of the retentionKeys that changes affect.
func (c *Client) retentionAfter(ctx context.Context, ofBrokers bool, changes []Change) (retention, error) {
	values := retention{}
	for _, change := range changes {
		key := strings.TrimPrefix(change.Key, "log.")
		if !slices.Contains(retentionKeys, key) || change.Value == "" && !change.WasOwn {
			continue
		}
		if values[key] = change.Value; change.Value != "" {
			continue
		}
		var err error
		if values[key], err = c.retentionDefault(ctx, key, ofBrokers); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// retentionDefault returns the brokers' value for one of the retentionKeys. With removed, it returns the value that
// applies without the present one.
func (c *Client) retentionDefault(ctx context.Context, key string, removed bool) (string, error) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil || len(cluster.Brokers) == 0 {
		return "", err
	}
	all, err := c.BrokerSettings(ctx, cluster.Brokers[0])
	values := map[string]string{}
	for _, s := range all {
		if values[s.Key] = s.Value; removed && s.Key == "log."+key {
			values[s.Key] = s.below
		}
	}
	if key != "retention.ms" {
		return values["log."+key], err
	}
	for _, key := range []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"} { // in Kafka's order
		if n, err := strconv.ParseInt(values[key], 10, 64); err == nil {
			return strconv.FormatInt(n*keyUnit(key).Milliseconds(), 10), nil
		}
	}
	return "", err
}

// describeLoss compares the records of topics with their new retention.
func (c *Client) describeLoss(ctx context.Context, changed map[string]retentionChange) (string, error) {
	byAge := map[int64][]string{}
	var sized, compacted []string
	for _, topic := range slices.Sorted(maps.Keys(changed)) {
		x := changed[topic]
		if age := x.after.limit("retention.ms"); x.after.lowers("retention.ms", x.before) {
			byAge[age] = append(byAge[age], topic)
		}
		if x.after.lowers("retention.bytes", x.before) {
			sized = append(sized, topic)
		}
		if x.after.has("compact") && !x.before.has("compact") {
			compacted = append(compacted, topic)
		}
	}
	var losses []string
	now := time.Now() // retention compares the timestamps of records with the wall clock
	for _, ms := range slices.Sorted(maps.Keys(byAge)) {
		records, topics, err := c.recordsBefore(ctx, byAge[ms], max(now.UnixMilli()-ms, 0))
		if err != nil {
			return "", err
		}
		if records > 0 {
			losses = append(losses, fmt.Sprintf("up to %s of %s, older than %s", klammapi.Plural(int(records), "record"), klammapi.Some(topics), klammapi.Duration(time.Duration(ms)*time.Millisecond)))
		}
	}
	bytes, topics, err := c.bytesAbove(ctx, sized, changed)
	if err != nil {
		return "", err
	}
	if bytes > 0 {
		losses = append(losses, fmt.Sprintf("up to %s of the oldest records of %s", bytes, klammapi.Some(topics)))
	}
	records, topics, err := c.recordsBefore(ctx, compacted, latestTimestamp)
	if records > 0 {
		losses = append(losses, "all records of "+klammapi.Some(topics)+" except the newest one of each key")
	}
	if err != nil || len(losses) == 0 {
		return "", err
	}
	return "Within minutes, the brokers will delete " + strings.Join(losses, ", and ") + ". Changing the setting back does not restore them.", nil
}

// latestTimestamp stands for the end of a partition in ListOffsets.
const latestTimestamp = -1

// recordsBefore counts the records before a time, and returns the topics that have some.
func (c *Client) recordsBefore(ctx context.Context, topics []string, ms int64) (records int64, with []string, err error) {
	if len(topics) == 0 {
		return 0, nil, nil
	}
	starts, startErr := c.Conn.Admin.ListStartOffsets(ctx, topics...)
	kept, err := c.Conn.Admin.ListOffsetsAfterMilli(ctx, ms, topics...)
	if err := cmp.Or(startErr, err, starts.Error(), kept.Error()); err != nil {
		return 0, nil, c.Conn.Failed("list offsets", err)
	}
	kept.Each(func(o kadm.ListedOffset) {
		if start, ok := starts.Lookup(o.Topic, o.Partition); ok && o.Offset > start.Offset {
			records += o.Offset - start.Offset
			with = append(with, o.Topic)
		}
	})
	slices.Sort(with)
	return records, slices.Compact(with), nil
}

// bytesAbove returns the size of partitions above their new retention.bytes, and the topics with such partitions.
func (c *Client) bytesAbove(ctx context.Context, topics []string, changed map[string]retentionChange) (bytes klammapi.Bytes, with []string, err error) {
	if len(topics) == 0 {
		return 0, nil, nil
	}
	sizes := c.sizes(ctx, nil)
	for _, topic := range topics {
		if len(sizes[topic]) == 0 {
			return 0, nil, fmt.Errorf("no broker reports the size of topic %s", topic)
		}
		before := bytes
		for _, p := range sizes[topic] {
			bytes += klammapi.Bytes(max(p.bytes-changed[topic].after.limit("retention.bytes"), 0))
		}
		if bytes > before {
			with = append(with, topic)
		}
	}
	return bytes, with, nil
}

// UnusedTopics returns the topics without a record from a time on, and those for which that is not known because a
// partition has not answered. Both are sorted.
func (c *Client) UnusedTopics(ctx context.Context, since time.Time) (unused, unknown []string, _ error) {
	all, err := c.allMetadata(ctx)
	if err != nil {
		return nil, nil, c.Conn.Failed("list topics", err)
	}
	brief, cancel := c.Conn.Soon(ctx)
	defer cancel()
	found, _ := c.Conn.Admin.ListOffsetsAfterMilli(brief, since.UnixMilli()) // partitions that failed are missing
	for _, t := range all.Topics {
		name, used, answered := deref(t.Topic), false, 0
		for _, o := range found[name] {
			if o.Err == nil {
				used, answered = used || o.Timestamp >= 0, answered+1
			}
		}
		switch {
		case used, t.IsInternal:
		case answered < len(t.Partitions):
			unknown = append(unknown, name)
		default:
			unused = append(unused, name)
		}
	}
	return unused, unknown, nil
}
