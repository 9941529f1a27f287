//go:build interop

package interop

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fault is a fault of one broker.
type fault struct {
	name string
	// do causes the fault. undo ends it and waits until the broker takes part again. Producers must continue in
	// between.
	do, undo func(l *traffic, victim int)
	// sudden is set if the broker cannot remove its registration, so that the others wait for its session to expire.
	sudden bool
	// silent is set if its connections stay open as well, so that clients need time to give up.
	silent bool
	// answers is set if the broker still answers clients, so that they do not wait for their own timeouts.
	answers bool
	// frozen is how long the broker is frozen, known when do has returned; 0 for other faults.
	frozen *time.Duration
}

// kinds are the possible faults. r makes the random choices of a fault.
var kinds = []func(r *rand.Rand) fault{
	func(*rand.Rand) fault {
		return fault{name: "kill -9", do: func(l *traffic, v int) { l.c.brokers[v].Kill() }, undo: startAgain, sudden: true}
	},
	func(*rand.Rand) fault {
		return fault{name: "kill -9 and start at once", do: func(l *traffic, v int) { l.c.brokers[v].Kill(); l.c.start(v) }, undo: nothing, sudden: true}
	},
	func(*rand.Rand) fault {
		return fault{name: "SIGSTOP past the session", do: func(l *traffic, v int) {
			l.c.brokers[v].Freeze()
			l.awaitNoticed(v, time.Now())
		}, undo: func(l *traffic, v int) { l.c.thaw(v) }, sudden: true, silent: true}
	},
	func(*rand.Rand) fault {
		return fault{name: "SIGTERM", do: func(l *traffic, v int) {
			if code := l.c.brokers[v].Stop(); code != 0 {
				l.c.t.Errorf("exit code %d after SIGTERM", code)
			}
		}, undo: startAgain}
	},
	func(r *rand.Rand) fault {
		return freeze("SIGSTOP for a moment", between(r, 20*time.Millisecond, momentMax))
	},
	func(r *rand.Rand) fault {
		return freeze("SIGSTOP up to the session", between(r, trioLease/2, trioSession))
	},
}

func startAgain(l *traffic, v int) { l.c.start(v) }

func nothing(*traffic, int) {}

func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)))
}

// momentMax is a time for which a broker can be frozen without an effect on others. It leaves half of its session in
// etcd for the last renewal before, and for the election of another etcd leader if its member was the leader. It is
// also shorter than the timeouts of the clients in these tests.
const momentMax = trioLease * 9 / 20

// freeze freezes a process for a time, and waits until it is clear whether it has kept its session.
func freeze(name string, length time.Duration) fault {
	f := fault{name: fmt.Sprint(name, ", ", length.Milliseconds(), " ms"), undo: nothing, silent: true, frozen: new(time.Duration)}
	f.do = func(l *traffic, v int) {
		began, b := time.Now(), l.c.brokers[v]
		b.Freeze()
		<-time.After(length)
		woke := time.Now()
		b.Thaw()
		*f.frozen = time.Since(began)
		if *f.frozen <= trioLease/2 {
			return
		}
		testcluster.Await(l.c.t, "the broker has kept its session or has another", func() (bool, string) {
			kept := b.Log.Said(woke, `msg="session renewed late, because this process or the metadata store was paused or overloaded"`)
			another := b.Log.Said(woke, `msg="broker registered again under a new session"`)
			// The pause of the process can be a little shorter than the test has measured, and too short for a line.
			unnoticed := time.Since(woke) > trioSession
			return !kept.IsZero() || !another.IsZero() || unnoticed, b.Log.Tail(3)
		})
	}
	return f
}

// awaitNoticed waits until the other brokers know that a broker is gone.
func (l *traffic) awaitNoticed(victim int, since time.Time) {
	l.c.t.Helper()
	testcluster.Await(l.c.t, "the others notice", func() (bool, string) {
		return !l.c.noticed(victim, since).IsZero(), fmt.Sprint("broker ", victim+1, " is still taken for alive")
	})
}

// thaw lets a frozen broker continue, and waits until it has the present state.
func (c *trio) thaw(i int) {
	c.t.Helper()
	began := time.Now()
	c.brokers[i].Thaw()
	c.awaitReturn(i, began)
}

// awaitReturn waits until a broker whose session had expired has a new one.
func (c *trio) awaitReturn(i int, since time.Time) {
	c.t.Helper()
	testcluster.Await(c.t, "the broker registers again", func() (bool, string) {
		return !c.brokers[i].Log.Said(since, `msg="broker registered again under a new session"`).IsZero(), c.brokers[i].Log.Tail(3)
	})
}

// Limits on how long a producer may get no acknowledgement.
const (
	// goOnAfter is the time that the promise allows after the session timeout: for elections of an etcd leader and of
	// partition leaders, and for clients to find the new leaders.
	goOnAfter = time.Second
	// goodByePause is for a broker that transfers its leaderships, and for one that returns.
	goodByePause = time.Second
	// clientStuck is the additional time of a client with requests to a broker that keeps its connections but does not
	// answer. The requests time out. Then each of the five opens two connections to the same broker, one after the
	// other, before the client looks for the new leader. A new client measures the time of the cluster itself.
	clientStuck = clientProduce + clientOverhead + 5*2*clientOverhead + time.Second
)

// probeTopic is only written to by new clients.
const probeTopic = "probe"

// probe waits until new clients get a record acknowledged in every partition. They write to all partitions at the same
// time: an absent follower delays a partition from the first record that it has not fetched.
func (l *traffic) probe(victim int) {
	l.c.t.Helper()
	var others []string
	for i, b := range l.c.brokers {
		if i != victim {
			others = append(others, b.Addr)
		}
	}
	var all sync.WaitGroup
	for p := range int32(trioPartitions) {
		all.Go(func() { l.probePartition(p, others) })
	}
	all.Wait()
}

// probePartition tries one new client after the other. Each has half a second: if its request is at a broker that keeps
// connections and does not answer, the result would be the client's timeout, not the time of the cluster.
func (l *traffic) probePartition(p int32, seeds []string) {
	began := time.Now()
	for timeout := 500 * time.Millisecond; ; timeout += timeout / 10 { // on a busy machine that may be too short
		err := l.produceOnce(p, seeds, timeout)
		switch {
		case err == nil:
			return
		case time.Since(began) > testcluster.Patience:
			l.c.t.Errorf("partition %d takes no record: %v", p, err)
			return
		}
	}
}

// produceOnce writes a record with a new client.
func (l *traffic) produceOnce(p int32, seeds []string, timeout time.Duration) error {
	// Without idempotence: the client may ask any broker for a producer id, even a failed one.
	cl, err := kgo.NewClient(l.c.options(kgo.SeedBrokers(seeds...), kgo.DisableIdempotentWrite())...)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(l.c.t.Context(), timeout)
	defer cancel()
	return cl.ProduceSync(ctx, &kgo.Record{Topic: probeTopic, Partition: p, Value: []byte("probe")}).FirstErr()
}

// strike causes a fault under load, waits until the producers continue, ends the fault, and waits until the cluster is
// in order.
func (l *traffic) strike(f fault, victim int) {
	l.c.t.Helper()
	what := fmt.Sprintf("%s of broker %d", f.name, victim+1)
	l.resetPauses()
	began := time.Now()
	f.do(l, victim)
	served := time.Duration(0)
	if f.silent {
		l.probe(victim)
		served = time.Since(began)
	}
	l.awaitProgress()
	held, which := l.paused()
	limit, noticed := l.allowed(f, victim, began)
	l.c.t.Logf("%s %s: noticed after %v", began.UTC().Format("15:04:05.000"), what, noticed.Round(time.Millisecond))
	testcluster.Promise(l.c.t, what+", a new client", served, limit)
	if f.silent && !f.answers && (f.frozen == nil || *f.frozen > clientProduce+clientOverhead) {
		limit += clientStuck
	}
	testcluster.Promise(l.c.t, what+", "+which, held, limit)
	l.resetPauses()
	f.undo(l, victim)
	l.c.awaitInSync(l.topic)
	l.awaitProgress()
	held, which = l.paused()
	testcluster.Promise(l.c.t, "the return after "+what+", "+which, held, goodByePause)
	if !testcluster.Timed() { // on a busy machine, sessions as short as these expire without a fault
		return
	}
	l.c.wantSessions(l.c.others(victim), began, what)
	if f.frozen != nil && *f.frozen <= trioLease/2 {
		l.c.wantNoFailover(began, what)
	}
}

// allowed returns how long new clients may not be served and producers may stop because of a fault, and when the other
// brokers noticed that the broker was gone. That time is 0 if they did not notice, or need not.
func (l *traffic) allowed(f fault, victim int, began time.Time) (limit, noticed time.Duration) {
	if !f.sudden && f.frozen == nil {
		return goodByePause, 0
	}
	if at := l.c.noticed(victim, began); !at.IsZero() {
		noticed = at.Sub(began)
	}
	if f.frozen != nil && noticed == 0 { // it still leads its partitions
		return *f.frozen + goOnAfter, 0
	}
	return max(l.c.session, noticed) + goOnAfter, noticed
}

// wantSessions checks that these brokers kept their sessions: a fault must not affect other brokers.
func (c *trio) wantSessions(brokers []int, since time.Time, what string) {
	c.t.Helper()
	for _, i := range brokers {
		if !c.brokers[i].Log.Said(since, `msg="session expired, this broker resigns if it is the controller"`).IsZero() {
			c.t.Errorf("%s: broker %d lost its session", what, i+1)
		}
	}
}

// wantNoFailover checks that no broker was treated as gone, and that the controller did not change.
func (c *trio) wantNoFailover(since time.Time, what string) {
	c.t.Helper()
	c.wantSessions(c.others(), since, what)
	for i, b := range c.brokers {
		for _, message := range []string{"broker is gone", "broker registered again", "elected as controller"} {
			if !b.Log.Said(since, fmt.Sprintf("msg=%q", message)).IsZero() {
				c.t.Errorf("%s: broker %d said %q", what, i+1, message)
			}
		}
	}
}

// setting returns a number from the environment.
func setting(name string, otherwise uint64) uint64 {
	if n, err := strconv.ParseUint(os.Getenv(name), 10, 64); err == nil {
		return n
	}
	return otherwise
}

// At least twenty random faults under load: no acknowledged record is lost, duplicated or out of order, and producers
// continue within the session timeout and a second. KLAMM_INTEROP_SEED repeats a run, and KLAMM_INTEROP_ROUNDS makes it
// longer.
func TestThreeBrokersSurviveRandomFaults(t *testing.T) {
	t.Parallel()
	seed := setting("KLAMM_INTEROP_SEED", rand.Uint64())
	t.Logf("KLAMM_INTEROP_SEED=%d", seed)
	r := rand.New(rand.NewPCG(seed, 1))
	c := startTrio(t)
	c.createTopic("n")
	c.createTopic(probeTopic)
	l := c.startLoad("n")
	for range setting("KLAMM_INTEROP_ROUNDS", 24) {
		f := kinds[r.IntN(len(kinds))](r)
		var victim int
		switch r.IntN(3) {
		case 0:
			victim = c.controller()
		case 1:
			victim = c.leader("n", int32(r.IntN(trioPartitions)))
		default:
			victim = r.IntN(3)
		}
		l.strike(f, victim)
	}
	l.finish()
}
