package consumer

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/classic"
	"klamm/internal/protocol/cluster"
)

var traceFlag = flag.Bool("consumer.trace", false, "log the requests and the effects")

const (
	sessionMs   = 10_000
	rebalanceMs = 6000
	intervalMs  = 1000
)

func testConfig() Config {
	return Config{MaxSize: 10_000, Assignors: []string{"uniform", "range"}, Upgrade: true, Downgrade: true, RegexRefreshMs: 600_000,
		Classic:  classic.Config{MinSessionTimeoutMs: 1, MaxSessionTimeoutMs: 60_000, MaxSize: 100},
		Settings: func(string) Settings { return Settings{sessionMs, intervalMs, 0} }}
}

// view implements group.Topics.
type view struct {
	version uint64
	topics  map[string]group.Topic
	names   []string
}

func (v *view) Version() uint64 { return v.version + 1 }
func (v *view) Names() []string { return v.names }

func (v *view) ByName(name string) (group.Topic, bool) {
	t, ok := v.topics[name]
	return t, ok
}

func (v *view) ByID(id cluster.TopicID) (group.Topic, bool) {
	for _, t := range v.topics {
		if t.ID == id {
			return t, true
		}
	}
	return group.Topic{}, false
}

// with returns the view after a topic was created or has grown. With 0 partitions it is deleted.
func (v *view) with(name string, partitions int32) *view {
	next := &view{version: v.version + 1, topics: map[string]group.Topic{}}
	maps.Copy(next.topics, v.topics)
	t, exists := v.topics[name]
	if !exists {
		t = group.Topic{Name: name, ID: cluster.TopicID{byte(next.version >> 8), byte(next.version), 15: 1}}
	}
	t.Partitions = partitions
	if next.topics[name] = t; partitions == 0 {
		delete(next.topics, name)
	}
	next.names = sortedKeys(next.topics)
	return next
}

// rig runs a core with a clock and timers. Its owner decides what becomes of appends.
type rig struct {
	t        testing.TB
	cfg      Config
	core     *group.Core
	kind     *kind
	view     *view
	now      group.Time
	timers   map[group.Timer]group.Time
	tokens   group.Token
	open     map[group.Token]func(any)
	onAppend func(group.Append)
	checked  bool // the invariants are checked after each step
}

func newRig(t testing.TB, cfg Config) *rig {
	return &rig{t: t, cfg: cfg, view: &view{}, now: 1_000_000, open: map[group.Token]func(any){}, checked: true}
}

// load replaces the core with one that has read the records.
func (r *rig) load(records []group.Record) {
	if r.core != nil {
		r.step(group.Unload{})
	}
	if len(r.open) > 0 {
		r.t.Fatalf("%d requests were never answered", len(r.open))
	}
	r.timers = map[group.Timer]group.Time{}
	r.core = group.New(group.Config{OffsetMetadataMax: 100, OffsetsRetentionMs: retentionMs}, func(h group.Host) group.Kind {
		r.kind = New(r.cfg)(h).(*kind)
		return r.kind
	}, classic.New(r.cfg.Classic))
	for _, record := range records { // without topics, like a broker that leads before it knows them
		r.core.Step(r.now, group.LoadRecord{Key: record.Key, Value: record.Value, Note: record.Note, Resets: record.Resets})
	}
	r.carryOut(r.core.Step(r.now, group.Loaded{}))
}

const retentionMs = 1_000_000_000

func (r *rig) step(ev group.Event) {
	r.core.SetTopics(r.view)
	r.carryOut(r.core.Step(r.now, ev))
}

func (r *rig) carryOut(effects []group.Effect) {
	if r.checked {
		if err := r.core.Check(); err != nil {
			r.t.Fatal(err)
		}
	}
	for _, e := range effects {
		if _, isAppend := e.(group.Append); *traceFlag && !isAppend {
			r.t.Logf("%d: %T %+[2]v", r.now, e)
		}
		switch e := e.(type) {
		case group.Reply:
			done := r.open[e.Token]
			if done == nil {
				r.t.Fatalf("request %d is answered twice", e.Token)
			}
			delete(r.open, e.Token)
			done(e.Value)
		case group.StartTimer:
			r.timers[e.Timer] = e.At
		case group.Append:
			r.onAppend(e)
		}
	}
}

func (r *rig) ask(req group.Request, done func(any)) {
	r.tokens++
	r.open[r.tokens] = done
	if *traceFlag {
		r.t.Logf("%d: %T %+[2]v", r.now, req.WithToken(r.tokens))
	}
	r.step(req.WithToken(r.tokens))
}

// advance lets time pass, and fires the timers in order.
func (r *rig) advance(ms group.Time) {
	for end := r.now + ms; ; {
		var next group.Timer
		at := end + 1
		for t, due := range r.timers {
			if !r.core.Needs(t) { // a runtime may drop it
				delete(r.timers, t)
			} else if due < at || due == at && fmt.Sprint(t) < fmt.Sprint(next) {
				next, at = t, due
			}
		}
		if at > end {
			r.now = end
			return
		}
		r.now = max(r.now, at)
		delete(r.timers, next)
		r.step(group.TimerFired{Timer: next})
	}
}

// Check compares the indexes of the group with its members. That of the core calls it.
func (g *Group) Check() error {
	want := g.kind.newGroup(g.id)
	want.assignmentEpoch = g.assignmentEpoch
	users, targets := map[*subscription]int{}, map[assign.Partition]bool{}
	patternUsers := map[string]int{}
	for id, m := range g.Members {
		want.add(m)
		users[m.topics]++
		patternUsers[m.regex]++
		if id != m.id || m.epoch > g.epoch || m.SessionEnd == 0 || m.state == unrevoked && m.DueAt == 0 {
			return fmt.Errorf("member %s is %+v at epoch %d", id, m, g.epoch)
		}
		for _, p := range m.target {
			if targets[p] {
				return fmt.Errorf("%v is in two targets", p)
			}
			targets[p] = true
		}
	}
	for key, s := range g.distinct {
		if s.key != key || s.users != users[s] {
			return fmt.Errorf("subscription %v counts %d of %d members", s.names, s.users, users[s])
		}
		want.bytes += len(key) + namesMemory(s.names)
	}
	for _, t := range g.topics {
		want.bytes, want.hash = want.bytes+topicBytes, want.hash+t.hash()
	}
	for text, p := range g.patterns {
		if want.bytes += p.memory(); p.users != patternUsers[text] {
			return fmt.Errorf("pattern %s counts %d of %d members", text, p.users, patternUsers[text])
		}
	}
	switch {
	case len(users) != len(g.distinct) || want.hash != g.hash:
		return fmt.Errorf("%d subscriptions with the hash %d, want %d and %d", len(g.distinct), g.hash, len(users), want.hash)
	case slices.ContainsFunc(slices.Collect(maps.Values(g.holders)), func(n int) bool { return n != 1 }):
		return fmt.Errorf("a partition has several holders: %v", g.holders)
	case !maps.Equal(want.holders, g.holders) || !maps.Equal(want.Static, g.Static):
		return fmt.Errorf("holders %v and static members %v, want %v and %v", g.holders, g.Static, want.holders, want.Static)
	case !maps.Equal(want.votes, g.votes) || !maps.Equal(want.supporters, g.supporters) || want.classics != g.classics:
		return fmt.Errorf("counts %v, %v and %d, want %v, %v and %d", g.votes, g.supporters, g.classics, want.votes, want.supporters, want.classics)
	case want.behind != g.behind || want.bytes != g.bytes:
		return fmt.Errorf("counts %d members behind and %d bytes, want %d and %d", g.behind, g.bytes, want.behind, want.bytes)
	}
	return nil
}
