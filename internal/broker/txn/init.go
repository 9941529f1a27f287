package txn

import "klamm/internal/protocol/cluster"

func (c *Core) isValidTimeout(r InitProducer) bool {
	return r.TimeoutMs > 0 && int64(r.TimeoutMs) <= c.cfg.MaxTimeoutMs
}

// initProducer assigns the id to a producer. It first aborts an open transaction with an epoch that fences the previous
// owner. The request waits until that is complete.
func (c *Core) initProducer(e *entry, w *waiter, r InitProducer) bool {
	knowsID := r.ProducerID != NoProducerID
	isPresent := r.ProducerID == e.producerID && r.Epoch == e.epoch
	switch {
	case !c.isValidTimeout(r):
		c.answer(w, Refusal(r, cluster.InvalidTransactionTimeout))
		return true
	case e.isBusy():
		return false
	case e.state == Ongoing && knowsID && !isPresent:
		// Kafka aborts the transaction in this case, too. But a client that lost the response with the present epoch
		// cannot have begun a transaction with it.
		c.answer(w, Refusal(r, cluster.ProducerFenced))
		return true
	case e.state == Ongoing:
		e.reason = beganAgain
		c.fence(e, knowsID)
		return false
	}
	next, code := c.nextOwner(e, r)
	switch {
	case code != cluster.None:
		c.answer(w, Refusal(r, code))
		return true
	case next.producerID == NoProducerID:
		e.takingID = true
		c.effects = append(c.effects, TakeProducerID{e.id})
		return false
	}
	next.state, next.timeoutMs, next.startMs = Empty, r.TimeoutMs, -1
	next.clearPartitions()
	next.unmarked = nil
	usesFreshID := next.producerID == e.freshID
	c.awaitCommit(e, next, func() {
		if usesFreshID {
			e.freshID = NoProducerID
		}
		e.refusedPartitions = false
		c.answer(w, ProducerResult{ProducerID: next.producerID, Epoch: next.epoch})
	}, w)
	return true
}

// nextOwner returns the status with the producer id and epoch for the request. The producer id is NoProducerID if the
// core must request one first. No two producers ever own the same epoch of an id.
func (c *Core) nextOwner(e *entry, r InitProducer) (status, cluster.ErrorCode) {
	next := e.status
	isExhausted := e.epoch >= lastOwnedEpoch
	fresh := func(lastEpoch int16) (status, cluster.ErrorCode) {
		next.previousID, next.producerID, next.epoch, next.lastEpoch = e.producerID, e.freshID, 0, lastEpoch
		return next, cluster.None
	}
	switch {
	case e.epoch == NoEpoch:
		return fresh(NoEpoch)
	case r.ProducerID == NoProducerID && isExhausted:
		return fresh(NoEpoch)
	case r.ProducerID == NoProducerID:
		next.epoch, next.lastEpoch = e.epoch+1, NoEpoch // no client may claim that it lost the response
	case r.ProducerID == e.producerID && r.Epoch == e.epoch && isExhausted:
		return fresh(e.epoch)
	case r.ProducerID == e.producerID && r.Epoch == e.epoch:
		next.epoch, next.lastEpoch = e.epoch+1, e.epoch
	case e.isLastEpoch(r.Epoch) && (r.ProducerID == e.producerID || r.ProducerID == e.previousID && e.epoch == 0):
		// The client lost the first response, or its transaction timed out. No other client has the present epoch.
		if e.epoch > lastOwnedEpoch {
			return fresh(r.Epoch)
		}
	default:
		return next, cluster.ProducerFenced
	}
	return next, cluster.None
}

// takeProducerID continues the request that needs a producer id.
func (c *Core) takeProducerID(t ProducerIDTaken) {
	e := c.entries[t.ID]
	if e == nil || !e.takingID {
		return
	}
	e.takingID = false
	if t.Err == cluster.None {
		e.freshID = t.ProducerID
	} else if len(e.queue) > 0 {
		w := e.queue[0]
		e.queue = e.queue[1:]
		c.answer(w, Refusal(w.request, t.Err))
	}
	c.serveQueue(e)
}

// fence aborts an open transaction with the next epoch. If ownerLivesOn is set, the previous owner may request that
// epoch.
func (c *Core) fence(e *entry, ownerLivesOn bool) {
	next := e.status
	next.state, next.epoch, next.lastEpoch = PrepareAbort, e.epoch+1, NoEpoch
	if ownerLivesOn {
		next.lastEpoch = e.epoch
	}
	c.write(e, next, func(code cluster.ErrorCode) {
		if code == cluster.None {
			c.sendMarkers(e)
			return
		}
		e.reason = noReason
		c.failFence(e, code)
	})
}

// failFence replies to the request that has caused the abort. If a timeout was the cause, the timer triggers another
// attempt.
func (c *Core) failFence(e *entry, code cluster.ErrorCode) {
	if len(e.queue) > 0 {
		switch w := e.queue[0]; w.request.(type) {
		case InitProducer, End:
			e.queue = e.queue[1:]
			c.answer(w, Refusal(w.request, appendError(code)))
		}
	}
	c.startTimer(TimerTimeout, e.id, max(c.now+retryMaxMs, e.expiresAt()))
}

// expiresAt returns the time at which an open transaction times out.
func (e *entry) expiresAt() Time { return Time(e.startMs + int64(e.timeoutMs)) }

// checkTimeout aborts a transaction that has been open for too long. Its producer can continue with a new epoch.
func (c *Core) checkTimeout(e *entry) {
	switch {
	case e.state != Ongoing:
	case e.expiresAt() > c.now:
		c.startTimer(TimerTimeout, e.id, e.expiresAt())
	case e.isBusy():
		c.startTimer(TimerTimeout, e.id, c.now+retryMaxMs) // the producer may be ending the transaction
	default:
		e.reason = timedOut
		c.fence(e, true)
	}
}
