package etcdmember

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

func TestAChangeOfTheMembersEndsWithItsCallerAlthoughItsHandlerHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		hang := func(context.Context, any) (any, error) {
			cancel()
			<-t.Context().Done()
			return nil, nil
		}
		info := &grpc.UnaryServerInfo{FullMethod: pb.Cluster_MemberRemove_FullMethodName}
		if _, err := endChangesWithTheirCallers(ctx, nil, info, hang); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the error of the context", err)
		}
	})
}
