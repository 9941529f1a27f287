package whole

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
)

// store is the metadata store. It runs outside the brokers, like ZooKeeper or an external etcd.
type store struct {
	engine *memstore.Engine
	lossy  atomic.Bool // some responses to writes are lost, as during an election of etcd
	flaky  bool        // a few are lost all the time, so also during other faults
	slow   atomic.Bool
}

func newStore() *store { return &store{engine: memstore.New()} }

// addKafka adds a registration that cannot be decoded. Brokers take it for one of Kafka, but give it no replicas.
func (s *store) addKafka() {
	must(0, coord.EnsurePath(context.Background(), s.engine.Client(), coord.BrokerPath(99), []byte("Kafka")))
}

// connect returns a client that calls beforeWrite just before each of its writes.
func (s *store) connect(beforeWrite func()) *storeClient {
	c := &storeClient{s.engine.Client(), s.engine}
	c.SetHook(func(call memstore.Call) memstore.Fault {
		lag(2 * time.Millisecond)
		if s.slow.Load() {
			time.Sleep(rand.N(200 * time.Millisecond)) // simulated time
		}
		if len(call.Ops) > 0 {
			beforeWrite()
		}
		return memstore.Fault{LoseAnswer: s.lossy.Load() && rand.N(4) == 0 || s.flaky && rand.N(30) == 0}
	})
	return c
}

// storeClient adds what etcd has and memstore lacks.
type storeClient struct {
	*memstore.Client
	engine *memstore.Engine
}

func (c *storeClient) Snapshot(ctx context.Context) ([]coord.Node, error) {
	if _, err := c.Get(ctx, "/"); err != nil {
		return nil, err
	}
	return c.engine.Dump(), nil
}

func (c *storeClient) EndSession(ctx context.Context, id int64, _ []byte) error {
	if _, err := c.Get(ctx, "/"); err != nil {
		return err
	}
	c.engine.ExpireSession(id)
	return nil
}

func (c *storeClient) OpenSession(ctx context.Context, ttl time.Duration) (coord.Session, error) {
	opened, err := c.Client.OpenSession(ctx, ttl)
	if err != nil {
		return nil, err
	}
	alive, end := context.WithCancel(context.Background())
	go func() {
		defer end()
		select {
		case <-opened.Done():
		case <-alive.Done():
		}
	}()
	return storeSession{opened, c, alive.Done(), end}, nil
}

// storeSession is closed like a session of etcd or ZooKeeper. It always ends for its broker, but its nodes only go if
// there is a connection.
type storeSession struct {
	coord.Session
	client *storeClient
	done   <-chan struct{}
	end    func()
}

func (s storeSession) Done() <-chan struct{} { return s.done }

func (s storeSession) Close(ctx context.Context) error {
	s.end()
	return s.client.EndSession(ctx, s.ID(), nil)
}
