package whole

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// outcome is what the producer of a record knows.
type outcome string

const (
	notCommitted outcome = "not committed" // its transaction is open or aborted
	unconfirmed  outcome = "unconfirmed"   // it may be there or not
	confirmed    outcome = "confirmed"     // acknowledged, committed or seen by a reader
)

// fate is what operations and faults have done to a record.
type fate string

const (
	kept     fate = "kept"
	doubtful fate = "doubtful" // it was written around a purge or a restore point
	unsynced fate = "unsynced" // it was written shortly before a power cut of all machines
	deleted  fate = "deleted"
)

// position is the place of a record in its topic.
type position struct {
	partition int32
	offset    int64
}

var nowhere = position{-1, -1}

func (p position) String() string { return fmt.Sprintf("%d@%d", p.partition, p.offset) }

// entry is what the test knows about a record. The record has the entry's number in a header.
type entry struct {
	number      int
	producer    int   // which keeps the order of its records in a partition
	transaction []int // the numbers of all its records
	sentAt      time.Time
	isTombstone bool
	successor   int // the number of the next record with its key, or 0

	outcome       outcome
	confirmedAt   time.Time // by its acknowledgement, or earlier by a read
	answeredAt    time.Time // of its write
	at            position  // by the response to its write
	readAt        position  // by the last reader, who may have read a stand-in
	placedAt      position  // of its first copy, by a view
	producerID    int64     // by a response or a reader
	fate          fate
	fateAt        time.Time
	mayBeMerged   bool // a stand-in may have acknowledged it, so only a view can tell its offset
	isReported    bool // it is lost, and a report has named it
	wasHidden     bool // groups may have gone past it
	wasInDoubt    bool // it has had another fate than kept
	mayBeTwice    bool // its producer may have sent it to two topics of the name
	readBy        [groupTypes]bool
	mayBePassedBy [groupTypes]bool // an operator has reset the group to a later record
	committedBy   [groupTypes]bool // only set by scripts in which it must not come again

	retry          *retry // set if its producer may send it to the next topic of the name
	isLeaderAck    bool   // its acknowledgement does not confirm it
	input          *int   // the number of the record whose output it is
	isReprocessed  bool   // a reset has asked the processor to read it again
	mayLoseOffsets bool   // the processor may be moved back before its input
}

func (e *entry) confirmedBefore(t time.Time) bool {
	return e.outcome == confirmed && !e.confirmedAt.After(t)
}

func (e *entry) confirm() {
	if e.outcome != confirmed {
		e.outcome, e.confirmedAt = confirmed, time.Now()
	}
}

// place returns its position in the present topic of the name, or nowhere if that is not known.
func (e *entry) place() position {
	if e.mayBeMerged {
		return e.placedAt
	}
	return e.at
}

// become changes the fate. Only an undo ends a deletion, so that is left to its caller.
func (e *entry) become(f fate) {
	if e.fate != deleted {
		e.fate, e.fateAt = f, time.Now()
		e.wasInDoubt = e.wasInDoubt || f != kept
	}
}

// ledger has all records that were sent to one topic name. It is the model with which reads are compared.
type ledger struct {
	clock func(time.Time) string
	// origin is in each record, because another topic can have one with the same number and timestamp.
	origin string

	mu        sync.Mutex
	entries   []*entry // by number
	producers int
	compacted bool // records with a successor may be gone, and tombstones
	// wasResized is set when the name gets another number of partitions on purpose, which moves keys.
	wasResized atomic.Bool
}

func (l *ledger) describe(e *entry) string {
	text := fmt.Sprintf("record %d (%s, %s, acknowledged at %v", e.number, e.outcome, e.fate, e.at)
	if e.outcome == confirmed {
		text += ", time " + l.clock(e.confirmedAt)
	}
	if e.transaction != nil {
		text += fmt.Sprint(", in transaction ", e.transaction)
	}
	return text + ")"
}

func (l *ledger) newProducer() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.producers++
	return l.producers
}

// newRecord returns a record with a key of its own.
func (l *ledger) newRecord(producer int) *kgo.Record {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := &entry{number: len(l.entries), producer: producer, sentAt: time.Now(), outcome: unconfirmed, fate: kept,
		at: nowhere, readAt: nowhere, placedAt: nowhere}
	l.entries = append(l.entries, e)
	return &kgo.Record{Key: fmt.Append(nil, "customer-", e.number), Value: valueOf(e.number),
		Headers: []kgo.RecordHeader{{Key: "number", Value: fmt.Append(nil, e.number)}, {Key: "of", Value: []byte(l.origin)}}}
}

func valueOf(number int) []byte {
	return fmt.Appendf(nil, `{"order":%d,"items":"%s"}`, number, strings.Repeat("tea ", number%40))
}

func numberOf(r *kgo.Record) int { return must(strconv.Atoi(string(r.Headers[0].Value))) }

// newSuccessor returns a new value or a tombstone for the key of an acknowledged record.
func (l *ledger) newSuccessor(producer int, old *kgo.Record, isTombstone bool) *kgo.Record {
	r := l.newRecord(producer)
	r.Key = old.Key
	if isTombstone {
		r.Value = nil
	}
	l.change(func(e *entry) { e.successor = numberOf(r) }, old)
	l.change(func(e *entry) { e.isTombstone = isTombstone }, r)
	return r
}

func (l *ledger) newTransaction(producer, size int) (records []*kgo.Record) {
	var numbers []int
	for i := range size {
		records = append(records, l.newRecord(producer))
		numbers = append(numbers, numberOf(records[i]))
	}
	l.change(func(e *entry) { e.outcome, e.transaction = notCommitted, numbers }, records...)
	return records
}

func (l *ledger) change(do func(*entry), records ...*kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range records {
		do(l.entries[numberOf(r)])
	}
}

func (l *ledger) each(do func(*entry)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		do(e)
	}
}

// eachSince visits the records that may have been written after a time.
func (l *ledger) eachSince(t time.Time, do func(*entry)) {
	l.each(func(e *entry) {
		if !e.confirmedBefore(t) {
			do(e)
		}
	})
}

func (l *ledger) doubtSince(t time.Time) { l.eachSince(t, func(e *entry) { e.become(doubtful) }) }

// mayLoseSince allows the loss of the records since a time, if the doctor reports it.
func (l *ledger) mayLoseSince(t time.Time) {
	l.eachSince(t, func(e *entry) {
		if e.fate != doubtful {
			e.become(unsynced)
		}
	})
}

// answer notes the responses to writes. They do not confirm a record in a transaction, or one with acks=1.
func (l *ledger) answer(records ...*kgo.Record) {
	for _, r := range records {
		l.change(func(e *entry) {
			if e.answeredAt.IsZero() {
				e.at, e.producerID, e.answeredAt = position{r.Partition, r.Offset}, r.ProducerID, time.Now()
			}
		}, r)
	}
}

// acknowledge notes the response to a record, or the commit of a transaction.
func (l *ledger) acknowledge(records ...*kgo.Record) {
	l.answer(records...)
	l.change((*entry).confirm, records...)
}

func (l *ledger) clone() *ledger {
	c := &ledger{clock: l.clock, origin: l.origin, compacted: l.compacted, producers: l.newProducer()}
	c.wasResized.Store(l.wasResized.Load())
	l.each(func(e *entry) { c.entries = append(c.entries, new(*e)) })
	return c
}
