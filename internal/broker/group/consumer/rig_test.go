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
	"klamm/internal/testkit/grouprig"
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

// rig is a core with consumer groups and classic ones.
type rig struct {
	*grouprig.Rig
	t    testing.TB
	cfg  Config
	kind *kind
}

func newRig(t testing.TB, cfg Config) *rig {
	r := &rig{t: t, cfg: cfg}
	r.Rig = grouprig.New(t, func(h group.Host) group.Kind {
		r.kind = New(r.cfg)(h).(*kind)
		return r.kind
	}, func(h group.Host) group.Kind { return classic.New(r.cfg.Classic)(h) })
	r.Trace = *traceFlag
	return r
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
