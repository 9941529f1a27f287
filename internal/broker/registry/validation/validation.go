// Package validation decides whether the schemas that a batch names are registered for its topic. It runs on each
// broker, asks the leader of _schemas, and remembers what that has accepted.
//
// It remembers no refusal beyond a request, so a schema counts as soon as it is registered. The connection's reader
// waits for the answer, so the batches of a producer keep their order.
package validation

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/broker/registry"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

const (
	// waitMax is the time for which a produce request waits for the registry.
	waitMax = time.Second
	// A schema that is in use is confirmed after refreshAfter, without a wait. After acceptedFor its batches wait for
	// that. So this is the time for which a schema passes after its permanent deletion.
	refreshAfter = 5 * time.Second
	acceptedFor  = 10 * time.Second
	// refusalPause separates the calls that confirm refusals, each of which reads from the metadata store.
	refusalPause = 20 * time.Millisecond
	failurePause = 50 * time.Millisecond
	// acceptedMax limits the memory for accepted schemas to some megabytes.
	acceptedMax = 30_000
)

// Registry is coordinator.Coordinator.Registered.
type Registry func(ctx context.Context, uses []registry.Use, sure bool) ([]bool, error)

// Validator validates the batches of all topics. It is safe for concurrent use.
type Validator struct {
	// Only what quick has refused goes to sure. So neither a flood of unknown ids nor the loss of the metadata store
	// delays a schema that is registered.
	quick, sure lane

	mu       sync.RWMutex
	accepted map[registry.Use]acceptance
}

// acceptance is the registry's last word about a schema.
type acceptance struct {
	confirmed    time.Time
	isAskedAgain bool
}

// New returns a Validator, which needs Run.
func New(ask Registry) *Validator {
	v := &Validator{accepted: map[registry.Use]acceptance{}}
	v.sure.pause = refusalPause
	for _, l := range []*lane{&v.quick, &v.sure} {
		l.wake = wait.NewSignal()
		l.call = func(ctx context.Context, uses []registry.Use) ([]bool, error) {
			began := time.Now()
			found, err := ask(ctx, uses, l == &v.sure)
			if err == nil {
				v.remember(uses, found, began)
			}
			return found, err
		}
	}
	return v
}

// Run calls the registry until ctx ends.
func (v *Validator) Run(ctx context.Context) error {
	var all sync.WaitGroup
	all.Go(func() { v.quick.run(ctx) })
	all.Go(func() { v.sure.run(ctx) })
	all.Wait()
	return nil
}

func (v *Validator) remember(uses []registry.Use, found []bool, at time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i, u := range uses {
		delete(v.accepted, u)
		if !found[i] {
			continue
		}
		for other := range v.accepted { // any one: it only costs a call
			if len(v.accepted) < acceptedMax {
				break
			}
			delete(v.accepted, other)
		}
		v.accepted[u] = acceptance{confirmed: at}
	}
}

// recall reports whether the registry has accepted a schema, and whether that is recent enough.
func (v *Validator) recall(u registry.Use) (accepted, recently bool) {
	v.mu.RLock()
	a, accepted := v.accepted[u]
	v.mu.RUnlock()
	if !accepted {
		return false, false
	}
	age := time.Since(a.confirmed)
	if age >= refreshAfter && age < acceptedFor && !a.isAskedAgain {
		v.mu.Lock()
		if v.accepted[u] == a {
			v.accepted[u] = acceptance{a.confirmed, true}
			_, _ = v.quick.add([]registry.Use{u}, false) // if that fails, a later batch waits
		}
		v.mu.Unlock()
	}
	return true, age < acceptedFor
}

// Client is the sender of a request; wire.Work implements it.
type Client interface {
	// Pause begins a wait, which does not count as the client's work.
	Pause() (resume func())
}

// Request validates the batches of one produce request. It must not be copied after its first use.
type Request struct {
	Validator *Validator // nil accepts all records
	Client    Client

	deadline time.Time // of all waits; zero before the first
	refused  map[registry.Use]bool
}

// Unavailable begins the message of the error that producers retry.
const Unavailable = "The schema registry cannot confirm"

// Check returns the reasons for those schemas of a batch that its topic refuses. It returns an error if it finds none,
// and cannot accept the batch either. It may wait for the registry.
func (r *Request) Check(topic string, cfg *config.SchemaValidation, refs *record.SchemaRefs) (map[record.SchemaRef]string, cluster.APIError) {
	var refused, open []registry.Use
	for _, ref := range refs.List {
		u := registry.Use{Topic: topic, Strategy: cfg.ValueStrategy, SchemaRef: ref}
		if ref.IsKey {
			u.Strategy = cfg.KeyStrategy
		}
		if ref.IsMissing() || r.refused[u] {
			refused = append(refused, u)
		} else if _, recently := r.Validator.recall(u); !recently {
			open = append(open, u)
		}
	}
	var err error
	if len(open) > 0 {
		if open, err = r.ask(open); err == nil {
			refused = append(refused, open...)
		}
	}
	switch {
	case len(refused) > 0:
		reasons := map[record.SchemaRef]string{}
		for _, u := range refused {
			reasons[u.SchemaRef] = reasonFor(u)
		}
		return reasons, cluster.APIError{}
	case err != nil:
		// All producers retry after this code, and without a request for metadata.
		return nil, cluster.Errorf(cluster.NotEnoughReplicas, "%s %s for topic %s: %s. Try again, and see: klamm doctor",
			Unavailable, open[0].Schema(), topic, strings.TrimSuffix(err.Error(), "."))
	case refs.TooMany:
		return nil, cluster.Errorf(cluster.MessageTooLarge, "The batch has more than %d different schemas. Lower "+
			"batch.size.", record.SchemaRefsMax)
	}
	return nil, cluster.APIError{}
}

// ask returns the schemas that are not registered. With an error, it returns those for which that is unknown.
func (r *Request) ask(uses []registry.Use) ([]registry.Use, error) {
	if r.deadline.IsZero() {
		r.deadline, r.refused = time.Now().Add(waitMax), map[registry.Use]bool{}
	}
	defer r.Client.Pause()()
	for _, l := range []*lane{&r.Validator.quick, &r.Validator.sure} {
		found, err := l.ask(uses, r.deadline)
		var left []registry.Use
		for i, u := range uses {
			// Running producers go on while the registry is away.
			if before, _ := r.Validator.recall(u); err == nil && !found[i] || err != nil && !before {
				left = append(left, u)
			}
		}
		if uses = left; len(uses) == 0 {
			return nil, nil
		}
		if err != nil {
			return uses, err
		}
	}
	for _, u := range uses {
		r.refused[u] = true
	}
	return uses, nil
}

// Accepts is in the reason for each record whose schema is refused.
const Accepts = " only accepts the schemas of "

func reasonFor(u registry.Use) string {
	header := record.ValueSchemaHeader
	if u.IsKey {
		header = record.KeySchemaHeader
	}
	fault, step := "has "+u.Schema(), "Check the serializer's schema.registry.url and subject name strategy, or run: "+
		shell.Command("klamm schema add", u.Strategy.Subject(u.Topic, u.Part(), "TYPE"), "FILE")
	switch {
	case u.IsMissing() && u.InHeader:
		fault, step = "has a malformed header "+header, "Remove that header."
	case u.IsMissing():
		fault, step = "has no schema id", "Write it with a serializer for the schema registry."
	case u.InHeader:
		fault += " in the header " + header
	}
	return fmt.Sprintf("The %s %s, and topic %s%s%s. %s", u.Part(), fault, u.Topic, Accepts,
		u.Strategy.Describe(u.Topic, u.Part()), step)
}
