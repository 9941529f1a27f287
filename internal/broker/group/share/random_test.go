package share

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testsize"
)

var seedsFlag = flag.Uint64("share.seeds", testsize.Pick[uint64](40, 150), "how many random schedules to play")

// client follows the rules of KIP-932 for a member.
type client struct {
	id       string
	topics   []string
	epoch    int32
	full     bool // the next heartbeat has all fields
	waiting  bool
	last     group.Token // of its latest heartbeat
	assigned Assignment
}

// run is a world with one share group under random requests and faults.
type run struct {
	*world
	r       *rand.Rand
	clients []*client
	trash   []group.Topic
	faults  bool
}

const runGroup = "g"

var runTopics = []string{"a", "b", "c"}

func TestRandomShareGroups(t *testing.T) {
	for seed := range *seedsFlag {
		if !t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			x := &run{world: newWorld(t), r: rand.New(rand.NewPCG(seed, 932)), faults: true}
			if seed%3 == 0 {
				x.batchBytes = 560 // steps are split into several batches
			}
			for range 400 {
				x.act()
			}
			x.converge()
			x.deleteAll()
		}) {
			break
		}
	}
}

func (x *run) act() {
	switch n := x.r.IntN(100); {
	case n < 35 && len(x.appends) > 0:
		if fails := x.r.IntN(15) == 0; fails {
			x.endAppend(x.r.IntN(2) == 0, cluster.RequestTimedOut)
		} else {
			x.endAppend(true, cluster.None)
		}
	case n < 50 && len(x.calls) > 0:
		x.endCall(x.r.IntN(len(x.calls)), func() (bool, bool) { return x.r.IntN(12) > 0, x.r.IntN(12) > 0 })
	case n < 70 && len(x.clients) > 0:
		x.heartbeat(x.clients[x.r.IntN(len(x.clients))])
	case n < 75:
		x.pass(group.Time(x.r.IntN(3000)))
	case n < 85:
		x.changeClients()
	case n < 89:
		x.changeTopics()
	case n < 97:
		x.administer()
	case n < 99:
		x.checkLoad()
	default:
		x.failOver()
	}
}

func (x *run) someTopics() []string {
	from := x.r.IntN(len(runTopics))
	return runTopics[from : from+1+x.r.IntN(len(runTopics)-from)]
}

func (x *run) changeClients() {
	if len(x.clients) == 0 || len(x.clients) < 4 && x.r.IntN(3) == 0 {
		x.clients = append(x.clients, &client{id: fmt.Sprint("m", x.r.IntN(1000)), topics: x.someTopics()})
		return
	}
	i := x.r.IntN(len(x.clients))
	switch c := x.clients[i]; x.r.IntN(6) {
	case 0:
		if !c.waiting {
			c.topics, c.full = x.someTopics(), true
		}
	case 1: // it crashes
		x.clients = slices.Delete(x.clients, i, i+1)
	default:
		x.clients = slices.Delete(x.clients, i, i+1)
		x.ask(Heartbeat{Asked: Asked{Group: runGroup}, MemberID: c.id, Epoch: leaveEpoch}, func(any) {})
	}
}

func (x *run) changeTopics() {
	name := runTopics[x.r.IntN(len(runTopics))]
	t, exists := x.view.ByName(name)
	inTrash := slices.IndexFunc(x.trash, func(t group.Topic) bool { return t.Name == name })
	switch {
	case !exists && inTrash >= 0 && x.r.IntN(4) > 0:
		x.setTopic(x.trash[inTrash])
		x.trash = slices.Delete(x.trash, inTrash, inTrash+1)
	case !exists && x.lastID < 4:
		x.newTopic(name, 1+x.r.Int32N(3))
	case exists && t.Partitions < 5 && x.r.IntN(2) == 0:
		t.Partitions++
		x.setTopic(t)
	case exists:
		x.removeTopic(name)
		x.trash = append(x.trash, t)
	}
}

// inLog returns the group as the next coordinator would find it, or nil.
func (x *run) inLog() *Group {
	_, k, _ := x.loaded(x.log)
	return k.find(runGroup)
}

func (x *run) heartbeat(c *client) {
	if c.waiting && x.r.IntN(4) > 0 {
		return
	}
	e := Heartbeat{Asked: Asked{Group: runGroup}, MemberID: c.id, Epoch: c.epoch, ClientID: "c"}
	if c.epoch == joinEpoch || c.full {
		e.Topics = c.topics
	}
	c.waiting = true
	token := x.token + 1
	c.last = token
	x.ask(e, func(v any) {
		r := v.(HeartbeatResult)
		if !r.Err.Failed() {
			x.checkAnswer(c, r)
		}
		if c.last != token {
			return // the client has given the request up
		}
		switch c.waiting = false; {
		case x.faults && x.r.IntN(8) == 0: // the answer is lost
		case r.Err.Code == cluster.UnknownMemberID, r.Err.Code == cluster.FencedMemberEpoch, r.Err.Code == cluster.GroupIDNotFound:
			c.epoch, c.assigned = joinEpoch, nil
		case !r.Err.Failed():
			if c.epoch, c.full = r.Epoch, false; r.Assignment != nil {
				c.assigned = r.Assignment
			}
		}
	})
}

// checkAnswer checks that the next coordinator would know what a member is told, and that its partitions have state.
func (x *run) checkAnswer(c *client, r HeartbeatResult) {
	g := x.inLog()
	if g == nil || g.epoch < r.Epoch {
		x.Fatalf("%s is told epoch %d, which is not in the log", c.id, r.Epoch)
	}
	m := g.members[c.id]
	if m == nil || m.epoch > r.Epoch {
		return // later records were in the same batch
	}
	if m.epoch < r.Epoch && m.epoch > 0 || m.epoch == r.Epoch && r.Assignment != nil && !r.Assignment.equal(m.assigned) {
		x.Fatalf("%s is told %+v, but the log has %+v", c.id, r, m)
	}
	for _, p := range r.Assignment.partitions() {
		if !x.state.Has(stateKey(runGroup, p)) {
			x.Fatalf("%s gets %v, which has no state", c.id, p)
		}
	}
}

func (x *run) administer() {
	asked, name := Asked{Group: runGroup}, runTopics[x.r.IntN(len(runTopics))]
	switch x.r.IntN(6) {
	case 0, 1:
		offset := int64(x.token) + 100
		x.ask(AlterOffsets{asked, []StartOffset{{cluster.TopicPartition{Topic: name, Partition: x.r.Int32N(3)}, offset}}}, func(v any) {
			if r := v.(OffsetsResult); !r.Err.Failed() && !r.Offsets[0].Err.Failed() && x.inLog() == nil {
				x.Fatal("offsets were set for a group that is not in the log")
			}
		})
	case 2:
		x.ask(DeleteOffsets{asked, []string{name}}, func(any) {})
	case 3:
		x.ask(group.DeleteGroup{Group: runGroup}, func(any) {})
	case 4:
		x.ask(DescribeOffsets{Asked: asked, All: true}, func(any) {})
	default:
		x.ask(Describe{asked}, func(any) {})
		x.step(group.ExpireOffsets{})
	}
}

// compacted returns the log after a cleaner has worked on it. Any replaced record may be gone, and a tombstone if
// the records before it are.
func (x *run) compacted() (out []group.Record) {
	for i, r := range x.log {
		sameKey := func(other group.Record) bool { return bytes.Equal(other.Key, r.Key) }
		mayGo := r.Value == nil && !slices.ContainsFunc(out, sameKey) || slices.ContainsFunc(x.log[i+1:], sameKey)
		if !mayGo || x.r.IntN(4) == 0 {
			out = append(out, r)
		}
	}
	return out
}

// checkLoad checks that any compacted log gives the present state.
func (x *run) checkLoad() {
	if x.storeAll(); x.kind.Stalled(runGroup) != cluster.None {
		return
	}
	_, k, _ := x.loaded(x.compacted())
	if got, want := stored(k), stored(x.kind); got != want {
		x.Fatalf("a load gives\n%s\nbut the coordinator has\n%s", got, want)
	}
}

func (x *run) failOver() {
	if len(x.appends) > 0 && x.r.IntN(2) == 0 {
		x.log = append(x.log, x.appends[0].Records...)
	}
	x.log = x.compacted()
	x.load()
}

// converge checks that the members get all partitions of their topics, soon after the faults have ended.
func (x *run) converge() {
	x.faults = false
	x.clients = append(x.clients, &client{id: "last", topics: x.someTopics()})
	slices.SortFunc(x.clients, func(a, b *client) int { return slices.Compare([]byte(a.id), []byte(b.id)) })
	x.clients = slices.CompactFunc(x.clients, func(a, b *client) bool { return a.id == b.id })
	for range sessionMs/intervalMs + 4 {
		x.settle()
		x.pass(intervalMs)
		for _, c := range x.clients {
			x.settle()
			x.heartbeat(c)
		}
	}
	if x.settle(); len(x.asked) > 0 {
		x.Fatalf("%d requests have no answer", len(x.asked))
	}
	var subscriptions [][]string
	var got []Assignment
	for _, c := range x.clients {
		subscriptions, got = append(subscriptions, c.topics), append(got, c.assigned)
	}
	var topics []NamedPartitions
	for _, name := range runTopics {
		if t, exists := x.view.ByName(name); exists && slices.Contains(slices.Concat(subscriptions...), name) {
			topics = append(topics, NamedPartitions{name, Partitions{t.ID, allIndexes(t.Partitions)}})
		}
	}
	if err := checkSpread(subscriptions, topics, got); err != nil {
		x.Fatalf("%v: %v for %v\n%s", err, got, subscriptions, stored(x.kind))
	}
	x.checkLoad()
}

// deleteAll checks that the deletion of the group leaves no records, and no state for the topics that exist.
func (x *run) deleteAll() {
	x.pass(sessionMs)
	if r := do[group.ErrorResult](x.world, group.DeleteGroup{Group: runGroup}); r.Err != cluster.None {
		x.Fatalf("deletion: %v", r.Err)
	}
	last := map[string][]byte{}
	for _, r := range x.log {
		last[string(r.Key)] = r.Value
	}
	for key, value := range last {
		if value != nil {
			x.Errorf("the log keeps %q", key)
		}
	}
	for _, t := range x.view.topics {
		for p := range t.Partitions {
			if x.state.Has(stateKey(runGroup, state.Partition{TopicID: t.ID, Partition: p})) {
				x.Errorf("%s-%d keeps its state", t.Name, p)
			}
		}
	}
}
