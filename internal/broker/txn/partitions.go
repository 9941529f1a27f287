package txn

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// checkOwner returns the error code for a request with this producer id and epoch, or None.
func (e *entry) checkOwner(producerID int64, epoch int16) cluster.ErrorCode {
	switch {
	case producerID != e.producerID:
		return cluster.InvalidProducerIDMapping
	case epoch != e.epoch:
		return cluster.ProducerFenced
	}
	return cluster.None
}

// checkClient does the same as checkOwner for clients before transaction.version 2. If a client's transaction has timed
// out, it is not fenced: this code makes it request its next epoch.
func (e *entry) checkClient(producerID int64, epoch int16) cluster.ErrorCode {
	if producerID == e.producerID && epoch != e.epoch && e.timedOut(epoch) {
		return cluster.InvalidProducerIDMapping
	}
	return e.checkOwner(producerID, epoch)
}

// timedOut reports whether the coordinator aborted the last transaction with this epoch. Its producer may continue.
func (e *entry) timedOut(epoch int16) bool {
	return e.isLastEpoch(epoch) && (e.state == PrepareAbort || e.state == CompleteAbort)
}

// offsetsPauseMs is the time between the end of a transaction with offsets and the offsets of the next one, beside
// brokers of Apache Kafka. They answer WriteTxnMarkers for a partition of __consumer_offsets before they apply the
// marker (KafkaApis.handleWriteTxnMarkersRequest). If the next offsets of the producer arrive in between, the broker
// loses both (GroupMetadata.completePendingTxnOffsetCommit), and the application processes its records again. Kafka's
// own coordinator is so slow that this is rare.
const offsetsPauseMs = 100

// isBesideKafka reports whether some brokers of the cluster are Kafka's.
func (c *Core) isBesideKafka() bool { return c.cfg.SharedWithKafka && c.version == 0 }

// mustPause reports whether a request adds offsets too early after the last transaction.
func (c *Core) mustPause(e *entry, r AddPartitions) bool {
	return c.now < e.offsetsAt && slices.ContainsFunc(r.Partitions, func(p Partition) bool { return p.Topic == cluster.GroupOffsetsTopic })
}

func (c *Core) addPartitions(e *entry, w *waiter, r AddPartitions) bool {
	if e.isBusy() {
		return false
	}
	if c.mustPause(e, r) {
		c.startTimer(TimerOffsets, e.id, e.offsetsAt)
		return false
	}
	check, abortable := e.checkClient, cluster.UnknownProducerID
	if r.Version >= 2 {
		check, abortable = e.checkOwner, cluster.TransactionAbortable
	}
	if code := check(r.ProducerID, r.Epoch); code != cluster.None {
		if code == cluster.ProducerFenced && e.isRetired() && e.isLastEpoch(r.Epoch) {
			code = abortable
		}
		c.answer(w, ErrorResult{code})
		return true
	}
	next := e.status
	if e.state != Ongoing {
		// The owner of the present epoch has used it, so no other client may claim that it lost the response with it.
		next.state, next.lastEpoch, next.startMs = Ongoing, NoEpoch, int64(c.now)
		next.clearPartitions()
	}
	if slices.ContainsFunc(r.Partitions, next.isOfAnotherTopic) {
		// The transaction's records in the deleted topic are gone, so it must not commit.
		c.answer(w, ErrorResult{abortable})
		return true
	}
	if e.state == Ongoing && !slices.ContainsFunc(r.Partitions, func(p Partition) bool { return !e.has(p) }) {
		c.answer(w, ErrorResult{})
		return true
	}
	if !c.identifyTopics(e, w, r, &next) {
		return false
	}
	if next = next.with(r.Partitions); !c.hasRoomFor(e, &next) {
		c.answer(w, ErrorResult{cluster.PolicyViolation})
		return true
	}
	next.version = r.Version
	begins := e.state != Ongoing
	requests := append([]*waiter{w}, c.takeSimilar(e, w, r, &next)...)
	c.awaitCommit(e, next, func() {
		e.refusedPartitions = false
		if begins {
			c.startTimer(TimerTimeout, e.id, e.expiresAt())
		}
		for _, w := range requests {
			c.answer(w, ErrorResult{})
		}
	}, requests...)
	return true
}

// takeSimilar removes the requests that directly follow w in the queue and add partitions to the same transaction. It
// adds their partitions to next, so that one record is sufficient. With transaction.version 2 the leaders of all
// partitions send such requests at the same time.
func (c *Core) takeSimilar(e *entry, w *waiter, r AddPartitions, next *status) (taken []*waiter) {
	if len(e.queue) == 0 || e.queue[0] != w {
		return nil
	}
	for _, o := range e.queue[1:] {
		other, ok := o.request.(AddPartitions)
		if !ok || other.ProducerID != r.ProducerID || other.Epoch != r.Epoch || other.Version != r.Version ||
			slices.ContainsFunc(other.Partitions, next.isOfAnotherTopic) || c.mustPause(e, other) || len(c.unidentified(next, other)) > 0 {
			break
		}
		*next = next.with(other.Partitions)
		taken = append(taken, o)
	}
	e.queue = slices.Delete(e.queue, 1, 1+len(taken))
	return taken
}

// verify replies according to the committed state. The request only waits if one of its partitions may be about to be
// added.
func (c *Core) verify(e *entry, w *waiter, r Verify) bool {
	if code := e.checkOwner(r.ProducerID, r.Epoch); code != cluster.None {
		if e.isBusy() && !e.isPrepared() {
			return false
		}
		c.answer(w, VerifyResult{Err: code})
		return true
	}
	if e.isPrepared() {
		c.answer(w, VerifyResult{Err: cluster.ConcurrentTransactions})
		return true
	}
	errs := make([]cluster.ErrorCode, len(r.Partitions))
	for i, p := range r.Partitions {
		if e.state != Ongoing || !e.has(p) {
			errs[i] = cluster.TransactionAbortable
		}
	}
	if e.writing && slices.Contains(errs, cluster.TransactionAbortable) {
		return false
	}
	c.answer(w, VerifyResult{Errs: errs})
	return true
}
