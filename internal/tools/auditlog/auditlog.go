// Package auditlog reads the changes that clients have made in a cluster, or that were refused.
package auditlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/lazy"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/tools/ops"
)

// Reader reads the audit log of a cluster.
type Reader struct {
	// Pages limits a search to the newest pages of the topic, of 1,000 entries each; 0 for no limit.
	Pages int

	client *ops.Client
}

// NewReader returns a reader that uses the connections and the login of a client.
func NewReader(c *ops.Client) *Reader { return &Reader{client: c} }

// Log is a selection from the audit log.
type Log struct {
	Changes []klammapi.Change // newest first
	// OnBrokers is set if each broker only keeps its own last entries, so that those of a stopped one are missing.
	OnBrokers bool
	// Unread says why entries of the topic may be missing, or is nil.
	Unread error
}

const (
	// lateBroker limits the wait for the other brokers after one has answered.
	lateBroker = time.Second
	// A page is asked for several times, because the topic may be changing its leader.
	pageTries = 4
	pagePause = 100 * time.Millisecond
)

// Select is Read for callers to which missing entries are an error.
func (r *Reader) Select(ctx context.Context, q klammapi.ChangeQuery) ([]klammapi.Change, error) {
	log, err := r.Read(ctx, q)
	return log.Changes, cmp.Or(err, log.Unread)
}

// Read returns the newest changes that a query selects and that the user may see.
func (r *Reader) Read(ctx context.Context, q klammapi.ChangeQuery) (Log, error) {
	// Entries move from the queues to the topic. So no entry is missed if the queues are read first.
	queued, brokers, err := r.queued(ctx, q)
	if err != nil {
		return Log{}, err
	}
	log := Log{Changes: klammapi.Newest(queued, q.Last)}
	for pages := 1; ; pages++ {
		page, err := r.page(ctx, brokers, q)
		if err != nil {
			log.Unread = &ops.Error{Kind: ops.Partial, Cause: err, Next: "See why: klamm doctor",
				Text: fmt.Sprintf("entries of the audit log are missing, because %s cannot be read: %v", cluster.AuditTopic, err)}
			break
		}
		log.OnBrokers, log.Changes = page.OnBrokers, klammapi.Newest(append(log.Changes, page.Changes...), q.Last)
		var oldest time.Time
		if n := len(log.Changes); n > 0 && n == q.Last {
			oldest = log.Changes[n-1].At
		}
		if q.Before = page.Earlier; page.HasAllSince(oldest) || pages == r.Pages {
			break
		}
	}
	dropOutdatedUndos(log.Changes)
	log.Changes = slices.DeleteFunc(log.Changes, func(c klammapi.Change) bool { return !q.Matches(&c) })
	return log, nil
}

// queued returns the entries that wait on the brokers, and the brokers that have answered, the fastest first.
func (r *Reader) queued(ctx context.Context, q klammapi.ChangeQuery) (_ []klammapi.Change, answered []int32, _ error) {
	c, err := r.client.Conn.Cluster(ctx)
	if err != nil {
		return nil, nil, err
	}
	all, mu := []klammapi.Change{}, sync.Mutex{}
	// A late broker is left out, but its time only begins with the first result of another. Otherwise a slow cluster
	// would seem to have no changes.
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	limitWait := sync.OnceFunc(func() { time.AfterFunc(lateBroker, cancel) })
	req := wire.OwnRequest{Path: q.Path(klammapi.QueuedChangesPath)}
	r.client.Conn.AskConcurrently(asking, c.Brokers, req, func(broker int32, answer func(any) error) {
		var some []klammapi.Change
		if answer(&some) == nil {
			limitWait()
			mu.Lock()
			all, answered = append(all, some...), append(answered, broker)
			mu.Unlock()
		}
	})
	switch {
	case len(answered) > 0:
		return all, answered, nil
	case ctx.Err() != nil:
		return nil, nil, r.client.Conn.NoAnswer("the cluster", ctx.Err())
	}
	return nil, nil, &ops.Error{Kind: ops.Failed, Text: "no broker has an audit log", Next: "Brokers of Apache Kafka keep none."}
}

// page asks the brokers in turn for a page of the topic.
func (r *Reader) page(ctx context.Context, brokers []int32, q klammapi.ChangeQuery) (page klammapi.ChangePage, err error) {
	for try := 0; len(brokers) > 0; {
		at := try % len(brokers)
		if err = r.client.Conn.AskBroker(ctx, brokers[at], q.Path(klammapi.StoredChangesPath), &page); err == nil {
			return page, nil
		}
		if e, ok := errors.AsType[*ops.Error](err); ok && e.Kind == ops.NotFound { // it is not upgraded yet
			brokers = slices.Concat(brokers[:at], brokers[at+1:])
		} else if try++; try == pageTries || !wait.Sleep(ctx, pagePause) {
			return page, err
		}
	}
	return klammapi.ChangePage{OnBrokers: true}, nil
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
