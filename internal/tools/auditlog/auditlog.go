// Package auditlog reads the changes that clients have made in a cluster, from its brokers and its audit topic.
package auditlog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/lazy"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// Reader reads the audit log of a cluster.
type Reader struct {
	// Fetcher gets the records of the audit topic, and Meter counts them. Both may be nil, as in a records.Read.
	Fetcher records.Fetcher
	Meter   records.Meter

	client *ops.Client
}

// NewReader returns a reader that uses the connections and the login of a client.
func NewReader(c *ops.Client) *Reader { return &Reader{client: c} }

// lateBroker limits the wait for the other brokers after one has answered.
const lateBroker = time.Second

// changesSearched is the least number of records of the audit topic to which a filter is applied.
const changesSearched = 1000

// Select returns the changes that clients made in the cluster, or that were refused, the newest first. It reads the
// lists of the brokers and, if it exists, the audit topic.
func (r *Reader) Select(ctx context.Context, q klammapi.ChangeQuery) ([]klammapi.Change, error) {
	n := q.Last
	if q.Refused || q.Text != "" {
		n = max(n, changesSearched)
	}
	cluster, err := r.client.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	out, answered, mu := []klammapi.Change{}, 0, sync.Mutex{}
	// A late broker is left out, but its time only begins with the first result of another. Otherwise a slow cluster
	// would seem to have no changes.
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	limitWait := sync.OnceFunc(func() { time.AfterFunc(lateBroker, cancel) })
	r.client.Conn.AskConcurrently(asking, cluster.Brokers, wire.OwnRequest{Path: q.Path()}, func(_ int32, answer func(any) error) {
		defer limitWait()
		var some []klammapi.Change
		if answer(&some) == nil {
			mu.Lock()
			answered++
			out = append(out, some...)
			mu.Unlock()
		}
	})
	if answered == 0 && ctx.Err() != nil {
		return nil, r.client.Conn.NoAnswer("the cluster", ctx.Err())
	}
	stored, topicErr := r.storedChanges(ctx, n)
	if answered == 0 && topicErr != nil {
		return nil, &ops.Error{Kind: ops.Failed, Text: "no broker has a list of changes", Next: "Brokers of Apache Kafka keep none. The user also needs the permission to describe the cluster."}
	}
	for _, s := range stored {
		if !slices.ContainsFunc(out, func(x klammapi.Change) bool { return sameChange(x, s) }) {
			out = append(out, s)
		}
	}
	slices.SortStableFunc(out, func(a, b klammapi.Change) int { return b.At.Compare(a.At) })
	dropOutdatedUndos(out)
	out = slices.DeleteFunc(out, func(c klammapi.Change) bool { return !q.Matches(&c) })
	return out[:min(len(out), q.Last)], nil
}

func sameChange(a, b klammapi.Change) bool {
	return a.At.Equal(b.At) && a.What == b.What && a.By == b.By && a.From == b.From
}

// storedChanges reads the newest changes from the audit topic. It returns none if the topic does not exist.
func (r *Reader) storedChanges(ctx context.Context, n int) ([]klammapi.Change, error) {
	details, err := r.client.Conn.Admin.ListTopicsWithInternal(ctx, klammapi.AuditTopic)
	if d := details[klammapi.AuditTopic]; d.Topic == "" || errors.Is(d.Err, kerr.UnknownTopicOrPartition) {
		return nil, err
	} else if d.Err != nil {
		return nil, ops.Refused("read", "topic "+klammapi.AuditTopic, d.Err, "")
	}
	var out []klammapi.Change
	read := records.Read{Topic: klammapi.AuditTopic, Partition: -1, Last: n, Offset: -1, Fetcher: r.Fetcher, Meter: r.Meter}
	err = records.Consume(ctx, r.client, read, func(rec *kgo.Record) bool {
		var change klammapi.Change
		if json.Unmarshal(rec.Value, &change) == nil && change.What != "" {
			out = append(out, change)
		}
		return true
	})
	return out, err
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
