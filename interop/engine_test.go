//go:build interop

package interop

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
	"klamm/interop/etcdserver"
)

// tool runs one of klamm's own commands against all brokers.
func (c *trio) tool(args ...string) result {
	c.t.Helper()
	return c.brokers[0].klamm(append(args, "--brokers", strings.Join(c.addresses(), ","))...)
}

// toMembers are the options of a move to the etcd in the brokers.
func (c *trio) toMembers() []string {
	return []string{"--to", "etcd", "--members", fmt.Sprintf("1@%s,2@%s,3@%s", c.members[0], c.members[1], c.members[2])}
}

// engineStatus is a part of the output of klamm engine status.
type engineStatus struct {
	Engine     string
	Generation int
	Move       *struct{ State string }
	Brokers    []struct{ Generation int }
}

// awaitEngine waits until no move is under way and all brokers use the same store.
func (c *trio) awaitEngine() (s engineStatus) {
	c.t.Helper()
	testcluster.Await(c.t, "all brokers use one store", func() (bool, string) {
		r := c.tool("engine", "status", "-o", "json")
		s = engineStatus{}
		ok := r.exit == 0 && json.Unmarshal([]byte(r.stdout), &s) == nil && s.Move == nil && len(s.Brokers) == len(c.brokers)
		for _, b := range s.Brokers {
			ok = ok && b.Generation == s.Generation
		}
		return ok, r.stdout + r.stderr
	})
	return s
}

// moveEngine moves the state. A move is taken back if a broker loses a session, which a busy machine can cause.
func (c *trio) moveEngine(options ...string) {
	c.t.Helper()
	want := c.awaitEngine().Generation + 1
	testcluster.Await(c.t, fmt.Sprint("the state moves ", options), func() (bool, string) {
		r := c.tool(append([]string{"engine", "move", "--yes", "--allow-freeze", "60s"}, options...)...)
		c.t.Logf("klamm engine move %s: exit %d\n%s%s", options, r.exit, r.stdout, r.stderr)
		return c.awaitEngine().Generation == want, r.stderr
	})
}

// TestTheStateMovesToAndFroUnderLoad leaves ZooKeeper for the etcd in the brokers, returns, and goes on to an external
// etcd. Clients work all the time, and no file is edited.
func TestTheStateMovesToAndFroUnderLoad(t *testing.T) {
	t.Parallel()
	z := testcluster.StartZooKeeper(t)
	c := newTrioOn(t, z.Addr+"/kafka", "offsets.topic.num.partitions=3", "zookeeper.session.timeout.ms=18000", "broker.session.timeout.ms=18000")
	c.loadEvery = 5 * loadEvery
	c.start(0, 1, 2)
	c.createTopic("n")
	c.createTopic("deleted")
	commandInput(t, "kept\n", testcluster.Binary(), "produce", "deleted", "--brokers", c.brokers[0].Addr).ok(t)
	c.tool("topic", "delete", "deleted", "--yes").ok(t)
	l := c.startLoad("n")

	if out := c.tool(append([]string{"engine", "move", "--dry-run", "--allow-freeze", "60s"}, c.toMembers()...)...).ok(t); c.awaitEngine().Generation != 0 {
		t.Fatalf("a dry run has moved the state:\n%s", out)
	}
	move := func(options ...string) {
		t.Helper()
		began := time.Now()
		l.resetPauses()
		c.moveEngine(options...)
		l.awaitProgress()
		pause, _ := l.paused()
		t.Logf("the longest wait for an acknowledgement was %v", pause)
		for i, b := range c.brokers {
			for _, alarm := range []string{`msg="broker is gone"`, "level=ERROR"} {
				if at := b.Log.Said(began, alarm); !at.IsZero() {
					t.Errorf("during the move, broker %d has logged %s at %v", i+1, alarm, at)
				}
			}
		}
	}
	move(c.toMembers()...)
	z.Kill()
	c.restartAndRejoin(0, l)
	z.Start()
	move("--to", "zookeeper")
	c.restartAndRejoin(1, l)

	// A broker that is down during a move learns the way from the ZooKeeper in its file.
	c.createTopic("half")
	commandInput(t, "kept\n", testcluster.Binary(), "produce", "half", "--brokers", c.brokers[0].Addr).ok(t)
	c.brokers[2].Stop()
	c.tool("topic", "delete", "half", "--yes", "--timeout", "2s") // it may wait for that broker
	external := etcdserver.Start(t, etcdserver.Options{User: "klamm", Password: "secret"})
	toExternal := []string{"engine", "move", "--yes", "--to", "etcd", "--endpoints", external.Endpoints, "--set", "etcd.user=klamm"}
	if r := c.tool(append(toExternal, "--set", "etcd.password=wrong")...); r.exit != 1 || !strings.Contains(r.stderr, "cannot open") {
		t.Errorf("with a wrong password: %+v", r)
	}
	testcluster.Await(t, "the state moves without that broker", func() (bool, string) {
		r := c.tool(append(toExternal, "--set", "etcd.password=secret")...)
		return r.exit == 0 || strings.Contains(r.stderr, "already"), r.stderr
	})
	c.tool("topic", "set", "n", "retention.ms=987654321").ok(t)
	c.start(2)
	z.Kill()
	if s := c.awaitEngine(); s.Engine != "etcd" || s.Generation != 3 {
		t.Errorf("the status is %+v", s)
	}
	c.awaitInSync("n")

	for _, topic := range []string{"deleted", "half"} {
		testcluster.Await(t, "the deleted topic is restored with its record", func() (bool, string) {
			restored, read := c.tool("trash", "restore", topic, "--yes"), c.tool("consume", topic)
			return strings.Contains(read.stdout, "kept"), restored.stderr + read.stderr
		})
	}
	l.finish()
	c.wantTopicsCanChange()
	for i, b := range c.brokers {
		for _, alarm := range []string{"older than the logs", "earlier retention", "at an earlier state", "was removed while it ran"} {
			if b.Log.Contains(alarm) {
				t.Errorf("broker %d has logged %q", i+1, alarm)
			}
		}
	}
}

// restartAndRejoin kills a broker and starts it with its file. So the ISRs shrink and grow.
func (c *trio) restartAndRejoin(i int, l *traffic) {
	c.t.Helper()
	c.brokers[i].Kill()
	c.start(i)
	c.awaitInSync(l.topic)
	l.awaitProgress()
}
