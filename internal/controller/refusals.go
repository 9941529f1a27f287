package controller

import (
	"cmp"
	"errors"
	"slices"
)

// settle handles the error of a handler. If the store refuses an operation, only the event fails: the term continues,
// and a change event is retried later. Every other error ends the term.
func (c *Core) settle(ev Event, err error) {
	var refused *refusedError
	switch {
	case err == nil:
	case errors.Is(err, errPutBack) && c.ctx != nil:
		// It fails only if the session has ended, which ends the term anyway.
		_ = c.abdicate("controller ends its term, the next one reads the whole state again", err.Error())
	case !errors.As(err, &refused):
		c.resign(err.Error())
	case c.ctx == nil:
		c.note(Warn, "cannot become controller: the metadata store refuses an operation; retrying later", "", refused.reason)
		c.elections++
		c.electNotBefore = c.now + Time(c.backoff(c.elections))
		c.emit(StartTimer{TimerElection, c.backoff(c.elections)})
	default:
		c.oweEvent(ev, refused.reason)
	}
}

// oweEvent records an event that the store refused. It keeps only changes, whose handlers read the present state.
func (c *Core) oweEvent(ev Event, reason string) {
	if k := kindOf(ev); !k.change || k.anytime {
		c.note(Warn, "request to the controller failed: the metadata store refuses an operation", "", reason)
		return
	}
	if !slices.ContainsFunc(c.ctx.deferredEvents, func(o deferredEvent) bool { return o.event == ev }) {
		c.note(Warn, "could not handle a change, retrying later: the metadata store refuses an operation", "", reason)
		c.ctx.deferredEvents = append(c.ctx.deferredEvents, deferredEvent{ev, reason})
	}
	c.armPartitionRetry()
}

// deferredEvent is an event that the store refused, and the reason.
type deferredEvent struct {
	event  Event
	reason string
}

// retryOwedEvents handles refused events again. An event that is refused again is kept.
func (c *Core) retryOwedEvents() error {
	for _, o := range slices.Clone(c.ctx.deferredEvents) {
		err := c.handle(o.event)
		var refused *refusedError
		switch {
		case err == nil:
			c.ctx.deferredEvents = slices.DeleteFunc(c.ctx.deferredEvents, func(x deferredEvent) bool { return x.event == o.event })
		case errors.As(err, &refused):
			c.armPartitionRetry()
		default:
			return err
		}
	}
	return nil
}

// abdicate ends a term that cannot begin or continue. It removes /controller at once, because the store may allow
// another broker the operation. This broker stands for election again after a pause.
func (c *Core) abdicate(message, reason string) error {
	version := c.ctx.zkVersion
	c.note(Warn, message, "", reason)
	c.resign(reason)
	c.token++
	c.emit(Store{Token: c.token, Fenced: true, ZkVersion: version, Op: DeleteController{}})
	c.awaiting = true
	if !c.yield(struct{}{}) || c.result.Outcome == Closed {
		return errClosed
	}
	c.emit(StartTimer{TimerElection, max(int64(c.electNotBefore-c.now), 1)})
	return nil
}

// Problem is a failure of the controller that needs a person's attention. It concerns one topic, or none.
type Problem struct {
	Topic  string
	Reason string
}

// String returns the problem as a sentence.
func (p Problem) String() string {
	if p.Topic == "" {
		return p.Reason
	}
	return "topic " + p.Topic + " " + p.Reason
}

// problemsMax limits the list of problems.
const problemsMax = 20

// Problems returns the operations that the store refuses at present: deletions of topic nodes, and refused events.
func (c *Core) Problems() []Problem {
	if c.ctx == nil {
		return nil
	}
	var out []Problem
	for _, o := range c.ctx.deferredEvents {
		out = append(out, Problem{Reason: o.reason})
	}
	for _, d := range c.ctx.deletions {
		if d.removing && d.retryAt != 0 {
			out = append(out, Problem{Topic: d.name, Reason: "cannot be deleted: " + d.lastError})
		}
	}
	slices.SortFunc(out, func(a, b Problem) int { return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Reason, b.Reason)) })
	return out[:min(len(out), problemsMax)]
}
