package budget

import "sync"

// Ledger remembers which items are counted, for a client or by a Keeper. It is safe for concurrent use. The zero value
// is ready for use.
type Ledger struct {
	mu  sync.Mutex
	has map[uint64]struct{}
}

// Ledger returns the items that count in the budget.
func (b *Budget) Ledger() *Ledger { return &b.ledger }

// Mark marks the items as counted. It returns the places of those that were not.
func (l *Ledger) Mark(items ...Item) (added []int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.has == nil {
		l.has = map[uint64]struct{}{}
	}
	for i := range items {
		if _, counted := l.has[items[i].hash]; !counted {
			l.has[items[i].hash] = struct{}{}
			added = append(added, i)
		}
	}
	return added
}

// Forgets returns a function that marks the items in these places as not counted.
func (l *Ledger) Forgets(items []Item, places []int) func() {
	hashes := make([]uint64, len(places))
	for i, at := range places {
		hashes[i] = items[at].hash
	}
	return func() { l.forget(hashes...) }
}

func (l *Ledger) forget(hashes ...uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, hash := range hashes {
		delete(l.has, hash)
	}
}
