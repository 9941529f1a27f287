package share

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/classic"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

const (
	sessionMs  = 10_000
	intervalMs = 1000
)

// view implements group.Topics.
type view struct {
	version uint64
	topics  []group.Topic
}

func (v view) Version() uint64 { return v.version + 1 }

func (v view) find(is func(group.Topic) bool) (group.Topic, bool) {
	if i := slices.IndexFunc(v.topics, is); i >= 0 {
		return v.topics[i], true
	}
	return group.Topic{}, false
}

func (v view) ByName(name string) (group.Topic, bool) {
	return v.find(func(t group.Topic) bool { return t.Name == name })
}

func (v view) ByID(id cluster.TopicID) (group.Topic, bool) {
	return v.find(func(t group.Topic) bool { return t.ID == id })
}

func (v view) Names() []string { return nil }

// world is a coordinator with its log, the topics, and the core of the share coordinators. Appends and calls wait until
// the test lets them go on.
type world struct {
	*testing.T
	now        group.Time
	batchBytes int
	maxSize    int
	noRoom     bool
	view       view
	lastID     byte
	state      *state.Core

	core    *group.Core
	kind    *kind
	log     []group.Record
	appends []group.Append
	calls   []group.Effect
	timers  map[group.Timer]group.Time
	asked   map[group.Token]func(any)
	token   group.Token
}

func newWorld(t *testing.T) *world {
	w := &world{T: t, now: 1_700_000_000_000, batchBytes: 1 << 20, maxSize: 5, state: state.New(), asked: map[group.Token]func(any){}}
	w.load()
	return w
}

// loaded returns a core that has read records, and its kind.
func (w *world) loaded(records []group.Record) (c *group.Core, k *kind, effects []group.Effect) {
	ours := func(h group.Host) group.Kind {
		k = New(Config{MaxSize: w.maxSize, Timing: func(string) Timing { return Timing{sessionMs, intervalMs} }})(h).(*kind)
		return k
	}
	c = group.New(group.Config{OffsetsRetentionMs: 1 << 40, BatchBytesMax: func() int { return w.batchBytes }}, ours,
		classic.New(classic.Config{MaxSessionTimeoutMs: sessionMs, MaxSize: 9}))
	c.SetRoom(func(group.Growth) bool { return !w.noRoom })
	for _, r := range records {
		c.Step(w.now, group.LoadRecord{Key: r.Key, Value: r.Value})
	}
	return c, k, c.Step(w.now, group.Loaded{})
}

// load lets another coordinator take over.
func (w *world) load() {
	if w.core != nil {
		w.step(group.Unload{})
	}
	if len(w.asked) > 0 {
		w.Fatalf("the coordinator has ended without answering %d requests", len(w.asked))
	}
	w.appends, w.calls, w.timers = nil, nil, map[group.Timer]group.Time{}
	var effects []group.Effect
	w.core, w.kind, effects = w.loaded(w.log)
	w.carryOut(effects)
}

func (w *world) step(ev group.Event) {
	w.core.SetTopics(w.view)
	effects := w.core.Step(w.now, ev)
	if err := w.core.Check(); err != nil {
		w.Fatalf("after %+v: %v", ev, err)
	}
	w.carryOut(effects)
}

func (w *world) carryOut(effects []group.Effect) {
	for _, e := range effects {
		switch e := e.(type) {
		case group.Reply:
			done := w.asked[e.Token]
			if done == nil {
				w.Fatalf("a second answer: %+v", e.Value)
			}
			delete(w.asked, e.Token)
			done(e.Value)
		case group.Append:
			w.appends = append(w.appends, e)
		case group.StartTimer:
			w.timers[e.Timer] = e.At
		case InitializeState, DeleteState, DescribeState:
			w.calls = append(w.calls, e)
		}
	}
}

func (w *world) ask(r group.Request, done func(any)) {
	w.token++
	w.asked[w.token] = done
	w.step(r.WithToken(w.token))
}

// endAppend ends the first append. It can be in the log although it fails.
func (w *world) endAppend(stored bool, code cluster.ErrorCode) {
	a := w.appends[0]
	if w.appends = w.appends[1:]; stored {
		w.log = append(w.log, a.Records...)
	}
	w.step(group.Appended{Append: a.ID, Err: code})
}

// endCall ends a call. fate tells for each partition whether it reaches the share coordinator, and its answer returns.
func (w *world) endCall(i int, fate func() (arrives, returns bool)) {
	effect := w.calls[i]
	w.calls = slices.Delete(w.calls, i, i+1)
	do := func(r state.Request) state.Result {
		arrives, returns := fate()
		if arrives {
			result := w.state.Do(int64(w.now), r)
			if w.state.Appended(); returns {
				return result
			}
		}
		return state.Refusal(cluster.CoordinatorNotAvailable)
	}
	var r Returned
	switch e := effect.(type) {
	case InitializeState:
		r.Call = e.Call
		for _, s := range e.Starts {
			r.Errs = append(r.Errs, do(state.Request{Op: state.Initialize, Key: stateKey(e.Group, s.Partition), StateEpoch: e.StateEpoch, StartOffset: s.Offset}).Err)
		}
	case DeleteState:
		r.Call = e.Call
		for _, p := range e.Partitions {
			r.Errs = append(r.Errs, do(state.Request{Op: state.Delete, Key: stateKey(e.Group, p)}).Err)
		}
	case DescribeState:
		r.Call = e.Call
		for _, p := range e.Partitions {
			result := do(state.Request{Op: state.Summarize, Key: stateKey(e.Group, p)})
			r.Progress = append(r.Progress, state.Progress{Err: result.Err, StartOffset: result.StartOffset, Lag: 7})
		}
	}
	w.step(r)
}

func stateKey(id string, p state.Partition) state.Key { return state.Key{Group: id, Partition: p} }

func succeeds() (arrives, returns bool) { return true, true }

func (w *world) storeAll() {
	for len(w.appends) > 0 {
		w.endAppend(true, cluster.None)
	}
}

// settle ends all appends and calls with success.
func (w *world) settle() {
	for w.storeAll(); len(w.calls) > 0; w.storeAll() {
		w.endCall(0, succeeds)
	}
}

func (w *world) pass(ms group.Time) {
	w.now += ms
	for _, t := range slices.SortedFunc(maps.Keys(w.timers), func(a, b group.Timer) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Member, b.Member))
	}) {
		if w.timers[t] <= w.now {
			if delete(w.timers, t); w.core.Needs(t) {
				w.step(group.TimerFired{Timer: t})
			}
		}
	}
}

// do returns the result of a request without faults.
func do[R any](w *world, r group.Request) (result R) {
	w.Helper()
	answered := false
	w.ask(r, func(v any) { result, answered = v.(R), true })
	if w.settle(); !answered {
		w.Fatalf("no answer to %+v", r)
	}
	return result
}

// setTopic adds a topic, or replaces the one with its name.
func (w *world) setTopic(t group.Topic) group.Topic {
	w.removeTopic(t.Name)
	w.view.topics = append(w.view.topics, t)
	return t
}

func (w *world) newTopic(name string, partitions int32) group.Topic {
	w.lastID++
	return w.setTopic(group.Topic{Name: name, ID: cluster.TopicID{w.lastID}, Partitions: partitions})
}

func (w *world) removeTopic(name string) {
	w.view = view{w.view.version + 1, slices.DeleteFunc(slices.Clone(w.view.topics), func(t group.Topic) bool { return t.Name == name })}
}

// stored describes what the records of a kind's groups have.
func stored(k *kind) string {
	var lines []string
	for _, home := range k.Groups(group.Share) {
		g := home.Members().(*Group)
		lines = append(lines, fmt.Sprintln(g.id, g.epoch, g.assignmentEpoch, g.hash))
		for _, m := range g.members {
			lines = append(lines, fmt.Sprintln(g.id, "member", memberRecord(g.id, m), m.epoch, m.previousEpoch, m.assigned, m.target))
		}
		for _, t := range g.topics {
			if t.deleting {
				lines = append(lines, fmt.Sprintln(g.id, "deleting", t.id, t.name))
			} else {
				lines = append(lines, fmt.Sprintln(g.id, "topic", t.id, t.name, t.initializing, t.initialized))
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
