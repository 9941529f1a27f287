package coordinator

import (
	"context"

	"klamm/internal/base/wait"
	"klamm/internal/broker/registry"
	"klamm/internal/security/acl"
	"klamm/internal/security/authorizer"
)

// callerOf returns what the core needs for a call.
func (c *Coordinator) callerOf(ctx context.Context, q call) registry.Caller {
	turn := func(work registry.Work) (end func()) {
		turns := [...]*wait.Turns{registry.Lookup: c.parsing, registry.Check: c.checking}[work]
		if !turns.Take(ctx, q.Client.Name()) {
			return nil
		}
		return turns.Give
	}
	return registry.Caller{ACLs: clientACLs{c.o.Rules, q.Client.Principal, q.Client.Host}, Agent: q.Client.ID, Room: q.Room,
		TakesPieces: q.TakesPieces, Parsed: c.parsed, Turn: turn}
}

// clientACLs implements registry.ACLs.
type clientACLs struct {
	rules           *authorizer.Authorizer // nil allows everything
	principal, host string
}

func (a clientACLs) Allows(op acl.Operation, kind acl.ResourceType, name string) bool {
	return a.rules == nil || a.rules.Allows(a.principal, a.host, op, kind, name)
}

func (a clientACLs) AllowsAnyTopic(op acl.Operation) bool {
	return a.rules == nil || a.rules.AllowsAny(a.principal, a.host, op, acl.Topic)
}

func (a clientACLs) Denies(op acl.Operation, topic string) bool {
	if a.rules == nil {
		return false
	}
	_, by := a.rules.Explain(a.principal, a.host, op, acl.Topic, topic)
	return by != nil
}

func (a clientACLs) Names(topic string) bool {
	return a.rules != nil && a.rules.Names(acl.Topic, topic)
}
