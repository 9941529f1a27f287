// Package audit keeps the audit log of the cluster in the topic __klamm_audit.
//
// No change waits for that topic, because changes are what repairs a cluster. So each broker queues the entries of the
// changes that were made through it, and its spool file carries the queue across a restart. An entry leaves the queue
// when the topic has it. Readers therefore ask for the queues first, and then for the topic.
package audit

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/loglevel"
	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/peers"
	"klamm/internal/klammapi"
	"klamm/internal/storage/logfile"
)

const (
	// queueBytes limits the queue. That is enough for a request that creates 20,000 topics.
	queueBytes = 8 << 20
	// keptWithoutTopic limits the entries of the queue while they are not written to the topic.
	keptWithoutTopic = 1000
	// refusalsLogged is the number of refusals of one client that are logged in each refusalWindow. The next entry counts
	// the rest. So nobody hides a change behind a flood of refusals.
	refusalsLogged = 5
	refusalWindow  = time.Minute
	clientsCounted = 1000 // clients whose refusals are counted separately
	textMax        = 1000 // bytes of each text in a change
	// undoMax is the longest command that is kept to revert a change, because part of a command is of no use. It is enough
	// for the offsets of about 300 partitions.
	undoMax = 4 << 10
)

// Options configures an Audit.
type Options struct {
	Log      *slog.Logger
	HasTopic func() bool // reports whether entries are written to the topic
	Topics   *metadata.Cache
	Dir      vfs.FS // the log dir of the spool file; nil for none
	// CreateTopic creates the topic, unless it exists.
	CreateTopic func(context.Context) error
	Network     peers.Network
	// Failures records the background tasks that fail. It may be nil.
	Failures *background.Failures
}

// Audit is a broker's part of the audit log.
type Audit struct {
	o       Options
	peers   *peers.Client
	noted   wait.Signal // of Run
	changed wait.Signal // of RunSpool
	spool   spool
	writing chan struct{} // has a value while entries are written to the topic
	// unsure has the entries from the spool file until they are compared with the topic. writing guards it.
	unsure []*klammapi.Change
	mu     struct {
		sync.Mutex
		queue    []*klammapi.Change // oldest first; the entries never change
		bytes    int                // of the queue
		dropped  int                // entries that a full queue has kept from the topic, and that are not yet reported
		refusals map[string]*refusals
	}
}

// refusals counts the refusals of one client.
type refusals struct {
	since       time.Time
	told, extra int
}

// New returns an Audit with the queue that the broker had before its start.
func New(o Options) *Audit {
	a := &Audit{o: o, peers: o.Network.NewClient(), noted: wait.NewSignal(), changed: wait.NewSignal(),
		spool: spool{dir: o.Dir}, writing: make(chan struct{}, 1)}
	a.mu.refusals = map[string]*refusals{}
	if o.Dir == nil {
		return a
	}
	var err error
	if a.unsure, err = a.spool.load(); err != nil {
		o.Log.Warn("cannot read the entries that wait for the audit log; they are lost",
			"dir", o.Dir.Path(), "file", logfile.Audit, "err", err)
	}
	for _, c := range a.unsure {
		a.mu.queue, a.mu.bytes = append(a.mu.queue, c), a.mu.bytes+sizeOf(c)
	}
	return a
}

// Note records a change. It does not block.
func (a *Audit) Note(c klammapi.Change) {
	hasTopic := a.o.HasTopic()
	a.mu.Lock()
	defer a.mu.Unlock()
	if c.Refused != "" && !a.admitRefusalLocked(&c) {
		return
	}
	for _, text := range []*string{&c.What, &c.Topic, &c.Client, &c.Group, &c.By, &c.Refused} {
		*text = loglevel.Clip(*text, textMax)
	}
	if len(c.Undo) > undoMax {
		c.Undo = ""
	}
	for a.mu.bytes+sizeOf(&c) > queueBytes || !hasTopic && len(a.mu.queue) >= keptWithoutTopic {
		a.dropForLocked(&c)
		if hasTopic {
			a.mu.dropped++
		}
	}
	a.mu.queue, a.mu.bytes = append(a.mu.queue, &c), a.mu.bytes+sizeOf(&c)
	a.noted.Set()
	a.changed.Set()
}

// sizeOf estimates the memory of an entry.
func sizeOf(c *klammapi.Change) int {
	const fixed = 300
	return fixed + len(c.What) + len(c.Topic) + len(c.Client) + len(c.Group) + len(c.By) + len(c.Refused) + len(c.Undo)
}

// dropForLocked makes room for an entry. It drops the oldest refusal, routine change or twin of the new one. Only if
// there is none, it drops the oldest change.
func (a *Audit) dropForLocked(c *klammapi.Change) {
	at := max(slices.IndexFunc(a.mu.queue, func(o *klammapi.Change) bool {
		return o.Refused != "" || o.Routine || c.Refused == "" && o.What == c.What && o.By == c.By && o.Undo == c.Undo
	}), 0)
	a.mu.bytes -= sizeOf(a.mu.queue[at])
	a.mu.queue = slices.Delete(a.mu.queue, at, at+1)
}

// admitRefusalLocked reports whether to record a refusal, and adds the number of earlier ones that were not recorded.
func (a *Audit) admitRefusalLocked(c *klammapi.Change) bool {
	key := c.By + "\n" + c.From
	r := a.mu.refusals[key]
	if r == nil {
		if len(a.mu.refusals) >= clientsCounted {
			clear(a.mu.refusals)
		}
		r = &refusals{since: c.At}
		a.mu.refusals[key] = r
	}
	if c.At.Sub(r.since) >= refusalWindow {
		c.More = r.extra
		*r = refusals{since: c.At}
	}
	if r.told >= refusalsLogged {
		r.extra++
		return false
	}
	r.told++
	return true
}

// Queued returns the last entries of the queue that a client may see, newest first.
func (a *Audit) Queued(sees func(*klammapi.Change) bool, limit int) []klammapi.Change {
	seen := []klammapi.Change{}
	for _, c := range slices.Backward(a.queue()) {
		if len(seen) < limit && sees(c) {
			seen = append(seen, *c)
		}
	}
	return seen
}

func (a *Audit) queue() []*klammapi.Change {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.mu.queue)
}

// dequeue removes the entries that the topic has.
func (a *Audit) dequeue(stored map[klammapi.ChangeKey]bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.queue = slices.DeleteFunc(a.mu.queue, func(c *klammapi.Change) bool {
		isStored := stored[c.Key()]
		if isStored {
			a.mu.bytes -= sizeOf(c)
		}
		return isStored
	})
	a.changed.Set()
}
