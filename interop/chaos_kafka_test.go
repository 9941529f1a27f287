//go:build interop

package interop

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/coord"
	"klamm/internal/coord/zkstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
)

// TestChaosBesideKafka is like TestThreeBrokersSurviveChaosOnZooKeeper, in a cluster of klamm and Kafka 3.9.1. Both
// kinds are the controller, and both coordinate groups and transactions.
func TestChaosBesideKafka(t *testing.T) {
	c, faults := newMixedTrio(t)
	c.brokers[1].become(testcluster.Kafka3)
	all := []func(*chaos) string{
		faults.restart, faults.restart, faults.restart, faults.freeze, faults.freeze, faults.moveController, faults.moveController, faults.exchange,
	}
	for i, fault := range all {
		all[i] = faults.unlessDeposed(fault)
	}
	x := &chaos{trio: c, faults: all}
	c.repair = func() { faults.restartStuck(x) }
	x.run()
}

// Under the same load, three brokers of klamm become Kafka's one by one, and then klamm's again. Each keeps its disk.
func TestAClusterIsSwappedWhileTransactionsRun(t *testing.T) {
	c, faults := newMixedTrio(t)
	t.Setenv("KLAMM_INTEROP_ROUNDS", "6")
	next := 0
	x := &chaos{trio: c, faults: []func(*chaos) string{func(x *chaos) string {
		next++
		return faults.swap(x, next%3)
	}}}
	x.afterFaults = x.restartConsumer
	x.run()
}

// restartConsumer replaces a member of the consumer protocol, which has failed at Kafka's coordinator. A client only
// learns on a new connection that the protocol is offered again.
func (x *chaos) restartConsumer(g *watchedGroup) {
	g.some(x.r).die()
	for i := range x.brokers {
		testcluster.Await(x.t, "the consumer protocol is offered again", func() (bool, string) {
			req := kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}
			resp, err := req.RequestWith(x.t.Context(), g.cl.Broker(i+1))
			offered := err == nil && kversion.FromApiVersionsResponse(resp).HasKey(kmsg.ConsumerGroupHeartbeat.Int16())
			return offered, fmt.Sprintf("broker %d: %v, %v", i+1, resp, err)
		})
	}
	g.joinNew()
}

func newMixedTrio(t *testing.T) (*trio, mixedFaults) {
	z := testcluster.StartZooKeeper(t)
	c := newTrioOn(t, z.Addr, append([]string{
		"inter.broker.protocol.version=3.9", "auto.create.topics.enable=false", "log.cleaner.dedupe.buffer.size=8388608",
		"leader.imbalance.check.interval.seconds=5", "leader.imbalance.per.broker.percentage=0", // all lead again after a fault
	}, chaosProperties...)...)
	c.isMixed = true
	c.timeouts = []kgo.Opt{kgo.DialTimeout(2 * time.Second), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.ProduceRequestTimeout(5 * time.Second)}
	store, err := zkstore.Open(t.Context(), zkstore.Options{Connect: z.Addr, SessionTimeout: c.session, ConnectionTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return c, mixedFaults{store}
}

// mixedFaults are the faults of clusters with Kafka. One broker fails at a time, and keeps its disk: Kafka elects a
// broker that came back without its last records, and the others then truncate theirs.
type mixedFaults struct{ store *zkstore.Store }

func (x *chaos) kind(i int) string {
	if x.brokers[i].Program.IsKafka() {
		return "Kafka"
	}
	return "klamm"
}

// pick returns a random broker, and describes it.
func (f mixedFaults) pick(x *chaos) (v int, who string) {
	v = x.r.IntN(len(x.brokers))
	who = fmt.Sprintf("broker %d, %s", v+1, x.kind(v))
	if f.controller(x) == v {
		who += ", the controller"
	}
	return v, who
}

// restart ends a broker and starts it again. Most of the time this is klamm, because Kafka takes long to start.
func (f mixedFaults) restart(x *chaos) string {
	v, who := f.pick(x)
	for klamm := x.r.IntN(4) > 0; klamm && x.kind(v) != "klamm"; {
		v, who = f.pick(x)
	}
	what := x.end(v)
	if x.r.IntN(2) == 0 {
		x.pass()
	}
	f.start(x, v)
	return what + " (" + who + ")"
}

// unlessDeposed replaces a fault by the restart of a Kafka broker that was deposed in the middle of a state change.
// That process cannot change the state of any replica when it becomes the controller again (W18 in weak-spots.md).
func (f mixedFaults) unlessDeposed(fault func(*chaos) string) func(*chaos) string {
	return func(x *chaos) string {
		for v, b := range x.brokers {
			if b.Program.IsKafka() && strings.Contains(b.Log.Latest(), "Controller moved to another broker when moving") {
				what := x.end(v)
				f.start(x, v)
				return what + " (Kafka, deposed in the middle of a state change)"
			}
		}
		return fault(x)
	}
}

// restartStuck restarts a Kafka broker whose session expired during a LeaderAndIsr request. Such a process keeps a
// partition without a log, fails the next request as a whole, and does not follow its leaders until a restart.
func (f mixedFaults) restartStuck(x *chaos) {
	for v, b := range x.brokers {
		if b.Program.IsKafka() && strings.Contains(b.Log.Latest(), "Session expired for /config/topics/") {
			x.t.Logf("%s (Kafka, its session expired during a LeaderAndIsr request)", x.end(v))
			f.start(x, v)
		}
	}
}

func (f mixedFaults) freeze(x *chaos) string {
	v, who := f.pick(x)
	return x.freeze(v) + " (" + who + ")"
}

// exchange starts the other kind of broker with the disk of one. Both kinds remain in the cluster.
func (f mixedFaults) exchange(x *chaos) string {
	byKind := map[string][]int{}
	for i := range x.brokers {
		byKind[x.kind(i)] = append(byKind[x.kind(i)], i)
	}
	two := byKind["klamm"]
	if len(two) < 2 {
		two = byKind["Kafka"]
	}
	return f.swap(x, two[x.r.IntN(2)])
}

func (f mixedFaults) swap(x *chaos, v int) string {
	from, to := x.kind(v), testcluster.Klamm
	if from == "klamm" {
		to = testcluster.Kafka3
	}
	x.brokers[v].Signal(syscall.SIGTERM)
	<-x.brokers[v].Exited
	x.brokers[v].become(to)
	f.start(x, v)
	return fmt.Sprintf("broker %d changed from %s to %s", v+1, from, x.kind(v))
}

// moveController lets brokers of one kind elect a controller. The others are stopped meanwhile, because klamm is
// usually faster than Kafka.
func (f mixedFaults) moveController(x *chaos) string {
	before, kind := f.controller(x), []string{"klamm", "Kafka"}[x.r.IntN(2)]
	for i := range x.brokers {
		if x.kind(i) != kind {
			x.brokers[i].Freeze()
			defer x.brokers[i].Thaw()
		}
	}
	if _, err := f.store.Multi(x.t.Context(), coord.Delete(coord.ControllerPath, coord.AnyVersion)); err != nil && !errors.Is(err, coord.ErrNoNode) {
		x.t.Fatal(err)
	}
	after := -1
	testcluster.Await(x.t, kind+" is the controller", func() (bool, string) {
		after = f.controller(x)
		return after >= 0 && x.kind(after) == kind, fmt.Sprint("broker ", after+1)
	})
	return fmt.Sprintf("the controller moved from broker %d to broker %d, %s", before+1, after+1, kind)
}

// controller returns the index of the controller, or -1.
func (f mixedFaults) controller(x *chaos) int {
	x.t.Helper()
	n, err := f.store.Get(x.t.Context(), coord.ControllerPath)
	if errors.Is(err, coord.ErrNoNode) {
		return -1
	}
	d, err2 := coord.DecodeController(n.Data)
	if err := errors.Join(err, err2); err != nil {
		x.t.Fatal(err)
	}
	return int(d.BrokerID) - 1
}

// start starts a broker. Kafka refuses to start while the session of its killed predecessor lasts.
func (f mixedFaults) start(x *chaos, v int) {
	if x.brokers[v].Program.IsKafka() {
		testcluster.Await(x.t, "the broker's session ends", func() (bool, string) {
			_, err := f.store.Get(context.Background(), coord.BrokerPath(cluster.BrokerID(v+1)))
			return errors.Is(err, coord.ErrNoNode), fmt.Sprint(err)
		})
	}
	x.start(v)
}
