package driver

import (
	"context"
	"fmt"
	"maps"
	"time"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// carryOut carries out effects in order. It returns the store operation at their end, if there is one.
func (d *Driver) carryOut(effects []controller.Effect) *controller.Store {
	for _, e := range effects {
		d.own.outcome.note(e, d.view.Load().controller)
		d.own.transitions.note(e)
		switch e := e.(type) {
		case controller.Store:
			return &e
		case controller.Elected:
			d.elected(e)
		case controller.ActiveController:
			d.view.Store(d.view.Load().with(e.Broker))
		case controller.Resigned:
			d.log.Info("controller resigned", "reason", e.Reason)
			d.endTerm()
		case controller.TopicsKnown:
			d.view.Load().know(e.Topics)
		case controller.TopicsForgotten:
			d.history.end(e.Topics, d.IsTopicQueuedForDeletion)
			d.view.Load().forget(e.Topics)
		case controller.DeletionsQueued:
			for _, t := range e.Topics {
				d.view.Load().queued.Store(t, struct{}{})
			}
		case controller.DeletionsEnded:
			for _, t := range e.Topics {
				d.view.Load().queued.Delete(t)
			}
			d.history.drop(e.Topics)
		case controller.DeletionsRefused:
			d.refusals.notify(e.Markers)
		case controller.Continued: // only the history needs it
		case controller.Note:
			d.note(e)
		case controller.Transitions:
			d.stateChange.add(d.view.Load().epoch, e.Records)
		case controller.StartTimer:
			d.own.timers[e.Timer] = time.Now().Add(time.Duration(e.AfterMs) * time.Millisecond)
		case controller.CancelTimer:
			delete(d.own.timers, e.Timer)
		case controller.Answer:
			delete(d.own.open, e.Token)
			d.replies.complete(e)
		case controller.Watch:
			d.watches.add(e.Watched)
		case controller.Unwatch:
			d.watches.remove(e.Watched)
		case controller.StartSender:
			d.startSender(e.Broker)
		case controller.StopSender:
			d.stopSender(e.Broker)
		default:
			d.carryOutSend(e)
		}
	}
	return nil
}

func (d *Driver) elected(e controller.Elected) {
	v := newView(d.cfg.ID)
	v.active, v.epoch = true, e.Epoch
	d.view.Store(v)
	d.log.Info("elected as controller", "broker", d.cfg.ID, "controller_epoch", e.Epoch)
}

// carryOutSend queues requests to brokers. It drops requests to a broker without a sender, which has failed meanwhile.
func (d *Driver) carryOutSend(e controller.Effect) {
	switch e := e.(type) {
	case controller.SendLeaderAndISR:
		d.push(e.Target.Broker, newLeaderAndISR(e))
	case controller.SendUpdateMetadata:
		if d.own.body == nil || d.own.body.update != e.Update {
			d.own.body = newMetadataBody(e.Update)
		}
		d.push(e.Target.Broker, &updateMetadata{e, d.own.body})
	case controller.SendStopReplica:
		for _, part := range splitStopReplica(e, d.versions.StopReplica) {
			d.push(e.Target.Broker, part)
		}
	default:
		panic(fmt.Sprintf("effect %T has no implementation", e))
	}
}

func (d *Driver) push(to cluster.BrokerID, r outgoing) {
	s, ok := (*d.senders.Load())[to]
	if !ok {
		d.log.Debug("dropped a request to a broker that is gone", "broker", to, "api", r.name())
		return
	}
	if !s.push(r) {
		d.status.overflows.Add(1)
		d.log.Error("too many unanswered requests to a broker: moving its leaderships to others and sending it the whole state again; check its load and network",
			"broker", to, "queue", s.queueSize())
		d.own.behind[to] = true
		s.giveUp()
		d.queue.putOwn(&item{event: controller.BrokerBehind{Broker: to}})
	}
}

// startSender opens the queue to a broker. It replaces the map of senders instead of changing it, because metrics read
// the map concurrently.
func (d *Driver) startSender(b cluster.Broker) {
	set := maps.Clone(*d.senders.Load())
	if _, ok := set[b.ID]; ok {
		return // Kafka: addBroker of a known broker does nothing
	}
	ctx, cancel := context.WithCancel(d.own.ctx)
	s := &sender{
		broker: b, dial: d.dial, log: d.log,
		builder:       requestBuilder{d.versions, d.cfg.ControllerListener()},
		deliver:       d.queue.put,
		socketTimeout: d.cfg.ControllerSocketTimeout, requestTimeout: d.cfg.RequestTimeout,
		queueMax: d.limits.BrokerQueue, entriesMax: d.limits.BrokerQueueEntries,
		cancel: cancel, stopped: make(chan struct{}), after: d.own.ending[b.ID],
		wake: make(chan struct{}, 1),
	}
	if d.own.behind[b.ID] {
		s.unboundedUntil = time.Now().Add(d.cfg.RequestTimeout)
		delete(d.own.behind, b.ID)
	}
	delete(d.own.ending, b.ID)
	set[b.ID] = s
	d.senders.Store(&set)
	d.running.Go(func() { s.run(ctx) })
}

// stopSender closes the queue to a broker and drops its requests. The sender ends on its own; the broker's next sender
// waits for that.
func (d *Driver) stopSender(id cluster.BrokerID) {
	s, ok := (*d.senders.Load())[id]
	if !ok {
		return
	}
	set := maps.Clone(*d.senders.Load())
	delete(set, id)
	d.senders.Store(&set)
	s.cancel()
	d.own.ending[id] = s.stopped
}
