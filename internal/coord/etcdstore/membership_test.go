package etcdstore

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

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
