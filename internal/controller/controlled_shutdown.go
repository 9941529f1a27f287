package controller

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// ControlledShutdown is the request of a stopping broker to move its leaderships to others. Reply:
// ControlledShutdownResult.
type ControlledShutdown struct {
	Broker      cluster.BrokerID
	BrokerEpoch cluster.BrokerEpoch // NoBrokerEpoch: not checked
}

// ControlledShutdownResult is the reply to ControlledShutdown, with the partitions that the broker still leads.
type ControlledShutdownResult struct {
	Err       cluster.ErrorCode
	Remaining []cluster.TopicPartition
}

func (ControlledShutdown) request()     {}
func (ControlledShutdownResult) reply() {}

func (r ControlledShutdown) detail() string { return aboutBroker(r.Broker) }

// handoverBatch is the number of partitions that a controlled shutdown changes at a time. A partition takes no writes
// with acks=all from the moment that one of its brokers applies the change until all have. So the pause is that of one
// batch, and the stopping broker serves the other partitions meanwhile. (Kafka changes all at once.)
const handoverBatch = 1000

// handleControlledShutdown moves leaderships away from a stopping broker, and removes its followers from their ISRs
// (Kafka: ControlledShutdown). The reply lists the partitions with more than one replica that the broker still leads.
// Partitions with one replica stay until the process ends, and those of queued topics are not changed. Errors:
//
//   - STALE_CONTROLLER_EPOCH: this broker is not the controller
//   - UNKNOWN_SERVER_ERROR: the request has an epoch and the broker is unknown
//   - STALE_BROKER_EPOCH: the request has an older epoch
//   - BROKER_NOT_AVAILABLE: the broker is not registered
func (c *Core) handleControlledShutdown(ev ControlledShutdown) error {
	x := c.ctx
	b, known := x.brokers[ev.Broker]
	switch {
	case ev.BrokerEpoch != cluster.NoBrokerEpoch && !known:
		c.reply(ControlledShutdownResult{Err: cluster.UnknownServerError})
		return nil
	case ev.BrokerEpoch != cluster.NoBrokerEpoch && ev.BrokerEpoch < b.Epoch:
		c.reply(ControlledShutdownResult{Err: cluster.StaleBrokerEpoch})
		return nil
	case !known:
		c.reply(ControlledShutdownResult{Err: cluster.BrokerNotAvailable})
		return nil
	}
	x.shuttingDown[ev.Broker] = true
	c.noteBroker(Info, "broker is shutting down", ev.Broker, "")
	var led []*partitionContext
	var followed []replicaRef
	for _, r := range x.replicasOn([]cluster.BrokerID{ev.Broker}) {
		switch {
		case r.queued() || r.leadership == nil || len(r.assignment.Replicas) < 2:
		case r.leadership.Leader == ev.Broker:
			led = append(led, r.partitionContext)
		default:
			followed = append(followed, r)
		}
	}
	size := min(handoverBatch, c.cfg.StoreBatchMax)
	for batch := range slices.Chunk(led, size) {
		if _, err := c.changePartitionStates(batch, OnlinePartition, ControlledShutdownStrategy); err != nil {
			return err
		}
	}
	for ; len(followed) > size; followed = followed[size:] {
		if err := c.changeReplicaStates(followed[:size], OfflineReplica); err != nil {
			return err
		}
	}
	stop := c.newBatch()
	for _, r := range followed {
		stop.addStopReplica(r.partitionContext, ev.Broker, false)
	}
	stop.send()
	var remaining []cluster.TopicPartition
	for p := range x.partitions() {
		if !p.queued() && len(p.assignment.Replicas) > 1 && p.leadership != nil && p.leadership.Leader == ev.Broker {
			remaining = append(remaining, p.TopicPartition)
		}
	}
	// Another broker gets its answer now, because it has stopped fetching the last batch (Kafka answers after the ISRs
	// have shrunk). The controller's own broker waits, because requests to other brokers would be lost if it stopped now.
	if ev.Broker != c.cfg.Broker {
		c.reply(ControlledShutdownResult{Remaining: remaining})
	}
	err := c.changeReplicaStates(followed, OfflineReplica)
	if err == nil && c.unanswered != nil {
		c.reply(ControlledShutdownResult{Remaining: remaining})
	}
	return err
}
