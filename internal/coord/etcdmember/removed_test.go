package etcdmember

import (
	"testing"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// etcd runs for a moment after it has applied its own removal, and some of its methods panic meanwhile.
func TestAMemberThatItsOwnListLacksDoesNotPanic(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1)
	g.start(0)
	e := g.members[0]
	self := e.list()[0]
	e.server.Cluster().(*membership.RaftCluster).RemoveMember(e.server.MemberID(), membership.ApplyBoth)
	t.Run("promotion", func(t *testing.T) { e.becomeVoter(t.Context()) })
	t.Run("status", func(t *testing.T) {
		if info := g.membership().ask(t.Context(), self); info.Err == nil {
			t.Errorf("it answers %+v", info)
		}
	})
}
