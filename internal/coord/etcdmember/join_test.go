package etcdmember

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/testkit/testport"
)

func (g *group) wantStartError(i int, change func(*MemberConfig), words ...string) {
	g.t.Helper()
	c := g.config(i)
	if change != nil {
		change(&c)
	}
	e, err := StartMember(g.t.Context(), c)
	if err == nil {
		g.t.Errorf("member %d started, want an error with %q", i+1, words)
		_ = e.Close()
		return
	}
	for _, word := range words {
		if !strings.Contains(err.Error(), word) {
			g.t.Errorf("error %q does not name %q", err, word)
		}
	}
}

func (g *group) membership() *Membership {
	g.t.Helper()
	m, err := OpenMembership(g.t.Context(), g.clientConfig())
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { _ = m.Close() })
	return m
}

// awaitVoter waits until a member that was added has caught up.
func (g *group) awaitVoter(i int) {
	g.t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for range tick.C {
		if !g.members[i].server.IsLearner() {
			return
		}
		if g.t.Context().Err() != nil {
			g.t.Fatal("the test ended")
		}
	}
}

func TestAMemberWhoseDataIsLostIsRefusedUntilItIsAddedAgain(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	s := g.members[0].store
	if _, err := s.Multi(t.Context(), coord.Create("/a", []byte("x"))); err != nil {
		t.Fatal(err)
	}
	g.stop(2)
	if err := os.RemoveAll(filepath.Join(g.dir, "3")); err != nil {
		t.Fatal(err)
	}
	g.wantStartError(2, nil, "was a member of the etcd cluster before", "etcd.member.replace=true")
	m := g.membership()
	if _, err := m.Remove(t.Context(), "3"); err != nil {
		t.Fatal(err)
	}
	g.wantStartError(2, nil, "no member at "+g.peers[2].Addr, "etcd.member.replace=true", g.peers[0].String())
	if err := m.Add(t.Context(), g.peers[2]); err != nil {
		t.Fatal(err)
	}
	if err := m.Add(t.Context(), g.peers[2]); err == nil || !strings.Contains(err.Error(), "already exists") {
		t.Errorf("added twice: %v", err)
	}
	if err := m.Add(t.Context(), Peer{4, "127.0.0.1:1"}); err == nil || !strings.Contains(err.Error(), "cannot vote yet") {
		t.Errorf("a second one added: %v", err)
	}
	g.start(2)
	g.awaitVoter(2)
	if n, err := g.members[2].store.Get(t.Context(), "/a"); err != nil || string(n.Data) != "x" {
		t.Errorf("the new member has %q, %v", n.Data, err)
	}
	members, err := m.List(t.Context())
	if err != nil || len(members) != 3 {
		t.Fatalf("members %+v, %v", members, err)
	}
	leaders := 0
	for i, info := range members {
		if info.Err != nil || info.Learner || info.Name != g.peers[i].name() || info.Addr != g.peers[i].Addr || info.Bytes == 0 {
			t.Errorf("member %+v", info)
		}
		if info.Leader {
			leaders++
		}
	}
	if leaders != 1 {
		t.Errorf("%d leaders", leaders)
	}
}

func TestTheStoreOfARemovedMemberContinuesWithTheOthers(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	m := g.membership()
	if _, err := m.Remove(t.Context(), "9"); err == nil || !strings.Contains(err.Error(), "no etcd member 9") {
		t.Errorf("removed a stranger: %v", err)
	}
	if _, err := m.Remove(t.Context(), g.peers[2].Addr); err != nil {
		t.Fatal(err)
	}
	gone := g.members[2]
	select {
	case <-gone.Stopped():
		t.Fatalf("the engine has ended: %v", gone.Err())
	case <-gone.group.aside.gone:
	}
	if err := createSurely(t, gone.store, "/b"); err != nil || gone.SteppedAside() {
		t.Errorf("a write without a member: %v; stepped aside: %v", err, gone.SteppedAside())
	}
	g.stop(2)
	g.wantStartError(2, nil, "was removed from the etcd cluster")
	if err := createSurely(t, g.members[0].store, "/a"); err != nil {
		t.Errorf("the two that are left: %v", err)
	}
}

// createSurely repeats a write that was lost in an election, as brokers do. A busy machine can cause one at any time.
func createSurely(t *testing.T, s coord.Store, path string) (err error) {
	for range 10 {
		if _, err = s.Multi(t.Context(), coord.Create(path, nil)); errors.Is(err, coord.ErrNodeExists) {
			return nil
		} else if !errors.Is(err, coord.ErrUnknownOutcome) && !errors.Is(err, coord.ErrUnavailable) {
			break
		}
	}
	return err
}

func TestALeaderHandsOverBeforeItIsRemoved(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	leader := slices.IndexFunc(g.members, func(e *Engine) bool { return e.server.MemberID() == g.members[0].server.Leader() })
	if leader < 0 {
		leader = 0 // an election runs
	}
	if _, err := g.membership().Remove(t.Context(), g.peers[leader].Addr); err != nil {
		t.Fatal(err)
	}
	removed := g.members[leader]
	if !slices.ContainsFunc(g.members, func(e *Engine) bool { return e != removed && e.server.Leader() != removed.server.MemberID() }) {
		t.Error("the others still follow the member that was removed")
	}
}

func TestTheStateOfALoneBrokerGrowsIntoAClusterStepByStep(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 2)
	lone := startEmbedded(t, filepath.Join(g.dir, "1"))
	if _, err := lone.Store().Multi(t.Context(), coord.Create("/a", []byte("x"))); err != nil {
		t.Fatal(err)
	}
	if err := lone.Close(); err != nil {
		t.Fatal(err)
	}
	g.wantStartError(0, nil, "only etcd member is this broker", "etcd.cluster="+g.peers[0].String()+" only")
	both := g.peers
	g.peers = both[:1]
	g.start(0)
	g.peers = both
	if err := g.membership().Add(t.Context(), g.peers[1]); err != nil {
		t.Fatal(err)
	}
	g.start(1)
	g.awaitVoter(1)
	if n, err := g.members[1].store.Get(t.Context(), "/a"); err != nil || string(n.Data) != "x" {
		t.Errorf("the second member has %q, %v", n.Data, err)
	}
	g.stop(1)
	g.stop(0)
	wantRefusal(t, filepath.Join(g.dir, "1"), "member of an etcd cluster", "etcd.cluster")
	g.start(0, 1)
}

func TestAMemberMayMoveToAnotherAddress(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	g.stop(1)
	g.peers[1].Addr = testport.Address(t)
	g.start(1)
	g.stop(0)
	g.stop(2)
	g.start(0, 2) // they find it at the announced address
	members, err := g.membership().List(t.Context())
	if err != nil || members[1].Addr != g.peers[1].Addr || members[1].Err != nil {
		t.Errorf("members %+v, %v", members, err)
	}
}

func TestAnEmptyMemberOfAKnownClusterFoundsNoNewOne(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1)
	g.wantStartError(0, func(c *MemberConfig) { c.Former = true }, "log.dirs belong to a cluster", "etcd.data.dir")
	g = newGroup(t, 3)
	log := &lines{found: make(chan string, 1), want: "waiting for another etcd member"}
	c := g.config(0)
	c.Former, c.Log = true, log.logger()
	started := make(chan error, 1)
	go func() {
		e, err := StartMember(t.Context(), c)
		g.members[0] = e
		started <- err
	}()
	if line := <-log.found; !strings.Contains(line, g.peers[1].String()) {
		t.Errorf("%q names no other member", line)
	}
	g.start(1, 2) // they know it as a founder that has not started yet
	if err := <-started; err != nil {
		t.Error(err)
	}
}

func TestMembersThatAreDownAreShown(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	g.stop(2)
	members, err := g.membership().List(t.Context())
	if err != nil || members[2].Err == nil || members[0].Err != nil {
		t.Errorf("members %+v, %v", members, err)
	}
}

func TestAMemberThatTheMajorityNeedsIsNotRemoved(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	g.stop(2)
	if _, err := g.membership().Remove(t.Context(), "1"); err == nil {
		t.Error("a member was removed although no majority would be left")
	}
}

func TestAReadWithoutAMajorityEnds(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	g.stop(2)
	g.stop(1)
	if _, err := g.members[0].store.Get(t.Context(), "/"); err != nil && !errors.Is(err, coord.ErrUnavailable) {
		t.Errorf("a read without a majority: %v", err)
	}
}
