// Package coordinator runs the schema registry on the leader of _schemas, and takes the requests of all brokers there.
//
// The state follows the log. It has the records below the high watermark, whoever has written them, and a write only
// changes it by being read back. So an append with an unknown outcome needs no handling of its own: the next write
// waits until the high watermark has reached the log end, and then sees what has happened.
//
// Reads take an immutable state without a lock. Writes take turns.
package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/budget"
	"klamm/internal/base/wait"
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/peers"
	"klamm/internal/broker/registry"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/schema"
	"klamm/internal/security/authorizer"
)

var partition = cluster.TopicPartition{Topic: cluster.SchemasTopic}

// Groups is the part of the group coordinator that a Coordinator uses.
type Groups interface {
	PartitionFor(group string) int32
	Ask(client string, r group.Request, done func(any))
}

// Options configure a Coordinator. All fields except Rules are required.
type Options struct {
	Log      *slog.Logger
	Broker   cluster.BrokerID
	Config   *config.Dynamic
	Store    coord.Store
	Topics   *metadata.Cache
	Replicas *replica.Manager
	Groups   Groups
	Peers    peers.Network
	Rules    *authorizer.Authorizer
	Memory   *budget.State
	// IsOn reports whether a running broker has schema.registry.listen. Wake must be called when that changes.
	IsOn        func() bool
	Versions    func() coord.Versions
	CreateTopic func(context.Context, topics.NewTopic) error
	Audit       func(klammapi.Change)
	// Decided gets the responses that this broker gives as the leader.
	Decided func(Client, klammapi.RegistryRequest, klammapi.RegistryResponse)
	// BeforeDeletion saves a deletion for an undo, and returns the id of its entry, or "" if there is none.
	BeforeDeletion func(context.Context, Client, *registry.Change) (id string, _ error)
}

// Coordinator is a broker's part of the schema registry. It is safe for concurrent use.
type Coordinator struct {
	o     Options
	peers *peers.Client
	wake  wait.Signal

	view             atomic.Pointer[view] // nil unless this broker has loaded the log as its leader
	reading, writing *wait.Turns          // one each
	// parsing and checking limit the two kinds of registry.Work.
	parsing, checking *wait.Turns
	parsed            *schema.Cache

	owns    atomic.Bool           // see Owns
	problem atomic.Pointer[error] // of the last upkeep; nil for none
	noted   notedID               // owned by Run

	examined atomic.Pointer[examined] // nil before the first
}

// parsedMax limits the cache of parsed schemas on a large machine.
const parsedMax = 64 << 20

// New returns a Coordinator. It does nothing while the registry is off.
func New(o Options) *Coordinator {
	cores := max(1, runtime.GOMAXPROCS(0)/2)
	return &Coordinator{o: o, peers: o.Peers.NewClient(), wake: wait.NewSignal(), reading: wait.NewTurns(1),
		writing: wait.NewTurns(1), parsing: wait.NewTurns(cores), checking: wait.NewTurns(cores),
		parsed: schema.NewCache(int(min(o.Memory.Max()/4, parsedMax)))}
}

// IsOn is Options.IsOn.
func (c *Coordinator) IsOn() bool { return c.o.IsOn() }

// Wake lets Run look at the cluster now.
func (c *Coordinator) Wake() { c.wake.Set() }

// Owns reports whether this broker is the only writer of _schemas, so that it must refuse the records of clients.
func (c *Coordinator) Owns() bool { return c.owns.Load() }

// Stats returns the figures of the registry, if this broker runs it.
func (c *Coordinator) Stats() (_ registry.Stats, ok bool) {
	if v := c.view.Load(); v != nil {
		return v.state.Stats(), true
	}
	return registry.Stats{}, false
}

const (
	// upkeepEvery is also the longest time for which the state is behind the records of another registry, if nobody asks.
	upkeepEvery = time.Second
	// upkeepPause is the shortest time between two upkeeps, however many requests wait.
	upkeepPause = 20 * time.Millisecond
)

var upkeepTask = background.Task{Name: "start of the schema registry",
	Effect: "Applications may be unable to add or to read schemas."}

// Run creates _schemas, and runs the registry whenever this broker leads it, until ctx ends.
func (c *Coordinator) Run(ctx context.Context) error {
	defer c.peers.Close()
	defer c.resign()
	for {
		var next <-chan time.Time
		var err error
		if c.o.IsOn() {
			next, err = time.After(upkeepEvery), c.upkeep(ctx)
		} else {
			c.resign()
		}
		if ctx.Err() != nil {
			return nil
		}
		c.report(err)
		select {
		case <-ctx.Done():
			return nil
		case <-next:
		case <-c.wake:
			wait.Sleep(ctx, upkeepPause)
		}
	}
}

// report makes the result of an upkeep known to requests, to the doctor, and to the log if it is new.
func (c *Coordinator) report(err error) {
	c.o.Replicas.Failures().Note(upkeepTask, err)
	if err == nil {
		c.problem.Store(nil)
		return
	}
	before := c.problem.Swap(&err)
	if _, lasts := errors.AsType[lasting](err); lasts && (before == nil || (*before).Error() != err.Error()) {
		c.o.Log.Warn("the schema registry waits", "reason", err)
	}
}

// lasting marks a reason that only a person can end, so that requests do not wait.
type lasting struct{ error }

func (c *Coordinator) upkeep(ctx context.Context) error {
	if e := c.o.Versions().Require(coord.MinVersion, "it"); e.Failed() {
		c.resign()
		return lasting{errors.New(strings.TrimSuffix(e.Message, "."))}
	}
	topic, exists := c.o.Topics.Image().Topic(cluster.SchemasTopic)
	if !exists || !c.o.Replicas.Leads(partition) {
		c.resign()
		if !exists {
			return c.createTopic(ctx)
		}
		return nil
	}
	if err := c.checkTopic(topic); err != nil {
		c.resign()
		return lasting{err}
	}
	v, err := c.follow(ctx, true)
	if errors.Is(err, errNoLeader) {
		return nil // the followers have not caught up yet
	}
	if err != nil {
		return err
	}
	if v.unsupported != nil {
		c.owns.Store(false)
		return v.unsupported
	}
	defer c.examine(ctx, v.state)
	return errors.Join(c.claim(ctx), c.noteHighestID(ctx, v))
}

// resign gives up the state and the topic.
func (c *Coordinator) resign() {
	c.owns.Store(false)
	c.examined.Store(nil)
	if c.view.Swap(nil) != nil {
		c.o.Memory.Set(budget.Schemas, 0)
	}
}

// notedID is the highest id that the store is known to have, during the term of a view.
type notedID struct {
	term term
	id   int32
}

// noteHighestID tells the store about the ids that another registry has given out, so that they outlive the log, too.
func (c *Coordinator) noteHighestID(ctx context.Context, v *view) error {
	highest := v.state.Stats().HighestID
	if c.noted.term == v.term && c.noted.id >= highest {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	id, err := c.reserve(ctx, highest, 0)
	if err == nil {
		c.noted = notedID{v.term, id}
	}
	return err
}

func (c *Coordinator) reserve(ctx context.Context, inUse, count int32) (int32, error) {
	id, err := coord.ReserveSchemaIDs(ctx, c.o.Store, inUse, count, c.o.Replicas.Clock().Stamp())
	if err != nil {
		return 0, fmt.Errorf("new ids need the metadata store: %w", err)
	}
	return id, nil
}
