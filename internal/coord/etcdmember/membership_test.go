package etcdmember

import (
	"context"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/raft/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"klamm/internal/testkit/testport"
)

// lossyCluster leaves the next change of the members without an answer.
type lossyCluster struct {
	clientv3.Cluster
	loses   bool
	applies bool // the change whose answer is lost
}

func lose[R any](ctx context.Context, c *lossyCluster, change func() (*R, error)) (*R, error) {
	if !c.loses {
		return change()
	}
	c.loses = false
	if c.applies {
		_, _ = change()
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func (c *lossyCluster) MemberAddAsLearner(ctx context.Context, urls []string) (*clientv3.MemberAddResponse, error) {
	return lose(ctx, c, func() (*clientv3.MemberAddResponse, error) { return c.Cluster.MemberAddAsLearner(ctx, urls) })
}

func (c *lossyCluster) MemberRemove(ctx context.Context, id uint64) (*clientv3.MemberRemoveResponse, error) {
	return lose(ctx, c, func() (*clientv3.MemberRemoveResponse, error) { return c.Cluster.MemberRemove(ctx, id) })
}

func TestAChangeOfTheMembersWithoutAnAnswerIsMadeOnce(t *testing.T) {
	t.Parallel()
	for name, applies := range map[string]bool{"the change is lost": false, "the answer is lost": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGroup(t, 1)
			g.start(0)
			m, added := g.membership(), Peer{2, testport.Address(t)}
			lossy := &lossyCluster{Cluster: m.client.Cluster, applies: applies}
			m.client.Cluster = lossy
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			wantMembers := func(n int, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
				if members, err := m.members(ctx); len(members) != n {
					t.Fatalf("members %v, want %d: %v", members, n, err)
				}
			}
			lossy.loses = true
			wantMembers(2, m.Add(ctx, added))
			lossy.loses = true
			_, err := m.Remove(ctx, added.Addr)
			wantMembers(1, err)
		})
	}
}

// unsteady fails every second request, as a member does whose leader changes meanwhile.
type unsteady struct {
	clientv3.Cluster
	clientv3.KV
	requests int
}

func elect[R any](e *unsteady, request func() (R, error)) (none R, _ error) {
	e.requests++
	if e.requests%2 == 1 {
		return none, rpctypes.ErrLeaderChanged
	}
	return request()
}

func (e *unsteady) Do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	return elect(e, func() (clientv3.OpResponse, error) { return e.KV.Do(ctx, op) })
}

func (e *unsteady) MemberAddAsLearner(ctx context.Context, urls []string) (*clientv3.MemberAddResponse, error) {
	return elect(e, func() (*clientv3.MemberAddResponse, error) { return e.Cluster.MemberAddAsLearner(ctx, urls) })
}

func (e *unsteady) MemberRemove(ctx context.Context, id uint64) (*clientv3.MemberRemoveResponse, error) {
	return elect(e, func() (*clientv3.MemberRemoveResponse, error) { return e.Cluster.MemberRemove(ctx, id) })
}

func TestAnElectionDoesNotEndAChangeOfTheMembers(t *testing.T) {
	t.Parallel()
	g, ctx := newGroup(t, 2), t.Context()
	g.start(0, 1)
	m, added := g.membership(), Peer{3, testport.Address(t)}
	e := &unsteady{Cluster: m.client.Cluster, KV: m.client.KV}
	m.client.Cluster, m.client.KV = e, e
	if err := m.Confirm(ctx, 3, g.peers); err != nil {
		t.Error(err)
	}
	if _, err := m.Remove(ctx, "1"); err != nil {
		t.Error(err)
	}
	if err := m.Add(ctx, added); err != nil {
		t.Error(err)
	}
	members, err := m.Entries(ctx)
	if len(members) != 2 || slices.ContainsFunc(members, func(o MemberInfo) bool { return o.Name == "1" }) {
		t.Errorf("members %v, want 2 and 3: %v", members, err)
	}
}

// transferring drops the first list of the alarms, as a leader does while it hands over.
type transferring struct {
	clientv3.Maintenance
	hasDropped bool
}

func (m *transferring) AlarmList(ctx context.Context) (*clientv3.AlarmResponse, error) {
	if !m.hasDropped {
		m.hasDropped = true
		return nil, status.Error(codes.Unknown, raft.ErrProposalDropped.Error())
	}
	return m.Maintenance.AlarmList(ctx)
}

func TestARequestThatRaftDropsIsRepeated(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1)
	g.start(0)
	m := g.membership()
	m.client.Maintenance = &transferring{Maintenance: m.client.Maintenance}
	if _, err := m.List(t.Context()); err != nil {
		t.Error(err)
	}
}
