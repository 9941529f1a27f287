package wire

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
)

const (
	// memoryTimeout is the time that a client waits for memory before its connection is closed. Its memory is then free
	// until it reconnects.
	memoryTimeout = 30 * time.Second

	// ownFrameBytes is the size up to which frames are not counted, because a connection has only one at a time.
	ownFrameBytes = 4 << 10

	// entryMemory is the approximate memory per entry of a request while the response is built: the structures of the
	// handler, the response and its encoding.
	entryMemory = 400

	// numberMemory is the same for a number in an array, which is a partition in most cases.
	numberMemory = 100

	// entriesMax limits the structures and strings in a client's request. Real clients need far fewer: a reassignment
	// of 200,000 partitions has about as many. Handlers take a few microseconds for each.
	entriesMax = 1 << 18
	// nameMax limits the bytes of a string in a client's request, as in Kafka. Flexible versions can encode longer
	// ones, but older responses and the records of coordinators cannot.
	nameMax = math.MaxInt16
)

var errLongName = fmt.Errorf("a string has more than %d bytes", nameMax)

// hasSettings reports whether a request has values of settings. They may be longer than nameMax, such as the list of
// the throttled replicas of a large topic.
func hasSettings(key int16) bool {
	return slices.Contains([]kmsg.Key{kmsg.CreateTopics, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs}, kmsg.Key(key))
}

// memory returns the account for the connection's memory.
func (c *Conn) memory() *budget.Account { return c.account.Load() }

// Client returns the name of the client for limits: the principal, or the address or IPv6 network of an anonymous
// client.
func (c *Conn) Client() string {
	if name := c.Principal(); name != AnonymousPrincipal {
		return name
	}
	return c.network
}

// joinBudget assigns the connection to the account of its client. That is the principal, or the address for anonymous
// clients.
func (c *Conn) joinBudget() {
	if old := c.account.Swap(c.srv.budget.Client(c.Client())); old != nil {
		old.Close()
	}
}

// allocate returns a buffer for the bytes of a frame. It waits for memory if necessary. For held, see
// budget.Account.WaitBeside.
func (c *Conn) allocate(n int, held int64) (*buffer, error) {
	if n <= ownFrameBytes {
		return getBuffer(n), nil
	}
	account := c.memory()
	if err := c.awaitMemory(account, n, held); err != nil {
		return nil, err
	}
	return countedBuffer(account, n), nil
}

// allocateNow is like allocate, but returns false instead of waiting.
func (c *Conn) allocateNow(n int) (*buffer, bool) {
	if n <= ownFrameBytes {
		return getBuffer(n), true
	}
	account := c.memory()
	if !account.Take(int64(n)) {
		return nil, false
	}
	return countedBuffer(account, n), true
}

// countedBuffer returns a buffer whose release gives n reserved bytes back to the account.
func countedBuffer(account *budget.Account, n int) *buffer {
	buf := getBuffer(n)
	buf.account, buf.counted = account, int64(n)
	return buf
}

// awaitMemory reserves memory. If it fails, the connection must be closed.
func (c *Conn) awaitMemory(account *budget.Account, n int, held int64) error {
	err := account.WaitBeside(c.ctx, int64(n), held, memoryTimeout)
	if errors.Is(err, budget.ErrFull) || errors.Is(err, budget.ErrTooMuch) {
		return &violation{reason: "no memory for a request", err: fmt.Errorf("%d bytes: %w", n, err), key: -1}
	}
	return err
}

// Take reserves n bytes for the response, until the request is answered. It returns false if the client may not use
// that much now. The handler must then respond with an error that clients retry.
func (r *Request) Take(n int) bool {
	if !r.account.Take(int64(n)) {
		return false
	}
	r.counted += int64(n)
	return true
}

// held returns the bytes that are reserved until the request is answered.
func (r *Request) held() int64 {
	if r.frame == nil {
		return r.counted
	}
	return r.counted + r.frame.counted
}

// Borrow reserves n bytes for a part of the handler's work, until it calls giveBack. It returns budget.ErrFull if the
// client may not use that much now, and budget.ErrTooMuch if it never may.
func (r *Request) Borrow(n int) (giveBack func(), err error) {
	switch {
	case r.account.Take(int64(n)):
		return func() { r.account.Give(int64(n)) }, nil
	case r.account.CanHold(r.held() + int64(n)):
		return nil, budget.ErrFull
	}
	return nil, budget.ErrTooMuch
}

// AwaitMemory does the same as Take for handlers that run on the connection's reader, but waits until the client may
// use the bytes. It returns false if that takes too long or the client has closed the connection. The request is then
// closed.
func (r *Request) AwaitMemory(n int) bool {
	if r.Key != keyFetch { // its handler charges the partitions of a session, without those that the request has paid for
		r.AwaitWork(n)
	}
	defer r.Conn.pauseTurn()()
	r.work.paidBytes += int64(n)
	if err := r.account.WaitBeside(r.Conn.ctx, int64(n), r.held(), memoryTimeout); err != nil {
		r.Close("no memory for a response", err)
		return false
	}
	r.counted += int64(n)
	return true
}

// AwaitState reserves n bytes for state that the broker keeps for the client after the response, see budget.Lend.
// Otherwise it is like AwaitMemory.
func (r *Request) AwaitState(n int, keep time.Duration, isKept func(answer func(bool))) bool {
	c := r.Conn
	defer c.pauseTurn()()
	if err := c.srv.budget.Lend(c.ctx, c.Client(), int64(n), keep, isKept, memoryTimeout); err != nil {
		r.Close("no memory for the state that the broker keeps for the client", err)
		return false
	}
	return true
}

// fewEntries is the number of topics and partitions of a Produce request that need no memory of their own.
const fewEntries = 64

// weighProduce returns the memory for the topics and partitions of a Produce request. The frame already counts for the
// records. An invalid request has no weight, because decodeProduce refuses it before it allocates memory.
func weighProduce(version int16, body []byte) int {
	size, err := measureProduce(version, body)
	if entries := size.topics + size.partitions; err == nil && entries > fewEntries {
		return entries * entryMemory
	}
	return 0
}

// weighRequest returns the memory for decoding a request and building its response, before either is allocated.
func weighRequest(msg kmsg.Request, body []byte, betweenBrokers bool) (int, error) {
	if msg.Key() == keyProduce {
		return weighProduce(msg.GetVersion(), body), nil
	}
	r := reader{b: body}
	var w weight
	shapeOf(msg).weigh(&r, &w)
	w.memory += len(r.b) // bytes after the last field, which newRequest may copy with the others
	switch {
	case r.bad:
		return 0, fmt.Errorf("%w: %s v%d request: %w", ErrMalformed, APIName(msg.Key()), msg.GetVersion(), errShort)
	case betweenBrokers:
		return w.memory, nil
	case w.longest > nameMax && !hasSettings(msg.Key()):
		return 0, fmt.Errorf("%w: %w", ErrMalformed, errLongName)
	case w.entries > entriesMax:
		return 0, fmt.Errorf("%w: %d entries, more than %d", ErrMalformed, w.entries, entriesMax)
	}
	return w.memory + w.entries*entryMemory + w.numbers*numberMemory, nil
}
