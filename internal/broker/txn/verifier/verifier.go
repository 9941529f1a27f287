// Package verifier asks transaction coordinators whether partitions belong to transactions (Kafka:
// AddPartitionsToTxnManager, KIP-890).
//
// A leader asks before it accepts the first batch of a transaction. Otherwise a late batch could open a transaction
// that never ends. Any broker may be the coordinator, of klamm or of Kafka, so the question is always sent over the
// protocol.
package verifier

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/broker/shard"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// Options configure a Verifier. All fields are required.
type Options struct {
	Log     *slog.Logger
	Cache   *metadata.Cache
	Timeout time.Duration // of one request, including the connection: request.timeout.ms
	// Dial connects to a broker on the inter-broker listener.
	Dial func(ctx context.Context, broker cluster.BrokerID) (*wire.ClientConn, error)
}

// Question asks whether partitions belong to a producer's transaction.
type Question struct {
	TransactionalID string
	ProducerID      int64
	ProducerEpoch   int16
	// Add makes the coordinator add the partitions to the transaction, because clients with transaction.version 2 do
	// not do so.
	Add        bool
	Partitions []cluster.TopicPartition
	// TopicIDs has the ids of the logs that will get the records. It may lack topics.
	TopicIDs map[string]cluster.TopicID
}

// Answer is the coordinator's response to a Question.
type Answer struct {
	// Unsupported is set if the coordinator does not support the request, which is the case for Kafka before 3.5. Codes
	// is then nil.
	Unsupported bool
	// Codes has the error code for each partition of the question, in order. It is COORDINATOR_NOT_AVAILABLE if the
	// coordinator is unknown or did not respond.
	Codes []cluster.ErrorCode
}

// Verifier sends one request at a time to each coordinator, with all questions that are waiting. It is safe for
// concurrent use.
type Verifier struct {
	o   Options
	ctx context.Context // ends when Run ends
	end context.CancelFunc

	sending sync.WaitGroup
	mu      struct {
		sync.Mutex
		peers  map[cluster.BrokerID]*peer
		closed bool
	}
}

// New returns a verifier without connections.
func New(o Options) *Verifier {
	v := &Verifier{o: o}
	v.ctx, v.end = context.WithCancel(context.Background())
	v.mu.peers = map[cluster.BrokerID]*peer{}
	return v
}

// Run waits for the end of the context. It then closes the connections and answers the waiting questions.
func (v *Verifier) Run(ctx context.Context) error {
	<-ctx.Done()
	v.mu.Lock()
	v.mu.closed = true
	v.mu.Unlock()
	v.end()
	v.sending.Wait()
	for _, p := range v.mu.peers { // no other goroutine uses them any more
		p.disconnect()
	}
	return nil
}

// Ask calls done once with the coordinator's answer, on any goroutine, perhaps before Ask returns.
func (v *Verifier) Ask(q Question, done func(Answer)) {
	id, ok := v.coordinator(q.TransactionalID)
	w := &waiting{Question: q, done: done}
	if !ok || !v.enqueue(id, w) {
		w.fail(cluster.CoordinatorNotAvailable)
	}
}

// coordinator returns the broker that leads the transactional id's partition of the state topic.
func (v *Verifier) coordinator(transactionalID string) (cluster.BrokerID, bool) {
	im := v.o.Cache.Image()
	topic, ok := im.Topic(cluster.TransactionStateTopic)
	if !ok {
		return cluster.NoBroker, false
	}
	p, ok := topic.Partition(shard.PartitionOf(transactionalID, len(topic.Partitions)))
	if !ok || p.Leader < 0 {
		return cluster.NoBroker, false
	}
	return p.Leader, true
}

func (v *Verifier) enqueue(id cluster.BrokerID, w *waiting) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.closed {
		return false
	}
	p := v.mu.peers[id]
	if p == nil {
		p = &peer{v: v, id: id}
		v.mu.peers[id] = p
	}
	p.queue = append(p.queue, w)
	if !p.isSending {
		p.isSending = true
		v.sending.Go(p.send)
	}
	return true
}

// peer is a broker that coordinates transactions. Verifier.mu guards queue and isSending. The send goroutine owns the
// other fields.
type peer struct {
	v         *Verifier
	id        cluster.BrokerID
	queue     []*waiting
	isSending bool

	conn    *wire.ClientConn // nil if there is none
	version int16            // of AddPartitionsToTxn on conn; 0 if the broker does not support the versions for brokers
}

// send sends batches until no question is waiting.
func (p *peer) send() {
	for {
		p.v.mu.Lock()
		batch, rest := merge(p.queue)
		p.queue = rest
		p.isSending = len(batch.waiting) > 0
		p.v.mu.Unlock()
		if len(batch.waiting) == 0 {
			return
		}
		p.exchange(batch)
	}
}

// exchange sends a batch and answers its questions. If it fails on a connection that was idle, which the other side may
// have closed, it tries a new one.
func (p *peer) exchange(b *batch) {
	ctx, cancel := context.WithTimeout(p.v.ctx, p.v.o.Timeout)
	defer cancel()
	isReused := p.conn != nil
	err := p.tryExchange(ctx, b)
	if err != nil && isReused && ctx.Err() == nil {
		err = p.tryExchange(ctx, b)
	}
	if err == nil {
		return
	}
	if !errors.Is(err, context.Canceled) {
		p.v.o.Log.Warn("cannot ask the transaction coordinator; producers of its transactions retry", "coordinator", p.id, "err", err)
	}
	for _, w := range b.waiting {
		w.fail(cluster.CoordinatorNotAvailable)
	}
}

func (p *peer) tryExchange(ctx context.Context, b *batch) error {
	if err := p.connect(ctx); err != nil {
		return err
	}
	if p.version == 0 {
		for _, w := range b.waiting {
			w.done(Answer{Unsupported: true})
		}
		return nil
	}
	resp, err := p.conn.Request(ctx, b.request(p.version))
	if err != nil {
		p.disconnect()
		return err
	}
	return b.answer(resp)
}

const (
	addPartitionsToTxnKey = 24
	// Versions of AddPartitionsToTxn for brokers. From version 5 on the coordinator may return TRANSACTION_ABORTABLE.
	minVersion, maxVersion = 4, 5
)

// connect opens a connection if there is none.
func (p *peer) connect(ctx context.Context) error {
	if p.conn != nil {
		select {
		case <-p.conn.Done():
			p.disconnect()
		default:
			return nil
		}
	}
	conn, err := p.v.o.Dial(ctx, p.id)
	if err != nil {
		return err
	}
	versions, err := conn.NegotiateVersions(ctx)
	if err != nil {
		_ = conn.Close() // the connection is already broken
		return err
	}
	p.conn, p.version = conn, 0
	if version, ok := versions.Pick(addPartitionsToTxnKey, maxVersion); ok && version >= minVersion {
		p.version = version
	}
	return nil
}

func (p *peer) disconnect() {
	if p.conn != nil {
		_ = p.conn.Close() // no request uses it
		p.conn = nil
	}
}
