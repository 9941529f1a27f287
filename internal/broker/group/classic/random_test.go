package classic

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"

	_ "klamm/internal/testkit/testsize" // fewer garbage collections
)

// TestRandomSchedulesKeepThePromises runs clients, a log and a clock with a core in random order. It checks four rules.
// Every request gets exactly one reply. Only a member of the generation gets its assignment. A fetched offset is never
// below an acknowledged one. A core that loads the log has all acknowledged state of the previous core.
func TestRandomSchedulesKeepThePromises(t *testing.T) {
	for seed := range uint64(250) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := newRandomWorld(t, seed)
			for range 400 {
				w.act()
			}
			w.settleAppends()
			w.step(group.Unload{})
			if len(w.open) > 0 {
				t.Fatalf("seed %d: never answered: %v", seed, w.open)
			}
		})
	}
}

// randomClient is a consumer with its own view of its membership.
type randomClient struct {
	group, instance string
	member          string
	generation      int32
	protocol        string
	busy            bool // a join or sync waits
	members         []group.JoinMember
}

// name identifies the client in assignments. Static members keep it after a restart.
func (c *randomClient) name() string {
	if c.instance != "" {
		return c.instance
	}
	return c.member
}

type randomWorld struct {
	t    *testing.T
	seed uint64
	rnd  *rand.Rand
	*rig
	last    group.AppendID // of the core
	now     group.Time
	tokens  group.Token
	ids     int
	open    map[group.Token]func(any)
	timers  map[group.Timer]group.Time
	pending []group.Append
	saving  []cluster.TopicID // of dropped offsets that the core waits for
	log     []group.Event
	clients []*randomClient
	// lossy lets appends fail whether or not they reach the log. The loaded state may then differ.
	lossy   bool
	counter int64                     // of commits: grows with each
	floor   map[string]int64          // by group and partition: the highest acknowledged offset
	deleted map[string]group.AppendID // by group and partition: the latest tombstone
}

func newRandomWorld(t *testing.T, seed uint64) *randomWorld {
	w := &randomWorld{t: t, seed: seed, rnd: rand.New(rand.NewPCG(seed, 1)), open: map[group.Token]func(any){}, timers: map[group.Timer]group.Time{},
		floor: map[string]int64{}, deleted: map[string]group.AppendID{}, lossy: seed%4 == 3}
	for _, g := range []string{"g1", "g2"} {
		for range 4 {
			w.clients = append(w.clients, &randomClient{group: g})
		}
		for i := range 2 {
			w.clients = append(w.clients, &randomClient{group: g, instance: fmt.Sprint("i", i)})
		}
	}
	w.newCore()
	w.step(group.Loaded{})
	return w
}

func (w *randomWorld) newCore() {
	w.rig, w.last = newRig(100_000_000, Config{MinSessionTimeoutMs: 1, MaxSessionTimeoutMs: 1_000_000, MaxSize: 4, InitialRebalanceMs: 500}), 0
}

// act takes one random action.
func (w *randomWorld) act() {
	c := w.clients[w.rnd.IntN(len(w.clients))]
	switch w.rnd.IntN(20) {
	case 0, 1, 2, 3:
		w.join(c)
	case 4, 5, 6:
		w.sync(c)
	case 7, 8:
		w.ask(group.Heartbeat{Group: c.group, MemberID: c.member, InstanceID: c.instance, Generation: c.generation}, func(any) {})
	case 9:
		if w.rnd.IntN(3) == 0 {
			w.ask(group.Leave{Group: c.group, Members: []group.MemberIdentity{{MemberID: c.member, InstanceID: c.instance}}}, func(any) {})
			c.member = ""
		}
	case 10, 11, 12:
		w.commit(c)
	case 13, 14:
		w.fetch(c.group)
	case 15:
		w.advance(group.Time(w.rnd.IntN(3000)))
	case 16, 17, 18:
		w.finishOneAppend()
		w.finishOneSaving()
	case 19:
		w.rarely(c)
	}
	w.check()
}

func (w *randomWorld) rarely(c *randomClient) {
	switch w.rnd.IntN(8) {
	case 0:
		w.reload()
	case 1: // the process of the client is replaced by another
		c.member, c.busy = "", false
	case 2:
		w.ask(group.DeleteGroup{Group: c.group}, func(any) {})
	case 3:
		w.ask(group.DeleteOffsets{Group: c.group, Partitions: []cluster.TopicPartition{w.partition()}}, func(any) {})
	case 4:
		w.step(group.PartitionsDeleted{Partitions: []cluster.TopicPartition{w.partition()}})
	case 5:
		w.step(group.ExpireOffsets{})
	case 6:
		w.ask(group.Describe{Group: c.group}, func(any) {})
		w.ask(group.List{}, func(any) {})
		w.ask(group.CollectStats{}, func(any) {})
	case 7:
		w.advance(20_000)
	}
}

func (w *randomWorld) partition() cluster.TopicPartition {
	return cluster.TopicPartition{Topic: "t", Partition: w.rnd.Int32N(3)}
}

func (w *randomWorld) join(c *randomClient) {
	if c.busy && w.rnd.IntN(8) > 0 {
		return
	}
	w.ids++
	topics := []string{"t", "u", "t,u"}[w.rnd.IntN(3)]
	protocols := []group.Protocol{{Name: "range", Metadata: subscription(topics)}, {Name: "sticky", Metadata: subscription(topics)}}
	if w.rnd.IntN(4) == 0 {
		protocols = protocols[:1]
	}
	c.busy = true
	w.ask(group.Join{Group: c.group, MemberID: c.member, InstanceID: c.instance, ClientID: "c", ClientHost: "/h", NewMemberID: fmt.Sprint("m", w.ids),
		SessionTimeoutMs: 6000, RebalanceTimeoutMs: int64(2000 + w.rnd.IntN(8000)), ProtocolType: "consumer", Protocols: protocols,
		RequireKnownMember: c.instance == "" && w.rnd.IntN(2) == 0, SupportsSkippingAssignment: w.rnd.IntN(2) == 0,
	}, func(v any) {
		r := v.(group.JoinResult)
		c.busy = false
		switch r.Err {
		case cluster.None:
			c.member, c.generation, c.protocol, c.members = r.MemberID, r.Generation, r.ProtocolName, nil
			if r.Leader == r.MemberID && !r.SkipAssignment {
				c.members = r.Members
			}
		case cluster.MemberIDRequired:
			c.member = r.MemberID
		case cluster.UnknownMemberID, cluster.FencedInstanceID, cluster.GroupMaxSizeReached:
			c.member = ""
		}
	})
}

// sync sends an assignment that contains, for each member, its generation and its name.
func (w *randomWorld) sync(c *randomClient) {
	if c.busy || c.member == "" {
		return
	}
	e := group.Sync{Group: c.group, MemberID: c.member, InstanceID: c.instance, Generation: c.generation}
	for _, m := range c.members {
		name := m.MemberID
		if m.InstanceID != "" {
			name = m.InstanceID
		}
		e.Assignments = append(e.Assignments, group.Assignment{MemberID: m.MemberID, Data: fmt.Appendf(nil, "%d/%s", c.generation, name)})
	}
	c.busy = true
	want := fmt.Sprintf("%d/%s", c.generation, c.name())
	w.ask(e, func(v any) {
		c.busy = false
		r := v.(group.SyncResult)
		if r.Err == cluster.None && len(r.Assignment) > 0 && string(r.Assignment) != want {
			w.t.Fatalf("seed %d: the assignment %q went to %q", w.seed, r.Assignment, want)
		}
		if r.Err == cluster.UnknownMemberID || r.Err == cluster.FencedInstanceID {
			c.member = ""
		}
	})
}

func (w *randomWorld) commit(c *randomClient) {
	w.counter++
	offset, tp := w.counter, w.partition()
	e := group.Commit{Group: c.group, MemberID: c.member, InstanceID: c.instance, Generation: c.generation,
		Offsets: []group.CommitOffset{{TopicPartition: tp, Offset: offset, LeaderEpoch: -1, CommitTimestamp: -1, ExpireTimestamp: -1}}}
	if w.rnd.IntN(3) == 0 {
		e.MemberID, e.InstanceID, e.Generation = "", "", -1
	}
	if w.rnd.IntN(20) == 0 {
		e.Offsets[0].Metadata = strings.Repeat("x", 17)
	}
	key := fmt.Sprint(c.group, "/", tp)
	before := w.last
	w.ask(e, func(v any) {
		if v.(group.CommitResult).Errs[0] == cluster.None && before >= w.deleted[key] {
			w.floor[key] = max(w.floor[key], offset)
		}
	})
}

func (w *randomWorld) fetch(id string) {
	w.ask(group.FetchOffsets{Group: id, All: true}, func(v any) {
		got := map[string]int64{}
		for _, o := range v.(group.FetchOffsetsResult).Offsets {
			got[fmt.Sprint(id, "/", o.TopicPartition)] = o.Offset
		}
		for key, floor := range w.floor {
			if strings.HasPrefix(key, id+"/") && got[key] < floor && !w.lossy {
				w.t.Fatalf("seed %d: %s was committed at %d and is at %d", w.seed, key, floor, got[key])
			}
		}
	})
}

func (w *randomWorld) ask(r group.Request, done func(any)) {
	w.tokens++
	w.open[w.tokens] = done
	w.step(r.WithToken(w.tokens))
}

func (w *randomWorld) step(ev group.Event) {
	for _, e := range w.core.Step(w.now, ev) {
		switch e := e.(type) {
		case group.Reply:
			done := w.open[e.Token]
			if done == nil {
				w.t.Fatalf("seed %d: token %d answered twice or never asked", w.seed, e.Token)
			}
			delete(w.open, e.Token)
			done(e.Value)
		case group.StartTimer:
			w.timers[e.Timer] = e.At
		case group.OffsetsDropped:
			w.saving = append(w.saving, e.TopicID)
		case group.Append:
			w.last = e.ID
			w.noteTombstones(e)
			w.pending = append(w.pending, e)
			w.log = append(w.log, loadEvents(e)...)
		}
	}
}

func loadEvents(a group.Append) (out []group.Event) {
	for _, r := range a.Records {
		out = append(out, group.LoadRecord{Key: r.Key, Value: r.Value, Note: r.Note, Txn: a.Txn})
	}
	return out
}

// noteTombstones removes the guarantee for offsets that are being deleted. Acknowledgements of earlier commits do not
// count any more.
func (w *randomWorld) noteTombstones(a group.Append) {
	for _, r := range a.Records {
		if r.Value == nil && r.Key[1] < 2 {
			g, tp := parseOffsetKey(w.t, r.Key)
			key := fmt.Sprint(g, "/", tp)
			w.deleted[key] = a.ID
			delete(w.floor, key)
		}
	}
}

// finishOneAppend acknowledges any of the waiting appends, because acknowledgements may arrive in any order.
func (w *randomWorld) finishOneAppend() {
	if len(w.pending) == 0 {
		return
	}
	i := w.rnd.IntN(len(w.pending))
	a := w.pending[i]
	w.pending = slices.Delete(w.pending, i, i+1)
	code := cluster.None
	if w.lossy && w.rnd.IntN(5) == 0 {
		code = []cluster.ErrorCode{cluster.RequestTimedOut, cluster.NotEnoughReplicasAfterAppend, cluster.NotLeaderOrFollower}[w.rnd.IntN(3)]
	}
	w.step(group.Appended{Append: a.ID, Err: code})
}

// finishOneSaving sometimes reports that dropped offsets are saved, so that the core writes a receipt.
func (w *randomWorld) finishOneSaving() {
	if len(w.saving) > 0 && w.rnd.IntN(2) == 0 {
		id := w.saving[0]
		w.saving = w.saving[1:]
		w.step(group.OffsetsSaved{TopicID: id})
	}
}

func (w *randomWorld) settleAppends() {
	for len(w.pending) > 0 {
		w.finishOneAppend()
	}
}

func (w *randomWorld) advance(ms group.Time) {
	end := w.now + ms
	for {
		// A runtime may drop events that the core does not need. No request may hang because of that.
		maps.DeleteFunc(w.timers, func(t group.Timer, _ group.Time) bool { return !w.core.Needs(t) })
		names := slices.SortedFunc(maps.Keys(w.timers), func(a, b group.Timer) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		var next *group.Timer
		for _, t := range names {
			if w.timers[t] <= end && (next == nil || w.timers[t] < w.timers[*next]) {
				next = &t
			}
		}
		if next == nil {
			break
		}
		w.now = max(w.now, w.timers[*next])
		delete(w.timers, *next)
		w.step(group.TimerFired{Timer: *next})
	}
	w.now = end
}

// reload moves the groups to a new core through the log. If nothing was lost, stable state must be the same.
func (w *randomWorld) reload() {
	if w.rnd.IntN(2) == 0 {
		w.settleAppends() // else some are not acknowledged yet, and may be in the log or not: they are
	}
	settled := len(w.pending) == 0 && !w.lossy
	before := w.snapshot()
	w.step(group.Unload{})
	w.pending, w.saving, w.timers = nil, nil, map[group.Timer]group.Time{}
	w.newCore()
	clear(w.deleted) // append ids begin again, and nothing is under way
	for _, ev := range w.log {
		w.step(ev)
	}
	w.step(group.Loaded{})
	after := w.snapshot()
	if !settled {
		return
	}
	for id, g := range before {
		for line := range g {
			if !after[id][line] {
				w.t.Fatalf("seed %d: group %s had %q, and after loading %v", w.seed, id, line, slices.Sorted(maps.Keys(after[id])))
			}
		}
	}
	for id, g := range after {
		for line := range g {
			if strings.HasPrefix(line, "offset ") && !before[id][line] {
				w.t.Fatalf("seed %d: group %s came back with %q, and had %v", w.seed, id, line, slices.Sorted(maps.Keys(before[id])))
			}
		}
	}
}

// snapshot returns the state that each group must keep: its offsets, and its generation with the members if it is
// stable.
func (w *randomWorld) snapshot() map[string]map[string]bool {
	out := map[string]map[string]bool{}
	for _, home := range w.kind.Groups(group.Classic) {
		id, lines := home.ID(), map[string]bool{}
		w.ask(group.FetchOffsets{Group: id, All: true}, func(v any) {
			for _, o := range v.(group.FetchOffsetsResult).Offsets {
				lines[fmt.Sprintf("offset %v=%d", o.TopicPartition, o.Offset)] = true
			}
		})
		// Static members that do not rejoin keep a group above its maximum; loading it begins a rebalance.
		if g := w.kind.find(id); g != nil && g.is(group.Stable, group.Empty) && g.generation > 0 && len(g.members) <= w.kind.cfg.MaxSize {
			lines[fmt.Sprintf("%v generation=%d protocol=%s/%s leader=%s", g.state, g.generation, g.protocolType, g.protocol, g.leader)] = true
			if g.state == group.Empty {
				lines[fmt.Sprintf("empty since %d", g.stateSince)] = true
			}
			for _, m := range g.members {
				lines[fmt.Sprintf("member %s/%s %s %x", m.id, m.instance, m.assignment, m.metadata(g.protocol))] = true
			}
		}
		out[id] = lines
	}
	return out
}

func parseOffsetKey(t *testing.T, key []byte) (string, cluster.TopicPartition) {
	t.Helper()
	k := kmsg.NewOffsetCommitKey()
	if err := k.ReadFrom(key); err != nil {
		t.Fatal(err)
	}
	return k.Group, cluster.TopicPartition{Topic: k.Topic, Partition: k.Partition}
}
