// Package producerid assigns producer ids, which are unique within a cluster.
package producerid

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Manager assigns producer ids from blocks that the controller allocates (Kafka: RPCProducerIdManager). With an older
// inter-broker protocol it reserves the blocks itself.
//
// It requests the next block when 90 % of the present one is used, so that callers normally need not wait. If there is
// no id, as at the first call, callers get one when the block arrives, or COORDINATOR_LOAD_IN_PROGRESS if the request
// fails.
//
// mu guards the fields below it. It is not held during IO, a blocking channel operation or a callback.
type Manager struct {
	log        *slog.Logger
	brokerID   cluster.BrokerID
	epoch      func() cluster.BrokerEpoch
	controller Controller
	// store is used to reserve blocks below inter.broker.protocol.version 3.0-IV0, where controllers do not allocate
	// them. Otherwise it is nil.
	store  coord.Store
	wanted chan struct{} // holds a token if a block must be requested

	mu       sync.Mutex
	current  block
	upcoming block // the next block; empty until it arrives
	asked    bool  // a block was requested and has not arrived
	waiting  []func(id int64, code cluster.ErrorCode)
	ended    bool
}

// block holds the ids from first to end (exclusive). At prefetchAt the next block is requested.
type block struct {
	first, end int64
	prefetchAt int64
}

const (
	retryBackoff   = 50 * time.Millisecond
	requestTimeout = 30 * time.Second
	// waitersMax limits the number of callers that wait for a block. Others must retry.
	waitersMax = 10_000
)

// Options configure a Manager. All fields are required.
type Options struct {
	Log                 *slog.Logger
	BrokerID            cluster.BrokerID
	BrokerEpoch         func() cluster.BrokerEpoch
	Controller          Controller
	Store               coord.Store
	InterBrokerProtocol config.ProtocolVersion
}

// Controller sends a request to the active controller and waits for the response. It is safe for concurrent use.
type Controller interface {
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// New returns a manager. It has no ids until Run is running.
func New(o Options) *Manager {
	m := &Manager{log: o.Log, brokerID: o.BrokerID, epoch: o.BrokerEpoch, controller: o.Controller, wanted: make(chan struct{}, 1)}
	if !o.InterBrokerProtocol.AllocateProducerIDs() {
		m.store = o.Store
	}
	return m
}

// Next calls done with a new id, perhaps before it returns.
func (m *Manager) Next(done func(id int64, code cluster.ErrorCode)) {
	m.mu.Lock()
	if m.current.first == m.current.end && m.upcoming.first != m.upcoming.end {
		m.current, m.upcoming = m.upcoming, block{}
	}
	hasID := m.current.first < m.current.end
	id := m.current.first
	if hasID {
		m.current.first++
	}
	isFull := !hasID && (m.ended || len(m.waiting) >= waitersMax)
	if !hasID && !isFull {
		m.waiting = append(m.waiting, done)
	}
	ask := (!hasID || m.current.first >= m.current.prefetchAt) && m.upcoming.first == m.upcoming.end && !m.asked && !m.ended
	m.asked = m.asked || ask
	m.mu.Unlock()
	if ask {
		m.wanted <- struct{}{} // never blocks: only the caller that sets asked sends, and asked is cleared after the token is taken
	}
	switch {
	case hasID:
		done(id, cluster.None)
	case isFull:
		done(-1, cluster.CoordinatorLoadInProgress)
	}
}

// Run requests blocks until the context ends. It must be called once.
func (m *Manager) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			m.fail(true)
			return nil
		case <-m.wanted:
		}
		for !m.fetch(ctx) {
			m.fail(false)
			wait.Sleep(ctx, retryBackoff)
			if ctx.Err() != nil {
				break
			}
		}
	}
}

// fetch requests one block and assigns ids to the waiting callers. It returns false if the request has failed.
func (m *Manager) fetch(ctx context.Context) bool {
	block, err := m.allocate(ctx)
	if err != nil {
		if ctx.Err() == nil {
			m.log.Warn("cannot get producer ids from the controller, retrying", "err", err)
		}
		return false
	}
	m.mu.Lock()
	m.asked = false
	if m.current.first == m.current.end {
		m.current = block
	} else {
		m.upcoming = block
	}
	waiting := m.waiting
	m.waiting = nil
	m.mu.Unlock()
	for _, done := range waiting {
		m.Next(done)
	}
	return true
}

// fail replies to all waiting callers that there are no ids at present. They retry, and so does the manager.
func (m *Manager) fail(ended bool) {
	m.mu.Lock()
	m.ended = m.ended || ended
	waiting := m.waiting
	m.waiting = nil
	m.mu.Unlock()
	for _, done := range waiting {
		done(-1, cluster.CoordinatorLoadInProgress)
	}
}

func (m *Manager) allocate(ctx context.Context) (block, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if m.store != nil {
		return takeBlock(ctx, m.store, m.brokerID)
	}
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID, req.BrokerEpoch = int32(m.brokerID), int64(m.epoch())
	got, err := m.controller.Request(ctx, req)
	if err != nil {
		return block{}, fmt.Errorf("allocate producer ids: %w", err)
	}
	resp, ok := got.(*kmsg.AllocateProducerIDsResponse)
	switch {
	case !ok:
		return block{}, fmt.Errorf("allocate producer ids: unexpected response of api key %d", got.Key())
	case resp.ErrorCode != 0:
		return block{}, fmt.Errorf("allocate producer ids: %v", cluster.ErrorCode(resp.ErrorCode))
	case resp.ProducerIDStart < 0 || resp.ProducerIDLen <= 0:
		return block{}, errors.New("allocate producer ids: empty block")
	}
	return newBlock(resp.ProducerIDStart, int64(resp.ProducerIDLen)), nil
}

func newBlock(first, n int64) block {
	return block{first: first, end: first + n, prefetchAt: first + n*9/10}
}

// blockSize is the number of ids that a broker reserves at a time. Controllers allocate as many.
const blockSize = 1000

// takeBlock writes the next block into the node that holds the last one (Kafka: ZkProducerIdManager). The write is
// conditional, so no two brokers get the same ids. If the outcome of a write is unknown, its ids are not used.
func takeBlock(ctx context.Context, s coord.Store, id cluster.BrokerID) (block, error) {
	for {
		node, err := s.Get(ctx, coord.ProducerIDBlockPath)
		if err != nil {
			return block{}, fmt.Errorf("read the last block of producer ids: %w", err)
		}
		last, taken, err := coord.DecodeProducerIDBlock(node.Data)
		next := coord.ProducerIDBlock{Broker: id, Last: blockSize - 1}
		switch {
		case err != nil:
			return block{}, fmt.Errorf("read the last block of producer ids: %w", err)
		case taken && last.Last > math.MaxInt64-blockSize:
			return block{}, errors.New("all producer ids are used")
		case taken:
			next.First, next.Last = last.Last+1, last.Last+blockSize
		}
		_, err = s.Multi(ctx, coord.Set(coord.ProducerIDBlockPath, coord.EncodeProducerIDBlock(next), node.Stat.Version))
		switch {
		case err == nil:
			return newBlock(next.First, blockSize), nil
		case !errors.Is(err, coord.ErrBadVersion):
			return block{}, fmt.Errorf("reserve a block of producer ids: %w", err)
		}
	}
}
