//go:build interop

package powercut

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// outcome is what the producer of a record knows.
type outcome int

const (
	uncommitted outcome = iota // its transaction is open or aborted
	unconfirmed                // it was sent, or its commit was, without a response so far
	acknowledged
)

// entry is a record. Its value is its index in the ledger.
type entry struct {
	outcome outcome
	cuts    int // before its transaction began, or before it was sent
	first   int // the first record of its transaction
	source  int // the record of which it is a copy, or noSource
	// readBy has the groups that have got it, and doneBy those whose commit or acknowledgement of it has succeeded.
	readBy, doneBy map[string]bool
}

const noSource = -1

// ledger has what the applications were told. It is safe for concurrent use.
type ledger struct {
	t *testing.T
	// keepsAll is set if the power cuts must lose nothing that was acknowledged.
	keepsAll bool

	mu      sync.Mutex
	entries []*entry
	cuts    int
}

func indexOf(value string) int {
	i, _ := strconv.Atoi(value)
	return i
}

// add returns a record for each source. They must be written together.
func (l *ledger) add(topic string, o outcome, sources ...int) (records []*kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := len(l.entries)
	for _, source := range sources {
		records = append(records, &kgo.Record{Topic: topic, Value: fmt.Append(nil, len(l.entries))})
		l.entries = append(l.entries, &entry{o, l.cuts, first, source, map[string]bool{}, map[string]bool{}})
	}
	return records
}

func (l *ledger) each(records []*kgo.Record, do func(*entry, *kgo.Record)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range records {
		do(l.entries[indexOf(string(r.Value))], r)
	}
}

func (l *ledger) set(o outcome, records []*kgo.Record) {
	l.each(records, func(e *entry, _ *kgo.Record) { e.outcome = o })
}

// noteCut is called while the machines are off.
func (l *ledger) noteCut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cuts++
}

func (l *ledger) noteRead(group string, records []*kgo.Record) {
	l.each(records, func(e *entry, r *kgo.Record) {
		switch {
		case e.outcome == uncommitted:
			l.t.Errorf("group %s gets record %s at %d@%d, which nobody has committed", group, r.Value, r.Partition, r.Offset)
		case e.doneBy[group] && l.keepsAll:
			l.t.Errorf("group %s gets record %s at %d@%d again", group, r.Value, r.Partition, r.Offset)
		}
		e.readBy[group] = true
	})
}

func (l *ledger) noteDone(group string, records []*kgo.Record) {
	l.each(records, func(e *entry, _ *kgo.Record) { e.doneBy[group] = true })
}

// mustStay reports whether a record is promised. The caller holds mu.
func (l *ledger) mustStay(e *entry) bool {
	return e.outcome == acknowledged && (l.keepsAll || e.cuts == l.cuts)
}

func (l *ledger) len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries)
}

// checkProgress returns nil if each group has finished a transactional record with at least an index.
func (l *ledger) checkProgress(from int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, group := range groups {
		isDone := func(e *entry) bool { return e.doneBy[group] && l.entries[e.first] != e }
		if !slices.ContainsFunc(l.entries[from:], isDone) {
			return fmt.Errorf("group %s has finished no transaction among records %d to %d", group, from, len(l.entries))
		}
	}
	return nil
}

// checkGroups returns nil if each group has got the promised ones of the first n records.
func (l *ledger) checkGroups(n int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, e := range l.entries[:n] {
		for _, group := range groups {
			if e.source == noSource && l.mustStay(e) && !e.readBy[group] {
				return fmt.Errorf("group %s lacks record %d: %+v", group, i, *e)
			}
		}
	}
	return nil
}

// checkCopies returns nil if the values have a copy of each promised one of the first n records.
func (l *ledger) checkCopies(values []string, n int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	isCopied := map[int]bool{}
	for _, v := range values {
		isCopied[l.entries[indexOf(v)].source] = true
	}
	for i, e := range l.entries[:n] {
		if e.source == noSource && l.mustStay(e) && !isCopied[i] {
			return fmt.Errorf("record %d has no copy: %+v", i, *e)
		}
	}
	return nil
}

// judge compares the ledger with all committed values, after the applications have stopped. It returns the number of
// acknowledged records that are gone.
func (l *ledger) judge(values []string) (lost int) {
	found, copies := map[int]int{}, map[int]int{}
	for _, v := range values {
		found[indexOf(v)]++
		copies[l.entries[indexOf(v)].source]++
	}
	for i, e := range l.entries {
		fail := func(what string) { l.t.Errorf("record %d %s: %+v", i, what, *e) }
		switch {
		case found[i] > 0 && e.outcome == uncommitted:
			fail("is readable, but nobody has committed it")
		case found[i] == 0 && (l.mustStay(e) || l.keepsAll && len(e.readBy) > 0):
			fail("is lost")
		case found[i] == 0 && e.outcome == acknowledged:
			lost++
		case !l.keepsAll:
		case found[i] > 1 || copies[i] > 1:
			fail("is there twice, or its copy is")
		case found[i] != found[e.first]:
			fail("is in a torn transaction")
		}
	}
	return lost
}
