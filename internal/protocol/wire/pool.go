package wire

import (
	"context"
	"sync"

	"klamm/internal/protocol/cluster"
)

// Pool holds one shared connection per broker. It is safe for concurrent use.
type Pool struct {
	dial  func(context.Context, cluster.BrokerID) (*ClientConn, error)
	slots sync.Map // *poolSlot by cluster.BrokerID
}

type poolSlot struct {
	sync.Mutex // held during a dial
	conn       *ClientConn
}

// NewPool returns an empty pool.
func NewPool(dial func(context.Context, cluster.BrokerID) (*ClientConn, error)) *Pool {
	return &Pool{dial: dial}
}

// Get returns the connection to a broker. It dials if there is none, or if the last one has failed.
func (p *Pool) Get(ctx context.Context, broker cluster.BrokerID) (*ClientConn, error) {
	v, _ := p.slots.LoadOrStore(broker, &poolSlot{})
	s := v.(*poolSlot)
	s.Lock()
	defer s.Unlock()
	if s.conn != nil && s.conn.Err() == nil {
		return s.conn, nil
	}
	s.closeLocked()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	conn, err := p.dial(ctx, broker)
	if err == nil {
		s.conn = conn
	}
	return conn, err
}

// Close closes all connections. The caller must first cancel the contexts that it passes to Get.
func (p *Pool) Close() {
	for _, v := range p.slots.Range {
		s := v.(*poolSlot)
		s.Lock()
		s.closeLocked()
		s.Unlock()
	}
}

func (s *poolSlot) closeLocked() {
	if s.conn != nil {
		_ = s.conn.Close() // pending requests get their own errors
		s.conn = nil
	}
}
