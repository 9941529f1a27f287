package share

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// The simulator runs the cores of share partitions and of their coordinator. One seed orders all events. Messages
// between them are late, lost or doubled. Leaders and coordinators are replaced, and a former leader goes on serving
// its members. Appends are refused or truncated, the log of the state is cut, and the topic's log loses records to
// retention and compaction. The checkers are in sim_check_test.go.

var (
	seedFlag  = flag.Uint64("share.seed", 0, "run only this seed of the simulator")
	seedsFlag = flag.Int("share.seeds", 100, "the number of seeds of the simulator")
)

func TestSimulatedShareGroupsKeepTheirPromises(t *testing.T) {
	if *seedFlag != 0 {
		simulate(t, *seedFlag)
		return
	}
	seen := map[string]int{}
	for seed := range *seedsFlag {
		for what, n := range simulate(t, uint64(seed)+1).seen {
			seen[what] += n
		}
	}
	for _, what := range []string{"delivered", "accepted", "withdrawn", "exhausted", "fenced", "truncated", "refused", "cut", "reset", "suspect",
		"dead letter"} {
		if seen[what] == 0 {
			t.Errorf("no run has %s anything", what)
		}
	}
}

type world struct {
	t      *testing.T
	seed   uint64
	rand   *rand.Rand
	now    Time
	config Config
	calm   bool // the faults have ended
	trace  []string
	seen   map[string]int

	batches       []Batch // of the topic
	logStart, end int64

	messages []func()
	coordinator
	leaders    []*simLeader // the last one is the present leader
	stateEpoch int32
	holdings   []holding

	checker
}

var simKey = state.Key{Group: "g"}

func simulate(t *testing.T, seed uint64) *world {
	r := rand.New(rand.NewPCG(seed, 0))
	w := &world{t: t, seed: seed, rand: r, seen: map[string]int{}, checker: newChecker(),
		config: Config{LockDuration: 100, DeliveryLimit: 2 + r.IntN(5), LocksMax: 3 + r.IntN(30), Renewable: true,
			DeadLetters: seed%2 == 0}}
	w.core = state.New()
	w.reset(0)
	w.elect()
	faults := []func(){w.elect, w.replaceCoordinator, w.cutLog, w.loseRecords, w.loseRecords, w.cutLog, w.replaceCoordinator}
	for range 600 {
		switch n := r.IntN(200); {
		case n < 8:
			faults[r.IntN(len(faults))]()
		case n == 8 && r.IntN(3) == 0:
			w.reset(r.Int64N(w.end + 1))
		case n < 20:
			w.produce()
		default:
			w.work()
		}
	}
	w.calm, w.leaders = true, w.leaders[len(w.leaders)-1:]
	for steps := 0; !w.isDone(); steps++ {
		if steps == 100_000 {
			w.fail("the group does not finish after the faults have ended")
		}
		w.work()
	}
	w.checkEnd()
	return w
}

func (w *world) note(format string, args ...any) {
	if *seedFlag != 0 {
		w.trace = append(w.trace, fmt.Sprintf(format, args...))
	}
}

func (w *world) fail(format string, args ...any) {
	w.t.Fatalf("%s\nrepeat it with -share.seed=%d\n%s", fmt.Sprintf(format, args...), w.seed, strings.Join(w.trace, "\n"))
}

func (w *world) sometimes(oneIn int) bool { return !w.calm && w.rand.IntN(oneIn) == 0 }

func pick[T any](w *world, from *[]T) T {
	i := w.rand.IntN(len(*from))
	v := (*from)[i]
	*from = slices.Delete(*from, i, i+1)
	return v
}

func (w *world) work() {
	l := w.leaders[len(w.leaders)-1]
	if w.sometimes(5) {
		l = w.leaders[w.rand.IntN(len(w.leaders))]
	}
	switch n := w.rand.IntN(20); {
	case n < 8 && len(w.messages) > 0:
		pick(w, &w.messages)()
	case n < 12:
		w.replicate()
	case n < 15:
		w.fetch(l)
	case n < 18 && len(w.holdings) > 0:
		w.acknowledge(pick(w, &w.holdings))
	case n == 18 && l.p != nil && w.sometimes(5):
		member := w.member()
		l.p.Release(member, w.config)
		l.unlock(func(k lock) bool { return k.member == member })
	default:
		w.now += Time(w.rand.IntN(12))
		if l.p != nil {
			l.p.Expire(w.now, w.config)
		}
	}
	w.proceed(l)
}

func (w *world) member() string { return string(rune('a' + w.rand.IntN(3))) }

func (w *world) produce() {
	b := Batch{First: w.end, Last: w.end + w.rand.Int64N(6), Void: w.rand.IntN(5) == 0}
	w.batches, w.end = append(w.batches, b), b.Last+1
	for offset := b.First; offset <= b.Last; offset++ {
		w.exists[offset] = !b.Void
	}
}

// loseRecords removes a batch by compaction, or all records before it by retention.
func (w *world) loseRecords() {
	if len(w.batches) < 2 {
		return
	}
	i := w.rand.IntN(len(w.batches) - 1)
	first, last := w.batches[i].First, w.batches[i].Last
	if w.rand.IntN(4) == 0 {
		w.logStart = max(w.logStart, first+w.rand.Int64N(last-first+1))
		first, last, w.batches = 0, w.logStart-1, w.batches[i:]
	} else {
		w.batches = slices.Delete(w.batches, i, i+1)
	}
	for ; first <= last; first++ {
		delete(w.exists, first)
	}
}

// coordinator is the leader of a partition of __share_group_state.
type coordinator struct {
	core          *state.Core
	log           []state.Record
	start, stable int // the log's start and high watermark
	open          []func(refused bool)
	waiting       []waitingAnswer
}

type waitingAnswer struct {
	end  int
	send func(lost bool)
}

// ask sends a request to the coordinator. done is called once.
func (w *world) ask(r state.Request, done func(state.Result)) {
	unavailable := func() { done(state.Refusal(cluster.CoordinatorNotAvailable)) }
	if w.sometimes(15) { // a copy that arrives at any later time
		w.messages = append(w.messages, func() { w.serve(r, func(state.Result) {}) })
	}
	switch {
	case w.sometimes(25):
		w.messages = append(w.messages, unavailable)
	case w.sometimes(25):
		w.messages = append(w.messages, unavailable, func() { w.serve(r, func(state.Result) {}) })
	default:
		w.messages = append(w.messages, func() {
			w.serve(r, func(result state.Result) { w.messages = append(w.messages, func() { done(result) }) })
		})
	}
}

func (w *world) serve(r state.Request, answer func(state.Result)) {
	result := w.core.Do(int64(w.now), r)
	w.note("coordinator: %+v: %+v", r, result)
	send := func(lost bool) {
		if lost {
			result = state.Refusal(cluster.NotCoordinator)
		}
		answer(result)
	}
	w.open = append(w.open, func(refused bool) {
		if refused {
			send(true)
		} else {
			w.waiting = append(w.waiting, waitingAnswer{len(w.log), send})
		}
	})
}

// flush appends the open records, and reports whether the log took them.
func (w *world) flush() bool {
	records, _ := w.core.Open()
	refused := len(records) > 0 && w.sometimes(15)
	if refused {
		w.seen["refused"]++
		w.core.Refused()
	} else {
		w.log = append(w.log, records...)
		w.core.Appended()
	}
	for _, f := range w.open {
		f(refused)
	}
	if w.open = nil; len(records) > 0 {
		w.checkLoadGivesTheSame()
	}
	return !refused
}

func (w *world) replicate() {
	if w.flush(); !w.sometimes(3) {
		w.stabilize(len(w.log))
	}
}

func (w *world) stabilize(upTo int) {
	if upTo > w.stable {
		w.stable = upTo
		w.checkNothingGoesBack()
	}
	for len(w.waiting) > 0 && w.waiting[0].end <= w.stable {
		w.waiting[0].send(false)
		w.waiting = w.waiting[1:]
	}
}

func (w *world) load(from, to int) *state.Core {
	c := state.New()
	for _, r := range w.log[from:to] {
		if err := c.Load(r); err != nil {
			w.fail("load: %v", err)
		}
	}
	return c
}

func (w *world) replaceCoordinator() {
	end := w.stable + w.rand.IntN(len(w.log)-w.stable+1)
	w.seen["truncated"] += len(w.log) - end
	w.note("a new coordinator has %d of %d records", end, len(w.log))
	for _, f := range w.open {
		f(true)
	}
	for _, a := range w.waiting {
		a.send(true)
	}
	// A follower may not know of the last cut.
	w.start -= w.rand.IntN(min(w.start, 5) + 1)
	w.log, w.open, w.waiting = w.log[:end], nil, nil
	w.core = w.load(w.start, end)
}

func (w *world) cutLog() {
	w.flush()
	if before := len(w.log); w.core.Checkpoint(int64(w.now), w.flush) && !w.sometimes(4) {
		w.stabilize(len(w.log))
		w.start = before
		w.seen["cut"]++
		w.checkLoadGivesTheSame()
	}
}

// reset moves the start offset as an administrator does, who repeats the request until it succeeds.
func (w *world) reset(offset int64) {
	w.stateEpoch++
	w.seen["reset"] += int(w.stateEpoch) - 1
	stored := false
	for ; !stored; w.replicate() {
		w.serve(state.Request{Op: state.Initialize, Key: simKey, StateEpoch: w.stateEpoch, StartOffset: offset}, func(r state.Result) { stored = stored || r.Err == cluster.None })
	}
	w.from = offset
	for _, l := range w.leaders { // the group has new members, whose sessions cause this
		if l.p != nil {
			l.p.Verify()
		}
	}
}

// simLeader is a broker that leads the partition, or believes so.
type simLeader struct {
	epoch   cluster.LeaderEpoch
	p       *Partition
	loading bool
	sending *Partition     // whose dead letters are on their way
	locks   map[int64]lock // as the members of p know them
}

type lock struct {
	member string
	until  Time
}

func (l *simLeader) unlock(matches func(lock) bool) {
	for offset, k := range l.locks {
		if matches(k) {
			delete(l.locks, offset)
		}
	}
}

func (w *world) elect() {
	w.leaders = append(w.leaders, &simLeader{epoch: cluster.LeaderEpoch(len(w.leaders))})
	w.note("leader %d is elected", len(w.leaders)-1)
}

// proceed sends a leader's next request to the coordinator.
func (w *world) proceed(l *simLeader) {
	p := l.p
	if p == nil && !l.loading {
		l.loading = true
		w.ask(state.Request{Op: state.Read, Key: simKey, LeaderEpoch: l.epoch}, func(r state.Result) {
			if l.loading = false; r.Err == cluster.None {
				l.p, l.locks = New(simKey, l.epoch, r, 0), map[int64]lock{}
				l.p.Verify()
			}
		})
	}
	if p == nil {
		return
	}
	w.seen["exhausted"] += int(p.TakeCounts().Exhausted)
	w.checkSpans(p)
	w.sendDeadLetters(l)
	if p.IsIdle() && w.sometimes(30) {
		l.p = nil
	}
	if r, ok := p.NextWrite(); ok {
		w.ask(r, func(r state.Result) {
			if IsFinal(r.Err) {
				l.p = nil
				w.seen["fenced"]++
			}
			for _, done := range p.Written(r.Err) {
				done(r.Err)
			}
			w.checkNothingIsLeftUnwritten(p)
			w.proceed(l)
		})
	}
}

// sendDeadLetters starts a write to the dead letter topic. The write may fail, or only its response.
func (w *world) sendDeadLetters(l *simLeader) {
	p := l.p
	if l.sending == p || !p.HasDeadLetters() {
		return
	}
	l.sending = p
	letters := p.DeadLetters(1+w.rand.IntN(5), w.config)
	w.await(p, func(code cluster.ErrorCode) {
		w.messages = append(w.messages, func() {
			if code == cluster.None && !w.sometimes(4) {
				w.checkDeadLetters(p, letters)
				if !w.sometimes(4) {
					p.Archive(letters)
				}
			}
			if l.sending == p {
				l.sending = nil
			}
		})
	})
}

// await is Partition.Await for a request, which must be answered once.
func (w *world) await(p *Partition, done func(cluster.ErrorCode)) {
	answer := w.expectOneAnswer(done)
	if !p.Await(answer) {
		answer(cluster.None)
	}
}

// holding is what a member has got with one fetch.
type holding struct {
	l      *simLeader
	member string
	ranges []Acquired
}

func (w *world) fetch(l *simLeader) {
	p := l.p
	if p == nil {
		return
	}
	from, ok := p.Next(w.logStart, w.config)
	if !ok {
		return
	}
	rest := slices.DeleteFunc(slices.Clone(w.batches), func(b Batch) bool { return b.Last < from })
	want := Want{Member: w.member(), Records: 1 + w.rand.Int64N(12), Strict: w.rand.IntN(2) == 0, HasOthers: w.sometimes(5)}
	a := p.Acquire(from, slices.Values(rest[:min(len(rest), 1+w.rand.IntN(6))]), want, w.config)
	if a.Records == 0 {
		return
	}
	w.note("leader %d: %s acquires %v", l.epoch, want.Member, a.Ranges)
	wasDone := w.checkAcquisition(p, want, a)
	w.await(p, func(code cluster.ErrorCode) {
		if code != cluster.None || w.sometimes(20) {
			w.seen["withdrawn"]++
			p.Withdraw(a.Ranges)
			return
		}
		p.Deliver(w.now, a.Ranges, w.config)
		w.checkDelivery(l, p, want.Member, a.Ranges, wasDone)
		if !w.sometimes(6) { // otherwise the member dies
			w.holdings = append(w.holdings, holding{l, want.Member, a.Ranges})
		}
	})
}

func (w *world) acknowledge(h holding) {
	p := h.l.p
	if p == nil {
		return
	}
	var acks []Acknowledgement
	types := map[int64]int8{}
	for _, r := range h.ranges {
		a, each := Acknowledgement{First: r.First, Last: r.Last}, w.rand.IntN(2) == 0
		for offset := r.First; offset <= r.Last; offset++ {
			if each || offset == r.First {
				a.Types = append(a.Types, []int8{Accept, Accept, Accept, Release, Release, Reject, Gap, Renew}[w.rand.IntN(8)])
			}
			types[offset] = a.Types[len(a.Types)-1]
		}
		acks = append(acks, a)
	}
	if e := Validate(acks, true); e.Failed() {
		w.fail("%v is refused: %v", acks, e)
	}
	before, start := slices.Clone(p.spans), p.StartOffset()
	e := p.Acknowledge(w.now, h.member, acks, w.config)
	w.note("leader %d: %s acknowledges %v: %v", h.l.epoch, h.member, acks, e)
	if e.Failed() {
		if !slices.Equal(before, p.spans) {
			w.fail("a refused acknowledgement has changed %v to %v", before, p.spans)
		}
		return
	}
	finished := w.checkAcknowledgement(h, p, start, types)
	w.await(p, func(code cluster.ErrorCode) {
		if code == cluster.None {
			w.checkConfirmation(p, finished, types)
		}
	})
	w.proceed(h.l)
}

func (w *world) isDone() bool {
	p := w.leaders[0].p
	return p != nil && p.stateEpoch == w.stateEpoch && p.IsIdle() && p.StartOffset() >= w.end && len(w.messages)+len(w.open)+len(w.waiting) == 0
}
