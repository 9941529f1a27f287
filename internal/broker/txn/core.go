package txn

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// Config holds the coordinator's settings.
type Config struct {
	MaxTimeoutMs int64 // transaction.max.timeout.ms
	ExpirationMs int64 // transactional.id.expiration.ms
	MaxIDs       int   // klamm.transactional.ids.max; 0 for no limit
	Version      int16 // transaction.version of the cluster at the start; see VersionChanged
	// SharedWithKafka is set if one of Kafka's brokers may take over the partition at any time. It must then be able to
	// read all records.
	SharedWithKafka bool
	CommitVisible   bool // transaction.commit.visible
	NoTopicIDs      bool // inter.broker.protocol.version is below 2.8
}

// Core holds the transactional ids of one partition of __transaction_state. Only one goroutine may use it.
type Core struct {
	cfg          Config
	version      int16
	versionSince Time // the last change of the version, or the end of the load
	epoch        cluster.LeaderEpoch
	now          Time
	shift        int64 // see SetShift
	entries      map[string]*entry
	unchecked    map[string]int64 // by transactional id: the time of day before which its topics must have been created
	loading      bool
	// traced has the ids with a record since the last gap in the log, during a load. Compaction may have removed an abort.
	traced     map[string]bool
	inDoubt    bool // see Loaded
	isFull     bool // a new transactional id was refused, and none was accepted since
	effects    []Effect
	nextAppend AppendID
	appends    map[AppendID]func(cluster.ErrorCode)
	size       int
	room       func(continues bool) bool
}

// New returns a core that waits for its records: LoadRecord events, followed by Loaded.
func New(cfg Config) *Core {
	return &Core{cfg: cfg, version: cfg.Version, entries: map[string]*entry{}, unchecked: map[string]int64{}, loading: true,
		appends: map[AppendID]func(cluster.ErrorCode){}}
}

// Again returns a new core that waits for all records again.
func (c *Core) Again() *Core {
	cfg := c.cfg
	cfg.Version = c.version
	again := New(cfg)
	again.room = c.room
	return again
}

// SetShift tells the core how far the time of day is ahead of the time in its events, which does not follow changes of
// the wall clock. Records contain times of day, because later coordinators on other machines compare them with theirs.
func (c *Core) SetShift(by Time) { c.shift = int64(by) }

// SetExpiration replaces Config.ExpirationMs, which also depends on the other brokers.
func (c *Core) SetExpiration(ms int64) { c.cfg.ExpirationMs = ms }

// Step processes one event and returns its effects, in order. The caller owns the slice.
func (c *Core) Step(now Time, ev Event) []Effect {
	c.now, c.effects = now, nil
	if c.loading {
		c.stepLoading(ev)
		return c.effects
	}
	if c.inDoubt && !c.passesDoubt(ev) {
		return c.effects
	}
	switch e := ev.(type) {
	case Reconcile:
		c.reply(e.Token, ErrorResult{c.reconcile(e)})
	case Reconciled:
		c.resumeAll()
	case Judge:
		c.reply(e.Token, c.judge(e))
	case InitProducer:
		c.receive(e, e.Token, e.Conn)
	case AddPartitions:
		c.receive(e, e.Token, e.Conn)
	case End:
		c.receive(e, e.Token, e.Conn)
	case Verify:
		c.receive(e, e.Token, 0)
	case Describe:
		c.reply(e.Token, c.describe(e.ID))
	case List:
		c.reply(e.Token, c.list(e))
	case CollectStats:
		c.reply(e.Token, c.stats())
	case Appended:
		then := c.appends[e.Append]
		delete(c.appends, e.Append)
		then(e.Err)
	case ProducerIDTaken:
		c.takeProducerID(e)
	case MarkerDone:
		c.markerDone(e)
	case TopicAnswer:
		c.topicAnswered(e)
	case CreationsAnswer:
		if e.Token == 0 {
			c.checkCreations(e)
		} else {
			c.storeAnswered(e)
		}
	case ProducerAnswer:
		c.producerAnswered(e)
	case TimerFired:
		c.fireTimer(e.Timer)
	case Expire:
		c.expire(e.Behind)
	case VersionChanged:
		c.changeVersion(e.Version)
	case Reelected:
		c.epoch = e.Epoch
	case Unload:
		c.unload()
	case LoadRecord, LoadGap, Loaded:
		panic(fmt.Sprintf("txn: %T after loading has ended", e))
	}
	return c.effects
}

// stepLoading processes an event while the partition's records are being loaded. It refuses requests.
func (c *Core) stepLoading(ev Event) {
	switch e := ev.(type) {
	case LoadRecord:
		c.load(e)
	case LoadGap:
		c.traced = nil
	case Loaded:
		c.finishLoading(e)
	case VersionChanged:
		c.version = e.Version
	case CollectStats:
		c.reply(e.Token, Stats{})
	case Request:
		c.reply(tokenOf(e), Refusal(e, cluster.CoordinatorLoadInProgress))
	}
}

func tokenOf(r Request) Token {
	switch r := r.(type) {
	case InitProducer:
		return r.Token
	case AddPartitions:
		return r.Token
	case Verify:
		return r.Token
	case End:
		return r.Token
	case Describe:
		return r.Token
	case List:
		return r.Token
	case CollectStats:
		return r.Token
	case Reconcile:
		return r.Token
	case Judge:
		return r.Token
	}
	panic(fmt.Sprintf("txn: request %T", r))
}

func (c *Core) reply(t Token, value any) { c.effects = append(c.effects, Reply{t, value}) }

func (c *Core) startTimer(kind TimerKind, id string, at Time) {
	c.effects = append(c.effects, StartTimer{Timer{kind, id}, at})
}

// append writes records and calls then with the result, in a later Step.
func (c *Core) append(records []Record, then func(cluster.ErrorCode)) {
	c.nextAppend++
	c.appends[c.nextAppend] = then
	c.effects = append(c.effects, Append{c.nextAppend, records})
}

// write changes an entry to its next status when the record of it is committed, and then calls then with the result.
// All other requests for the entry wait until then.
func (c *Core) write(e *entry, next status, then func(cluster.ErrorCode)) {
	next.updatedMs = int64(c.now)
	e.writing = true
	layout := c.layout()
	c.append([]Record{stateRecord(e.id, next.shifted(c.shift), layout)}, func(code cluster.ErrorCode) {
		e.writing = false
		if code == cluster.None {
			c.change(e, next)
			e.stored, e.flexible, e.completeTry, e.completeAt = true, layout == flexible, 0, 0
		}
		then(code)
		c.serveQueue(e)
	})
}

// change changes the status of an entry in memory.
func (c *Core) change(e *entry, next status) {
	if e.state != next.state || !e.stored {
		c.effects = append(c.effects, StateChange{ID: e.id, From: e.state, To: next.state, ProducerID: next.producerID, Epoch: next.epoch, Reason: reasonTexts[e.reason]})
	}
	e.outcomes = e.outcomes.after(&e.status, &next)
	e.status, e.reason = next, noReason
	c.recount(e)
	delete(c.unchecked, e.id) // only an abort can precede the check
}

// unload replies to all waiting requests and removes all transactional ids.
func (c *Core) unload() {
	for _, id := range slices.Sorted(maps.Keys(c.entries)) {
		e := c.entries[id]
		for _, w := range append(e.queue, e.served...) {
			c.answer(w, Refusal(w.request, cluster.NotCoordinator))
		}
	}
	c.appends, c.entries, c.loading = map[AppendID]func(cluster.ErrorCode){}, map[string]*entry{}, true
	clear(c.unchecked)
	c.size, c.inDoubt = 0, false
}

// fireTimer processes a timer. It does nothing if the timer is not needed any more.
func (c *Core) fireTimer(t Timer) {
	e := c.entries[t.ID]
	if e == nil {
		return
	}
	switch t.Kind {
	case TimerTimeout:
		c.checkTimeout(e)
	case TimerWait:
		c.endWaits(e)
	case TimerRetry:
		c.retry(e)
	case TimerOffsets:
		c.serveQueue(e)
	case TimerCreations:
		c.askCreations(e)
	}
}

// Needs reports whether the timer is still needed. Others may be dropped before they fire.
func (c *Core) Needs(t Timer) bool {
	e := c.entries[t.ID]
	if e == nil {
		return false
	}
	switch t.Kind {
	case TimerTimeout, TimerCreations:
		return e.state == Ongoing
	case TimerWait:
		return len(e.queue)+len(e.served) > 0
	case TimerRetry:
		return e.isPrepared() || e.completeAt != 0
	case TimerOffsets:
		return len(e.queue) > 0
	}
	return false
}

// appendError returns the error code for clients after a failed append (Kafka:
// TransactionStateManager.appendTransactionToLog).
func appendError(code cluster.ErrorCode) cluster.ErrorCode {
	switch code {
	case cluster.MessageTooLarge, cluster.RecordListTooLarge:
		return cluster.UnknownServerError
	}
	return cluster.CoordinatorError(code)
}

// IDs returns the transactional ids, in any order.
func (c *Core) IDs() iter.Seq[string] { return maps.Keys(c.entries) }
