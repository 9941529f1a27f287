package controller

import (
	"errors"
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// ---- election

func (c *Core) handleStartup(Startup) error {
	c.emit(Watch{Watched{Kind: WatchController}})
	return c.handleControllerChange(ControllerChange{})
}

// handleControllerChange reads /controller. It ends the term if another broker holds the node, and stands for election
// if none does (Kafka: maybeResign, then elect).
func (c *Core) handleControllerChange(ControllerChange) error {
	if c.stopped {
		return nil
	}
	r, err := query[ControllerRead](c, ReadController{})
	if err != nil {
		return err
	}
	switch {
	case c.ctx != nil && r.Broker == c.cfg.Broker:
		return nil
	case c.ctx != nil:
		c.resign("/controller is gone or belongs to another broker")
	}
	c.setActiveController(r.Broker)
	if r.Broker == cluster.NoBroker || r.Broker == c.cfg.Broker {
		return c.standForElection(r.Broker == c.cfg.Broker)
	}
	c.elections, c.electNotBefore = 0, 0
	return nil
}

func (c *Core) setActiveController(id cluster.BrokerID) {
	if id != c.activeController {
		c.activeController = id
		c.emit(ActiveController{id})
	}
}

// standForElection stands for election. It waits if the last election was recent, because a term that fails at once
// must not cause an election loop (W2). leftover means that /controller has this broker's id although it has no term.
// An earlier process wrote it, or an election whose lost answer was misjudged. It is removed first. Kafka would wait
// for a session to expire, or believe that it is active.
func (c *Core) standForElection(leftover bool) error {
	if c.now < c.electNotBefore {
		c.emit(StartTimer{TimerElection, int64(c.electNotBefore - c.now)})
		return nil
	}
	if leftover {
		if gone, err := c.removeLeftover(); err != nil || !gone {
			return err
		}
	}
	c.elections++
	c.electNotBefore = c.now + Time(c.backoff(c.elections))
	epoch, version, won, err := c.registerAndIncrement()
	if err != nil || !won {
		return err
	}
	c.ctx = newContext(epoch, version)
	c.emit(Elected{epoch, version})
	c.setActiveController(c.cfg.Broker)
	var refused *refusedError
	if err := c.failover(); errors.As(err, &refused) {
		return c.abdicate("cannot start as controller: the metadata store refuses an operation, standing for election again later", refused.reason)
	} else if err != nil {
		return err
	}
	c.elections, c.electNotBefore = 0, 0
	return nil
}

// handleElectionTimer stands for election again after the pause.
func (c *Core) handleElectionTimer() error {
	if c.ctx != nil {
		return nil
	}
	return c.handleControllerChange(ControllerChange{})
}

func (c *Core) handleRegisterBrokerAndReelect(RegisterBrokerAndReelect) error {
	return c.handleControllerChange(ControllerChange{})
}

// removeLeftover deletes /controller, on condition that no election has happened since.
func (c *Core) removeLeftover() (gone bool, err error) {
	e, err := query[ControllerEpochRead](c, ReadControllerEpoch{})
	if err != nil {
		return false, err
	}
	c.token++
	c.emit(Store{Token: c.token, Fenced: true, ZkVersion: e.Version, Op: DeleteController{}})
	c.awaiting = true
	if !c.yield(struct{}{}) || c.result.Outcome == Closed {
		return false, errClosed
	}
	// On failure /controller is read again after the pause.
	if c.result.Outcome != Applied {
		c.elections++
		c.electNotBefore = c.now + Time(c.backoff(c.elections))
		c.emit(StartTimer{TimerElection, c.backoff(c.elections)})
		return false, nil
	}
	return true, nil
}

// registerAndIncrement creates /controller and increments the controller epoch in one transaction. From then on, writes
// fenced by an older epoch fail (Kafka: registerControllerAndIncrementControllerEpoch). If the answer is lost, or says
// that the node exists, both nodes are read: the election is won if /controller has this broker's id and the epoch is
// the expected one.
func (c *Core) registerAndIncrement() (epoch cluster.ControllerEpoch, version int32, won bool, err error) {
	cur, err := query[ControllerEpochRead](c, ReadControllerEpoch{})
	if err == nil && !cur.Exists {
		cur, err = query[ControllerEpochRead](c, CreateControllerEpoch{})
	}
	if err != nil {
		return 0, 0, false, err
	}
	op := Elect{Broker: c.cfg.Broker, At: c.now, Epoch: cur.Epoch + 1, Version: cur.Version}
	for attempt := 0; ; attempt++ {
		r := c.run(op, false, c.backoff(attempt))
		switch r.Outcome {
		case Applied:
			if e := valueAs[ElectResult](r, op); e.Status == ItemOK {
				return op.Epoch, e.Version, true, nil
			}
			return c.verifyElection(op)
		case Unavailable:
			c.noteStoreRetry(op, r, attempt)
		case UnknownOutcome:
			return c.verifyElection(op)
		default:
			return 0, 0, false, outcomeError(r, op)
		}
	}
}

func (c *Core) verifyElection(op Elect) (cluster.ControllerEpoch, int32, bool, error) {
	holder, err := query[ControllerRead](c, ReadController{})
	if err != nil {
		return 0, 0, false, err
	}
	if holder.Broker == c.cfg.Broker {
		e, err := query[ControllerEpochRead](c, ReadControllerEpoch{})
		if err != nil {
			return 0, 0, false, err
		}
		if e.Epoch == op.Epoch {
			return e.Epoch, e.Version, true, nil
		}
	}
	c.setActiveController(holder.Broker)
	if holder.Broker == cluster.NoBroker || holder.Broker == c.cfg.Broker {
		// There is no controller, or /controller belongs to another election of this broker: check again after the
		// pause.
		c.emit(StartTimer{TimerElection, max(int64(c.electNotBefore-c.now), 1)})
	} else {
		c.elections, c.electNotBefore = 0, 0
	}
	return 0, 0, false, nil
}

// ---- resignation

// resign ends the term, if there is one. The context with all state of the term is dropped. The driver drops senders,
// watches and timers (W17: a term can end only here).
func (c *Core) resign(reason string) {
	if c.ctx == nil {
		return
	}
	c.refuseHandoverWaits()
	c.ctx = nil
	c.emit(Resigned{reason})
	c.setActiveController(cluster.NoBroker)
}

func (c *Core) handleExpire(Expire) error {
	c.resign("the session has expired")
	c.setActiveController(cluster.NoBroker)
	return nil
}

// handleShutdown ends the controller's work for good. It removes /controller at once, so that others need not wait for
// the end of the session. A failure does not matter.
func (c *Core) handleShutdown(Shutdown) error {
	c.stopped = true
	if c.ctx == nil {
		return nil
	}
	version := c.ctx.zkVersion
	c.resign("the broker is stopping")
	c.token++
	c.emit(Store{Token: c.token, Fenced: true, ZkVersion: version, Op: DeleteController{}})
	c.awaiting = true
	c.yield(struct{}{})
	return nil
}

// ---- failover

// failover starts a term. It sets the watches, reads the state of the cluster, and brings brokers and store in line
// with it. The numbers are the steps of Kafka's onControllerFailover, and their order matters. A broken topic,
// partition or marker does not end the term.
func (c *Core) failover() error {
	steps := []func() error{
		c.setUpFeatures,       // 0: later steps depend on the finalized features
		c.watchAndClearEvents, // 1, 2: watches before reads; notifications are deleted, because everything is read anyway
		c.readBrokers,         // 3
		c.readAllTopics,       // 4
		c.readAllLeaderships,  // 5
		c.startSenders,        // 6: the brokers are known now
		c.readAllMarkers,      // 7: queued topics must be known before any state machine runs
		c.updateLiveBrokers,   // 8: a broker follows only leaders that it knows to be alive
		c.startReplicas,       // 9: only sets the states
		c.startPartitions,     // 10: leaderless ones first, then all others
		c.takeUpReassignments, // 11
		c.tdm().resume,        // 12
		c.electFromNode,       // 13
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	c.scheduleLeaderBalance(leaderBalanceDelayMs) // 14
	c.note(Info, "controller failover completed", "", fmt.Sprintf("epoch %d: %d brokers, %d topics, %d queued for deletion",
		c.ctx.epoch, len(c.ctx.brokers), len(c.ctx.topics), len(c.ctx.deletions)))
	return nil
}

func (c *Core) watchAndClearEvents() error {
	for _, k := range []WatchKind{WatchBrokers, WatchTopics, WatchMarkers, WatchLogDirEvents, WatchISRChanges, WatchReassignments, WatchPreferredElection} {
		c.emit(Watch{Watched{Kind: k}})
	}
	if _, err := c.remove(DeleteLogDirEvents{}, 1); err != nil {
		return err
	}
	_, err := c.remove(DeleteISRChanges{}, 1)
	return err
}

func (c *Core) readBrokers() error {
	r, err := query[BrokersRead](c, ReadBrokers{})
	if err != nil {
		return err
	}
	c.ctx.isrWriters = slices.ContainsFunc(r.Brokers, writesISR)
	for _, b := range c.compatible(r.Brokers) {
		c.ctx.addBroker(b)
		c.emit(Watch{Watched{Kind: WatchBroker, Broker: b.ID}})
	}
	return c.learnKlammBrokers(r)
}

func (c *Core) readAllTopics() error {
	r, err := query[TopicNamesRead](c, ReadTopicNames{})
	if err != nil {
		return err
	}
	slices.Sort(r.Names)
	_, err = c.readIntoContext(r.Names)
	return err
}

func (c *Core) readAllLeaderships() error {
	var ps []*partitionContext
	var tps []cluster.TopicPartition
	for p := range c.ctx.partitions() {
		ps = append(ps, p)
		tps = append(tps, p.TopicPartition)
	}
	results, err := c.readStates(tps)
	if err == nil {
		err = c.checkFenced(results) // the process may have been suspended during this failover
	}
	if err != nil {
		return err
	}
	for i, p := range ps {
		switch r := results[i]; r.Status {
		case ItemOK:
			p.leadership, p.confirmedEpoch, p.changed = &r.State, r.State.LeaderEpoch, r.ChangeID
			c.noteReturned(p, r.ChangeID)
		case ItemNoNode: // never initialised
		default:
			c.note(Warn, "partition state is unreadable", p.Topic, fmt.Sprintf("%s: %s", p, r.Err))
		}
	}
	return nil
}

func (c *Core) startSenders() error {
	for _, b := range c.ctx.liveBrokers() {
		c.emit(StartSender{b})
	}
	return nil
}

func (c *Core) readAllMarkers() error {
	r, err := query[MarkersRead](c, ReadDeletionMarkers{})
	if err != nil {
		return err
	}
	// A topic may have been created and marked since the topics were read. Its marker must not count as an orphan.
	if _, err := c.readIntoContext(c.unknownTopics(r.Markers)); err != nil {
		return err
	}
	if err := c.tdm().init(r.Markers); err != nil {
		return err
	}
	return c.tdm().recordQueued()
}

func (c *Core) updateLiveBrokers() error {
	c.ctx.inFailover = false
	c.sendUpdateMetadata(c.ctx.brokerIDs())
	return nil
}
