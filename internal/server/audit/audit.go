// Package audit remembers the changes that clients made at this broker, and writes them to a topic.
package audit

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/loglevel"
	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/topics"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/logfile"
)

const (
	kept = 1000 // changes that a broker remembers
	// refusalsLogged is the number of refusals of one client that are logged in each refusalWindow. The next entry counts
	// the rest. So nobody hides a change behind a flood of refusals.
	refusalsLogged = 5
	refusalWindow  = time.Minute
	clientsCounted = 1000 // clients whose refusals are counted separately
	textMax        = 1000 // bytes of each text in a change
	// undoMax is the longest command that is kept to revert a change, because part of a command is of no use. It is enough
	// for the offsets of about 300 partitions.
	undoMax      = 4 << 10
	writeTimeout = 10 * time.Second
	retryPause   = 5 * time.Second
	// creationPause is the usual time until a new topic has a leader.
	creationPause = 500 * time.Millisecond
	batchSize     = 200 // changes in one write to the topic
)

// Options configures an Audit.
type Options struct {
	Log    *slog.Logger
	Stored func() bool // reports audit.topic.enable
	Topics *metadata.Cache
	Dir    vfs.FS // the log dir in which changes outlast a restart; nil for none
	// CreateTopic creates a topic that the brokers themselves write to.
	CreateTopic func(context.Context, topics.NewTopic) error
	Dial        func(context.Context, cluster.BrokerID) (*wire.ClientConn, error)
	// Failures records the background tasks that fail. It may be nil.
	Failures *background.Failures
}

// Audit remembers the changes that clients made at this broker, and those that were refused. With audit.topic.enable it
// also writes them to a topic.
type Audit struct {
	o       Options
	wake    wait.Signal // of Run
	noted   wait.Signal // of RunJournal
	journal journal
	mu      struct {
		sync.Mutex
		kept     []*klammapi.Change // oldest first; never modified
		unsent   []*klammapi.Change // for the topic, oldest first
		lost     int                // changes that never reach the topic
		refusals map[string]*refusals
	}
}

// refusals counts the refusals of one client.
type refusals struct {
	since       time.Time
	told, extra int
}

// New returns an Audit with the changes that the broker remembered before its start.
func New(o Options) *Audit {
	a := &Audit{o: o, wake: wait.NewSignal(), noted: wait.NewSignal(), journal: journal{dir: o.Dir}}
	a.mu.refusals = map[string]*refusals{}
	if o.Dir == nil {
		return a
	}
	var err error
	if a.mu.kept, err = a.journal.load(); err != nil {
		o.Log.Warn("cannot read the audit log in the log dir; the changes before this start are lost", "dir", o.Dir.Path(), "file", logfile.Audit, "err", err)
	}
	return a
}

// Note records a change. It does not block.
func (a *Audit) Note(c klammapi.Change) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c.Refused != "" && !a.admitRefusalLocked(&c) {
		return
	}
	c.What, c.Topic, c.Client = loglevel.Clip(c.What, textMax), loglevel.Clip(c.Topic, textMax), loglevel.Clip(c.Client, textMax)
	if len(c.Undo) > undoMax {
		c.Undo = ""
	}
	a.mu.kept = appendBounded(a.mu.kept, &c)
	a.noted.Set()
	if !a.o.Stored() {
		return
	}
	if len(a.mu.unsent) == kept {
		a.mu.lost++
	}
	a.mu.unsent = appendBounded(a.mu.unsent, &c)
	a.wake.Set()
}

// appendBounded appends a change. If the list is full, it drops the oldest refusal, routine change or twin of the new
// one. Only if there is none, it drops the oldest change.
func appendBounded(list []*klammapi.Change, c *klammapi.Change) []*klammapi.Change {
	if len(list) >= kept {
		at := max(slices.IndexFunc(list, func(o *klammapi.Change) bool {
			return o.Refused != "" || o.Routine || c.Refused == "" && o.What == c.What && o.By == c.By && o.Undo == c.Undo
		}), 0)
		list = slices.Delete(list, at, at+1)
	}
	return append(list, c)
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

// SeenBy returns the last changes that a client may see, newest first.
func (a *Audit) SeenBy(sees func(*klammapi.Change) bool, limit int) []klammapi.Change {
	a.mu.Lock()
	all := slices.Clone(a.mu.kept)
	a.mu.Unlock()
	seen := []klammapi.Change{}
	for _, c := range slices.Backward(all) {
		if len(seen) < limit && sees(c) {
			seen = append(seen, *c)
		}
	}
	return seen
}

// Run writes changes to the topic until ctx ends.
func (a *Audit) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.wake:
		}
		for failing, created := false, false; ; {
			a.mu.Lock()
			batch, lost := slices.Clone(a.mu.unsent[:min(len(a.mu.unsent), batchSize)]), a.mu.lost
			a.mu.lost = 0
			a.mu.Unlock()
			if lost > 0 {
				a.o.Log.Warn("changes are missing in the audit topic, because the broker could not write them in time", "topic", klammapi.AuditTopic, "changes", lost)
			}
			if len(batch) == 0 {
				break
			}
			err := a.write(ctx, batch)
			a.o.Failures.NoteUntil(writeTask, err, func() bool { return !a.o.Stored() })
			if err == nil {
				a.sent(batch)
				failing = false
				continue
			}
			if errors.Is(err, errJustCreated) && !created {
				created = true
				wait.Sleep(ctx, creationPause)
				continue
			}
			if !failing && ctx.Err() == nil {
				a.o.Log.Warn("cannot write to the audit topic, retrying", "topic", klammapi.AuditTopic, "err", err, "wait", retryPause)
			}
			failing = true
			if !wait.Sleep(ctx, retryPause) {
				return nil
			}
		}
	}
}

var writeTask = background.Task{Name: "write to the audit topic", Effect: "Only this broker has its latest audit log entries."}

// sent removes written changes from the queue. Some may have been dropped from it in the meantime.
func (a *Audit) sent(batch []*klammapi.Change) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.unsent = slices.DeleteFunc(a.mu.unsent, func(c *klammapi.Change) bool { return slices.Contains(batch, c) })
}

var errJustCreated = errors.New("the topic has just been created")

// write appends changes to the topic, as any producer does. If the topic does not exist, it creates the topic instead.
func (a *Audit) write(ctx context.Context, changes []*klammapi.Change) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	image := a.o.Topics.Image()
	topic, ok := image.Topic(klammapi.AuditTopic)
	if !ok {
		if err := a.o.CreateTopic(ctx, topicSettings(len(image.Brokers()))); err != nil {
			return err
		}
		return errJustCreated
	}
	if len(topic.Partitions) == 0 || topic.Partitions[0].Leader < 0 {
		return errors.New("the topic has no leader")
	}
	conn, err := a.o.Dial(ctx, topic.Partitions[0].Leader)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	batch := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1})
	for _, c := range changes {
		value, err := json.Marshal(c)
		if err != nil {
			return err
		}
		batch.Append(c.At.UnixMilli(), nil, value)
	}
	records, err := batch.Build()
	if err != nil {
		return err
	}
	return conn.Produce(ctx, cluster.TopicPartition{Topic: klammapi.AuditTopic}, records, writeTimeout)
}

// topicSettings returns a topic that keeps changes for 90 days, up to 256 MB.
func topicSettings(brokers int) topics.NewTopic {
	t := topics.NewTopic{Name: klammapi.AuditTopic, Partitions: 1, ReplicationFactor: int16(min(brokers, 3)), Essential: true}
	for key, value := range map[string]string{"retention.ms": "7776000000", "retention.bytes": "268435456", "segment.bytes": "16777216"} {
		t.Settings = append(t.Settings, topics.Setting{Name: key, Value: &value})
	}
	return t
}
