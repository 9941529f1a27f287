package etcdmember

import (
	"context"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// endWithCaller runs a change of the members, and returns when its context ends, even if etcd's handler goes on.
//
// After etcd has applied a change of the members, the handler waits for a signal of Raft without a timeout
// (EtcdServer.configure). Two changes that are applied together share one signal, so one handler never returns. A stop
// of the broker would wait for it.
func endWithCaller[T any](ctx context.Context, change func() (T, error)) (T, error) {
	type result struct {
		resp T
		err  error
	}
	done := make(chan result, 1)
	go func() {
		resp, err := change()
		done <- result{resp, err}
	}()
	select {
	case r := <-done:
		return r.resp, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// endChangesWithTheirCallers applies endWithCaller to the requests of other processes.
func endChangesWithTheirCallers(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if !strings.HasPrefix(info.FullMethod, "/"+pb.Cluster_ServiceDesc.ServiceName+"/") {
		return next(ctx, req)
	}
	return endWithCaller(ctx, func() (any, error) { return next(ctx, req) })
}

// localCluster applies endWithCaller to the client in this process, which calls etcd's handlers without gRPC.
type localCluster struct{ clientv3.Cluster }

func (c localCluster) MemberAdd(ctx context.Context, urls []string) (*clientv3.MemberAddResponse, error) {
	return endWithCaller(ctx, func() (*clientv3.MemberAddResponse, error) { return c.Cluster.MemberAdd(ctx, urls) })
}

func (c localCluster) MemberAddAsLearner(ctx context.Context, urls []string) (*clientv3.MemberAddResponse, error) {
	return endWithCaller(ctx, func() (*clientv3.MemberAddResponse, error) { return c.Cluster.MemberAddAsLearner(ctx, urls) })
}

func (c localCluster) MemberPromote(ctx context.Context, id uint64) (*clientv3.MemberPromoteResponse, error) {
	return endWithCaller(ctx, func() (*clientv3.MemberPromoteResponse, error) { return c.Cluster.MemberPromote(ctx, id) })
}

func (c localCluster) MemberUpdate(ctx context.Context, id uint64, urls []string) (*clientv3.MemberUpdateResponse, error) {
	return endWithCaller(ctx, func() (*clientv3.MemberUpdateResponse, error) { return c.Cluster.MemberUpdate(ctx, id, urls) })
}

func (c localCluster) MemberRemove(ctx context.Context, id uint64) (*clientv3.MemberRemoveResponse, error) {
	return endWithCaller(ctx, func() (*clientv3.MemberRemoveResponse, error) { return c.Cluster.MemberRemove(ctx, id) })
}
