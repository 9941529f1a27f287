package txn

import (
	"maps"
	"slices"
	"strings"

	"klamm/internal/base/chunk"
	"klamm/internal/protocol/cluster"
)

const (
	// bulkBytes limits the size of one batch, because a log refuses a batch above max.message.bytes as a whole.
	bulkBytes = 64 << 10
	// recordOverhead is the approximate size of a record without its key and value.
	recordOverhead = 20
)

// expire removes the transactional ids that were not used for the expiration time.
func (c *Core) expire(behind Time) {
	now := int64(c.now) + min(c.shift, 0, -int64(behind)) // if the clock was ahead when the term began, it is right now
	c.writeInBulk(func(e *entry) bool {
		return e.state != Ongoing && now-e.updatedMs >= c.cfg.ExpirationMs
	}, func(e *entry) Record { return Record{Key: recordKey(e.id)} }, func(e *entry) {
		c.effects = append(c.effects, StateChange{ID: e.id, From: e.state, To: e.state, ProducerID: e.producerID, Epoch: e.epoch, Reason: "expired"})
		c.remove(e)
		// Requests that arrived in the meantime get a new entry.
		for _, w := range e.queue {
			c.receive(w.request, w.token, 0)
		}
	})
}

// changeVersion adopts the cluster's transaction.version. If that is 0, Kafka's brokers may join, which cannot read
// flexible records.
func (c *Core) changeVersion(version int16) {
	c.version, c.versionSince = version, c.now
	if version > 0 {
		return
	}
	c.writeInBulk(func(e *entry) bool { return e.flexible },
		func(e *entry) Record { return stateRecord(e.id, e.shifted(c.shift), c.layout()) },
		func(e *entry) { e.flexible = false; c.serveQueue(e) })
}

// writeInBulk writes records for all selected entries that are not busy. It calls then for each one whose record is
// committed. Refused ones are selected again in the next round.
func (c *Core) writeInBulk(selects func(*entry) bool, record func(*entry) Record, then func(*entry)) {
	var chosen []*entry
	for _, id := range slices.Sorted(maps.Keys(c.entries)) {
		if e := c.entries[id]; e.stored && !e.unreadable && !e.isBusy() && selects(e) {
			chosen = append(chosen, e)
		}
	}
	c.writeAll(chosen, record, then)
}

// writeAll is writeInBulk for entries of the caller's choice.
func (c *Core) writeAll(chosen []*entry, record func(*entry) Record, then func(*entry)) {
	size := func(e *entry) int {
		r := record(e)
		return recordOverhead + len(r.Key) + len(r.Value)
	}
	for _, batch := range chunk.BySize(chosen, bulkBytes, size) {
		records := make([]Record, len(batch))
		for i, e := range batch {
			records[i], e.writing = record(e), true
		}
		c.append(records, func(code cluster.ErrorCode) {
			for _, e := range batch {
				e.writing = false
				if code == cluster.None {
					then(e)
				} else {
					c.serveQueue(e)
				}
			}
		})
	}
}

func (c *Core) describe(id string) Description {
	e := c.entries[id]
	switch {
	case e == nil || !e.stored:
		return Description{Err: cluster.TransactionalIDNotFound, ID: id}
	case e.unreadable:
		return Description{Err: cluster.CoordinatorNotAvailable, ID: id}
	}
	return Description{ID: id, State: e.state, TimeoutMs: e.timeoutMs, StartMs: e.shifted(c.shift).startMs, ProducerID: e.producerID, Epoch: e.epoch,
		Partitions: e.partitions}
}

func (c *Core) list(r List) ListResult {
	var out ListResult
	for id, e := range c.entries {
		switch {
		case !e.stored || e.unreadable:
		case len(r.States) > 0 && !r.States[e.state]:
		case len(r.ProducerIDs) > 0 && !r.ProducerIDs[e.producerID]:
		case r.LongerThanMs >= 0 && (e.startMs < 0 || e.state != Ongoing && !e.isPrepared() || int64(c.now)-e.startMs <= r.LongerThanMs):
		default:
			out.Transactions = append(out.Transactions, Overview{id, e.producerID, e.state})
		}
	}
	slices.SortFunc(out.Transactions, func(a, b Overview) int { return strings.Compare(a.ID, b.ID) })
	return out
}

// SetOf returns a set of the values.
func SetOf[T comparable](values []T) map[T]bool {
	set := make(map[T]bool, len(values))
	for _, v := range values {
		set[v] = true
	}
	return set
}

func (c *Core) stats() Stats {
	s := Stats{IDs: map[State]int{}}
	for _, e := range c.entries {
		s.IDs[e.state]++
		s.Waiting += len(e.queue) + len(e.served)
		s.Markers += len(e.markers)
		for _, m := range e.markers {
			if m.leaderless {
				s.Leaderless++
			}
		}
		if e.completeTry > 0 {
			s.Unfinished++
		}
	}
	return s
}
