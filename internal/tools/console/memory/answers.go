package memory

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/wire"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recent"
)

// The pages of a session share their connections, and kgo does not tell which page an answer is for. So an answer
// counts until all pages have ended that were in work when it arrived.

const (
	// answerCost is the memory for a byte of an answer. A partition has about 30 bytes there, and about 300 in the
	// structs and maps of kmsg and kadm.
	answerCost = 10
	jsonCost   = 3
	// groupsShare is the divisor of the memory for requests that limits the list of groups. Answers about many groups
	// count for at most as much again. Larger ones consist of long texts, which cost far less than answerCost.
	groupsShare = 5
	// groupListShare is the divisor of the budget that yields another limit for that list. It leaves a session room for
	// the other parts of its pages.
	groupListShare = 6
	// cacheEntryCost is the memory of a group or topic in the caches of kgo, without its name.
	cacheEntryCost = 300
)

// Answers counts the answers that one client gets from brokers. It implements ops.Memory.
type Answers struct {
	pages  charges
	groups charges // answers about many groups, which are only kept for a moment

	prune   func() // makes kgo drop its old metadata
	pruning atomic.Bool
	// emptyMetadata is the size of the answer to prune. With many brokers it is large, and must not cause the next one.
	emptyMetadata atomic.Int64
	closed        atomic.Bool
	// kgo never forgets a coordinator, and its map of topics does not shrink.
	coordinatorBytes, mostTopics atomic.Int64
}

// NewAnswers counts the answers on a connection in a budget, under the name of a client. With a nil budget it counts
// nothing.
func NewAnswers(conn *ops.Conn, b *budget.Budget, name string) *Answers {
	m := new(Answers)
	if b != nil {
		m.prune = func() { m.pruneMetadata(conn) }
		m.pages.meter, m.groups.meter = NewMeter(b, name), NewMeter(b, name)
	}
	return m
}

// pruneMetadata makes kgo drop its old metadata. It only does that when it gets metadata of other topics, so this asks
// for a topic id that does not exist.
func (m *Answers) pruneMetadata(conn *ops.Conn) {
	ctx, cancel := conn.Soon(context.Background())
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{TopicID: [16]byte{0: 0xff}}}
	if resp, err := conn.Kafka.Request(ctx, req); err == nil { // after an error, the next request for metadata does the same
		m.emptyMetadata.Store(int64(len(resp.AppendTo(nil))))
	}
}

// aboutGroups are the requests for the list of groups.
var aboutGroups = []kmsg.Key{kmsg.ListGroups, kmsg.DescribeGroups, kmsg.OffsetFetch, kmsg.ConsumerGroupDescribe,
	kmsg.ShareGroupDescribe, kmsg.DescribeShareGroupOffsets, kmsg.StreamsGroupDescribe}

// OnBrokerRead implements kgo.HookBrokerRead. kgo calls it before it decodes an answer.
func (m *Answers) OnBrokerRead(_ kgo.BrokerMetadata, key int16, size int, _, _ time.Duration, _ error) {
	kind := kmsg.Key(key)
	if kind == kmsg.FindCoordinator {
		m.coordinatorBytes.Add(int64(size + cacheEntryCost))
	}
	meter := m.groups.meter
	if size < ops.ReserveMin || kind == kmsg.Fetch || meter == nil { // the fetcher counts records
		return
	}
	switch {
	case slices.Contains(aboutGroups, kind) && m.groups.isHeld():
		used := int(meter.account.Used())
		m.groups.addOrCancel(meter.Share(used+size*answerCost, groupsShare) - used)
	case key == wire.OwnAPIKey:
		m.pages.addOrCancel(size * jsonCost)
	default:
		m.pages.addOrCancel(size * answerCost)
	}
	if kind == kmsg.Metadata && int64(size) >= m.emptyMetadata.Load()+ops.ReserveMin && m.pruning.CompareAndSwap(false, true) {
		time.AfterFunc(2*ops.MetadataLife, func() {
			m.pruning.Store(false)
			time.AfterFunc(2*ops.MetadataLife, m.prune) // later answers must be old enough, too
		})
	}
}

// Close leaves the budget. Holds can still return their memory afterwards.
func (m *Answers) Close() {
	if m.groups.meter != nil && m.closed.CompareAndSwap(false, true) {
		m.pages.meter.account.Close()
		m.groups.meter.account.Close()
	}
}

// charges counts memory that several Holds may use.
type charges struct {
	meter *Meter // nil to count nothing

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
func (m *Answers) Hold(ctx context.Context) (context.Context, *Hold) { return m.pages.hold(ctx) }

// Cached returns the approximate bytes that the client keeps until it is closed.
func (m *Answers) Cached() int {
	return int(m.coordinatorBytes.Load() + m.mostTopics.Load()*cacheEntryCost)
}

// HoldGroups implements ops.Memory.
func (m *Answers) HoldGroups(ctx context.Context) (context.Context, recent.Hold) {
	return m.groups.hold(ctx)
}

// HoldKept implements ops.Memory. Several pages use such a list.
func (m *Answers) HoldKept() recent.Hold {
	_, h := m.pages.begin(context.Background(), &Hold{of: &m.pages, ofList: true})
	return h
}

// Reserve implements ops.Memory. The bytes count for the open pages.
func (m *Answers) Reserve(ctx context.Context, n int) error { return m.pages.add(ctx, n) }

// GroupListMax implements ops.Memory.
func (m *Answers) GroupListMax() int {
	if m.groups.meter == nil {
		return math.MaxInt
	}
	b := m.groups.meter.budget
	return int(min(b.Max()/groupListShare, b.ForRequests()/groupsShare))
}

// NoteTopics implements ops.Memory.
func (m *Answers) NoteTopics(n int) { m.mostTopics.Store(max(m.mostTopics.Load(), int64(n))) }

func (cs *charges) hold(ctx context.Context) (context.Context, *Hold) {
	return cs.begin(ctx, &Hold{of: cs})
}

func (cs *charges) begin(ctx context.Context, h *Hold) (context.Context, *Hold) {
	if cs.meter == nil {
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
	if n < ops.ReserveMin || !cs.isHeld() {
		return nil
	}
	if err := cs.meter.reserve(ctx, n, errListsTooLarge); err != nil {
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
		cs.meter.Release(c.bytes)
	}
}

// Share lets the running pages keep the answers of a list, too. It skips other lists, because lists could pass an
// answer to each other without end.
func (h *Hold) Share() {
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
