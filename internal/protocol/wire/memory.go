package wire

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/base/clock"
	"klamm/internal/base/connlimit"
	"klamm/internal/protocol/cluster"
)

const (
	// memoryTimeout is the time after which a client that waits for memory has given up. Its connection is then closed.
	memoryTimeout = 2 * time.Minute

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

// errLimit marks a valid request that exceeds a limit.
var errLimit = errors.New("the request exceeds a limit")

// checkEntries refuses a request with too many entries.
func checkEntries(n int) error {
	if n > entriesMax {
		return fmt.Errorf("%w: %d entries, more than %d. Send several requests", errLimit, n, entriesMax)
	}
	return nil
}

var errLongName = fmt.Errorf("a string has more than %d bytes", nameMax)

// hasSettings reports whether a request has values of settings. One above nameMax, such as the list of the
// throttled replicas of a large topic, gets an error that says what to do.
func hasSettings(key int16) bool {
	return slices.Contains([]kmsg.Key{kmsg.CreateTopics, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs}, kmsg.Key(key))
}

// memory returns the account for the connection's memory.
func (c *Conn) memory() *budget.Account { return c.account.Load() }

// Client returns the name of the client for limits: the principal, or the address or IPv6 network of an anonymous
// client.
func (c *Conn) Client() string {
	if name := c.Principal(); name != cluster.AnonymousPrincipal {
		return name
	}
	if o := c.origin.Load(); o != nil {
		return connlimit.Network(o.Host)
	}
	return c.network
}

// joinBudget assigns the connection to the account of its client. That is the principal, or the address for anonymous
// clients.
func (c *Conn) joinBudget() {
	if old := c.account.Swap(c.srv.budget.Connection(c.Client())); old != nil {
		old.Close()
	}
}

// allocate returns a buffer for the bytes of a frame. It waits for memory if necessary. held is as for reserve.
func (c *Conn) allocate(n int, held int64) (*buffer, error) {
	if n <= ownFrameBytes {
		return getBuffer(n), nil
	}
	account, n := c.memory(), capacityFor(n)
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
	account, n := c.memory(), capacityFor(n)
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

// reserve reserves n bytes for a request that holds some already. Brokers never wait, because the requests that have
// the memory may wait for them.
func (c *Conn) reserve(account *budget.Account, n, held int64, timeout time.Duration) error {
	switch {
	case account.Take(n):
		return nil
	case c.FromBroker() && account.CanHold(account.Used()+n):
		account.Add(n)
		return nil
	}
	return account.WaitBeside(c.ctx, n, held, timeout)
}

// awaitMemory reserves memory. If it fails, the connection must be closed.
func (c *Conn) awaitMemory(account *budget.Account, n int, held int64) error {
	if account.Take(int64(n)) {
		return nil
	}
	if since := c.receiving.Swap(0); since != 0 { // the wait is not the client's fault
		began := clock.Nanos()
		defer func() {
			waited := clock.Nanos() - began
			c.frameDue.Add(waited)
			c.receiving.Store(since + waited)
		}()
	}
	err := c.reserve(account, int64(n), held, memoryTimeout)
	if errors.Is(err, budget.ErrFull) || errors.Is(err, budget.ErrTooMuch) {
		return &violation{reason: "no memory for a request", err: fmt.Errorf("%d bytes: %w", n, err), key: -1}
	}
	return err
}

// held returns the bytes that are reserved until the request is answered.
func (r *Request) held() int64 {
	if r.frame == nil {
		return r.counted
	}
	return r.counted + r.frame.counted
}

// fewEntries is the number of topics and partitions of a Produce request that need no memory of their own.
const fewEntries = 64

// weighProduce returns the memory for the topics and partitions of a Produce request. The frame already counts for the
// records. An invalid request has no weight, because decodeProduce refuses it before it allocates memory.
func weighProduce(version int16, body []byte) int {
	size, err := measureProduce(version, body)
	if entries := size.topics + size.partitions; err == nil && entries > fewEntries {
		return entries*entryMemory + size.names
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
	}
	return w.memory + w.entries*entryMemory + w.numbers*numberMemory, checkEntries(w.entries + w.numbers/8)
}
