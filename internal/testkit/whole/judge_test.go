package whole

import (
	"bytes"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// view is what read_committed returns from one replica of each partition.
type view struct {
	began      time.Time // it reaches beyond all records that were confirmed before
	brokers    []int32   // by partition
	partitions [][]*kgo.Record
}

func (l *ledger) violation(kind violationKind, e *entry, format string, args ...any) *violation {
	return &violation{kind, l.describe(e) + " " + fmt.Sprintf(format, args...)}
}

// mayBeCompacted needs mu.
func (l *ledger) mayBeCompacted(e *entry) bool {
	return l.compacted && (e.successor != 0 || e.isTombstone)
}

// see notes that a reader has got a record. So its whole transaction is committed. It needs mu.
func (l *ledger) see(r *kgo.Record) *violation {
	e, at := l.entries[numberOf(r)], position{r.Partition, r.Offset}
	switch {
	case e.outcome == notCommitted:
		return l.violation(uncommitted, e, "was read at %v", at)
	case e.isTombstone != (r.Value == nil), r.Value != nil && !bytes.Equal(r.Value, valueOf(e.number)):
		return l.violation(lost, e, "has the value %q at %v", r.Value, at)
	}
	e.confirm()
	e.readAt = at
	if e.answeredAt.IsZero() {
		e.producerID = r.ProducerID
	}
	for _, number := range e.transaction {
		l.entries[number].confirm()
	}
	return nil
}

// deliver notes that a group has got a record.
func (l *ledger) deliver(group groupType, r *kgo.Record) *violation {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.entries[numberOf(r)]
	if e.committedBy[group] {
		return l.violation(repeated, e, "was read at %v", position{r.Partition, r.Offset})
	}
	e.readBy[group] = true
	return l.see(r)
}

// judge compares a view with the ledger. A record in doubt that the view has must stay from then on.
func (l *ledger) judge(v view) *violation {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := map[int]position{}
	for _, records := range v.partitions {
		if broken := l.judgePartition(records, found); broken != nil {
			return broken
		}
	}
	isDue := func(e *entry) bool { return e.fate == kept && e.confirmedBefore(v.began) }
	for _, e := range l.entries {
		at, isThere := found[e.number]
		next := l.entries[e.successor]
		nextAt, hasNext := found[e.successor]
		switch {
		case !isThere && isDue(e) && !l.mayBeCompacted(e):
			return l.violation(lost, e, "is missing")
		case !isThere:
		case e.successor != 0 && hasNext && nextAt.partition != at.partition && !l.wasResized.Load():
			return l.violation(splitKey, e, "is at %v, and the next record of its key at %v", at, nextAt)
		case l.compacted && next.isTombstone && !hasNext && isDue(next) && next.at.partition == at.partition:
			return l.violation(revivedKey, e, "is at %v without its tombstone, %s", at, l.describe(next))
		case e.fate != kept && e.fateAt.Before(v.began):
			e.become(kept)
		}
	}
	return nil
}

// judgePartition checks the records that are there, and adds them to found. It needs mu.
func (l *ledger) judgePartition(records []*kgo.Record, found map[int]position) *violation {
	for _, r := range records {
		if broken := l.see(r); broken != nil {
			return broken
		}
		e, at := l.entries[numberOf(r)], position{r.Partition, r.Offset}
		first, isTwice := found[e.number]
		found[e.number] = at
		// Its first copy may be deleted or compacted, while the second one stays. Each replica compacts by itself.
		isRepeat := isTwice || e.placedAt != nowhere && e.placedAt != at && (e.placedAt.offset < at.offset || l.compacted)
		switch {
		case e.mayBeTwice && isRepeat:
		case isTwice:
			return l.violation(doubled, e, "is at %v and at %v", first, at)
		case e.fate == deleted:
			return l.violation(revived, e, "is at %v", at)
		case !l.mayBeAt(e, at):
			return l.violation(misplaced, e, "is at %v", at)
		default:
			e.placedAt = at
		}
	}
	return l.judgeOrder(records)
}

// mayBeAt reports whether a position agrees with the response to a record, and with earlier views. It needs mu.
func (l *ledger) mayBeAt(e *entry, at position) bool {
	switch {
	case e.fate == kept && e.placedAt != nowhere && e.placedAt != at: // after a loss, its producer may send it again
		return false
	case e.at == nowhere:
		return true
	case e.mayBeMerged:
		return e.at.partition == at.partition || l.wasResized.Load()
	}
	return e.at == at
}

// judgeOrder checks that a record precedes the later ones of its producer, and all that were sent after its response.
// That needs no offsets, so it also holds across a merge: the old records come first, then those of the stand-in in
// their order, and then the new ones. It needs mu.
func (l *ledger) judgeOrder(records []*kgo.Record) *violation {
	last, newest := map[int]int{}, &entry{} // the first is by producer
	for _, r := range records {
		e, at := l.entries[numberOf(r)], position{r.Partition, r.Offset}
		switch {
		case e.mayBeMerged && e.at != nowhere && e.at.partition != at.partition: // several partitions have become one
			continue
		case e.number < last[e.producer]:
			return l.violation(misplaced, e, "is at %v, behind record %d of its producer", at, last[e.producer])
		case !e.answeredAt.IsZero() && e.answeredAt.Before(newest.sentAt):
			return l.violation(misplaced, e, "is at %v, behind %s, which was sent after its response", at, l.describe(newest))
		}
		last[e.producer] = e.number
		if e.sentAt.After(newest.sentAt) {
			newest = e
		}
	}
	return nil
}

// isOwed reports whether a record was confirmed before a time, and groups must get it. It needs mu.
func (l *ledger) isOwed(e *entry, before time.Time) bool {
	return e.fate == kept && e.confirmedBefore(before) && !e.wasHidden && !l.mayBeCompacted(e)
}

// unread returns an error if a group has not got a record that was confirmed before a time.
func (l *ledger) unread(group groupType, before time.Time) error {
	return l.unreadOf(group, before, func(e *entry) bool { return !e.mayBePassedBy[group] })
}

// unreadOf does the same for some records.
func (l *ledger) unreadOf(group groupType, before time.Time, counts func(*entry) bool) (err error) {
	l.each(func(e *entry) {
		if err == nil && l.isOwed(e, before) && counts(e) && !e.readBy[group] {
			err = fmt.Errorf("it lacks %s", l.describe(e))
		}
	})
	return err
}

// keepsAny reports whether a record from before a time must be there.
func (l *ledger) keepsAny(before time.Time) (keeps bool) {
	l.each(func(e *entry) { keeps = keeps || e.fate == kept && e.confirmedBefore(before) })
	return keeps
}
