package driver

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"klamm/internal/base/panics"
	"klamm/internal/base/wait"
	"klamm/internal/controller"
	"klamm/internal/controller/storeops"
	"klamm/internal/protocol/cluster"
)

const (
	// releaseTimeout limits the removal of /controller at the end of Run. The end of the session removes it anyway.
	releaseTimeout = time.Second
	// restartPause is the first pause before a new core replaces an abandoned one. It doubles up to retryBackoffMax.
	restartPause = time.Second
	// restartForgiven is how long a core must run before the pause starts at restartPause again.
	restartForgiven = 10 * time.Minute
)

// owner is the state of the goroutine that owns the core. Other goroutines must not use it while Run runs.
type owner struct {
	core *controller.Core // nil between an abandoned core and its successor
	// open holds the requests that the core has not answered yet.
	open   map[controller.ReplyToken]controller.Asked
	timers map[controller.TimerID]time.Time
	// ending has, for each broker, the end of a stopped sender that has no successor yet.
	ending map[cluster.BrokerID]<-chan struct{}
	// behind are brokers whose queue was dropped. Their next sender starts with the whole state.
	behind map[cluster.BrokerID]bool
	body   *metadataBody   // of the last UpdateMetadata effect, which the next ones usually share
	ctx    context.Context // of Run, without its end; the parent of the senders' contexts

	coreSince time.Time
	restartAt time.Time // when core is nil
	pause     time.Duration
	owes      bool   // /controller of an abandoned core may still exist
	reason    string // if set, the core is abandoned after its effects, for this reason
	outcome   outcome

	transitions transitionHistory
}

// runOwner feeds the core until Shutdown has been handled, and then cleans up.
func (d *Driver) runOwner(ctx context.Context) {
	o := &d.own
	o.ctx, o.coreSince = ctx, time.Now()
	o.open = map[controller.ReplyToken]controller.Asked{}
	o.timers = map[controller.TimerID]time.Time{}
	o.ending = map[cluster.BrokerID]<-chan struct{}{}
	o.behind = map[cluster.BrokerID]bool{}
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for ended := false; !ended; {
		d.fireTimers(time.Now())
		it, ok := d.queue.pop()
		if !ok {
			if d.status.coreStale && d.own.core != nil {
				d.status.setCore(d.own.core, false)
			}
			timer.Reset(d.untilNextTimer())
			select {
			case <-d.queue.ready:
			case <-timer.C:
			}
			continue
		}
		_, ended = it.event.(controller.Shutdown)
		d.process(it)
	}
	d.preempt(d.queue.close())
	d.endTerm()
	d.answerOpen()
	if o.core != nil {
		o.core.Close()
	}
	d.releaseAtEnd(ctx)
}

// releaseAtEnd removes /controller within releaseTimeout, if it belongs to this broker. If another broker was the
// controller at the last read, this one has not stood for election since, and need not ask the store.
func (d *Driver) releaseAtEnd(ctx context.Context) {
	if holder := d.view.Load().controller; holder != cluster.NoBroker && holder != d.cfg.ID && !d.own.owes {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	for {
		err := d.removeControllerNode(ctx, d.session.Load())
		if err == nil {
			return
		}
		if !wait.Sleep(ctx, retryBackoff) {
			d.log.Warn("cannot remove /controller: another broker takes over when this broker's session ends", "err", err)
			return
		}
	}
}

// fireTimers queues the timers that have fired, and replaces an abandoned core after its pause.
func (d *Driver) fireTimers(now time.Time) {
	for id, at := range d.own.timers {
		if !at.After(now) {
			delete(d.own.timers, id)
			d.queue.putOwn(&item{event: controller.TimerFired{Timer: id}})
		}
	}
	if d.own.core == nil && !d.own.restartAt.After(now) {
		d.restart(now)
	}
}

func (d *Driver) untilNextTimer() time.Duration {
	next := time.Hour
	for _, at := range d.own.timers {
		next = min(next, time.Until(at))
	}
	if d.own.core == nil {
		next = min(next, time.Until(d.own.restartAt))
	} else if d.status.coreStale {
		next = min(next, time.Until(d.status.coreDue(false)))
	}
	return max(0, next)
}

// process handles one item of the queue.
func (d *Driver) process(it *item) {
	defer it.finish()
	switch {
	case it.query != nil:
		it.query()
	case d.own.core == nil:
		// There is no core now. The next one reads all changes when it starts.
		if r, ok := controller.Preempted(it.event); ok {
			d.replies.complete(r)
		}
	default:
		var needed bool
		if it.event, needed = d.watches.withNames(it.event); needed {
			d.handle(it)
		}
	}
}

// handle feeds one event and carries out all its effects. It abandons the core if an invariant is broken, or if a
// broker is too far behind.
func (d *Driver) handle(it *item) {
	began := time.Now()
	d.status.begin(it.event, began.Sub(it.enqueued))
	d.own.outcome = outcome{}
	d.own.transitions.setEvent(it.event)
	defer d.own.transitions.setEvent(nil) // a reply refers to its whole request
	operations := 0
	defer func() {
		if p := recover(); p != nil {
			d.status.panics.Add(1)
			stack := panics.Recovered(p)
			if broken, ok := p.(*controller.BrokenInvariant); ok {
				stack = broken.Stack
			}
			name, _ := controller.Describe(it.event)
			d.log.Error("the controller stopped because of a bug: its state is inconsistent. Please report this with the log", "event", name, "state", d.describeCore(),
				"err", fmt.Sprint(p), "stack", stack)
			d.abandon("its state is inconsistent")
		}
		d.status.end(it.event, began, operations, it.enqueued, d.own.outcome.about)
		d.members.add(d.own.outcome.finished(d.cfg.ID, time.Now(), time.Since(began)))
	}()
	if a, ok := it.event.(controller.Asked); ok {
		d.own.open[a.Token] = a
	}
	effects := d.own.core.Step(d.now(), it.event)
	for {
		op := d.carryOut(effects)
		if d.own.reason != "" {
			d.abandon(d.own.reason)
			return
		}
		if op == nil {
			break
		}
		operations++
		effects = d.own.core.Step(d.now(), d.runStore(*op))
	}
	d.own.body = nil // after a failover it has all partitions
	d.status.setCore(d.own.core, d.queue.size() > 0)
}

// now returns the core's time. Changes of the wall clock do not affect it.
func (d *Driver) now() controller.Time { return controller.Time(d.clock.Millis()) }

// wall converts a time of the core to the present wall clock, for people and for the store.
func (d *Driver) wall(t controller.Time) int64 { return d.clock.Wall(int64(t)) }

// describeCore describes an abandoned core for the log.
func (d *Driver) describeCore() (text string) {
	defer func() {
		if p := recover(); p != nil {
			text += fmt.Sprintf(" (and printing the rest panicked: %v)", p)
		}
	}()
	c := d.own.core
	text = fmt.Sprintf("active=%t epoch=%d awaits_store=%t", c.IsActive(), c.Epoch(), c.AwaitsStore())
	text += fmt.Sprintf(" metrics=%+v", c.Metrics())
	text += fmt.Sprintf(" deletions=%+v", c.Deletions())
	return text
}

// abandon ends the core at any point. It ends the term, answers open requests and removes /controller, so that another
// broker takes over. A new core starts after a pause. The pause doubles each time, so that a fault which every
// controller meets does not cause an election loop.
func (d *Driver) abandon(reason string) {
	o := &d.own
	now := time.Now()
	if now.Sub(o.coreSince) > restartForgiven {
		o.pause = 0
	}
	o.pause = min(max(restartPause, 2*o.pause), retryBackoffMax)
	o.core.Close()
	o.core, o.reason, o.restartAt = nil, "", now.Add(o.pause)
	d.log.Error("controller ends its term because of a fault, another broker takes over", "reason", reason, "pause", o.pause)
	d.endTerm()
	clear(o.timers) // including the election timer
	d.answerOpen()
	d.status.clearCore()
	o.owes = !d.release()
}

// release removes /controller of an abandoned core. It returns false if the store is unreachable. The end of the
// session also removes the node.
func (d *Driver) release() bool {
	s := d.session.Load()
	ctx, cancel := context.WithTimeout(s.ctx, storeops.Timeout)
	defer cancel()
	err := d.removeControllerNode(ctx, s)
	if err == nil || s.ctx.Err() != nil {
		return true
	}
	d.log.Warn("cannot remove /controller, retrying", "err", err)
	return false
}

// restart starts a new core, after /controller of the former one is removed. Other brokers can take over during the
// pause.
func (d *Driver) restart(now time.Time) {
	o := &d.own
	if o.owes {
		o.owes = !d.release()
		o.restartAt = now.Add(max(restartPause, o.pause))
		return
	}
	o.core, o.coreSince = d.newCore(), now
	d.queue.putOwn(&item{event: controller.Startup{}})
}

// answerOpen answers the requests that the core will no longer answer.
func (d *Driver) answerOpen() {
	for token, ev := range d.own.open {
		delete(d.own.open, token)
		if r, ok := controller.Preempted(ev); ok {
			d.replies.complete(r)
		}
	}
}

// endTerm drops the state of a term: senders with their queues, timers except the election's, watches except the one on
// /controller, and the tables for request goroutines.
func (d *Driver) endTerm() {
	for id := range *d.senders.Load() {
		d.stopSender(id)
	}
	for id := range d.own.timers {
		if id != controller.TimerElection {
			delete(d.own.timers, id)
		}
	}
	d.watches.removeTerm()
	d.own.transitions.clear()
	d.own.body = nil
	active := d.view.Load().controller
	if active == d.cfg.ID {
		active = cluster.NoBroker
	}
	d.view.Store(newView(active))
}

// note logs a Note of the core.
func (d *Driver) note(n controller.Note) {
	level := slog.LevelDebug
	switch n.Level {
	case controller.Info:
		level = slog.LevelInfo
	case controller.Warn:
		level = slog.LevelWarn
	}
	if !d.log.Enabled(d.own.ctx, level) {
		return
	}
	attrs := make([]slog.Attr, 0, 3)
	if n.Topic != "" {
		attrs = append(attrs, slog.String("topic", n.Topic))
	}
	if n.Broker != cluster.NoBroker {
		attrs = append(attrs, slog.Int("broker", int(n.Broker)))
	}
	if n.Detail != "" {
		attrs = append(attrs, slog.String("detail", n.Detail))
	}
	d.log.LogAttrs(d.own.ctx, level, n.Message, attrs...)
}
