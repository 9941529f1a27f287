package txn

import (
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// If the core's own log has lost its end, any status may be out of date. A producer may have a later epoch, which the
// core would assign a second time. And the markers of a loaded decision could end a later transaction. So the core
// sends none, and retires all producer ids: it uses up their epochs. Each producer aborts as after a timeout, and
// continues with a new producer id. Leaders end what is open of the retired ones, by the verdicts in outcomes.go.
//
// If another log has lost its end, the open transactions that have written to it are aborted.

// InDoubt reports whether the core waits for Reconciled.
func (c *Core) InDoubt() bool { return c.inDoubt }

// IsServing reports whether the core is neither loading nor in doubt.
func (c *Core) IsServing() bool { return !c.loading && !c.inDoubt }

// passesDoubt reports whether a core in doubt handles an event. It refuses other requests.
func (c *Core) passesDoubt(ev Event) bool {
	r, isRequest := ev.(Request)
	_, isStats := ev.(CollectStats)
	reconcile, _ := ev.(Reconcile)
	if !isRequest || isStats || reconcile.OwnLog {
		return true
	}
	c.reply(tokenOf(r), Refusal(r, cluster.CoordinatorLoadInProgress))
	return false
}

// isRetired reports whether the producer id can have no further transaction.
func (s *status) isRetired() bool { return s.epoch > lastOwnedEpoch && s.state == CompleteAbort }

// retired returns the status with its epochs used up. Producers that it has fenced stay fenced.
func (s status) retired() status {
	if s.lastEpoch == NoEpoch || s.lastEpoch > s.epoch { // the latter belongs to the previous producer id
		s.lastEpoch = s.epoch
	}
	s.state, s.epoch, s.nextID, s.unmarked = CompleteAbort, lastOwnedEpoch+1, NoProducerID, nil
	s.clearPartitions()
	return s
}

// isLastEpoch reports whether the owner of an epoch may request the next one. The owner of a retired producer id may
// have any epoch that the lost records have assigned.
func (s *status) isLastEpoch(epoch int16) bool {
	return s.lastEpoch != NoEpoch && (epoch == s.lastEpoch || s.isRetired() && epoch > s.lastEpoch)
}

// reconcile begins the changes that a Reconcile request needs. It returns None if there are none left.
func (c *Core) reconcile(r Reconcile) cluster.ErrorCode {
	if r.OwnLog {
		return c.retireAll()
	}
	code := cluster.None
	for _, id := range slices.Sorted(maps.Keys(c.entries)) {
		e := c.entries[id]
		mayLackRecords := func(tp cluster.TopicPartition) bool {
			lost, ok := r.Ends[tp]
			return ok && !e.isOfAnotherTopic(Partition{tp, lost.TopicID}) && e.startMs+c.shift <= r.SinceMs
		}
		if e.state != Ongoing || !slices.ContainsFunc(e.partitions, mayLackRecords) {
			continue
		}
		code = cluster.ConcurrentTransactions
		if !e.isBusy() {
			e.reason = partitionLostEnd
			c.fence(e, true)
		}
	}
	return code
}

func (c *Core) retireAll() cluster.ErrorCode {
	if !c.inDoubt {
		return cluster.NotCoordinator // it has resumed its transactions, so only a new load can do it
	}
	code := cluster.None
	var chosen []*entry
	for _, id := range slices.Sorted(maps.Keys(c.entries)) {
		if e := c.entries[id]; !e.unreadable && !e.isRetired() {
			code = cluster.ConcurrentTransactions
			if !e.writing {
				chosen = append(chosen, e)
			}
		}
	}
	layout := c.layout()
	c.writeAll(chosen, func(e *entry) Record {
		next := e.retired()
		return stateRecord(e.id, next.shifted(c.shift), layout)
	}, func(e *entry) {
		if e.state == Ongoing {
			e.reason = coordinatorLostEnd
		}
		c.change(e, e.retired())
		e.flexible = layout == flexible
	})
	return code
}

// endRetired ends a transaction of a retired producer id with transaction.version 2. The response has the new id.
func (c *Core) endRetired(e *entry, w *waiter, r End) bool {
	switch isCommitted := e.outcomes.committed.has(r.Epoch); {
	case r.Commit && !isCommitted:
		c.answer(w, Refusal(r, cluster.TransactionAbortable))
	case !r.Commit && isCommitted:
		c.answer(w, Refusal(r, cluster.InvalidTxnState))
	case e.freshID == NoProducerID:
		e.takingID = true
		c.effects = append(c.effects, TakeProducerID{e.id})
		return false
	default:
		next := e.status
		next.state, next.version = completed(r.Commit), r.Version
		next.previousID, next.producerID, next.epoch, next.lastEpoch = e.producerID, e.freshID, 0, r.Epoch
		e.freshID = NoProducerID
		c.awaitCommit(e, next, func() { c.answer(w, ProducerResult{ProducerID: next.producerID}) }, w)
	}
	return true
}
