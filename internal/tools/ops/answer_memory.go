package ops

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/wire"
)

// The pages of a session share their connections, and kgo does not tell which page an answer is for. So an answer
// counts until all pages have ended that were in work when it arrived.

const (
	// smallAnswer is the size below which an answer is not counted. So simple pages work while no memory is left.
	smallAnswer = 4 << 10
	// answerCost is the memory for a byte of an answer. A partition has about 30 bytes there, and about 300 in the
	// structs and maps of kmsg and kadm.
	answerCost = 10
	jsonCost   = 3
	// groupsShare is the divisor of the memory for requests that limits the list of groups. Answers about many groups
	// count for at most as much again. Larger ones consist of long texts, which cost far less than answerCost.
	groupsShare = 5
	// cacheEntryCost is the memory of a group or topic in the caches of kgo, without its name.
	cacheEntryCost = 300
)

// answerMemory counts the answers of brokers in a budget. It is a hook of kgo. Its zero value counts nothing.
type answerMemory struct {
	pages  charges
	groups charges // answers about many groups, which are only kept for a moment

	prune   func() // see pruneMetadata
	pruning atomic.Bool
	// emptyMetadata is the size of the answer to prune. With many brokers it is large, and must not cause the next one.
	emptyMetadata atomic.Int64
	closed        atomic.Bool
	// kgo never forgets a coordinator, and its map of topics does not shrink.
	coordinatorBytes, mostTopics atomic.Int64
}

// aboutGroups are the requests for the list of groups.
var aboutGroups = []kmsg.Key{kmsg.ListGroups, kmsg.DescribeGroups, kmsg.OffsetFetch, kmsg.ConsumerGroupDescribe,
	kmsg.ShareGroupDescribe, kmsg.DescribeShareGroupOffsets, kmsg.StreamsGroupDescribe}

// OnBrokerRead implements kgo.HookBrokerRead. kgo calls it before it decodes an answer.
func (m *answerMemory) OnBrokerRead(_ kgo.BrokerMetadata, key int16, size int, _, _ time.Duration, _ error) {
	kind := kmsg.Key(key)
	if kind == kmsg.FindCoordinator {
		m.coordinatorBytes.Add(int64(size + cacheEntryCost))
	}
	meter := m.groups.meter.Load()
	if size < smallAnswer || kind == kmsg.Fetch || meter == nil { // consoleFetch counts records
		return
	}
	switch {
	case slices.Contains(aboutGroups, kind) && m.groups.isHeld():
		used := int(meter.account.Used())
		m.groups.addOrCancel(meter.share(used+size*answerCost, groupsShare) - used)
	case key == wire.OwnAPIKey:
		m.pages.addOrCancel(size * jsonCost)
	default:
		m.pages.addOrCancel(size * answerCost)
	}
	if kind == kmsg.Metadata && int64(size) >= m.emptyMetadata.Load()+smallAnswer && m.pruning.CompareAndSwap(false, true) {
		time.AfterFunc(2*metadataLife, func() {
			m.pruning.Store(false)
			time.AfterFunc(2*metadataLife, m.prune) // later answers must be old enough, too
		})
	}
}

// close leaves the budget. Holds can still return their memory afterwards.
func (m *answerMemory) close() {
	if m.groups.meter.Load() != nil && m.closed.CompareAndSwap(false, true) {
		m.pages.meter.Load().account.Close()
		m.groups.meter.Load().account.Close()
	}
}

// charges counts memory that several Holds may use.
type charges struct {
	meter atomic.Pointer[Meter] // nil to count nothing

	mu   sync.Mutex // also guards the charges of each Hold
	open map[*Hold]bool
}

type charge struct{ bytes, holds int }

// Hold keeps the answers counted that arrive until Seal. The methods of a nil Hold do nothing.
type Hold struct {
	of      *charges
	cancel  context.CancelFunc
	err     error
	charges []*charge
	ofList  bool // it belongs to a kept list, not to a page
}

// Hold counts the lists that the client gets from now on, until Release. The returned context ends if there is no
// memory for one. Results may then lack parts, so the caller must check the error of Seal.
func (c *Client) Hold(ctx context.Context) (context.Context, *Hold) { return c.answers.pages.hold(ctx) }

// Cached returns the approximate bytes that the client keeps until it is closed.
func (c *Client) Cached() int {
	return int(c.answers.coordinatorBytes.Load() + c.answers.mostTopics.Load()*cacheEntryCost)
}

func (cs *charges) hold(ctx context.Context) (context.Context, *Hold) {
	return cs.begin(ctx, &Hold{of: cs})
}

// holdForList returns the Hold of a list that several pages use.
func (cs *charges) holdForList() *Hold {
	_, h := cs.begin(context.Background(), &Hold{of: cs, ofList: true})
	return h
}

func (cs *charges) begin(ctx context.Context, h *Hold) (context.Context, *Hold) {
	if cs == nil || cs.meter.Load() == nil {
		return ctx, nil
	}
	ctx, h.cancel = context.WithCancel(ctx)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.open == nil {
		cs.open = map[*Hold]bool{}
	}
	cs.open[h] = true
	return ctx, h
}

func (cs *charges) isHeld() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.open) > 0
}

// add reserves n bytes for the open Holds. It waits a few seconds for them.
func (cs *charges) add(ctx context.Context, n int) error {
	if n < smallAnswer || !cs.isHeld() {
		return nil
	}
	if err := cs.meter.Load().reserve(ctx, n, errListsTooLarge); err != nil {
		return err
	}
	c := &charge{bytes: n, holds: 1}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for h := range cs.open {
		h.keepLocked(c)
	}
	cs.dropLocked(c)
	return nil
}

// addOrCancel ends the work of the open Holds if there is no memory.
func (cs *charges) addOrCancel(n int) {
	err := cs.add(context.Background(), n)
	if err == nil {
		return
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for h := range cs.open {
		h.err = err
		h.cancel()
	}
}

func (h *Hold) keepLocked(charges ...*charge) {
	h.charges = append(h.charges, charges...)
	for _, c := range charges {
		c.holds++
	}
}

func (cs *charges) dropLocked(c *charge) {
	if c.holds--; c.holds == 0 {
		cs.meter.Load().Release(c.bytes)
	}
}

// share lets the running pages keep the answers of a list, too. It skips other lists, because lists could pass an
// answer to each other without end.
func (h *Hold) share() {
	if h == nil {
		return
	}
	h.of.mu.Lock()
	defer h.of.mu.Unlock()
	for other := range h.of.open {
		if !other.ofList {
			other.keepLocked(h.charges...)
		}
	}
}

// Seal leaves later answers to other Holds. It returns an error if there was no memory for an earlier one.
func (h *Hold) Seal() error {
	if h == nil {
		return nil
	}
	h.of.mu.Lock()
	defer h.of.mu.Unlock()
	delete(h.of.open, h)
	return h.err
}

// Release returns the memory of the answers that no other Hold keeps.
func (h *Hold) Release() {
	if h == nil {
		return
	}
	h.cancel()
	h.of.mu.Lock()
	defer h.of.mu.Unlock()
	delete(h.of.open, h)
	for _, c := range h.charges {
		h.of.dropLocked(c)
	}
	h.charges = nil
}

// LacksMemory reports whether klamm.client.memory.max is the reason for an error.
func LacksMemory(err error) bool {
	return errors.Is(err, budget.ErrFull) || errors.Is(err, budget.ErrTooMuch)
}
