// Package authorizer keeps the access rules of a cluster in the metadata store and in memory, and decides by them
// (Kafka: AclAuthorizer.scala). Nodes and change notifications are the same as Kafka's, byte for byte, on every engine.
//
// Decisions read immutable rules behind an atomic pointer, without locks or allocations. A change is in force on this
// broker when it is acknowledged, and on the others when the notification has arrived.
package authorizer

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"klamm/internal/base/background"
	"klamm/internal/coord"
	"klamm/internal/coord/notify"
	"klamm/internal/security/acl"
)

// Options configures an Authorizer.
type Options struct {
	Store                coord.Store
	Log                  *slog.Logger
	SuperUsers           []string // principals that may do everything
	AllowEveryoneIfNoACL bool     // allow.everyone.if.no.acl.found: everybody may use a resource that no pattern matches
	// Failures records the background tasks that fail. It may be nil.
	Failures *background.Failures
	// Brokers returns the brokers that no change may lock out. It may be nil.
	Brokers func() []Client
}

// Authorizer decides the permissions of clients. It is safe for concurrent use.
type Authorizer struct {
	store      coord.Store
	log        *slog.Logger
	failures   *background.Failures
	superUsers map[string]bool
	openElse   bool
	brokers    func() []Client
	rules      atomic.Pointer[acl.Rules]
	// refreshing is a lock that is held while nodes are read and applied, so that older content never replaces newer
	// content. It is a channel because it is held during IO.
	refreshing chan struct{}
	// caughtUp has the paths of the notifications that CatchUp has applied. It is empty while a call uses them.
	caughtUp chan map[string]bool
}

// New returns an authorizer without rules. Load reads them.
func New(o Options) *Authorizer {
	a := &Authorizer{store: o.Store, log: o.Log, failures: o.Failures, brokers: o.Brokers,
		superUsers: map[string]bool{}, openElse: o.AllowEveryoneIfNoACL, refreshing: make(chan struct{}, 1),
		caughtUp: make(chan map[string]bool, 1)}
	a.caughtUp <- nil
	for _, u := range o.SuperUsers {
		a.superUsers[u] = true
	}
	a.rules.Store(&acl.Rules{NewObserver: func() acl.Observer { return new(ruleUses) }})
	return a
}

// Allows reports whether a principal at a host may do an operation on a resource. It rarely allocates.
func (a *Authorizer) Allows(principal, host string, op acl.Operation, t acl.ResourceType, name string) bool {
	if a.superUsers[principal] {
		return true
	}
	verdict := a.rules.Load().Decide(principal, host, op, t, name)
	return verdict == acl.Allowed || verdict == acl.NoRules && a.openElse
}

// Explain is like Allows, and also returns the rule that denies, if one does.
func (a *Authorizer) Explain(principal, host string, op acl.Operation, t acl.ResourceType, name string) (bool, *acl.Binding) {
	verdict, by := a.rules.Load().Explain(principal, host, op, t, name)
	if a.superUsers[principal] || verdict == acl.Allowed || verdict == acl.NoRules && a.openElse {
		return true, nil
	}
	return false, by
}

// AllowsAny reports whether a principal may do an operation on at least one resource of a type.
func (a *Authorizer) AllowsAny(principal, host string, op acl.Operation, t acl.ResourceType) bool {
	if a.superUsers[principal] {
		return true
	}
	verdict := a.rules.Load().DecideAny(principal, host, op, t)
	return verdict == acl.Allowed || verdict == acl.NoRules && a.openElse
}

// Exemptions reports whether a principal may do everything, and whether it may use a resource without ACLs.
func (a *Authorizer) Exemptions(principal string) (everything, withoutACLs bool) {
	return a.superUsers[principal], a.openElse
}

// Names reports whether anybody has an ACL for a resource by its name or by a prefix, and not only by the wildcard.
func (a *Authorizer) Names(t acl.ResourceType, name string) bool {
	return a.rules.Load().Names(t, name)
}

// Find returns the rules that a filter matches.
func (a *Authorizer) Find(f acl.Filter) []acl.Binding { return a.rules.Load().Find(f) }

// Measure returns the size of the result of Find: the number of rules, and the length of their texts.
func (a *Authorizer) Measure(f acl.Filter) (rules, text int) { return a.rules.Load().Measure(f) }

// PatternsNaming returns the number of rules that name a resource literally.
func (a *Authorizer) PatternsNaming(t acl.ResourceType, name string) int {
	return len(a.rules.Load().Entries(acl.Pattern{Type: t, Name: name, Kind: acl.Literal}))
}

// Run applies the changes of other brokers. It returns nil when the context ends, and an error when the store is
// closed.
func (a *Authorizer) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var retrying sync.WaitGroup
	retrying.Go(func() { a.retryUnknown(ctx) })
	defer retrying.Wait()
	defer cancel()
	ended := make(chan error, len(notificationRoots))
	for _, root := range notificationRoots {
		c := &notify.Consumer{Root: root.path, Log: a.log, Failures: a.failures, OnStart: a.Load,
			Handle: func(ctx context.Context, data []byte) error {
				p, err := root.changedPattern(data)
				if err != nil {
					return err
				}
				return errors.Join(a.refresh(ctx, []acl.Pattern{p})) // repeated after an error
			}}
		go func() { ended <- c.Run(ctx, a.store) }()
	}
	var errs []error
	for range notificationRoots {
		errs = append(errs, <-ended)
		cancel() // when one ends the other ends, too
	}
	return errors.Join(errs...)
}
