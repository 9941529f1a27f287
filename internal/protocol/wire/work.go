package wire

import (
	"sync/atomic"
	"time"

	"klamm/internal/base/budget"
)

// freeWork is the processor time up to which a request is not charged. It is enough for about 15 partitions.
const freeWork = 24 * time.Microsecond

// requestWork is the processor time that a request costs its client, see budget.Work.
type requestWork struct {
	paidBytes int64         // the part of Request.counted that was charged in advance
	expected  time.Duration // charged in advance for the rest
	spent     atomic.Int64  // see Spend
}

// workOf returns the charge for lists of some bytes, and for other work.
func workOf(bytes int, other time.Duration) time.Duration {
	if work := time.Duration(bytes)*budget.ByteWork + other; work > freeWork {
		return work
	}
	return 0
}

// Replicates reports that a follower uses the connection. Its requests are never delayed for their work.
func (c *Conn) Replicates() {
	if !c.replicates.Load() {
		c.replicates.Store(true)
	}
}

func (c *Conn) paysForWork() bool { return !c.replicates.Load() && !c.FromBroker() }

// noteActive tells the budget about once a second that the client sends requests.
func (c *Conn) noteActive(now time.Time) {
	if now.Sub(c.in.notedActive) >= time.Second && c.authenticated() && c.paysForWork() {
		c.in.notedActive = now
		c.srv.budget.Work().NoteActive(c.Client())
	}
}

// expectedWork returns the cost of a request that its size does not show.
func (c *Conn) expectedWork(key int16) time.Duration {
	if key == keyProduce || key == keyFetch {
		return 0
	}
	return c.srv.budget.Work().Expect(c.Client(), key)
}

// awaitWork waits if the client has exceeded its share of the processors. It reports whether the work needs a turn.
// Only the reader's goroutine may call it.
func (c *Conn) awaitWork(cost time.Duration) bool {
	if cost == 0 || !c.paysForWork() {
		return false
	}
	delay, isBusy := c.srv.budget.Work().Spend(c.Client(), cost)
	if delay == 0 {
		return isBusy
	}
	if suppressed, ok := c.srv.logs.allow(logSubject{c.Client(), c.listener.Name, "long lists"}, time.Now()); ok {
		c.srv.log.Warn("delaying large requests of a client, because they use its share of the processors. Check the client for a loop, or raise the setting",
			"setting", "klamm.client.lists.cpu.percent", "client", c.Client(), "remote", c.host, "suppressed", suppressed)
	}
	c.pause(delay)
	return true
}

// AwaitWork charges the client for a list of n bytes, and waits if it has exceeded its share of the processors. Only
// handlers on the connection's reader may call it.
func (r *Request) AwaitWork(n int) {
	if r.Conn.awaitWork(workOf(n, 0)) {
		r.TakeTurn()
		r.Working() // do not charge the wait to the client
	}
}

// Spend charges the client for work that the memory of the request does not show. It is safe for concurrent use.
func (r *Request) Spend(d time.Duration) { r.work.spent.Add(int64(d)) }

// SpendAsClient charges the decoding of a request between brokers. It is for senders that are no brokers.
func (r *Request) SpendAsClient() { r.Spend(time.Duration(r.cost) * budget.ByteWork) }

// settleWork charges the work that was not known in advance.
func (r *Request) settleWork() {
	if r.Key == keyProduce || r.Key == keyFetch { // their further memory is for records
		return
	}
	w, c := &r.work, r.Conn
	cost := workOf(int(r.counted-w.paidBytes), time.Duration(w.spent.Load()))
	if (cost > 0 || w.expected > 0) && c.paysForWork() {
		c.srv.budget.Work().Settle(c.Client(), r.Key, w.expected, cost)
	}
}
