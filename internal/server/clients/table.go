// Package clients keeps what a broker has seen of each application: who it is, what it writes and reads, and what fails
// for it. It only looks at requests and their responses, and stores nothing. finding.JudgeClients turns the reports of
// all brokers into problems. docs/guide/clients.md lists them.
//
// Locks, in this order: watch.mu, table.mu, row.mu, starts.mu.
package clients

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/klammapi"
)

const (
	rowsMax = 2000
	// refusedRowsMax limits the rows of clients that have failed at TLS or SASL. They are apart from the others, so that
	// nobody can displace an application without a login.
	refusedRowsMax = 200
	// keptFor is how long a row without a connection stays after its last request.
	keptFor = 24 * time.Hour
)

// A moment is a reading of the monotonic clock, as the time since the Registry was created. 0 means never.
type moment time.Duration

func (m moment) since(earlier moment) time.Duration { return time.Duration(m - earlier) }

// ageOf returns at least 1, unless earlier is never.
func (m moment) ageOf(earlier moment) klammapi.Age {
	if earlier == 0 {
		return 0
	}
	return klammapi.Age(max(m.since(earlier).Milliseconds(), 1))
}

// A table has a limited number of rows. It is safe for concurrent use.
type table struct {
	most int

	mu      sync.Mutex
	rows    map[klammapi.ClientKey]*row
	byOwner map[string][]*row
}

func newTable(most int) *table {
	return &table{most: most, rows: map[klammapi.ClientKey]*row{}, byOwner: map[string][]*row{}}
}

// ownerOf returns the address or the principal that a row counts for.
func ownerOf(key klammapi.ClientKey) string { return cmp.Or(key.Address, key.Principal) }

// find returns the row of a key, or nil.
func (t *table) find(key klammapi.ClientKey) *row {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rows[key]
}

// get returns the row of a key, and creates it if there is none.
func (t *table) get(key klammapi.ClientKey, now moment) *row {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.rows[key]; r != nil {
		return r
	}
	if len(t.rows) >= t.most {
		t.removeLocked(t.victimLocked())
	}
	key = klammapi.ClientKey{Principal: strings.Clone(key.Principal), Address: strings.Clone(key.Address),
		ID: strings.Clone(key.ID)}
	r := &row{key: key, firstSeen: now}
	r.lastSeen.Store(int64(now))
	t.rows[key], t.byOwner[ownerOf(key)] = r, append(t.byOwner[ownerOf(key)], r)
	return r
}

// victimLocked returns the row that was silent for the longest time, of the owners with the most rows. So a client that
// invents ids only displaces itself.
func (t *table) victimLocked() (victim *row) {
	most := 0
	for _, rows := range t.byOwner {
		most = max(most, len(rows))
	}
	for _, rows := range t.byOwner {
		if len(rows) < most {
			continue
		}
		for _, r := range rows {
			if victim == nil || r.isOlderThan(victim) {
				victim = r
			}
		}
	}
	return victim
}

func (t *table) removeLocked(r *row) {
	owner := ownerOf(r.key)
	delete(t.rows, r.key)
	t.byOwner[owner] = slices.DeleteFunc(t.byOwner[owner], func(other *row) bool { return other == r })
	if left := t.byOwner[owner]; len(left) == 0 {
		delete(t.byOwner, owner)
	} else if cap(left) > 4*len(left) {
		t.byOwner[owner] = slices.Clone(left)
	}
	r.evict()
}

// all returns the rows in no order, after it has removed those whose time is over.
func (t *table) all(now moment) []*row {
	t.mu.Lock()
	defer t.mu.Unlock()
	rows := make([]*row, 0, len(t.rows))
	for _, r := range t.rows {
		if r.hasExpired(now) {
			t.removeLocked(r)
		} else {
			rows = append(rows, r)
		}
	}
	return rows
}
