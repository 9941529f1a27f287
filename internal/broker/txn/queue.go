package txn

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

const (
	// waitMs is the time that a request waits for a transition, before it gets CONCURRENT_TRANSACTIONS. Later requests
	// of the connection wait, too, because responses are sent in order.
	waitMs = 500
	// commitWaitMs is the time that a request waits for its own record. The append of the record continues after that.
	commitWaitMs = 10_000
	// visibleWaitMs is the time that a commit waits for its markers with transaction.commit.visible.
	visibleWaitMs = 5000
	// queueMax limits the number of waiting requests for one transactional id.
	queueMax = 16
)

// entry is a transactional id. Small fields are next to each other; see status.
type entry struct {
	id string
	status
	outcomes   outcomes
	stored     bool // the log has a record of it
	flexible   bool // that record has version 1
	unreadable bool // that record cannot be read, and the id is unavailable
	writing    bool // a record is being written
	takingID   bool // a producer id was requested
	// refusedPartitions is set if the producer wanted to begin another transaction and was told to retry.
	refusedPartitions bool
	completeTry       int8   // number of failed attempts to write the completion
	reason            reason // for the transition in progress

	counted        int32 // its part of the Size
	lastPartitions int32 // of the last transaction that has ended

	freshID int64 // an unused producer id, or NoProducerID

	sender cluster.Sender

	queue  []*waiter // requests that wait for their turn
	served []*waiter // requests whose own record, or whose markers, are being written

	markers    map[cluster.TopicPartition]*markerState // markers that are not written yet, after the decision
	completeAt Time                                    // time to write the completion, if no other record replaces it before; or 0
	offsetsAt  Time                                    // the next transaction must not commit offsets before; see offsetsPauseMs
}

// reason explains a transition that the producer has not requested, for the log.
type reason uint8

const (
	noReason reason = iota
	beganAgain
	timedOut
	topicMayBeNewer
	topicReplaced
	partitionLostEnd
	coordinatorLostEnd
)

var reasonTexts = [...]string{
	beganAgain:         "the producer began again",
	timedOut:           "its time was over",
	topicMayBeNewer:    "one of its topics may have been deleted or created again since it began, and its record has no topic ids",
	topicReplaced:      "one of its topics was deleted and created again",
	partitionLostEnd:   "one of its partitions may have lost records",
	coordinatorLostEnd: "its partition of __transaction_state may have lost records",
}

func newEntry(id string) *entry {
	return &entry{id: id, status: newStatus(), freshID: NoProducerID}
}

// isBusy reports whether the status is about to change.
func (e *entry) isBusy() bool { return e.writing || e.takingID || e.isPrepared() }

// waiter is a waiting request.
type waiter struct {
	request  Request
	token    Token
	deadline Time
	answered bool
	// askedStore is set for a request that has asked for its topics. inStore is the answer; nil before.
	askedStore bool
	inStore    map[string]cluster.TopicCreation
	// committed is the reply to a commit that waits for its markers, and nil for other requests.
	committed *ProducerResult
}

func (c *Core) answer(w *waiter, value any) {
	if !w.answered {
		w.answered = true
		c.reply(w.token, value)
	}
}

// receive processes a request or queues it.
func (c *Core) receive(r Request, token Token, conn uint64) {
	e := c.entries[r.TransactionalID()]
	if e == nil {
		init, isInit := r.(InitProducer)
		switch {
		case !isInit:
			c.reply(token, Refusal(r, cluster.InvalidProducerIDMapping))
			return
		case !c.isValidTimeout(init):
			c.reply(token, Refusal(r, cluster.InvalidTransactionTimeout))
			return
		}
		if c.cfg.MaxIDs > 0 && len(c.entries) >= c.cfg.MaxIDs {
			c.refuseID(init)
			return
		}
		if !c.hasRoom(false) {
			c.reply(token, Refusal(r, cluster.PolicyViolation))
			return
		}
		c.isFull = false
		e = newEntry(init.ID)
		c.entries[e.id] = e
		c.recount(e)
	}
	switch {
	case e.unreadable:
		c.reply(token, Refusal(r, cluster.CoordinatorNotAvailable))
		return
	case e.sender.IsLate(conn):
		c.reply(token, Refusal(r, cluster.ConcurrentTransactions)) // all clients repeat the request
		return
	}
	w := &waiter{request: r, token: token, deadline: c.now + waitMs}
	if len(e.queue) == 0 && c.serve(e, w) {
		c.maybeForget(e)
		return
	}
	if len(e.queue) >= queueMax {
		c.giveUp(e, w)
		return
	}
	e.queue = append(e.queue, w)
	if len(e.queue) == 1 {
		c.startTimer(TimerWait, e.id, w.deadline)
	}
}

// refuseID refuses a transactional id because there are too many. A retry would not succeed before others expire, so
// the error is one that clients report to the application. Only the first refusal is logged.
func (c *Core) refuseID(r InitProducer) {
	if !c.isFull {
		c.isFull = true
		c.effects = append(c.effects, Problem{ID: r.ID, Err: cluster.PolicyViolation,
			Reason: "refused a new transactional id: this partition of __transaction_state holds klamm.transactional.ids.max of them. " +
				"Look for an application that uses a new id at each start, or lower transactional.id.expiration.ms to remove unused ids sooner"})
	}
	c.reply(r.Token, Refusal(r, cluster.PolicyViolation))
}

// serve replies to a request or starts its transition. It returns false if the request has to wait.
func (c *Core) serve(e *entry, w *waiter) bool {
	if c.awaitsCheck(e, w.request) {
		return false
	}
	switch r := w.request.(type) {
	case InitProducer:
		return c.initProducer(e, w, r)
	case AddPartitions:
		return c.addPartitions(e, w, r)
	case Verify:
		return c.verify(e, w, r)
	case End:
		return c.end(e, w, r)
	}
	panic("txn: a request that is about no transactional id")
}

// serveQueue processes waiting requests in order, until one of them has to wait.
func (c *Core) serveQueue(e *entry) {
	if c.entries[e.id] != e {
		return
	}
	for len(e.queue) > 0 && c.serve(e, e.queue[0]) {
		e.queue = e.queue[1:]
	}
	c.maybeForget(e)
}

// maybeForget removes an entry that was never stored.
func (c *Core) maybeForget(e *entry) {
	if !e.stored && !e.writing && !e.takingID && len(e.queue) == 0 && c.entries[e.id] == e {
		c.remove(e)
	}
}

// awaitCommit writes the next status for requests. answer must reply to them when the record is committed.
func (c *Core) awaitCommit(e *entry, next status, answer func(), requests ...*waiter) {
	for _, w := range requests {
		w.deadline = c.now + commitWaitMs
	}
	e.served = append(e.served, requests...)
	c.startTimer(TimerWait, e.id, e.nextDeadline())
	c.write(e, next, func(code cluster.ErrorCode) {
		e.served = slices.DeleteFunc(e.served, func(w *waiter) bool { return slices.Contains(requests, w) })
		if code == cluster.None {
			answer()
			return
		}
		for _, w := range requests {
			c.answer(w, Refusal(w.request, appendError(code)))
		}
	})
}

// endWaits replies to the requests that have timed out.
func (c *Core) endWaits(e *entry) {
	isOver := func(w *waiter) bool { return w.deadline <= c.now }
	for _, w := range e.queue {
		if isOver(w) {
			c.giveUp(e, w)
		}
	}
	e.queue = slices.DeleteFunc(e.queue, isOver)
	for _, w := range e.served {
		switch {
		case !isOver(w):
		case w.committed != nil:
			c.answer(w, *w.committed)
		default:
			c.answer(w, Refusal(w.request, cluster.CoordinatorNotAvailable))
		}
	}
	e.served = slices.DeleteFunc(e.served, isOver)
	if len(e.queue)+len(e.served) > 0 {
		c.startTimer(TimerWait, e.id, e.nextDeadline())
	}
	c.serveQueue(e) // requests behind them may be ready
}

func (e *entry) nextDeadline() Time {
	first := Time(1<<63 - 1)
	for _, w := range e.queue {
		first = min(first, w.deadline)
	}
	for _, w := range e.served {
		first = min(first, w.deadline)
	}
	return first
}

// giveUp makes the client retry.
func (c *Core) giveUp(e *entry, w *waiter) {
	if r, ok := w.request.(AddPartitions); ok && e.isNext(r.ProducerID, r.Epoch) {
		e.refusedPartitions = true
	}
	c.answer(w, Refusal(w.request, cluster.ConcurrentTransactions))
}

// isNext reports whether the producer id and epoch are those of the next transaction.
func (e *entry) isNext(producerID int64, epoch int16) bool {
	id, next := e.next()
	return producerID == id && epoch == next
}
