package api

import (
	"context"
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

// namedBroker is a broker in the store at the time of a request in its name.
type namedBroker struct {
	proves bool
	read   time.Time
}

// namedFor is the time for which controlCheck remembers whether a broker sends proofs. It is short, because the broker
// may be replaced by one that runs Kafka.
const namedFor = 5 * time.Second

// mayBe reports whether a connection without a proof may be from the broker. If the store does not answer, it may be,
// because followers that are refused would leave the ISR.
func (c *controlCheck) mayBe(ctx context.Context, broker cluster.BrokerID) bool {
	c.mu.Lock()
	known, ok := c.named[broker]
	c.mu.Unlock()
	if ok && time.Since(known.read) < namedFor {
		return !known.proves
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	var reads coord.Reads
	node := reads.Broker(broker)
	if err := reads.Do(ctx, c.store); err != nil {
		return true
	}
	known = namedBroker{node.Err == nil && node.Value.Proves(), time.Now()}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.named == nil || len(c.named) >= namedMax {
		c.named = map[cluster.BrokerID]namedBroker{}
	}
	c.named[broker] = known
	return !known.proves
}

// namedMax limits the number of remembered brokers. A client can claim any id.
const namedMax = 1000

// isBroker reports whether a request may be from the broker in whose name it is sent.
func (h *Handlers) isBroker(ctx context.Context, r *wire.Request, id cluster.BrokerID) bool {
	return r.Conn.FromBroker() || h.control.mayBe(ctx, id)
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
		if !h.isBroker(ctx, r, sender) {
			h.refusedControl(r, fmt.Sprintf("the connection is not from broker %d", sender))
			r.SpendAsClient()
			r.Respond(refusedBetweenBrokers(r.Msg), 0)
			return
		}
		handle(ctx, r)
	}
}
