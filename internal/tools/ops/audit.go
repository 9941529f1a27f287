package ops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/lazy"
	"klamm/internal/klammapi"
)

// storedChanges reads the newest changes from the audit topic. It returns none if the topic does not exist.
func (c *Client) storedChanges(ctx context.Context, n int) ([]klammapi.Change, error) {
	details, err := c.Conn.Admin.ListTopicsWithInternal(ctx, klammapi.AuditTopic)
	if d := details[klammapi.AuditTopic]; d.Topic == "" || errors.Is(d.Err, kerr.UnknownTopicOrPartition) {
		return nil, err
	} else if d.Err != nil {
		return nil, refused("read", "topic "+klammapi.AuditTopic, d.Err, "")
	}
	var out []klammapi.Change
	err = c.Consume(ctx, Read{Topic: klammapi.AuditTopic, Partition: -1, Last: n, Offset: -1}, func(r *kgo.Record) bool {
		var change klammapi.Change
		if json.Unmarshal(r.Value, &change) == nil && change.What != "" {
			out = append(out, change)
		}
		return true
	})
	return out, err
}

// AuditStored reports whether the brokers write changes to the audit topic.
func (c *Client) AuditStored(ctx context.Context) bool {
	const key = "audit.topic.enable"
	return c.controllerSettings(ctx, key)[key] == "true"
}

var (
	changesOwnerOfName = lazy.Regexp(`^(create|delete|restore) topic `)
	undoesByID         = lazy.Regexp(`^klamm (undo apply|trash restore) `)
)

// dropOutdatedUndos removes the undo commands whose name may now stand for another topic. The undo of an auto-creation
// would otherwise delete the restored topic. The newest change must be first.
func dropOutdatedUndos(changes []klammapi.Change) {
	owners := map[string]string{} // the ids after the last creation, deletion or restore of each name; "" if unknown
	for i, c := range changes {
		owner, hasChanged := owners[c.Topic]
		switch {
		case !hasChanged && c.Topic != "" && c.Refused == "" && changesOwnerOfName().MatchString(c.What):
			owners[c.Topic] = c.TopicID
		case hasChanged && (owner == "" || owner != c.TopicID) && !undoesByID().MatchString(c.Undo):
			changes[i].Undo = ""
		}
	}
}

var changesThrottle = lazy.Regexp(`^(set|remove) (leader|follower)\.replication\.throttled\.`)

// ChangesThrottle reports whether a change has set or removed a replication throttle.
func ChangesThrottle(c klammapi.Change) bool {
	return c.Refused == "" && changesThrottle().MatchString(c.What)
}

// FoldThrottles replaces each run of changes to replication throttles by one change. One reassignment sets and removes
// two settings of each topic and broker, which would hide all other changes.
func FoldThrottles(changes []klammapi.Change) (out []klammapi.Change) {
	run := 0
	for _, c := range changes {
		switch {
		case !ChangesThrottle(c):
			out, run = append(out, c), 0
		case run == 0 || out[len(out)-1].By != c.By:
			out, run = append(out, c), 1
		default:
			run++
			last := &out[len(out)-1]
			last.What, last.Topic, last.Undo = fmt.Sprintf("change %d settings of replication throttles", run), "", ""
		}
	}
	return out
}
