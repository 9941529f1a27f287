package etcdmember

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/testkit/testport"
	"klamm/internal/testkit/testsize"
)

func (g *group) loseVolume(i int) {
	g.t.Helper()
	g.stop(i)
	if err := os.RemoveAll(filepath.Join(g.dir, strconv.Itoa(i+1))); err != nil {
		g.t.Fatal(err)
	}
}

// startUntil starts a member in the background, and returns when it has logged a text. ended waits for the start.
func (g *group) startUntil(i int, text string) (ended func()) {
	g.t.Helper()
	c, log := g.config(i), &lines{want: text, found: make(chan string, 1)}
	c.Log = log.logger()
	ctx, cancel := context.WithTimeout(g.t.Context(), time.Minute)
	done := make(chan error, 1)
	go func() {
		defer cancel()
		e, err := StartMember(ctx, c)
		g.members[i] = e
		done <- err
	}()
	select {
	case <-log.found:
	case err := <-done:
		g.t.Fatalf("the start ended with %v before it logged %q", err, text)
	}
	return func() {
		g.t.Helper()
		if err := <-done; err != nil {
			g.t.Fatal(err)
		}
	}
}

func TestAMemberOnANewVolumeReplacesItselfOnlyWhileAMajorityRuns(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.replace = true
	g.start(0, 1, 2)
	if _, err := g.members[0].store.Multi(t.Context(), coord.Create("/a", nil)); err != nil {
		t.Fatal(err)
	}
	former := g.members[2].server.MemberID()
	g.loseVolume(2)
	g.stop(1)
	g.stop(0)

	ended := g.startUntil(2, "waiting for the other etcd members")
	if (&dataDir{path: g.config(2).Dir}).hasData() {
		t.Error("the member has begun a cluster of its own")
	}
	g.start(0, 1)
	ended()
	g.awaitVoter(2)
	if _, err := g.members[2].store.Get(t.Context(), "/a"); err != nil || g.members[2].server.MemberID() == former {
		t.Errorf("the member has id %s, and had %s; it reads with error %v", g.members[2].server.MemberID(), former, err)
	}
	if n := len(g.members[0].server.Cluster().Members()); n != 3 {
		t.Errorf("%d members", n)
	}
}

func TestOneMemberOfThreeIsNoMajorityForAReplacement(t *testing.T) {
	testsize.SkipInSample(t, "it waits for timeouts of etcd, twice as long as any other test")
	t.Parallel()
	g := newGroup(t, 3)
	g.replace = true
	g.start(0, 1, 2)
	former := g.members[2].server.MemberID()
	g.loseVolume(2)
	g.stop(1)
	g.peers[2].Addr = testport.Address(t) // a new machine

	ended := g.startUntil(2, "cannot replace")
	if g.members[0].server.Cluster().Member(former) == nil {
		t.Error("the former member was removed")
	}
	g.start(1)
	ended()
	g.awaitVoter(2)
	if all := g.members[0].server.Cluster(); len(all.Members()) != 3 || all.Member(former) != nil {
		t.Errorf("the members are %v", all.Members())
	}
}

func TestTheAdviceOfAMemberOnANewMachineLetsItStart(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	g.loseVolume(2)
	former := g.peers[2].Addr
	g.peers[2].Addr = testport.Address(t)
	g.wantStartError(2, nil, "that of broker 3 is at "+former, "etcd.member.replace=true")
	g.replace = true
	g.start(2)
	g.awaitVoter(2)
}

func TestAMemberThatHasBegunItsOwnClusterNamesTheOtherOne(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	g.loseVolume(2)
	g.stop(1)
	g.stop(0)
	g.peers[2].Addr = testport.Address(t)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	reasons, ended := make(chan string, 100), make(chan error, 1)
	go func() {
		_, err := StartMember(wait.WithListener(ctx, func(reason string) { reasons <- reason }), g.config(2))
		close(reasons)
		ended <- err
	}()
	<-reasons // it has begun alone
	g.start(0, 1)
	want, last := "another etcd cluster answers at "+g.peers[0].String()+", "+g.peers[1].String(), ""
	for last = range reasons {
		if strings.Contains(last, want) {
			break
		}
	}
	cancel()
	if err := <-ended; !strings.Contains(last, want) {
		t.Fatalf("the start ended with %v, and last waited for this: %s", err, last)
	}

	g.loseVolume(2)
	g.replace = true
	g.start(2)
	g.awaitVoter(2)
}
