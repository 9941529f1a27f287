//go:build interop

package interop

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testcluster"
)

// linkFault drops all packets between a broker and others until its session has expired. Clients still reach all
// brokers.
func linkFault(name string, lose, restore func(victim int)) fault {
	return fault{name: name, do: func(l *traffic, v int) {
		began := time.Now()
		lose(v)
		l.awaitNoticed(v, began)
	}, undo: func(l *traffic, v int) {
		began := time.Now()
		restore(v)
		l.c.awaitReturn(v, began)
	}, sudden: true, silent: true, answers: true}
}

// refuses writes to a broker that is cut off from the others, as to the leader of every partition. It must not
// acknowledge the records.
func (c *trio) refuses(i int, batch []byte) {
	c.t.Helper()
	for p := range int32(trioPartitions) {
		req := at(kmsg.NewPtrProduceRequest(), 9)
		req.Acks, req.TimeoutMillis = -1, 100
		rt, rp := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
		rt.Topic, rp.Partition, rp.Records = probeTopic, p, slices.Clone(batch)
		rt.Partitions = append(rt.Partitions, rp)
		req.Topics = append(req.Topics, rt)
		got := dialProtocol(c.t, c.brokers[i].Addr).do(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if got.ErrorCode == 0 {
			c.t.Errorf("broker %d, cut off, acknowledged a record of partition %d", i+1, p)
		}
	}
}

// linkFaults are the faults of all links of a broker. If its cable is unplugged, its acknowledgements are not checked.
func linkFaults(n network, c *trio, batch []byte) []fault {
	refusing := func(name string, lose func(victim, other int)) fault {
		f := linkFault(name, func(v int) {
			for _, j := range c.others(v) {
				lose(v, j)
			}
		}, n.heal)
		cut := f.do
		f.do = func(l *traffic, v int) { cut(l, v); c.refuses(v, batch) }
		return f
	}
	unplugged := linkFault("cable pulled", func(v int) { n[v].Unplug() }, func(v int) { n[v].Plug() })
	unplugged.answers = false
	return []fault{
		refusing("cut off from the others", n.cut),
		refusing("not heard by the others", n.lose),
		refusing("not hearing the others", func(v, other int) { n.lose(other, v) }),
		unplugged,
	}
}

// roles are the brokers whose links are cut.
var roles = []struct {
	name string
	who  func(c *trio, r *rand.Rand) int
}{
	{"the controller", func(c *trio, _ *rand.Rand) int { return c.controller() }},
	{"a leader", func(c *trio, r *rand.Rand) int { return c.leader("n", int32(r.IntN(trioPartitions))) }},
	{"a follower", func(c *trio, r *rand.Rand) int {
		return c.others(c.leader("n", int32(r.IntN(trioPartitions))))[r.IntN(2)]
	}},
	{"the etcd leader", func(c *trio, _ *rand.Rand) int { return c.etcdLeader() }},
}

// etcdLeader returns the index of the broker whose member leads etcd.
func (c *trio) etcdLeader() int {
	c.t.Helper()
	leader := -1
	testcluster.Await(c.t, "a member leads etcd", func() (bool, string) {
		out := c.brokers[0].members("list").ok(c.t)
		for line := range strings.Lines(out) {
			if row := strings.Fields(line); len(row) > 2 && row[2] == "leader" {
				leader = slices.IndexFunc(c.members, func(addr string) bool { return addr == row[1] })
			}
		}
		return leader >= 0, out
	})
	return leader
}

// Links between brokers are cut while clients reach all brokers. The test cuts the links of a broker to both others, in
// both directions and in one, its cable, and the link of two brokers that both reach the third. Each happens to the
// controller, a leader, a follower and the etcd leader, with a fault of a process for each as well, in random order.
// KLAMM_INTEROP_SEED repeats a run, and KLAMM_INTEROP_ROUNDS makes it longer.
func TestThreeBrokersSurviveCutLinks(t *testing.T) {
	seed := setting("KLAMM_INTEROP_SEED", rand.Uint64())
	t.Logf("KLAMM_INTEROP_SEED=%d", seed)
	r := rand.New(rand.NewPCG(seed, 2))
	n := newNetwork(t)
	c := startTrioIn(t, n, fmt.Sprint("replica.lag.time.max.ms=", linkLagMax.Milliseconds()), fmt.Sprint("replica.socket.timeout.ms=", linkSocketTimeout.Milliseconds()))
	c.createTopic("n")
	c.createTopic(probeTopic)
	l := c.startLoad("n")

	happenings := []func(victim int){
		func(v int) { l.strike(kinds[r.IntN(len(kinds))](r), v) },
		func(v int) { l.cutBetween(n, v, c.others(v)[r.IntN(2)], r.IntN(len(ways))) },
	}
	for _, f := range linkFaults(n, c, recordBatch(t)) {
		happenings = append(happenings, func(v int) { l.strike(f, v) })
	}
	all := len(happenings) * len(roles) // each fault with each role once, before any is repeated
	var order []int
	for round := range int(setting("KLAMM_INTEROP_ROUNDS", 8)) {
		if round%all == 0 {
			order = r.Perm(all)
		}
		next := order[round%all]
		role := roles[next%len(roles)]
		victim := role.who(c, r)
		t.Logf("round %d: %s, broker %d", round+1, role.name, victim+1)
		happenings[next/len(roles)](victim)
	}
	l.finish()
}

// linkLagMax is the brokers' replica.lag.time.max.ms. It is short enough that followers that are cut off leave the ISR
// within the session timeout (a leader checks every half of it). It is not shorter than the sessions in etcd. Otherwise
// a leader that is cut off would remove the others from the ISR before its session ends, and no other broker could
// lead.
const linkLagMax = trioLease

// linkSocketTimeout is the brokers' replica.socket.timeout.ms. A lost fetch ends before TCP's next retransmission,
// which would come as long after the repair as the cut lasted.
const linkSocketTimeout = 1500 * time.Millisecond

// ways are the directions in which packets between two brokers can be lost.
var ways = []struct {
	name string
	lose func(n network, victim, other int)
}{
	{"lost link to broker", network.cut},
	{"lost way to broker", network.lose},
	{"lost way from broker", func(n network, victim, other int) { n.lose(other, victim) }},
}

// cutBetween cuts the link of two brokers that both reach the third. If one of them has the etcd leader, the other one
// loses its session. Otherwise their leaders remove the other one from the ISR after one to one and a half times
// replica.lag.time.max.ms. They ask the controller for that, or write the ISR themselves if the other one is the
// controller.
func (l *traffic) cutBetween(n network, a, b, way int) {
	l.c.t.Helper()
	victim, other := a, b
	etcd := l.c.etcdLeader()
	if etcd == a {
		victim, other = b, a
	}
	name := fmt.Sprint(ways[way].name, " ", other+1)
	lose := func(v int) { ways[way].lose(n, v, other) }
	if etcd == other {
		l.strike(linkFault(name, lose, n.heal), victim)
	} else {
		// A controller elects the preferred leaders five seconds after its own election. If no broker has noticed the
		// cut by then, the lag time starts again (docs/internals/durability.md). The limit of strike is for the cut alone.
		l.c.electPreferredLeaders(l.topic, probeTopic)
		l.awaitProgress()
		l.strike(lagFault(name, lose, n.heal), victim)
	}
}

// electPreferredLeaders returns when the first replica leads each partition of the topics.
func (c *trio) electPreferredLeaders(topics ...string) {
	c.t.Helper()
	admin := kadm.NewClient(c.client())
	defer admin.Close()
	testcluster.Await(c.t, "the preferred replicas lead", func() (bool, string) {
		var others kadm.TopicsSet
		c.metadata(topics...).Topics.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader != p.Replicas[0] {
				others.Add(p.Topic, p.Partition)
			}
		})
		if len(others) == 0 {
			return true, ""
		}
		results, err := admin.ElectLeaders(c.t.Context(), kadm.ElectPreferredReplica, others)
		return false, fmt.Sprint(results, err)
	})
}

// lagFault drops packets between two brokers that both keep their sessions.
func lagFault(name string, lose, restore func(victim int)) fault {
	var began time.Time
	return fault{name: name, do: func(_ *traffic, v int) {
		began = time.Now()
		lose(v)
	}, undo: func(l *traffic, v int) {
		restore(v)
		l.c.wantSessions([]int{v}, began, name)
	}, sudden: true, silent: true, answers: true}
}

// network has the hosts of the brokers, by their indices.
type network []*testcluster.Host

func newNetwork(t *testing.T) network {
	n := testcluster.NewNetwork(t)
	return network{n.AddHost(), n.AddHost(), n.AddHost()}
}

func (n network) lose(from, to int) { n[from].Drop(n[to]) }
func (n network) heal(i int)        { n[i].Heal() }

func (n network) cut(a, b int) {
	n.lose(a, b)
	n.lose(b, a)
}
