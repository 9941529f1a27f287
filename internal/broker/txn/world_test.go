package txn

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// world is a cluster in one goroutine: transaction coordinators with their replicated log, leaders of partitions, a
// group coordinator, and producers. Each of them can crash between any two of its effects. Responses are lost, and
// requests on closed connections arrive late. A seed or a plan determines the faults.
type world struct {
	setup
	t        *testing.T
	seed     uint64
	rnd      *rand.Rand
	plan     *faultPlan // nil in a random schedule
	settling bool       // disables faults at the end of a run
	now      Time

	log        []Record
	hw         int // records below it are committed
	terms      []*term
	epoch      int32
	lastID     int64
	messages   []message
	partitions []*dataPartition
	logs       *commitlog.Manager
	lastLog    int32
	topics     topicViews
	producers  []*producer
	conns      uint64
	stamps     uint64 // of markers

	txns    []*transaction
	owners  map[string]*producer // the owners of producer ids and epochs
	epochs  map[int64]int16      // the latest one in the committed log, by producer id
	trace   []string
	decided int
}

// setup is a kind of cluster with a kind of clients.
type setup struct {
	name    string
	config  Config
	clients int16 // their transaction.version
	// kafkaLeads is set if leaders verify transactions without naming their topic's id.
	kafkaLeads bool
}

var setups = []setup{
	{name: "old clients", config: Config{Version: 2}},
	{name: "new clients", config: Config{Version: 2}, clients: 2},
	{name: "beside Kafka", config: Config{SharedWithKafka: true}},
	{name: "records of Kafka", config: Config{CommitVisible: true}},
	{name: "new clients on ZooKeeper", config: Config{Version: 2, SharedWithKafka: true, CommitVisible: true}, clients: 2},
	{name: "leaders of Kafka", config: Config{SharedWithKafka: true}, kafkaLeads: true},
	{name: "topics without ids", config: Config{SharedWithKafka: true, NoTopicIDs: true}, kafkaLeads: true},
}

const expirationMs = 300_000

// message is a message in flight. If late is set, it may be delivered at any later time, or never. Others are delivered
// in time.
type message struct {
	deliver func()
	late    bool
	sent    Time
	decided int // transactions at that time
}

// term is a coordinator while it leads the state partition, or assumes that it does.
type term struct {
	w       *world
	core    *Core
	epoch   int32
	timers  map[Timer]Time
	open    map[Token]func(any)
	tokens  Token
	pending []pendingAppend
	loadEnd int // it serves once its log is committed up to here
	loaded  bool
	topicA  topicState // at its end
	over    bool       // deposed or dead: nothing of it is committed any more
	ended   bool       // it has noticed
}

type pendingAppend struct {
	id  AppendID
	end int
}

func newWorld(t *testing.T, seed uint64, s setup, plan *faultPlan) *world {
	s.config.MaxTimeoutMs, s.config.ExpirationMs = 100_000, expirationMs
	w := &world{setup: s, t: t, seed: seed, rnd: rand.New(rand.NewPCG(seed, 7)), plan: plan, now: 1_000_000, lastID: 4000,
		owners: map[string]*producer{}, epochs: map[int64]int16{}}
	w.elect(0)
	return w
}

func (w *world) addProducer(tid string) *producer {
	p := &producer{w: w, tid: tid, id: NoProducerID, epoch: NoEpoch, version: w.clients, name: len(w.producers)}
	w.producers = append(w.producers, p)
	return p
}

func (w *world) fail(format string, args ...any) {
	w.t.Helper()
	run := fmt.Sprint("seed ", w.seed)
	if w.plan != nil {
		run = fmt.Sprint("faults ", w.plan.at)
	}
	w.t.Fatalf("%s, %s, at %d: %s\n%s", w.name, run, w.now, fmt.Sprintf(format, args...), strings.Join(w.trace[max(0, len(w.trace)-80):], "\n"))
}

func (w *world) must(err error) {
	if err != nil {
		w.fail("%v", err)
	}
}

func (w *world) note(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf("%d ", w.now)+fmt.Sprintf(format, args...))
}

func (w *world) send(late bool, deliver func()) {
	w.messages = append(w.messages, message{deliver, late, w.now, w.decided})
}

func (w *world) leader() *term { return w.terms[len(w.terms)-1] }

// elect ends the present term. The next coordinator has the first n records, which include the committed ones.
func (w *world) elect(n int) {
	if len(w.terms) > 0 {
		w.leader().over, w.leader().topicA = true, w.topics.atLeaders
	}
	w.log = w.log[:n:n]
	w.epoch++
	w.note("epoch %d begins with %d records, %d of them committed", w.epoch, n, w.hw)
	t := &term{w: w, epoch: w.epoch, timers: map[Timer]Time{}, open: map[Token]func(any){}, core: New(w.config), loadEnd: n}
	w.terms = append(w.terms, t)
	for i, r := range w.log {
		t.step(LoadRecord(r))
		if w.often(50, "coordinator", "fails to read its log") {
			t.core = t.core.Again()
			for _, again := range w.log[:i+1] {
				t.step(LoadRecord(again))
			}
		}
	}
	t.mayCrash("while it loads")
}

// mayCrash is a crash point of the coordinator. A deposed one continues, but its records are not committed.
func (t *term) mayCrash(when string) {
	w, n := t.w, len(t.w.log)
	switch {
	case t.over:
		return
	case w.happens("coordinator", "is deposed", when):
	case w.happens("coordinator", "dies", when):
		t.ended = true
	case w.hw < n && w.happens("coordinator", "dies with its last record", when):
		t.ended, n = true, n-1
	default:
		return
	}
	w.elect(n)
}

func (w *world) finishLoad() {
	if t := w.leader(); !t.loaded && w.hw >= t.loadEnd {
		t.loaded = true
		t.step(Loaded{Epoch: cluster.LeaderEpoch(t.epoch)})
	}
}

// progress returns the next high watermark of a log.
func (w *world) progress(hw, end int, all bool) int {
	if all || hw == end {
		return end
	}
	return hw + 1 + w.rnd.IntN(end-hw)
}

// replicate moves the high watermarks.
func (w *world) replicate(all bool) {
	for _, p := range w.partitions {
		if all || w.rnd.IntN(2) == 0 {
			p.replicate(all)
		}
	}
	w.hw = w.progress(w.hw, len(w.log), all)
	w.finishLoad()
	t := w.leader()
	for len(t.pending) > 0 && t.pending[0].end <= w.hw && !t.over {
		p := t.pending[0]
		t.pending = t.pending[1:]
		t.step(Appended{Append: p.id})
	}
}

func (t *term) ask(r Request, done func(any)) {
	if t.ended {
		done(Refusal(r, cluster.NotCoordinator))
		return
	}
	t.tokens++
	t.open[t.tokens] = func(v any) {
		if v == nil {
			v = Refusal(r, cluster.NotCoordinator)
		}
		done(v)
	}
	t.step(r.WithToken(t.tokens))
}

func (t *term) end() {
	if !t.ended {
		t.step(Unload{})
		t.ended = true
		if len(t.open) > 0 {
			t.w.fail("epoch %d ends and leaves %d requests without an answer", t.epoch, len(t.open))
		}
	}
}

// step carries out the effects of an event. The coordinator can crash before the first one, and after each one that
// other processes notice.
func (t *term) step(ev Event) {
	if t.ended {
		return
	}
	effects := t.core.Step(t.w.now, ev)
	if _, isTimer := ev.(TimerFired); t.loaded && !isTimer {
		t.mayCrash("at " + reflect.TypeOf(ev).Name())
	}
	for _, e := range effects {
		if t.ended {
			break
		}
		switch e := e.(type) {
		case StartTimer:
			t.timers[e.Timer] = e.At
		case StateChange:
			t.changed(e)
		default:
			t.carryOut(e)
			t.mayCrash("after " + t.describe(e))
		}
	}
	if t.ended { // its connections are closed
		for _, token := range slices.Sorted(maps.Keys(t.open)) {
			t.open[token](nil)
		}
	}
}

// describe names an effect, and for an append the state in its record.
func (t *term) describe(e Effect) string {
	a, ok := e.(Append)
	if !ok {
		return reflect.TypeOf(e).Name()
	}
	reader := New(t.w.config)
	reader.Step(t.w.now, LoadRecord(a.Records[0]))
	for _, loaded := range reader.entries {
		return "Append of " + loaded.state.String()
	}
	return "Append of a tombstone"
}

func (t *term) changed(e StateChange) {
	w := t.w
	w.note("epoch %d: %s %v -> %v producer %d/%d %s", t.epoch, e.ID, e.From, e.To, e.ProducerID, e.Epoch, e.Reason)
	if t.over {
		return
	}
	if e.Reason == reasonTexts[topicMayBeNewer] && w.topics.changed == 0 {
		w.fail("%s is aborted, although its topics are older", e.ID)
	}
	if e.Epoch < w.epochs[e.ProducerID] {
		w.fail("the epoch of producer %d falls from %d to %d", e.ProducerID, w.epochs[e.ProducerID], e.Epoch)
	}
	w.epochs[e.ProducerID] = e.Epoch
}

func (t *term) carryOut(e Effect) {
	w := t.w
	switch e := e.(type) {
	case Reply:
		done := t.open[e.Token]
		if done == nil {
			w.fail("token %d is answered again: %+v", e.Token, e.Value)
		}
		delete(t.open, e.Token)
		done(e.Value)
	case Append:
		t.append(e)
	case TakeProducerID:
		w.send(false, func() {
			if w.often(10, "controller", "gives no producer ids") {
				t.step(ProducerIDTaken{ID: e.ID, ProducerID: NoProducerID, Err: cluster.CoordinatorLoadInProgress})
				return
			}
			w.lastID++
			t.step(ProducerIDTaken{ID: e.ID, ProducerID: w.lastID})
		})
	case SendMarker:
		w.sendMarker(t, e.Marker)
	case AskTopic:
		w.send(false, func() {
			p := e.Marker.Partition
			a := TopicAnswer{Marker: e.Marker, Gone: w.isGone(p), ReplicasLeft: w.hasReplicas(p)}
			if w.config.SharedWithKafka {
				a.Present, _ = w.creation(p.Topic)
			}
			t.step(a)
		})
	case AskCreations:
		w.send(false, func() {
			answer := w.creations(e)
			w.send(false, func() { t.step(answer) })
		})
	case AskProducer:
		w.send(false, func() { t.step(w.describeProducer(e.Marker)) })
	}
}

// append writes to the log. If this coordinator was replaced, its records are never committed.
func (t *term) append(a Append) {
	w := t.w
	switch {
	case t.over:
		return
	case w.often(30, "coordinator", "has too few replicas"):
		w.send(false, func() { t.step(Appended{a.ID, cluster.NotEnoughReplicas}) })
		return
	}
	w.log = append(w.log, a.Records...)
	t.pending = append(t.pending, pendingAppend{a.ID, len(w.log)})
}

// advance lets time pass and fires timers.
func (w *world) advance(d Time) {
	end := w.now + d
	for {
		var next *term
		var timer Timer
		at := end + 1
		for _, t := range w.terms {
			for k, due := range t.timers {
				if !t.ended && (due < at || due == at && next == t && cmp.Or(cmp.Compare(k.Kind, timer.Kind), cmp.Compare(k.ID, timer.ID)) < 0) {
					next, timer, at = t, k, due
				}
			}
		}
		if next == nil {
			w.now = end
			return
		}
		w.now = max(w.now, at)
		delete(next.timers, timer)
		next.step(TimerFired{timer})
	}
}

func isRetriable(code cluster.ErrorCode) bool {
	switch code {
	case cluster.ConcurrentTransactions, cluster.CoordinatorLoadInProgress, cluster.CoordinatorNotAvailable, cluster.NotCoordinator,
		cluster.NotLeaderOrFollower, cluster.UnknownTopicOrPartition:
		return true
	}
	return false
}
