package txn

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

func prepared(commit bool) State {
	if commit {
		return PrepareCommit
	}
	return PrepareAbort
}

func completed(commit bool) State {
	if commit {
		return CompleteCommit
	}
	return CompleteAbort
}

// end commits or aborts a transaction. It replies when the decision is committed, before any marker is written.
func (c *Core) end(e *entry, w *waiter, r End) bool {
	if e.writing || e.takingID || !c.hasSameTopics(e, w, r) {
		return false
	}
	if r.Version >= 2 {
		return c.endV2(e, w, r)
	}
	result := ProducerResult{ProducerID: r.ProducerID, Epoch: r.Epoch}
	code := e.checkClient(r.ProducerID, r.Epoch)
	switch {
	case code != cluster.None && r.ProducerID == e.producerID && e.timedOut(r.Epoch) && !r.Commit:
		c.answer(w, result) // already aborted
	case code != cluster.None:
		c.answer(w, Refusal(r, code))
	case e.state == Ongoing:
		next := e.status
		next.state, next.version = prepared(r.Commit), r.Version
		c.decide(e, w, next, result)
	case e.state == prepared(r.Commit), e.state == completed(r.Commit):
		c.answerEnd(e, w, result) // repeated: the decision is in the log
	case !r.Commit && (e.refusedPartitions || e.state == Empty):
		c.answer(w, result) // the transaction never had a partition
		e.refusedPartitions = false
	case !r.Commit && e.state == PrepareCommit:
		return false
	case !r.Commit && e.state == CompleteCommit:
		// There are two cases. Either the producer aborts a transaction that it has committed. Or another coordinator
		// had refused the partitions of the next transaction. In the second case the producer has made no error. With
		// this code it requests its next epoch and continues, while INVALID_TXN_STATE would be fatal.
		c.answer(w, Refusal(r, cluster.InvalidProducerIDMapping))
	default:
		c.answer(w, Refusal(r, cluster.InvalidTxnState))
	}
	return true
}

// endV2 ends a transaction with transaction.version 2. Each transaction then has its own epoch, which identifies late
// requests. The result has the next epoch.
func (c *Core) endV2(e *entry, w *waiter, r End) bool {
	isRetry := e.isEndedBy(r.ProducerID, r.Epoch)
	producerID, epoch := e.next()
	switch {
	case e.isRetired() && r.ProducerID == e.producerID && e.isLastEpoch(r.Epoch):
		return c.endRetired(e, w, r)
	case isRetry && (e.state == prepared(r.Commit) || e.state == completed(r.Commit)):
		if epoch > lastOwnedEpoch {
			c.answer(w, Refusal(r, cluster.InvalidProducerIDMapping)) // makes the client request a new id
		} else {
			c.answerEnd(e, w, ProducerResult{ProducerID: producerID, Epoch: epoch})
		}
		return true
	case isRetry && r.Commit && e.timedOut(r.Epoch):
		c.answer(w, Refusal(r, cluster.TransactionAbortable))
		return true
	case isRetry && e.state != Ongoing && e.state != Empty:
		c.answer(w, Refusal(r, cluster.InvalidTxnState))
		return true
	case e.isPrepared() && e.isNext(r.ProducerID, r.Epoch):
		return false
	case e.isPrepared():
		c.answer(w, Refusal(r, cluster.ProducerFenced))
		return true
	case e.checkOwner(r.ProducerID, r.Epoch) != cluster.None:
		c.answer(w, Refusal(r, e.checkOwner(r.ProducerID, r.Epoch)))
		return true
	case e.state != Ongoing && r.Commit:
		c.answer(w, Refusal(r, cluster.InvalidTxnState))
		return true
	}
	next := e.status
	if e.state != Ongoing { // an abort without a transaction: the client gets its next epoch
		next.clearPartitions()
		next.startMs = int64(c.now)
	}
	next.state, next.epoch, next.lastEpoch, next.version = prepared(r.Commit), e.epoch+1, e.epoch, r.Version
	next.unmarked = nil
	if e.epoch >= lastOwnedEpoch {
		if e.freshID == NoProducerID {
			e.takingID = true
			c.effects = append(c.effects, TakeProducerID{e.id})
			return false
		}
		next.nextID, e.freshID = e.freshID, NoProducerID
	}
	producerID, epoch = next.next()
	c.decide(e, w, next, ProducerResult{ProducerID: producerID, Epoch: epoch})
	return true
}

// isEndedBy reports whether the last transaction was open with this producer id and epoch, for transaction.version 2.
func (e *entry) isEndedBy(producerID int64, epoch int16) bool {
	if e.lastEpoch == NoEpoch || epoch != e.lastEpoch {
		return false
	}
	return producerID == e.producerID && e.epoch == epoch+1 || producerID == e.previousID && e.epoch == 0
}

// decide commits the decision, replies and sends the markers.
func (c *Core) decide(e *entry, w *waiter, next status, result ProducerResult) {
	c.awaitCommit(e, next, func() {
		if !c.cfg.CommitVisible {
			c.answer(w, result) // the client need not wait for the markers
		}
		c.sendMarkers(e)
		c.answerEnd(e, w, result)
	}, w)
}

// answerEnd replies to a request whose decision is in the log. With transaction.commit.visible, the reply to a commit
// waits until all partitions have the marker, or for visibleWaitMs.
func (c *Core) answerEnd(e *entry, w *waiter, result ProducerResult) {
	if w.answered || !c.cfg.CommitVisible || e.state != PrepareCommit || len(e.markers) == 0 {
		c.answer(w, result)
		return
	}
	w.committed, w.deadline = &result, c.now+visibleWaitMs
	e.served = append(e.served, w)
	c.startTimer(TimerWait, e.id, e.nextDeadline())
}

// answerCommits replies to the commits that have waited for the markers.
func (c *Core) answerCommits(e *entry) {
	isCommitted := func(w *waiter) bool { return w.committed != nil }
	for _, w := range e.served {
		if isCommitted(w) {
			c.answer(w, *w.committed)
		}
	}
	e.served = slices.DeleteFunc(e.served, isCommitted)
}

// Committing reports whether commit markers are being written, or may be without a further request. stuck is set if
// that will take a while.
func (c *Core) Committing() (busy, stuck bool) {
	if !c.IsServing() {
		return true, true
	}
	commits := func(w *waiter) bool {
		end, ends := w.request.(End)
		return ends && end.Commit
	}
	for _, e := range c.entries {
		busy = busy || slices.ContainsFunc(e.queue, commits) || slices.ContainsFunc(e.served, commits)
		if e.state == PrepareCommit {
			for _, m := range e.markers {
				busy, stuck = true, stuck || m.failures > 0
			}
		}
	}
	return busy, stuck
}
