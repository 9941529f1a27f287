package whole

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/ops"
)

// topic is a name with its applications and their model. One goroutine runs its operations, one after the other, and
// repeats each step until it has certainly happened. So the model needs no search through possible orders.
type topic struct {
	w      *world
	name   string
	ledger *ledger
	// hasOldTransactions makes its producers keep their epoch, like all clients before transaction.version 2.
	hasOldTransactions bool

	id                   cluster.TopicID
	formerIDs            []cluster.TopicID
	partitions           int32
	producers, consumers applications
	parked               parkedOffset
	lastCommit           struct{ began, ended time.Time } // of the parked group, with the read before it
	// trashedAt is the time of the deletion while the topic is in the trash, and otherwise nil.
	trashedAt atomic.Pointer[time.Time]
	// isRecreated is set while the test may have created a stand-in.
	isRecreated atomic.Bool

	outputs        *topic // of the processor, if there is one
	isOutput       bool
	latest         latestPromise
	settled        settled
	merge          atomic.Pointer[watchedMerge] // nil unless a restore is running
	mergeAppends   chan *machine                // see interruptMerge
	lastDeletion   moment
	trashedBefore  moment // the last deletion that was taken back
	lastRestore    moment // in place of a stand-in
	lastReset      moment // of positions, by any restore from the trash
	lastFinal      moment // a deletion that nobody undoes
	lastTruncation moment // by a follower
}

// newTopic creates a topic with two partitions. Its applications do not run yet.
func (w *world) newTopic(name string) *topic {
	t := &topic{w: w, name: name, ledger: &ledger{clock: w.clock, origin: name}, parked: parkedOffset{offset: -1}}
	t.ledger.compacted, t.hasOldTransactions = w.plan.compacts(), w.plan.hasOldTransactions
	t.mergeAppends = make(chan *machine)
	w.addTopic(t)
	t.create()
	if !w.plan.isBesideKafka { // which has no share groups
		t.configureShareGroup()
	}
	return t
}

func (w *world) addTopic(t *topic) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.topics = append(w.topics, t)
}

func (t *topic) settings() map[string]string { return pairs(baseTopicSettings, t.w.plan.topicSettings) }

// create ends when a new topic has the name. Producers may be quicker.
func (t *topic) create() {
	began := time.Now()
	t.w.once(func() {
		t.w.command("create "+t.name, func(ctx context.Context, tools *ops.Client) error {
			wanted := ops.NewTopic{Name: t.name, Partitions: 2, Copies: t.w.plan.replicationFactor(), Settings: t.settings()}
			_, refusal := tools.CreateTopic(ctx, wanted, false)
			if err := t.adopt(ctx); err != nil {
				return errors.Join(refusal, err)
			}
			if refusal == nil {
				return nil
			}
			_, err := tools.ChangeTopicSettings(ctx, t.name, t.settings(), nil, false)
			return err
		})
	})
	t.trashedAt.Store(nil)
	if t.w.plan.autoCreates() {
		t.endUndoEntries(began) // or a later change would share the undo entry of these settings
	}
}

// endUndoEntries purges the records until no change since a time is open. One purge is not enough for a new topic,
// because the broker that gets it may not know that topic yet.
func (t *topic) endUndoEntries(since time.Time) {
	isOpen := func(e klammapi.UndoEntry) bool {
		return e.OfRecords() && e.Topic == t.name && e.State == "open" && !e.At.Before(since.Truncate(time.Millisecond))
	}
	for remains := true; remains; {
		t.purgeRecords()
		t.w.command("list the changes of "+t.name, func(ctx context.Context, tools *ops.Client) error {
			list, err := tools.UndoEntries(ctx, klammapi.UndoRequest{})
			remains = slices.ContainsFunc(list.Entries, isOpen)
			return err
		})
	}
}

// adopt takes the id and the size of the topic that has the name now, if that is no deleted one.
func (t *topic) adopt(ctx context.Context) error {
	client := t.w.client()
	defer client.Close()
	listed, err := t.describe(ctx, client)
	if err != nil {
		return err
	}
	if slices.Contains(t.formerIDs, listed.TopicID) {
		return errors.New("a broker still lists a deleted topic")
	}
	t.id, t.partitions = listed.TopicID, int32(len(listed.Partitions))
	return nil
}

func (t *topic) describe(ctx context.Context, client *kgo.Client) (kmsg.MetadataResponseTopic, error) {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t.name}}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return kmsg.MetadataResponseTopic{}, err
	}
	return resp.Topics[0], kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// alter changes settings, which are given as KEY=VALUE.
func (t *topic) alter(settings string) {
	t.w.once(func() {
		t.w.command("alter "+t.name+" "+settings, func(ctx context.Context, tools *ops.Client) error {
			_, err := tools.ChangeTopicSettings(ctx, t.name, pairs(settings), nil, false)
			return err
		})
	})
}

// gaveWay reports whether a full disk has made a change of the topic final since a time. The audit log must say so,
// or have said so before its disk lost writes.
func (t *topic) gaveWay(ctx context.Context, tools *ops.Client, since time.Time) bool {
	if !t.w.lastFullDisk.after(since) {
		return false
	}
	query := klammapi.ChangeQuery{Last: 100, Text: "a disk is full"}
	changes, _ := auditlog.NewReader(tools).Select(ctx, query) // callers try again
	t.w.mu.Lock()
	defer t.w.mu.Unlock()
	return slices.ContainsFunc(append(changes, t.w.formerAudit...), func(c klammapi.Change) bool {
		return query.Matches(&c) && c.Topic == t.name && c.At.After(since)
	})
}
