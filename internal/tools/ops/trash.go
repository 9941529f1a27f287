package ops

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// restoreKey is the setting of CreateTopics that restores a topic, and swapKey validates that as if the name were free.
// The others are the retention of deleted topics, of the brokers and of one topic.
const (
	restoreKey        = "trash.restore"
	swapKey           = "trash.restore.swap"
	trashRetentionKey = "log.trash.retention.ms"
	topicRetentionKey = "trash.retention.ms"
)

// DeletedTopics returns the topics that can be restored, the latest deletion first.
func (c *Client) DeletedTopics(ctx context.Context) ([]klammapi.DeletedTopic, error) {
	out := []klammapi.DeletedTopic{}
	return out, c.Conn.Ask(ctx, "/trash", &out)
}

// GroupsOfDeleted returns how many groups get their offsets back with each deleted topic, by topic id.
func (c *Client) GroupsOfDeleted(ctx context.Context) (map[string]int, error) {
	out := map[string]int{}
	return out, c.Conn.Ask(ctx, "/trash/groups", &out)
}

// controllerSettings returns some settings of the controller's broker by key.
func (c *Client) controllerSettings(ctx context.Context, keys ...string) (map[string]string, error) {
	now, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	if now.Controller < 0 {
		return nil, &Error{Kind: Failed, Text: "no controller is known"}
	}
	configs, err := c.describeBroker(ctx, now.Controller, kmsg.ConfigResourceTypeBroker, "settings", keys...)
	values := map[string]string{}
	for _, s := range configs {
		if s.Value != nil {
			values[s.Name] = *s.Value
		}
	}
	return values, err
}

// Milliseconds returns the duration of a setting, or 0 if the value is not a number.
func Milliseconds(value string) time.Duration {
	ms, _ := strconv.ParseInt(value, 10, 64)
	return time.Duration(min(ms, int64(math.MaxInt64/time.Millisecond))) * time.Millisecond
}

// TrashRetention returns how long a topic that is deleted now can be restored. It is 0 if the brokers do not report it.
func (c *Client) TrashRetention(ctx context.Context) time.Duration {
	return c.TrashRules(ctx).Retention
}

// TrashRules returns the settings about deletions, as the controller has them.
func (c *Client) TrashRules(ctx context.Context) klammapi.TrashRules {
	const percentKey, lockedKey = "log.trash.disk.percent", "log.trash.locked"
	s, err := c.controllerSettings(ctx, trashRetentionKey, percentKey, lockedKey, PatternsKey)
	percent, _ := strconv.ParseFloat(s[percentKey], 64) // a broker only sends numbers
	r := klammapi.TrashRules{Known: len(s) > 0, Failure: err, Retention: Milliseconds(s[trashRetentionKey]),
		Percent: percent, Locked: s[lockedKey] == "true"}
	if patterns := s[PatternsKey]; patterns != "" {
		r.Protected = strings.Split(patterns, ",")
	}
	return r
}

// FindDeleted returns a deleted topic by its id, or the latest one with a name. It returns nil for none. A merged
// stand-in comes last, because another topic has its records.
func FindDeleted(all []klammapi.DeletedTopic, topic string) *klammapi.DeletedTopic {
	at := slices.IndexFunc(all, func(d klammapi.DeletedTopic) bool { return d.Topic == topic && d.Merged == nil || d.TopicID == topic })
	if at < 0 {
		at = slices.IndexFunc(all, func(d klammapi.DeletedTopic) bool { return d.Topic == topic })
	}
	if at < 0 {
		return nil
	}
	return &all[at]
}

func noDeleted(topic string) error {
	return &Error{Kind: NotFound, Text: fmt.Sprintf("no deleted topic %q can be restored", topic),
		Next: "If it was purged, by a user or to free disk space, klamm audit shows that. " + lookElsewhere(topic)}
}

func lookElsewhere(topic string) string {
	return "Look in the undo entries and the backup: " + klammapi.UndoCommand(topic)
}

// PurgeTopic removes a deleted topic permanently. With dry it only looks for it.
func (c *Client) PurgeTopic(ctx context.Context, topic string, dry bool) (*klammapi.DeletedTopic, error) {
	all, err := c.DeletedTopics(ctx)
	if err != nil {
		return nil, err
	}
	d := FindDeleted(all, topic)
	if d == nil {
		return nil, noDeleted(topic)
	}
	same := 0
	for _, x := range all {
		if x.Topic == topic {
			same++
		}
	}
	if same > 1 {
		return nil, &Error{Kind: Usage, Text: fmt.Sprintf("%d deleted topics had the name %s", same, topic), Next: "Use the id of the topic. klamm trash list shows it."}
	}
	if dry {
		return d, nil
	}
	return d, c.Conn.change(ctx, "/trash/purge", map[string]string{"topicId": d.TopicID})
}

// PurgeDeleted permanently removes topics that have just been deleted. It finds them by id, so that earlier topics with
// the same names stay in the trash.
func (c *Client) PurgeDeleted(ctx context.Context, topics []klammapi.Topic) error {
	for _, t := range topics {
		err := c.Conn.change(ctx, "/trash/purge", map[string]string{"topicId": t.ID})
		if err != nil && !NotFound.Is(err) {
			return &Error{Kind: Partial, Text: fmt.Sprintf("%s is deleted, but still in the trash: %v", t.Name, err),
				Next: "Try again: " + shell.Command("klamm trash purge", t.ID), Cause: err}
		}
	}
	return nil
}
