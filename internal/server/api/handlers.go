// Package api translates requests of the Kafka protocol: a handler checks permissions, calls the package that does the
// work, and builds the answer (Kafka: KafkaApis).
//
// Each request has a file, which begins with its behaviour and versions. Its row in requests.go enters them in
// wire's table, from which package wire answers ApiVersions (0-4).
//
// Goroutines:
//
//   - Handle runs on the connection's reader. Metadata, Produce, Fetch and other reads are handled there, because they
//     take microseconds, and because the batches of an idempotent producer must keep their order. Requests that must
//     wait (acks, long polls) wait in package replica, and the reader continues.
//   - Requests that use the metadata store run on workers (lanes), in the order of their connection. The
//     controller's requests have their own workers, so that they do not wait for clients.
//   - Requests that wait for metadata (topics created, deleted) are waiters of metadata.Cache, without a goroutine.
//
// Every request is answered exactly once, also while the broker stops.
//
// Each handler checks permissions with the authorizer, if there is one. See authorize.go.
package api

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/loglevel"
	"klamm/internal/base/quota"
	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/registry/validation"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/settings"
	sharecoordinator "klamm/internal/broker/share/coordinator"
	"klamm/internal/broker/share/leader"
	"klamm/internal/broker/telemetry"
	"klamm/internal/broker/topics"
	"klamm/internal/broker/txn/producerid"
	"klamm/internal/config"
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/undo"
	"klamm/internal/security/acl"
	"klamm/internal/security/authorizer"
	"klamm/internal/security/token"
	"klamm/internal/server/api/auditing"
	"klamm/internal/server/api/senders"
)

// Deps are the parts that the handlers work with. All fields are required unless the comment says otherwise.
type Deps struct {
	Log       *slog.Logger
	BrokerID  cluster.BrokerID
	ClusterID string
	// BrokerEpoch returns the epoch of this broker's registration, or NoBrokerEpoch before it.
	BrokerEpoch func() cluster.BrokerEpoch

	Table *wire.APITable // New enters the served versions here
	// LikeKafka39 offers clients no newer versions than Kafka 3.9 in ZooKeeper mode, so that clients see no difference
	// between brokers.
	LikeKafka39 bool
	// LikeKafka4 reports whether no broker of Kafka 3 can become the controller, so that Kafka 4's rules apply. NewLink is
	// only called while it is true.
	LikeKafka4 func() bool
	NewLink    func(LinkOptions) ControllerLink
	// DerivedFeatures returns the levels of the features that follow from the brokers, and that nobody can set.
	DerivedFeatures func() map[string]int16
	// EtcdMembers asks the members of etcd.cluster for their state.
	EtcdMembers func(context.Context) ([]klammapi.EtcdMember, error)
	// NewGroups returns the new kinds of groups that this broker offers or has offered; nil for all.
	NewGroups func() wire.Offers
	Config    *config.Dynamic // broker config as it is now, and per-topic settings
	Cache     *metadata.Cache
	Gate      *metadata.Gate // delays clients while Cache may be out of date; nil for no delay
	Store     coord.Store
	Replicas  *replica.Manager
	Quotas    *quota.Clients
	Settings  *settings.Follower // applies the settings in the store to this broker
	Groups    Groups             // this broker's group coordinator
	// Transactions asks the transaction coordinators of all brokers.
	Transactions   TransactionVerifier
	TxnCoordinator TransactionCoordinator        // this broker's transaction coordinator
	Shares         *leader.Manager               // serves share groups in the partitions that this broker leads
	ShareState     *sharecoordinator.Coordinator // this broker's share coordinator
	ProducerIDs    *producerid.Manager
	Controller     Controller        // this broker's own controller module
	Features       FinalizedFeatures // the finalized features as this broker knows them
	Telemetry      *telemetry.Table  // takes the metrics that clients push
	LogLevels      *loglevel.Levels  // of this broker
	// Memory limits the memory of all clients together; nil for no limit.
	Memory *budget.Budget
	// State limits the producers in the logs; nil for no limit.
	State *budget.State
	// IgnoresCase is that of topics.Options.
	IgnoresCase bool
	// HasRegistry reports whether the schema registry is on. It may be nil.
	HasRegistry func() bool
	// Schemas validates the schemas of produced records. It may be nil.
	Schemas *validation.Validator
	// DefaultPartitionsMax is that of topics.Options.
	DefaultPartitionsMax int
	// Authorizer is optional: without one, every client may do everything.
	Authorizer *authorizer.Authorizer
	// Tokens is optional: without a secret for tokens it is nil.
	Tokens *token.Manager
	// Own is optional.
	Own OwnRequests
	// TopicRecovery and SettingRecovery are optional. They are passed to the managers of topics and settings.
	TopicRecovery   topics.Recovery
	SettingRecovery settings.Recovery
	// Audit is optional. It is called with the changes of clients, also refused ones. It must not block.
	Audit func(klammapi.Change)
	// OnAutoCreated is called with each topic that was created because a client asked for it. It may be nil.
	OnAutoCreated func(topic string)
	// Undo keeps what requests destroy. It may be nil.
	Undo *undo.Service
}

// Controller is this broker's controller module. Its methods are safe for concurrent use.
type Controller interface {
	topics.Controller
	// Ask sends a request to the active controller, see driver.Driver.Ask. Handlers call it through askController.
	Ask(r controller.Request, done func(controller.Reply))
	IsActive() bool
	ActiveControllerID() cluster.BrokerID
	// TopicName resolves an id in the active controller's context.
	TopicName(id cluster.TopicID) (string, bool)
	IsTopicQueuedForDeletion(topic string) bool
}

// askController sends a request to this broker's controller. It calls done exactly once, on any goroutine, with a reply
// of the type that the request's comment names. done must not block.
func askController[R controller.Reply](h *Handlers, r controller.Request, done func(R)) {
	h.d.Controller.Ask(r, func(reply controller.Reply) { done(reply.(R)) })
}

// FinalizedFeatures follows the finalized features for this broker.
type FinalizedFeatures interface {
	// Await calls done when this broker has read the node of features at the version or a later one, or at the
	// deadline.
	Await(version int32, deadline time.Time, done func(seen bool))
}

const (
	adminWorkers   = 8 // for requests that use the store; more would not make the store faster
	controlWorkers = 2 // for the controller's requests; at a failover the old and the new controller have a connection each
	mergeWorkers   = 8
	backupWorkers  = 6 // for the uploads of a round, and the cut of the next controller
	storeTimeout   = 30 * time.Second
)

// Handlers serves the Kafka protocol of one broker. It is safe for concurrent use.
type Handlers struct {
	d           Deps
	served      [wire.KeyCount]servedAPI
	topics      *topics.Manager
	adminLanes  *lanes
	deferral    *deferral // of requests on adminLanes
	controlLane *lanes
	backupLanes *lanes
	mergeLanes  *lanes
	searchLanes *lanes
	autoTopics  *topics.AutoCreation
	settings    *settings.Manager
	sessions    *replica.FetchSessionCache
	allTopics   allTopicsCache
	denials     denialLog
	writers     writers
	links       sync.Map // of each *wire.Conn whose requests were forwarded
	surveys     *wait.Turns
	changes     *changePace
	senders     *senders.Check
	audit       *auditing.Broker
	controlLog  *loglevel.Limiter[string] // of refused requests in the controller's name

	pushDecoders *wait.Turns

	rejections                 *rejections
	convertedUp, convertedDown atomic.Int64 // messages

	deniedController atomic.Pointer[string] // see noteController
}

// Conversions returns the number of messages that were converted from the formats of old producers and to those of old
// consumers.
func (h *Handlers) Conversions() (produced, fetched int64) {
	return h.convertedUp.Load(), h.convertedDown.Load()
}

// FetchSessions returns the statistics of the clients' and followers' fetch sessions.
func (h *Handlers) FetchSessions() replica.FetchSessionStats { return h.sessions.Stats() }

// New returns the handlers and enters the served versions in d.Table. It starts no goroutine.
func New(d Deps) *Handlers {
	if d.NewGroups == nil {
		d.NewGroups = func() wire.Offers { return wire.ConsumerGroups | wire.ShareGroups | wire.StreamsGroups }
	}
	h := &Handlers{
		rejections: newRejections(), d: d,
		topics: topics.New(topics.Options{Log: d.Log, Config: d.Config, Cache: d.Cache, Store: d.Store, Controller: d.Controller,
			DefaultPartitionsMax: d.DefaultPartitionsMax, LikeKafka4: d.LikeKafka4, Recovery: d.TopicRecovery,
			IgnoresCase: d.IgnoresCase, HasRegistry: d.HasRegistry}),
		adminLanes:  newLanes(d.Log, adminWorkers-2),
		controlLane: newLanes(d.Log, controlWorkers),
		backupLanes: newLanes(d.Log, backupWorkers),
		searchLanes: newLanes(d.Log, searchWorkers),
		mergeLanes:  newLanes(d.Log, mergeWorkers),
		settings:    &settings.Manager{Log: d.Log, Config: d.Config, Store: d.Store, Recovery: d.SettingRecovery, HasRegistry: d.HasRegistry},
		denials:     denialLog{log: d.LogLevels.Logger(loglevel.Authorizer), lines: newRefusalLimiter()},
		surveys:     wait.NewTurns(surveysMax),
		changes:     newChangePace(d.Log),
		controlLog:  newRefusalLimiter(),
		sessions:    replica.NewFetchSessionCache(d.Config.Broker().MaxIncrementalFetchSessionCacheSlots, 2*time.Minute),
	}
	h.senders = senders.New(senders.Options{
		Log: d.Log, Lines: h.controlLog, Store: d.Store, Cache: d.Cache, Replicas: d.Replicas, Broker: d.BrokerID, Epoch: d.BrokerEpoch,
		MayAct: func(r *wire.Request) bool {
			return h.allowedQuietly(r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
		},
	})
	h.audit = &auditing.Broker{
		ID: d.BrokerID, Cache: d.Cache, Config: d.Config, Store: d.Store, Settings: h.settings, Tokens: d.Tokens, AskGroup: d.Groups.Ask,
		Allows: h.allowedQuietly, IsFromCoordinator: h.senders.IsFromCoordinator, QuotaOwner: quotaOwnerAsked,
	}
	if d.Memory != nil {
		h.sessions.CountIn(d.Memory)
	}
	h.pushDecoders = wait.NewTurns(pushDecodersMax)
	h.deferral = newDeferral(h.adminLanes)
	h.autoTopics = topics.NewAutoCreation(h.topics)
	h.autoTopics.OnCreated = func(client topics.Client, topic string) {
		h.auditAutoCreation(client, topic)
		if d.OnAutoCreated != nil {
			d.OnAutoCreated(topic)
		}
	}
	for _, a := range h.apis() {
		h.add(a)
		d.serve(a)
	}
	if !d.LikeKafka39 {
		d.Table.Identify(d.ClusterID, d.BrokerID)
	}
	if d.Own != nil {
		h.addOwn()
	}
	return h
}

// Handle is the wire.Handler of a broker.
func (h *Handlers) Handle(ctx context.Context, r *wire.Request) {
	a := &h.served[r.Key]
	if a.handle == nil {
		r.Close("api key in the table has no handler", nil)
		return
	}
	if h.d.Gate != nil && !h.d.Gate.IsOpen(r.Received) && a.needsAnnouncement(r) && !h.awaitAnnouncement(ctx, r) {
		return
	}
	if namesLeaders(r) && h.d.Replicas != nil && h.d.Replicas.HasStaleMetadata() {
		r.Close("a disk of this broker hangs, so the client has to ask another one for the leaders", nil)
		return
	}
	if !r.AwaitEarlier(h.mustPrecede) {
		r.Close("connection ended while its request waited", nil)
		return
	}
	a.handle(ctx, r)
}

// Run runs queued requests until the context ends, and then answers those that are left. It must be called once, before
// the wire server serves.
func (h *Handlers) Run(ctx context.Context) error {
	var all sync.WaitGroup
	all.Go(func() { h.adminLanes.run(ctx, adminWorkers) })
	all.Go(func() { h.deferral.run(ctx) })
	all.Go(func() { h.controlLane.run(ctx, controlWorkers) })
	all.Go(func() { h.backupLanes.run(ctx, backupWorkers) })
	all.Go(func() { h.searchLanes.run(ctx, searchWorkers) })
	all.Go(func() { h.mergeLanes.run(ctx, mergeWorkers) })
	all.Go(func() { h.senders.Run(ctx) })
	all.Wait()
	return nil
}

// EndWaits blocks until ctx ends and then answers the requests that wait for leaders, see topics.Manager.EndWaits.
func (h *Handlers) EndWaits(ctx context.Context) error { return h.topics.EndWaits(ctx) }

// AutoCreated returns the topics that this broker created for clients, see topics.AutoCreation.Created.
func (h *Handlers) AutoCreated() []topics.AutoCreated { return h.autoTopics.Created() }

// LacksOfBrokers returns the internal topics that wait for more brokers, see topics.AutoCreation.LacksOfBrokers.
func (h *Handlers) LacksOfBrokers() (out []klammapi.LackOfBrokers) {
	for _, lack := range h.autoTopics.LacksOfBrokers() {
		out = append(out, klammapi.LackOfBrokers(lack))
	}
	return out
}

// PartitionUsage returns the state of klamm.partitions.max.
func (h *Handlers) PartitionUsage() topics.PartitionUsage { return h.topics.PartitionUsage() }

// AutoCreatedTotal returns the number of topics that this broker created for clients since it started.
func (h *Handlers) AutoCreatedTotal() int64 { return h.autoTopics.Total() }

// autoCreate creates topics that a client asks for, see topics.AutoCreation.Create. Their partitions count against the
// client's quota, but are never refused: Kafka throttles no client for topics that the broker creates.
func (h *Handlers) autoCreate(ctx context.Context, r *wire.Request, names []string, done func(map[string]cluster.ErrorCode)) {
	client := topics.Client{ID: r.ClientID, Remote: r.Conn.RemoteHost(), Principal: r.Conn.Principal()}
	h.autoTopics.Create(ctx, client, names, charging(h.d.Quotas.MutationQuota(clientOf(r), false)), done)
}

// onWorker returns a handler that runs on the workers, for requests that use the store. Its context ends with the
// broker or after storeTimeout, but not with the connection: a request is completed even if the client has gone.
func (h *Handlers) onWorker(handle handler) handler {
	return func(_ context.Context, r *wire.Request) { h.queue(r, h.bounded(handle, r)) }
}

// queue runs the rest of a handler on the workers, and charges its time there to the client.
func (h *Handlers) queue(r *wire.Request, rest func(context.Context)) {
	run := r.Work().Queue()
	h.adminLanes.submit(r, func(ctx context.Context) { run(func() { rest(ctx) }) })
}

// bounded limits the time and the writes of a handler.
func (h *Handlers) bounded(handle handler, r *wire.Request) func(context.Context) {
	return func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(h.changes.metered(ctx, r.Conn.Client()), storeTimeout)
		defer cancel()
		handle(ctx, r)
	}
}

// controlInOrder is onWorker for the controller's requests.
func (h *Handlers) controlInOrder(handle func(ctx context.Context, r *wire.Request)) func(context.Context, *wire.Request) {
	return func(_ context.Context, r *wire.Request) {
		h.controlLane.submit(r, func(ctx context.Context) { handle(ctx, r) })
	}
}
