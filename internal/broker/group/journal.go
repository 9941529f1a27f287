package group

import (
	"bytes"
	"cmp"
	"slices"

	"klamm/internal/protocol/cluster"
)

// journal has the records of one group id that are applied, but not known to be stored; see Group.Write. One batch is
// in flight at a time, so the log always has a prefix of the group's changes. A journal exists only while it has
// records, and can outlive its group.
type journal struct {
	queue    []entry
	inFlight int // records at the front of the queue
	stored   int // records that have left the queue
	waiters  []waiter
	// failure is the code for clients from a failed append until the next one that succeeds.
	failure cluster.ErrorCode
}

// entry is a record, and the number of the step that wrote it.
type entry struct {
	Record
	step uint64
}

// waiter waits until journal.stored has reached a number.
type waiter struct {
	until int
	then  func(cluster.ErrorCode)
}

const (
	// rewriteMs is the pause after a failed append.
	rewriteMs = 250
	// batchOverhead and recordOverhead are upper bounds for the bytes of a batch besides its keys and values.
	batchOverhead, recordOverhead = 128, 32
	// defaultBatchBytes is the default of max.message.bytes.
	defaultBatchBytes = 1 << 20
)

// batchBytes returns the room for records in one batch.
func (c *Core) batchBytes() int {
	if c.cfg.BatchBytesMax == nil {
		return defaultBatchBytes - batchOverhead
	}
	return c.cfg.BatchBytesMax() - batchOverhead
}

func (c *Core) write(id string, records []Record) {
	if len(records) == 0 {
		return
	}
	j := c.journals[id]
	if j == nil {
		j = &journal{}
		c.journals[id] = j
		c.later(func() { c.flush(id) }) // with the other records of the step
	}
	for _, r := range records {
		j.queue = append(j.queue, entry{r, c.steps})
	}
}

func (c *Core) whenStored(id string, then func(cluster.ErrorCode)) {
	switch j := c.journals[id]; {
	case j == nil:
		then(cluster.None)
	case j.failure != cluster.None:
		then(j.failure)
	default:
		j.waiters = append(j.waiters, waiter{j.stored + len(j.queue), then})
	}
}

// flush appends the next batch of a journal.
func (c *Core) flush(id string) {
	j := c.journals[id]
	if j == nil || j.inFlight > 0 {
		return
	}
	j.inFlight = j.nextBatch(c.batchBytes())
	records := make([]Record, j.inFlight)
	for i := range records {
		records[i] = j.queue[i].Record
	}
	c.append(records, func(code cluster.ErrorCode) { c.flushed(id, j, code) })
}

// nextBatch returns the number of records for the next batch. It only divides a step that does not fit alone.
func (j *journal) nextBatch(room int) int {
	whole := 0
	for i, r := range j.queue {
		if i > 0 && r.step != j.queue[i-1].step {
			whole = i
		}
		if room -= len(r.Key) + len(r.Value) + len(r.Resets) + recordOverhead; room < 0 {
			return cmp.Or(whole, i, 1)
		}
	}
	return len(j.queue)
}

func (c *Core) flushed(id string, j *journal, code cluster.ErrorCode) {
	n := j.inFlight
	j.inFlight = 0
	if code != cluster.None {
		j.fail(journalError(code))
		if isTooLarge(code) {
			j.dropReplaced()
		}
		c.startTimer(Timer{Kind: timerRewrite, Group: id}, c.now+rewriteMs)
		return
	}
	j.queue, j.stored, j.failure = slices.Delete(j.queue, 0, n), j.stored+n, cluster.None
	if len(j.queue) == 0 {
		delete(c.journals, id)
	}
	for len(j.waiters) > 0 && j.waiters[0].until <= j.stored {
		w := j.waiters[0]
		j.waiters = j.waiters[1:]
		w.then(cluster.None)
	}
	c.later(func() { c.flush(id) })
}

// fail ends the wait of all waiters.
func (j *journal) fail(code cluster.ErrorCode) {
	waiters := j.waiters
	j.waiters, j.failure = nil, code
	for _, w := range waiters {
		w.then(code)
	}
}

// dropReplaced removes the first record if a later one has its key. So a record that the log never accepts stalls its
// group only until its member is gone.
func (j *journal) dropReplaced() {
	if slices.ContainsFunc(j.queue[1:], func(r entry) bool { return bytes.Equal(r.Key, j.queue[0].Key) }) {
		j.queue, j.stored = j.queue[1:], j.stored+1
	}
}

// journalError returns the error code for clients after a failed append (Kafka: handleOperationException).
func journalError(code cluster.ErrorCode) cluster.ErrorCode {
	if isTooLarge(code) {
		return cluster.UnknownServerError
	}
	return cluster.CoordinatorError(code)
}

func isTooLarge(code cluster.ErrorCode) bool {
	return code == cluster.MessageTooLarge || code == cluster.RecordListTooLarge || code == cluster.InvalidFetchSize
}
