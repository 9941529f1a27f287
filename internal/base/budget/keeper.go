package budget

import "iter"

// Keeper counts the state in one part of the broker that counts for no client. That is state that was loaded from a
// log, whose records do not name a client, and state that has stayed longer than its client was charged for. It leaves
// less room for new state. Only one goroutine at a time may use a Keeper.
type Keeper struct {
	b     *Budget
	held  map[uint64]struct{} // the items that it has marked
	bytes int64
}

// Keeper returns a keeper without state. If b is nil, it counts nothing.
func (b *Budget) Keeper() *Keeper { return &Keeper{b: b} }

// Count replaces the keeper's state with those of the items that are not counted elsewhere, and more bytes. It never
// refuses or waits, because the state exists already.
func (k *Keeper) Count(items iter.Seq[Item], more int) {
	if k.b == nil {
		return
	}
	held, bytes := map[uint64]struct{}{}, int64(more)
	for item := range items {
		if _, had := k.held[item.hash]; had || len(k.b.ledger.Mark(item)) > 0 {
			delete(k.held, item.hash)
			held[item.hash] = struct{}{}
			bytes += int64(item.Bytes)
		}
	}
	for hash := range k.held {
		k.b.ledger.forget(hash)
	}
	k.b.unowned.Add(bytes - k.bytes)
	k.held, k.bytes = held, bytes
	k.b.wake()
	if state := k.b.state.Load(); state != nil {
		state.wake()
	}
}

// Close releases the keeper's state.
func (k *Keeper) Close() { k.Count(func(func(Item) bool) {}, 0) }

// unownedForRequests returns how much of the keepers' state reduces the memory for requests. That ends when all state
// fills its share, because the requests that delete state need memory, too.
func (b *Budget) unownedForRequests(most int64) int64 {
	unowned := b.unowned.Load()
	if unowned == 0 {
		return 0
	}
	room := most / stateShare
	if state := b.state.Load(); state != nil {
		room -= state.used.Load()
	}
	return min(unowned, max(room, 0))
}

// reserveShare is the divisor of the memory for state that yields the reserve. Clients with little state may use it
// however much the keepers have. So members can still join when a broker has taken over more than it has room for.
const reserveShare = 8

// fitsState reports whether a client may add n bytes of state, and then have all. b is the budget for state.
func (b *Budget) fitsState(n, all int64) bool {
	most, used := b.max.Load(), b.used.Load()+n
	return all <= 2*(most-used-b.whole.unowned.Load()) || all <= little(most) && used <= most/reserveShare
}
