package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/cluster"
	"klamm/internal/coord"
	"klamm/internal/wire"
)

// Connections of klamm's brokers begin with a proof. This file refuses requests in the name of such a broker on all
// other connections.

func withoutProof(broker cluster.BrokerID) error {
	return contradicted(cluster.ClusterAuthorizationFailed, "the connection is not from broker %d", broker)
}

// senderKind is the result of checking a request in the name of a broker.
type senderKind int

const (
	clientSender senderKind = iota
	// unregisteredSender may be a Kafka broker that has lost its session, or a client with an invented id. It is served
	// within the limits for clients.
	unregisteredSender
	brokerSender
)

// namedBroker is the kind of the senders that name a broker without a proof, and the time when the store was read.
type namedBroker struct {
	kind senderKind
	read time.Time
}

// namedFor is the time for which controlCheck remembers whether a broker sends proofs. It is short, because the broker
// may be replaced by one that runs Kafka.
const namedFor = 5 * time.Second

// unprovenSender checks a connection that names a broker and has no proof. isLive reports whether the controller has
// announced the broker. If the store does not answer, the sender is served, because followers that are refused would
// leave the ISR.
func (c *controlCheck) unprovenSender(ctx context.Context, broker cluster.BrokerID, isLive bool) senderKind {
	c.mu.Lock()
	known, ok := c.named[broker]
	c.mu.Unlock()
	hasReturned := isLive && known.kind == unregisteredSender
	if ok && time.Since(known.read) < namedFor && !hasReturned {
		return known.kind
	}
	kind, err := c.readSender(ctx, broker)
	if err != nil && isLive {
		return brokerSender
	} else if err != nil {
		return unregisteredSender
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.named == nil || len(c.named) >= namedMax {
		c.named = map[cluster.BrokerID]namedBroker{}
	}
	c.named[broker] = namedBroker{kind, time.Now()}
	return kind
}

func (c *controlCheck) readSender(ctx context.Context, broker cluster.BrokerID) (senderKind, error) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	var reads coord.Reads
	node := reads.Broker(broker)
	switch err := reads.Do(ctx, c.store); {
	case err != nil:
		return clientSender, err
	case errors.Is(node.Err, coord.ErrNoNode):
		return unregisteredSender, nil
	case node.Err == nil && node.Value.Proves():
		return clientSender, nil
	}
	return brokerSender, nil
}

// namedMax limits the number of remembered brokers. A client can claim any id.
const namedMax = 1000

// senderOf checks a request in the name of a broker.
func (h *Handlers) senderOf(ctx context.Context, r *wire.Request, id cluster.BrokerID) senderKind {
	if r.Conn.FromBroker() {
		return brokerSender
	}
	return h.control.unprovenSender(ctx, id, h.d.Cache.Image().HasBroker(id))
}

// bySender serves requests of brokers to the controller. It refuses and logs those that are not from the broker that
// they name.
func (h *Handlers) bySender(handle func(ctx context.Context, r *wire.Request)) func(context.Context, *wire.Request) {
	return func(ctx context.Context, r *wire.Request) {
		sender := cluster.NoBroker
		switch req := r.Msg.(type) {
		case *kmsg.AlterPartitionRequest:
			sender = cluster.BrokerID(req.BrokerID)
		case *kmsg.AllocateProducerIDsRequest:
			sender = cluster.BrokerID(req.BrokerID)
		case *kmsg.ControlledShutdownRequest:
			sender = cluster.BrokerID(req.BrokerID)
		}
		kind := h.senderOf(ctx, r, sender)
		if kind != brokerSender {
			r.SpendAsClient()
		}
		if kind == clientSender {
			h.refusedControl(r, fmt.Sprintf("the connection is not from broker %d", sender))
			r.Respond(refusedBetweenBrokers(r.Msg), 0)
			return
		}
		handle(ctx, r)
	}
}
