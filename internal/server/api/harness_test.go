package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/base/loglevel"
	"klamm/internal/base/quota"
	"klamm/internal/broker/group/coordinator"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/settings"
	"klamm/internal/broker/telemetry"
	txncoordinator "klamm/internal/broker/txn/coordinator"
	"klamm/internal/broker/txn/producerid"
	"klamm/internal/broker/txn/verifier"
	"klamm/internal/config"
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/protocol/wire/wiretest"
	"klamm/internal/security/authorizer"
	"klamm/internal/security/users"
)

// testBroker is broker 0 of three: the handlers behind wire's server on an in-memory network, with a store in memory
// and a simple test controller. Everything is in one synctest bubble.
type testBroker struct {
	t            *testing.T
	ctx          context.Context
	h            *Handlers
	engine       *memstore.Engine
	store        *memstore.Client // the broker's client: hooks go here
	cache        *metadata.Cache
	config       *config.Dynamic
	users        *users.Store
	ctl          *testController
	groups       *coordinator.Coordinator
	transactions *txncoordinator.Coordinator
	shareParts
	net    *wiretest.Net
	disk   testDisk
	proxy  testProxy        // between the transaction coordinator and the leaders
	client *wire.ClientConn // client id "tester", on listener PLAINTEXT
	calls  atomic.Int64     // store calls of the handlers
	memory *budget.Budget
	state  *budget.State

	background []func(context.Context) error // run beside the handlers
	closers    []*wire.ClientConn            // closed at the end
}

const testProof = "proof"

// inBubble runs the test with a broker. set changes the parts of the broker.
func inBubble(t *testing.T, properties map[string]string, test func(b *testBroker)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		b := newTestBroker(t, ctx, properties)
		var running sync.WaitGroup
		b.start(ctx, &running)
		defer func() {
			for _, c := range append(b.closers, b.client) {
				_ = c.Close()
			}
			cancel()
			running.Wait()
		}()
		test(b)
	})
}

func newTestBroker(t *testing.T, ctx context.Context, properties map[string]string) *testBroker {
	t.Helper()
	props := map[string]string{"broker.id": "0", "listeners": "PLAINTEXT://b0:9092", "log.dirs": "/data"}
	for k, v := range properties {
		props[k] = v
	}
	static, _, err := config.FromProperties(props)
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	b := &testBroker{t: t, ctx: ctx, engine: memstore.New(), cache: metadata.New(log), config: config.NewDynamic(static), users: users.New(), net: wiretest.NewNet()}
	b.memory, b.state = budget.New(1<<30), budget.NewState(1<<30)
	b.store = b.engine.Client()
	b.store.SetHook(func(memstore.Call) memstore.Fault { b.calls.Add(1); return memstore.Fault{} })
	b.ctl = &testController{store: b.engine.Client(), cache: b.cache, alterPartition: controller.AlterPartitionResult{Err: cluster.StaleBrokerEpoch}}
	b.ctl.active.Store(true)
	b.ctl.announces.Store(true)
	if err := coord.EnsurePersistentPaths(ctx, b.ctl.store); err != nil {
		t.Fatal(err)
	}
	b.put(coord.Create(coord.ControllerPath, coord.EncodeController(coord.ControllerNode{BrokerID: 0, KRaftEpoch: coord.NoKRaftEpoch})),
		coord.Create(coord.ControllerEpochPath, coord.EncodeControllerEpoch(1)))
	replicas := newTestReplicas(t, ctx, b, log)
	b.addShareParts(log, replicas)
	b.groups = coordinator.New(coordinator.Options{Log: log, Config: b.config, Cache: b.cache, Replicas: replicas, Memory: b.memory, State: b.state,
		ShareState: b.shareState, Topics: b.storedTopics()})
	toItself := func(ctx context.Context, _ cluster.BrokerID) (*wire.ClientConn, error) {
		return wire.Dial(ctx, "b0:9093", wire.ClientConfig{ClientID: "0", Dial: b.net.Dial, Proof: func() []byte { return []byte(testProof) }})
	}
	ids := producerid.New(producerid.Options{Log: log, BrokerEpoch: func() cluster.BrokerEpoch { return 7 }, Controller: b.ctl, Store: b.store, InterBrokerProtocol: static.InterBrokerProtocol})
	b.transactions = txncoordinator.New(txncoordinator.Options{Log: log, Config: b.config, Cache: b.cache, Replicas: replicas, ProducerIDs: ids, State: b.state,
		BrokerEpoch: func() cluster.BrokerEpoch { return 7 },
		Topics:      b.storedTopics(),
		Dial: func(ctx context.Context, id cluster.BrokerID) (txncoordinator.Conn, error) {
			conn, err := toItself(ctx, id)
			return proxiedConn{conn, &b.proxy}, err
		}})
	verify := verifier.New(verifier.Options{Log: log, Cache: b.cache, Timeout: time.Second, Dial: toItself})
	b.background = append(b.background, b.groups.Run, ids.Run, b.transactions.Run, verify.Run)
	quotas := quota.NewClients(quota.DefaultWindows, quota.DefaultWindows, time.Now())
	follower := settings.NewFollower(settings.FollowerOptions{Log: log, Store: b.store, Config: b.config, Quotas: quotas,
		Connections: quota.NewConnections(quota.DefaultWindows, time.Now()), Users: b.users})
	b.h = New(Deps{
		Log: log, BrokerID: 0, ClusterID: "test-cluster", BrokerEpoch: func() cluster.BrokerEpoch { return 7 },
		Table: wire.NewAPITable(), LikeKafka39: properties["zookeeper.connect"] != "", Config: b.config, Cache: b.cache, Store: coord.Metered{Store: b.store},
		Replicas: replicas, Groups: b.groups, Transactions: verify, TxnCoordinator: b.transactions, ProducerIDs: ids, Controller: b.ctl, Features: lifecycle.NewFinalizedFeatures(b.store, nil, log),
		Memory: b.memory, State: b.state, Quotas: quotas, Settings: follower, LogLevels: loglevel.New(log.Handler(), slog.LevelInfo), Authorizer: newTestAuthorizer(t, ctx, b, log),
		Shares: b.shares, ShareState: b.shareCoordinator, Telemetry: telemetry.NewTable(b.state),
		LikeKafka4: func() bool { return false }, DerivedFeatures: func() map[string]int16 { return nil },
		EtcdMembers: func(context.Context) ([]klammapi.EtcdMember, error) { return nil, nil },
	})
	b.background = append(b.background, b.h.d.Features.(*lifecycle.FinalizedFeatures).Run)
	b.h.topics.Intn = func(int) int { return 0 } // assignments start at the first broker
	return b
}

// newTestAuthorizer returns nil unless the properties have an authorizer.
func newTestAuthorizer(t *testing.T, ctx context.Context, b *testBroker, log *slog.Logger) *authorizer.Authorizer {
	c := b.config.Broker().Authorizer
	if !c.Enabled {
		return nil
	}
	a := authorizer.New(authorizer.Options{Store: b.store, Log: log, SuperUsers: c.SuperUsers, AllowEveryoneIfNoACL: c.AllowEveryoneIfNoACL})
	if err := errors.Join(a.EnsureRoots(ctx), a.Load(ctx)); err != nil {
		t.Fatal(err)
	}
	b.background = append(b.background, a.Run)
	return a
}

func (b *testBroker) start(ctx context.Context, running *sync.WaitGroup) {
	b.t.Helper()
	ln, err := b.net.Listen("b0:9092")
	if err != nil {
		b.t.Fatal(err)
	}
	inter, err := b.net.Listen("b0:9093")
	if err != nil {
		b.t.Fatal(err)
	}
	server, err := wire.NewServer(wire.ServerConfig{
		Listeners: []wire.Listener{{Name: "PLAINTEXT", Net: ln}, {Name: "INTERNAL", Net: inter, InterBroker: true}},
		API:       b.h.d.Table, Handler: b.h.Handle, Log: b.h.d.Log, Quota: b.h.RequestQuota(), Memory: b.memory,
		IsProof: func(proof []byte) bool { return string(proof) == testProof },
	})
	if err != nil {
		b.t.Fatal(err)
	}
	running.Go(func() { _ = b.cache.Run(ctx) })
	running.Go(func() { _ = b.h.Run(ctx) })
	for _, run := range b.background {
		running.Go(func() { _ = run(ctx) })
	}
	running.Go(func() { _ = server.Run(ctx) })
	running.Go(func() { b.ctl.run(ctx) })
	b.brokersUp(0, 1, 2)
	b.client = b.dial("b0:9092", "tester")
}

func (b *testBroker) dial(addr, clientID string) *wire.ClientConn {
	b.t.Helper()
	c, err := wire.Dial(b.ctx, addr, wire.ClientConfig{Dial: b.net.Dial, ClientID: clientID})
	if err != nil {
		b.t.Fatal(err)
	}
	return c
}

// do sends a request in a version and returns the answer.
func (b *testBroker) do(version int16, req kmsg.Request) kmsg.Response {
	b.t.Helper()
	return b.doOn(b.client, version, req)
}

func (b *testBroker) doOn(c *wire.ClientConn, version int16, req kmsg.Request) kmsg.Response {
	b.t.Helper()
	req.SetVersion(version)
	resp, err := c.Request(b.ctx, req)
	if err != nil {
		b.t.Fatalf("%T version %d: %v", req, version, err)
	}
	return resp
}

// brokersUp adds live brokers to the cache, with two listeners each, and registers them in the store.
func (b *testBroker) brokersUp(ids ...cluster.BrokerID) {
	b.t.Helper()
	b.ctl.brokers.Store(&ids)
	b.ctl.announce(nil)
	for _, id := range ids {
		node := coord.EncodeBroker(coord.BrokerNode{Endpoints: []cluster.Endpoint{{Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT", Host: "b" + strconv.Itoa(int(id)), Port: 9092}}, JMXPort: -1})
		if _, err := b.ctl.store.Multi(b.ctx, coord.Create(coord.BrokerPath(id), node)); err != nil && !errors.Is(err, coord.ErrNodeExists) {
			b.t.Fatal(err)
		}
	}
	synctest.Wait()
}

// topic creates a topic in the store and waits until it is announced.
func (b *testBroker) topic(name string, partitions ...[]cluster.BrokerID) cluster.TopicID {
	b.t.Helper()
	id := cluster.NewTopicID()
	topic := coord.Topic{ID: id, Partitions: map[int32]cluster.ReplicaAssignment{}}
	for i, replicas := range partitions {
		topic.Partitions[int32(i)] = cluster.ReplicaAssignment{Replicas: replicas}
	}
	b.put(coord.Create(coord.ConfigEntityPath(coord.TopicConfigs, name), coord.EncodeConfig(nil)), coord.Create(coord.TopicPath(name), coord.EncodeTopic(topic)))
	synctest.Wait()
	return id
}

func (b *testBroker) put(ops ...coord.Op) {
	b.t.Helper()
	if _, err := b.ctl.store.Multi(b.ctx, ops...); err != nil {
		b.t.Fatal(err)
	}
}

// usedMemory returns the counted memory of all clients. It waits first, because a request is released after its answer
// was sent.
func (b *testBroker) usedMemory() int64 {
	synctest.Wait()
	return b.memory.Used() + b.state.Used()
}

func (b *testBroker) setMemory(bytes int64) { b.memory.SetMax(bytes, bytes) }

// useUpMemory leaves only the given memory for requests, and no overdraft.
func (b *testBroker) useUpMemory(left int64) (giveBack func()) {
	other := b.memory.Connection("other")
	synctest.Wait()
	free := b.memory.Max() - b.memory.Used()
	b.must(other.Wait(b.ctx, b.memory.Max(), 0))
	other.Add(free - left)
	return other.GiveAllAndClose
}

// inStore reads a topic. It returns false if there is none.
func (b *testBroker) inStore(name string) (coord.Topic, bool) {
	b.t.Helper()
	n, err := b.ctl.store.Get(b.ctx, coord.TopicPath(name))
	if errors.Is(err, coord.ErrNoNode) {
		return coord.Topic{}, false
	}
	if err != nil {
		b.t.Fatal(err)
	}
	topic, err := coord.DecodeTopic(n.Data)
	if err != nil {
		b.t.Fatal(err)
	}
	return topic, true
}

func (b *testBroker) storedConfig(kind, name string) map[string]string {
	b.t.Helper()
	n, err := b.ctl.store.Get(b.ctx, coord.ConfigEntityPath(kind, name))
	if err != nil {
		b.t.Fatal(err)
	}
	settings, err := coord.DecodeConfig(n.Data)
	if err != nil {
		b.t.Fatal(err)
	}
	return settings
}

const second = time.Second

// same compares whole answers. It treats empty and absent lists as equal, like the codec.
func same(t *testing.T, want, got any) {
	t.Helper()
	noTags := cmp.Comparer(func(a, b kmsg.Tags) bool { return a.Len() == b.Len() })
	if d := cmp.Diff(want, got, noTags, cmpopts.EquateEmpty()); d != "" {
		t.Errorf("answer differs (-want +got):\n%s", d)
	}
}

// testController is a simple controller. Topics in the store get the first live replica as leader and are announced to
// the cache. Marked topics are removed from the cache and then from the store. It is also the ControllerLink.
type testController struct {
	reassigned      atomic.Int64 // requests to reassign
	blocked         atomic.Bool  // deletions wait for a broker that is gone
	featuresVersion int32        // of /feature, in the reply to UpdateFeatures
	asked           atomic.Pointer[controller.Request]
	alterPartition  controller.AlterPartitionResult // the reply to AlterPartition
	remaining       []cluster.TopicPartition        // in the reply to ControlledShutdown
	store           *memstore.Client
	cache           *metadata.Cache
	active          atomic.Bool
	announces       atomic.Bool
	brokers         atomic.Pointer[[]cluster.BrokerID]
	queued          sync.Map // topic names queued for deletion
	blocks          atomic.Int64
	refuse          atomic.Int32 // error code for AllocateProducerIDs
	elections       elections

	mu        sync.Mutex
	deaf      bool                                    // some broker does not answer the controller
	untold    []func()                                // functions that wait for that
	listening map[int]func(topic string, czxid int64) // for refused deletions
	listened  int
	deleters  []string // calls of DeletionAskedBy
}

func (c *testController) OnDeletionRefused(refused func(topic string, czxid int64)) (stop func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.listening == nil {
		c.listening = map[int]func(string, int64){}
	}
	c.listened++
	n := c.listened
	c.listening[n] = refused
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.listening, n)
	}
}

// tellRefused calls all listeners for refused deletions, and returns their number.
func (c *testController) tellRefused(topic string, czxid int64) (listeners int) {
	c.mu.Lock()
	listening := maps.Clone(c.listening)
	c.mu.Unlock()
	for _, refused := range listening {
		refused(topic, czxid)
	}
	return len(listening)
}

func (c *testController) run(ctx context.Context) {
	w := c.store.NewWatcher()
	defer w.Close()
	w.Add(coord.TopicsPath, coord.WatchChildren)
	w.Add(coord.DeleteTopicsPath, coord.WatchChildren)
	for {
		c.reconcile(ctx, w)
		if _, err := w.Next(ctx); err != nil {
			return
		}
	}
}

// reconcile announces the topics in the store and deletes the marked ones, while announces is set.
func (c *testController) reconcile(ctx context.Context, w coord.Watcher) {
	if !c.announces.Load() {
		return
	}
	marked, _ := c.store.Children(ctx, coord.DeleteTopicsPath)
	names, _ := c.store.Children(ctx, coord.TopicsPath)
	var states []kmsg.UpdateMetadataRequestTopicState
	for _, name := range names {
		w.Add(coord.TopicPath(name), coord.WatchNode) // partitions may be added
		n, err := c.store.Get(ctx, coord.TopicPath(name))
		if err != nil {
			continue
		}
		topic, _ := coord.DecodeTopic(n.Data)
		isMarked := slices.Contains(marked, name)
		if known, ok := c.cache.Image().Topic(name); ok && !isMarked && known.ID == topic.ID && len(known.Partitions) == len(topic.Partitions) {
			continue
		}
		states = append(states, c.state(name, topic, isMarked))
	}
	if !c.announces.Load() { // the test may have cleared it and changed the store since the first check
		return
	}
	if len(states) > 0 {
		c.announce(states)
	}
	for _, name := range marked {
		_ = c.store.DeleteTree(ctx, nil, coord.TopicPath(name))
		_ = c.store.DeleteTree(ctx, nil, coord.ConfigEntityPath(coord.TopicConfigs, name))
		_ = c.store.DeleteTree(ctx, nil, coord.DeleteTopicPath(name))
	}
}

func (c *testController) state(name string, topic coord.Topic, deleted bool) kmsg.UpdateMetadataRequestTopicState {
	s := kmsg.UpdateMetadataRequestTopicState{Topic: name, TopicID: topic.ID}
	for i := range len(topic.Partitions) {
		replicas := topic.Partitions[int32(i)].Replicas
		p := kmsg.UpdateMetadataRequestTopicPartition{Partition: int32(i), ControllerEpoch: 1, Leader: -1, Replicas: wireIDs(replicas)}
		for _, id := range replicas {
			if slices.Contains(*c.brokers.Load(), id) {
				p.ISR = append(p.ISR, int32(id))
			} else {
				p.OfflineReplicas = append(p.OfflineReplicas, int32(id))
			}
		}
		if len(p.ISR) > 0 {
			p.Leader = p.ISR[0]
		}
		if deleted {
			p.Leader = int32(cluster.LeaderDuringDelete)
		}
		s.PartitionStates = append(s.PartitionStates, p)
	}
	return s
}

func (c *testController) announce(states []kmsg.UpdateMetadataRequestTopicState) {
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version, req.ControllerID, req.ControllerEpoch, req.TopicStates = 8, 0, 1, states
	for _, id := range *c.brokers.Load() {
		host := "b" + strconv.Itoa(int(id))
		req.LiveBrokers = append(req.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: int32(id), Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{
			{Port: 9092, Host: host, ListenerName: "PLAINTEXT"}, {Port: 9093, Host: host, ListenerName: "INTERNAL"}}})
	}
	c.cache.Apply(req)
}

func (c *testController) IsActive() bool { return c.active.Load() }
func (c *testController) AfterAnswers(done func()) {
	c.mu.Lock()
	held := c.deaf
	if held {
		c.untold = append(c.untold, done)
	}
	c.mu.Unlock()
	if !held {
		done()
	}
}

// deafen makes AfterAnswers wait until hear is called.
func (c *testController) deafen() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deaf = true
}

// hear simulates the missing answers of the brokers.
func (c *testController) hear() {
	c.mu.Lock()
	untold := c.untold
	c.deaf, c.untold = false, nil
	c.mu.Unlock()
	for _, done := range untold {
		done()
	}
}

func (c *testController) ActiveControllerID() cluster.BrokerID { return 0 }

func (c *testController) TopicName(id cluster.TopicID) (string, bool) {
	return c.cache.Image().TopicName(id)
}

func (c *testController) IsTopicQueuedForDeletion(topic string) bool {
	_, ok := c.queued.Load(topic)
	return ok
}

func (c *testController) DeletionBlocked(context.Context, string) bool { return c.blocked.Load() }

func (c *testController) DeletionAskedBy(topic, principal string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deleters = append(c.deleters, topic+" by "+principal)
}

// Ask replies to each kind of request as set by the test.
func (c *testController) Ask(r controller.Request, done func(controller.Reply)) {
	c.asked.Store(&r)
	switch r := r.(type) {
	case controller.AllocateProducerIDs:
		done(c.allocate(r.BrokerEpoch))
	case controller.AlterPartition:
		done(c.alterPartition)
	case controller.ControlledShutdown:
		done(controller.ControlledShutdownResult{Remaining: c.remaining})
	case controller.ElectLeaders:
		done(c.elections.elect(r))
	case controller.UpdateFeatures:
		done(controller.UpdateFeaturesResult{Version: c.featuresVersion, Features: []controller.FeatureOutcome{{Feature: "f"}, {Feature: "g", Err: cluster.InvalidRequest}}})
	case controller.AlterPartitionReassignments:
		c.reassigned.Add(1)
		done(startAll(r))
	case controller.ListPartitionReassignments:
		done(controller.ListPartitionReassignmentsResult{Partitions: []controller.OngoingReassignment{{TopicPartition: cluster.TopicPartition{Topic: "t"},
			Assignment: cluster.ReplicaAssignment{Replicas: []cluster.BrokerID{0, 1}, Adding: []cluster.BrokerID{1}, Removing: []cluster.BrokerID{0}}}}})
	default:
		panic(fmt.Sprintf("the test's controller does not know %T", r))
	}
}

func (c *testController) allocate(epoch cluster.BrokerEpoch) controller.AllocateProducerIDsResult {
	if code := c.refuse.Load(); code != 0 || epoch != 7 {
		return controller.AllocateProducerIDsResult{Err: cluster.ErrorCode(code)}
	}
	return controller.AllocateProducerIDsResult{Start: (c.blocks.Add(1) - 1) * 1000, Len: 1000}
}

// Request makes the controller its own ControllerLink.
func (c *testController) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	r, ok := req.(*kmsg.AllocateProducerIDsRequest)
	if !ok {
		return nil, errors.New("only AllocateProducerIds is expected here")
	}
	ids := c.allocate(cluster.BrokerEpoch(r.BrokerEpoch))
	resp := kmsg.NewPtrAllocateProducerIDsResponse()
	resp.ErrorCode, resp.ProducerIDStart, resp.ProducerIDLen = int16(ids.Err), ids.Start, ids.Len
	return resp, nil
}
