//go:build interop

package interop

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
)

// TestThreeBrokersSurviveChaosWhileTheStateMoves moves the state between ZooKeeper and the brokers' etcd, with faults
// during the moves and between them. The files name ZooKeeper all the time.
func TestThreeBrokersSurviveChaosWhileTheStateMoves(t *testing.T) {
	m := &stateMoves{zooKeeper: testcluster.StartZooKeeper(t), took: 2 * time.Second}
	c := newTrioOn(t, m.zooKeeper.Addr, append(chaosProperties, fmt.Sprint("broker.session.timeout.ms=", trioSession.Milliseconds()))...)
	faults := []func(*chaos) string{(*chaos).breakProcesses, (*chaos).freezeProcesses, (*chaos).emptyLogDir, (*chaos).putOldLogDirBack}
	for range 2 * len(faults) {
		faults = append(faults, m.move)
	}
	(&chaos{trio: c, faults: faults, state: m}).run()
}

// stateMoves is the state of a cluster that moves. No fault restores it.
type stateMoves struct {
	zooKeeper *testcluster.ZooKeeper
	took      time.Duration // the last move without a fault
}

func (*stateMoves) save(string)    {}
func (*stateMoves) restore(string) {}

// move asks for a move to the other engine, and may cause a fault at a random moment of it.
func (m *stateMoves) move(x *chaos) string {
	before, options := x.awaitEngine(), []string{"--to", "zookeeper"}
	if before.Engine == "zookeeper" {
		options = x.toMembers()
	}
	cmd := exec.Command(testcluster.Binary(), append([]string{"engine", "move", "--yes", "--brokers", strings.Join(x.addresses(), ",")}, options...)...)
	var said strings.Builder
	cmd.Env, cmd.Stderr = testcluster.Env(), &said
	began := time.Now()
	if err := cmd.Start(); err != nil {
		x.t.Fatal(err)
	}
	kind, after, fault := x.r.IntN(5), time.Duration(x.r.Float64()*float64(m.took)), "no fault"
	if kind > 0 {
		<-time.After(after)
	}
	switch kind {
	case 1, 2:
		fault = x.breakProcesses()
	case 3:
		fault = x.freezeProcesses()
	case 4:
		m.zooKeeper.Stop()
		x.pass()
		m.zooKeeper.Start()
		fault = "kill -9 of ZooKeeper"
	}
	if err := cmd.Wait(); err == nil && kind == 0 {
		m.took = time.Since(began)
	}
	now := x.awaitEngine()
	return fmt.Sprintf("move to %s with %s after %v: now on %s, generation %d %s", options[1], fault, after.Round(time.Millisecond), now.Engine, now.Generation,
		strings.TrimSpace(said.String()))
}
