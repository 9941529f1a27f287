package controller

import (
	"math"

	"klamm/internal/protocol/cluster"
)

// producerIDBlockSize is the number of ids in a block.
const producerIDBlockSize = 1000

// AllocateProducerIDs is the request of a broker for a block of producer ids (KIP-730). Reply:
// AllocateProducerIDsResult.
type AllocateProducerIDs struct {
	Broker      cluster.BrokerID
	BrokerEpoch cluster.BrokerEpoch
}

// AllocateProducerIDsResult is the reply to AllocateProducerIDs: Len ids from Start.
type AllocateProducerIDsResult struct {
	Err   cluster.ErrorCode
	Start int64
	Len   int32
}

func (AllocateProducerIDs) request()     {}
func (AllocateProducerIDsResult) reply() {}

func (r AllocateProducerIDs) detail() string { return aboutBroker(r.Broker) }

// handleAllocateProducerIDs allocates the next block of producer ids. The write is conditional on the node's version
// and, unlike in Kafka, fenced (W23). Errors:
//
//   - NOT_CONTROLLER: this broker is not the controller
//   - BROKER_ID_NOT_REGISTERED, STALE_BROKER_EPOCH: the broker is not registered, or has another epoch
//   - UNKNOWN_SERVER_ERROR: all ids are used, or the last block is unreadable
func (c *Core) handleAllocateProducerIDs(ev AllocateProducerIDs) error {
	switch b, known := c.ctx.brokers[ev.Broker]; {
	case !known:
		c.reply(AllocateProducerIDsResult{Err: cluster.BrokerIDNotRegistered})
		return nil
	case b.Epoch != ev.BrokerEpoch:
		c.reply(AllocateProducerIDsResult{Err: cluster.StaleBrokerEpoch})
		return nil
	}
	attempt := 0
	for round := 0; round < maxConflictRounds; round++ {
		cur, err := query[ProducerIDBlockRead](c, ReadProducerIDBlock{})
		if err != nil {
			return err
		}
		if cur.Err != "" { // it must be repaired by hand, because ids must not be allocated twice
			c.note(Warn, "cannot allocate producer ids, because the last block is unreadable: repair /latest_producer_id_block", "", cur.Err)
			c.reply(AllocateProducerIDsResult{Err: cluster.UnknownServerError})
			return nil
		}
		next := ProducerIDBlock{Broker: ev.Broker}
		if cur.Exists {
			if cur.Block.End > math.MaxInt64-producerIDBlockSize {
				c.note(Warn, "producer ids are used up", "", "")
				c.reply(AllocateProducerIDsResult{Err: cluster.UnknownServerError})
				return nil
			}
			next.Start = cur.Block.End + 1
		}
		next.End = next.Start + producerIDBlockSize - 1
		items, applied, err := c.write(SetProducerIDBlock{next, cur.Version}, 1, &attempt)
		if err != nil {
			return err
		}
		if applied && items[0].Status == ItemOK || !applied && c.landed(next, cur.Version, &err) {
			c.reply(AllocateProducerIDsResult{Start: next.Start, Len: producerIDBlockSize})
			return nil
		}
		if err != nil {
			return err
		}
	}
	c.reply(AllocateProducerIDsResult{Err: cluster.UnknownServerError})
	return nil
}

// landed reports whether a write with a lost answer was applied: the node has this block and the next version.
func (c *Core) landed(block ProducerIDBlock, version int32, err *error) bool {
	r, e := query[ProducerIDBlockRead](c, ReadProducerIDBlock{})
	*err = e
	return e == nil && r.Exists && r.Block == block && r.Version == version+1
}
