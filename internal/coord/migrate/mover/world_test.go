package mover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// The simulation runs the shipped agents, relays and copy in a synctest bubble, on two stores in memory. Its brokers
// register, elect a controller, and write all the time.

var (
	zooKeeper = move.Place{move.ZooKeeperKey: "zk:2181"}
	etcd      = move.Place{move.EndpointsKey: "etcd:2379"}
)

const (
	simSession  = 6 * time.Second
	simCluster  = "the-cluster"
	counterPath = "/config/topics/counter"
	simBrokers  = 3
)

var simPartition = cluster.TopicPartition{Topic: "t"}

// world is a cluster with its stores.
type world struct {
	t       *testing.T
	engines map[string]*memstore.Engine // by engine of their places
	work    sync.WaitGroup
	eager   atomic.Bool // the brokers write without a pause

	mu        sync.Mutex
	random    *rand.Rand
	processes map[cluster.BrokerID]*process
	notes     map[cluster.BrokerID]move.Note
	off       map[string]bool        // stores
	records   map[string]move.Record // as they were last written
	onRecord  func(engine string, r move.Record)
	onReport  func(id cluster.BrokerID, r move.Report)
	onWrite   func(p *process, engine string) memstore.Fault // for the writes of agents
	created   []string                                       // acknowledged nodes
	counted   int                                            // acknowledged increments of the counter
	epoch     cluster.ControllerEpoch                        // the highest one of a controller
	returned  map[cluster.BrokerID]int                       // registrations after the end of a session
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, engines: map[string]*memstore.Engine{}, random: rand.New(rand.NewPCG(1, 2)), processes: map[cluster.BrokerID]*process{},
		notes: map[cluster.BrokerID]move.Note{}, off: map[string]bool{}, records: map[string]move.Record{}, returned: map[cluster.BrokerID]int{}}
	for name, first := range map[string]int64{"zookeeper": 1 << 32, "etcd": 0} {
		e, change := memstore.New(), first
		e.ChangeID = func() int64 { change++; return change }
		e.Observe = func(n coord.Node, deleted bool) { w.observe(name, n, deleted) }
		w.engines[name] = e
	}
	s := w.engines["zookeeper"].Client()
	w.must(coord.EnsurePersistentPaths(t.Context(), s))
	topic := coord.Topic{ID: cluster.TopicID{1}, Partitions: map[int32]cluster.ReplicaAssignment{0: {Replicas: []cluster.BrokerID{1, 2, 3}}}}
	for _, n := range []coord.Node{
		{Path: coord.ClusterIDPath, Data: coord.EncodeClusterID(simCluster)}, {Path: coord.ControllerEpochPath, Data: coord.EncodeControllerEpoch(0)},
		{Path: coord.ClusterVersionPath, Data: coord.EncodeClusterVersion(coord.ClusterVersion{Version: coord.KlammVersion})},
		{Path: counterPath, Data: []byte("0")}, {Path: "/hbase/master", Data: []byte("of another application")},
		{Path: coord.TopicPath("t"), Data: coord.EncodeTopic(topic)},
		{Path: coord.PartitionStatePath(simPartition), Data: coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 1, ISR: []cluster.BrokerID{1}})},
	} {
		w.must(coord.EnsurePath(t.Context(), s, n.Path, n.Data))
	}
	t.Cleanup(func() {
		for id := range cluster.BrokerID(simBrokers) {
			w.kill(id + 1)
		}
		w.work.Wait()
		time.Sleep(2 * simSession)
	})
	for id := range cluster.BrokerID(simBrokers) {
		w.start(id + 1)
		w.await("the broker has started", func() bool { return w.process(id+1).isReady() && w.controller() == 1 })
	}
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

// observe checks that only one store counts, and tells the test about the steps of a move.
func (w *world) observe(engine string, n coord.Node, deleted bool) {
	w.mu.Lock()
	onRecord, onReport := w.onRecord, w.onReport
	var r move.Record
	if n.Path == coord.EnginePath {
		r, _ = move.Decode(n.Data)
		w.records[engine] = r
		if other := w.records["etcd"]; other.State != "" && other.Counts() && w.records["zookeeper"].Counts() {
			w.t.Errorf("both stores count: %+v", w.records)
		}
	}
	w.mu.Unlock()
	id, isReport := coord.ParseBrokerName(strings.TrimPrefix(n.Path, coord.EnginePath+"/"))
	switch {
	case deleted:
	case n.Path == coord.EnginePath && onRecord != nil:
		onRecord(engine, r)
	case isReport && onReport != nil:
		report, _ := decodeReport(n.Data)
		onReport(id, report)
	}
}

func (w *world) await(what string, cond func() bool) {
	w.t.Helper()
	for end := time.Now().Add(5 * time.Minute); !cond(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			w.locked(func() { w.t.Fatalf("waited in vain until %s; the records are %s", what, w.describeLocked()) })
		}
	}
}

func (w *world) describeLocked() string {
	return fmt.Sprintf("%s and %s", w.records["zookeeper"].Encode(), w.records["etcd"].Encode())
}

// counting returns the engine that counts, and its record. It returns "" between the decision and the arrival.
func (w *world) counting() (engine string, r move.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r = w.records["zookeeper"]; r.Counts() {
		return "zookeeper", r
	}
	if r = w.records["etcd"]; r.State != "" && r.Counts() {
		return "etcd", r
	}
	return "", r
}

func (w *world) controller() cluster.BrokerID {
	engine, _ := w.counting()
	if engine == "" {
		return cluster.NoBroker
	}
	id, _ := coord.ActiveController(w.t.Context(), w.engines[engine].Client())
	return id
}

func (w *world) process(id cluster.BrokerID) (p *process) {
	w.locked(func() { p = w.processes[id] })
	return p
}

// ask asks a broker for a move to the engine that does not count.
func (w *world) ask(id cluster.BrokerID, dryRun bool) error {
	to := etcd
	if engine, _ := w.counting(); engine == "etcd" {
		to = zooKeeper
	}
	_, err := w.process(id).agent.Load().Ask(w.t.Context(), klammapi.EngineMove{To: to.Engine(), Settings: to, DryRun: dryRun})
	return err
}

// awaitEnd waits until no move is under way, and the running brokers work with the store that counts. It returns the
// record of that store.
func (w *world) awaitEnd(running ...cluster.BrokerID) (r move.Record) {
	w.t.Helper()
	w.await("the move has ended", func() bool {
		var engine string
		engine, r = w.counting()
		for _, id := range running {
			p := w.process(id)
			if !p.isReady() || p.agent.Load().Known().Engine != engine || p.agent.Load().Known().Generation != r.Generation {
				return false
			}
		}
		controller := w.process(w.controller())
		return r.Move == nil && controller != nil && controller.isReady()
	})
	return r
}

// check checks that the store that counts has all acknowledged writes, and that the other one is closed.
func (w *world) check() {
	w.t.Helper()
	engine, r := w.counting()
	var created []string
	var counted int
	w.locked(func() { created, counted = w.created, w.counted })
	nodes := map[string]coord.Node{}
	for _, n := range w.engines[engine].Dump() {
		nodes[n.Path] = n
	}
	for _, path := range created {
		if _, has := nodes[path]; !has {
			w.t.Fatalf("%s lacks %s, whose creation was acknowledged", engine, path)
		}
	}
	if n, _ := strconv.Atoi(string(nodes[counterPath].Data)); n < counted {
		w.t.Errorf("the counter is at %d after %d acknowledged increments", n, counted)
	}
	if state, err := coord.DecodePartitionState(nodes[coord.PartitionStatePath(simPartition)].Data, 0); int(state.LeaderEpoch) != r.Generation {
		w.t.Errorf("after %d moves the partition has the state %v, %v", r.Generation, state, err)
	}
	for name, e := range w.engines {
		id, err := e.Client().Get(w.t.Context(), coord.ClusterIDPath)
		if isOpen := err == nil && string(id.Data) == string(coord.EncodeClusterID(simCluster)); isOpen != (name == engine) {
			w.t.Errorf("%s counts, and %s has the cluster id %s", engine, name, id.Data)
		}
		if _, err := e.Client().Get(w.t.Context(), "/hbase/master"); (err == nil) != (name == "zookeeper") {
			w.t.Errorf("the node of another application in %s: %v", name, err)
		}
	}
}

// switchOff makes a store fail for all, or work again.
func (w *world) switchOff(engine string, off bool) {
	w.locked(func() { w.off[engine] = off })
	for id := range cluster.BrokerID(simBrokers) {
		w.process(id + 1).update(func(*process) {})
	}
}

func (w *world) kill(id cluster.BrokerID) {
	if p := w.process(id); p != nil {
		p.update(func(p *process) { p.dead = true })
		p.cancel()
	}
}

// freeze stops a broker for a time. The calls that it has begun reach the stores afterwards.
func (w *world) freeze(id cluster.BrokerID, d time.Duration) {
	p := w.process(id)
	p.update(func(p *process) { p.frozenUntil = time.Now().Add(d) })
	w.work.Go(func() {
		time.Sleep(d)
		p.update(func(*process) {})
	})
}

func (w *world) cut(id cluster.BrokerID, engine string, isCut bool) {
	w.process(id).update(func(p *process) { p.cut[engine] = isCut })
}

// process is one run of a broker. It is the Host and the Broker of its agent.
type process struct {
	w      *world
	id     cluster.BrokerID
	cancel context.CancelFunc
	agent  atomic.Pointer[Agent] // nil until it has started

	// These are guarded by world.mu.
	dead        bool
	frozenUntil time.Time
	cut         map[string]bool
	clients     map[*memstore.Client]*link
	session     coord.Session
}

type link struct {
	engine string
	down   bool
}

func (w *world) start(id cluster.BrokerID) {
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{w: w, id: id, cancel: cancel, cut: map[string]bool{}, clients: map[*memstore.Client]*link{}}
	w.locked(func() { w.processes[id] = p })
	w.work.Go(func() {
		for ; ctx.Err() == nil; wait.Sleep(ctx, time.Second) {
			p.run(ctx)
		}
	})
}

// update changes the faults of a process, and connects or disconnects its clients.
func (p *process) update(change func(*process)) {
	changed := map[*memstore.Client]bool{}
	p.w.locked(func() {
		change(p)
		for c, l := range p.clients {
			if down := p.dead || time.Now().Before(p.frozenUntil) || p.cut[l.engine] || p.w.off[l.engine]; down != l.down {
				l.down, changed[c] = down, down
			}
		}
	})
	for c, down := range changed {
		if down {
			c.Disconnect()
		} else {
			c.Reconnect()
		}
	}
}

func (p *process) isReady() bool {
	var ok bool
	p.w.locked(func() { ok = !p.dead && !time.Now().Before(p.frozenUntil) })
	return ok && p.agent.Load() != nil && coord.IsAlive(p.Session())
}

// hook gives each call a duration, and holds it while the process is frozen.
func (p *process) hook(engine string, call memstore.Call) (f memstore.Fault) {
	w := p.w
	var took time.Duration
	var onWrite func(*process, string) memstore.Fault
	w.locked(func() { took, onWrite = time.Duration(500+w.random.IntN(2000))*time.Microsecond, w.onWrite })
	time.Sleep(took)
	if isLoad := call.Method == "Multi" && len(call.Ops) > 0 && call.Ops[0].Path == counterPath; onWrite != nil && len(call.Ops) > 0 && !isLoad {
		f = onWrite(p, engine)
	}
	w.locked(func() { took = time.Until(p.frozenUntil) })
	if took > 0 {
		time.Sleep(took + time.Millisecond)
	}
	return f
}

func (p *process) ID() cluster.BrokerID { return p.id }
func (p *process) SetAside() error      { return nil }

type host struct{ *process }

func (host) Check(move.Place) error { return nil }

func (p *process) Open(ctx context.Context, at move.Place, _ bool) (*Connection, error) {
	c := p.w.engines[at.Engine()].Client()
	c.SetHook(func(call memstore.Call) memstore.Fault { return p.hook(at.Engine(), call) })
	p.update(func(p *process) { p.clients[c] = &link{engine: at.Engine()} })
	for {
		if _, err := c.Children(ctx, "/"); err == nil {
			return &Connection{Store: c, Place: at, Close: c.Close}, nil
		}
		if !wait.Sleep(ctx, time.Second) {
			return nil, ctx.Err()
		}
	}
}

func (p *process) Save(n move.Note) error {
	p.w.locked(func() {
		if !p.dead {
			p.w.notes[p.id] = n
		}
	})
	return nil
}

func (*process) Check() error             { return nil }
func (*process) Switched(context.Context) {}

func (p *process) Session() (s coord.Session) {
	p.w.locked(func() { s = p.session })
	return s
}

func (p *process) Adopt(r *Registration) {
	if r != nil {
		p.w.locked(func() { p.session = r.Session })
	}
}

// mortalSession is a session that a killed process cannot close.
type mortalSession struct {
	coord.Session
	p *process
}

func (s mortalSession) Close(ctx context.Context) error {
	var dead bool
	if s.p.w.locked(func() { dead = s.p.dead }); dead {
		return coord.ErrUnavailable
	}
	return s.Session.Close(ctx)
}

func (p *process) Register(ctx context.Context, _ *Connection, s coord.Store) (Registration, error) {
	session, err := s.OpenSession(ctx, simSession)
	if err != nil {
		return Registration{}, err
	}
	node := coord.BrokerNode{Endpoints: []cluster.Endpoint{{Listener: "PLAINTEXT", Host: fmt.Sprint("host", p.id), Port: 9092}}, Klamm: &coord.KlammRegistration{Version: coord.KlammVersion}}
	epoch, err := coord.RegisterBroker(ctx, s, session, p.id, node, coord.RegisterOptions{})
	if err != nil {
		return Registration{}, errors.Join(err, session.Close(ctx))
	}
	return Registration{mortalSession{session, p}, epoch}, nil
}

// run is one start of the broker. It returns when ctx ends, or if the start fails.
func (p *process) run(ctx context.Context) {
	o := Options{Host: host{p}, Configured: zooKeeper, Log: slog.New(slog.DiscardHandler)}
	p.w.locked(func() { o.Note = p.w.notes[p.id] })
	a, err := Start(ctx, o)
	if err != nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	var parts sync.WaitGroup
	defer func() { cancel(); parts.Wait(); _ = a.Close() }()
	parts.Go(func() { _ = a.Run(ctx) })
	if a.AwaitDecision(ctx); coord.WriteKlammBroker(ctx, a.Store(), p.id, coord.KlammBroker{}) != nil {
		return
	}
	r, err := p.Register(ctx, nil, a.Store())
	if err != nil {
		return
	}
	if p.Adopt(&r); a.Attach(p) != nil {
		return
	}
	p.agent.Store(a)
	parts.Go(func() { p.write(ctx, a.Store()) })
	for wait.Sleep(ctx, 100*time.Millisecond) {
		if s := p.Session(); coord.IsAlive(s) {
			p.elect(ctx, a.Store(), s)
		} else if r, err := p.Register(ctx, nil, a.Store()); err == nil {
			p.Adopt(&r)
			p.w.locked(func() { p.w.returned[p.id]++ })
		}
	}
}

func (p *process) elect(ctx context.Context, s coord.Store, session coord.Session) {
	if active, err := coord.ActiveController(ctx, s); err != nil || active != cluster.NoBroker {
		return
	}
	epoch, version, err := coord.ControllerEpoch(ctx, s)
	if err != nil || !coord.IsAlive(session) {
		return
	}
	if _, err := coord.Elect(ctx, s, session, coord.ControllerNode{BrokerID: p.id}, epoch+1, version); err == nil {
		p.w.locked(func() {
			if epoch < p.w.epoch {
				p.w.t.Errorf("broker %d was elected with epoch %d after epoch %d", p.id, epoch+1, p.w.epoch)
			}
			p.w.epoch = epoch + 1
		})
	}
}

// write increments the counter and creates a node, again and again. It takes its time between the read and the write.
func (p *process) write(ctx context.Context, s coord.Store) {
	for ctx.Err() == nil {
		pause := time.Second
		if p.w.eager.Load() {
			pause = time.Duration(p.id) * 23 * time.Millisecond
		}
		counter, err := s.Get(ctx, counterPath)
		if wait.Sleep(ctx, pause); err != nil {
			continue
		}
		n, _ := strconv.Atoi(string(counter.Data))
		path := fmt.Sprintf("/config/clients/%d-%d", p.id, n)
		if _, err := s.Multi(ctx, coord.Set(counterPath, []byte(strconv.Itoa(n+1)), counter.Stat.Version), coord.Create(path, nil)); err == nil {
			p.w.locked(func() { p.w.counted, p.w.created = p.w.counted+1, append(p.w.created, path) })
		}
	}
}
