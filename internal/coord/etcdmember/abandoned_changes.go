package etcdmember

import (
	"context"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// endChangesWithTheirCallers ends a request about the members when its context ends, even if etcd's handler goes on.
//
// After etcd has applied a change of the members, the handler waits for a signal of Raft without a timeout
// (EtcdServer.configure), and can miss it. gRPC's server waits for all handlers, so the broker could then never stop.
func endChangesWithTheirCallers(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if !strings.HasPrefix(info.FullMethod, "/"+pb.Cluster_ServiceDesc.ServiceName+"/") {
		return next(ctx, req)
	}
	type result struct {
		resp any
		err  error
	}
	done := make(chan result, 1)
	go func() {
		resp, err := next(ctx, req)
		done <- result{resp, err}
	}()
	select {
	case r := <-done:
		return r.resp, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
