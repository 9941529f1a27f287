package etcdmember

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.uber.org/zap/zapcore"
	"google.golang.org/grpc"

	"klamm/internal/base/shell"
	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/coord/etcdstore"
)

// The others reject the connections of a removed member at once, so it can stop before it has read of its removal.

// toldOfRemoval is what etcd logs when it stops for that reason. It reports the reason in no other way.
const toldOfRemoval = "data-dir used by this member must be removed"

// noteRemoval is a hook of etcd's logger.
func (g *groupMember) noteRemoval(e zapcore.Entry) error {
	if e.Message == toldOfRemoval {
		g.rejected.Store(true)
	}
	return nil
}

// wasRemoved reports whether this member has stopped because it was removed. It asks nobody, because the others may
// have no quorum. The data stays until a quorum confirms the removal; see keepIfListed.
func (e *Engine) wasRemoved() bool { return e.group.rejected.Load() || e.server.IsIDRemoved(e.id()) }

// isUnlisted reports whether a quorum of this member's cluster lacks it. It asks the configured members that are not in
// its own list, because all in that list may have left as well, and then nobody rejects it.
func (e *Engine) isUnlisted(ctx context.Context) bool {
	known := e.peersNow()
	newer := slices.DeleteFunc(e.group.config.others(), func(p Peer) bool { return slices.Contains(known, p) })
	if len(newer) == 0 {
		return false
	}
	var unlisted bool
	e.withQuorum(ctx, newer, func(_ context.Context, _ etcdstore.Remote, list rules.List) {
		_, isListed := list.ByID(e.id())
		unlisted = !isListed
	})
	return unlisted
}

// withQuorum calls use with a client of peers and their list of members, if they answer for a quorum of this member's
// cluster. One timeout covers that check and the requests of use.
func (e *Engine) withQuorum(ctx context.Context, peers []Peer, use func(context.Context, etcdstore.Remote, rules.List)) {
	client, err := etcdstore.NewRemote(e.clientOf(peers))
	if err != nil {
		return
	}
	defer func() { _ = client.Close() }() // its requests have ended
	ctx, cancel := context.WithTimeout(ctx, peerProbeTimeout)
	defer cancel()
	resp, err := client.MemberList(ctx)
	if err != nil || resp.Header.GetClusterId() != uint64(e.server.Cluster().ID()) {
		return
	}
	use(ctx, client, listOfClient(resp.Members))
}

func (e *Engine) removedError() error {
	return fmt.Errorf("%w. To add it again: %s", rules.ErrRemoved,
		shell.Command("klamm cluster members add", e.group.config.Self, shell.Option("--config", "server.properties")))
}

// isLearner replaces etcd's IsLearner, which panics between the removal of this member and its stop.
func (e *Engine) isLearner() bool {
	own, _ := e.list().ByID(e.id())
	return own.Learner
}

// refuseStatusIfRemoved keeps etcd from calling its IsLearner in that time.
func refuseStatusIfRemoved(s *etcdserver.EtcdServer) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		if info.FullMethod == pb.Maintenance_Status_FullMethodName && !s.IsMemberExist(s.MemberID()) {
			return nil, rpctypes.ErrGRPCMemberNotFound
		}
		return next(ctx, req)
	}
}
