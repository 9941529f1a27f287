package ops

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/budget"
	"klamm/internal/klammapi"
	"klamm/internal/tools/recent"
)

// Options replace parts of a client. Nil fields keep the defaults, which suit a command: it has a process of its own,
// wants whole and present answers, and may talk to Apache Kafka.
type Options struct {
	Cache     *Cache
	Memory    Memory
	Summaries Summaries
	Limits    *WorkLimits
}

// Configure applies options. Call it once, before the client is used concurrently.
func (c *Client) Configure(o Options) {
	c.Conn.cache, c.Conn.limits = cmp.Or(o.Cache, c.Conn.cache), cmp.Or(o.Limits, c.Conn.limits)
	c.summaries = cmp.Or(o.Summaries, c.summaries)
	if o.Memory != nil {
		c.memory = o.Memory
		c.Conn.reads.to.Store(&o.Memory)
		for _, list := range c.Conn.cache.lists() {
			list.CountIn(o.Memory.HoldKept)
		}
	}
}

// Summaries is the source of facts about the whole cluster. By default the client gathers them from all brokers.
type Summaries interface {
	// Counts returns the numbers of the partitions that the user may see.
	Counts(context.Context) (*klammapi.PartitionCounts, error)
	// TopicsAtRisk returns the topics that would not survive the loss of one broker or rack.
	TopicsAtRisk(context.Context) (klammapi.TopicsAtRisk, error)
	// Standings returns what some of the brokers say about their own place in the cluster, by id. It may mark those as
	// silent that do not answer.
	Standings(ctx context.Context, of []klammapi.Broker) []klammapi.Standing
}

// gathered computes the summaries in the client. Only the standings need brokers of klamm.
type gathered struct{ *Client }

// WorkLimits bound the work of a client in a large cluster. All fields must be set.
type WorkLimits struct {
	// GroupNameBytes is the length at which lists cut the name of a group.
	GroupNameBytes int
	// GroupBatches divides the groups of a broker among the requests that describe them. It may reorder names.
	GroupBatches func(names []string) iter.Seq[[]string]
	// UncheckedTopics is the number of read topics above which the client only asks for those that exist. Members can
	// subscribe to any names, and kgo would keep room for all of them.
	UncheckedTopics int
	// SizedPartitions is the number of partitions above which a plan does not spread their bytes.
	SizedPartitions int
	// ReadinessWait limits the question why a broker sends no metadata, which follows the end of the caller's time. With
	// 0 there is no time for it.
	ReadinessWait time.Duration
}

var defaultLimits = WorkLimits{
	GroupNameBytes:  math.MaxInt,
	GroupBatches:    func(names []string) iter.Seq[[]string] { return slices.Chunk(names, 2000) },
	UncheckedTopics: math.MaxInt,
	SizedPartitions: math.MaxInt,
	ReadinessWait:   time.Second,
}

// Memory counts the answers of brokers, and what a client makes of them. By default nothing is counted or limited.
type Memory interface {
	// OnBrokerRead gets the size of each answer before it is decoded.
	kgo.HookBrokerRead
	// Reserve counts n bytes of a result. It may wait for them, and ignores less than ReserveMin.
	Reserve(ctx context.Context, n int) error
	// HoldGroups counts the answers about many groups, which are only kept for a moment. The returned context ends if
	// there is no memory for one.
	HoldGroups(context.Context) (context.Context, recent.Hold)
	// HoldKept counts the answers for a list in the Cache.
	HoldKept() recent.Hold
	// GroupListMax returns the bytes that the list of all groups may have.
	GroupListMax() int
	// NoteTopics gets the number of topics in a request. kgo keeps room for them until the client is closed.
	NoteTopics(n int)
	// Close is called when the client is closed.
	Close()
}

// ReserveMin is the size below which a Memory counts nothing. So simple requests work while no memory is left.
const ReserveMin = 4 << 10

// LacksMemory reports whether klamm.client.memory.max is the reason for an error.
func LacksMemory(err error) bool {
	return errors.Is(err, budget.ErrFull) || errors.Is(err, budget.ErrTooMuch)
}

// uncounted is the Memory without a limit, and its Hold.
type uncounted struct{}

func (uncounted) OnBrokerRead(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {}

func (u uncounted) HoldGroups(ctx context.Context) (context.Context, recent.Hold) { return ctx, u }

func (uncounted) Reserve(context.Context, int) error { return nil }
func (u uncounted) HoldKept() recent.Hold            { return u }
func (uncounted) GroupListMax() int                  { return math.MaxInt }
func (uncounted) NoteTopics(int)                     {}
func (uncounted) Close()                             {}
func (uncounted) Seal() error                        { return nil }
func (uncounted) Share()                             {}
func (uncounted) Release()                           {}

// readHook passes the sizes of answers to a Memory. kgo only takes hooks before it connects.
type readHook struct{ to atomic.Pointer[Memory] }

// OnBrokerRead implements kgo.HookBrokerRead.
func (h *readHook) OnBrokerRead(b kgo.BrokerMetadata, key int16, size int, queued, read time.Duration, err error) {
	if m := h.to.Load(); m != nil {
		(*m).OnBrokerRead(b, key, size, queued, read, err)
	}
}
