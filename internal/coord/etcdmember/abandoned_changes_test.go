package etcdmember

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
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

func TestEachChangeByTheLocalClientEndsWithItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := localCluster{clientv3.NewClusterFromClusterClient(pb.NewClusterClient(hangingConn{t: t}), nil)}
		urls := []string{"http://127.0.0.1:2380"}
		for name, change := range map[string]func(context.Context) (any, error){
			"add":         func(ctx context.Context) (any, error) { return c.MemberAdd(ctx, urls) },
			"add learner": func(ctx context.Context) (any, error) { return c.MemberAddAsLearner(ctx, urls) },
			"promote":     func(ctx context.Context) (any, error) { return c.MemberPromote(ctx, 1) },
			"update":      func(ctx context.Context) (any, error) { return c.MemberUpdate(ctx, 1, urls) },
			"remove":      func(ctx context.Context) (any, error) { return c.MemberRemove(ctx, 1) },
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := change(ctx); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: got %v, want the error of the context", name, err)
			}
			cancel()
		}
	})
}

// hangingConn ignores the context of a request, and responds when the test has ended.
type hangingConn struct {
	grpc.ClientConnInterface
	t *testing.T
}

func (c hangingConn) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	<-c.t.Context().Done()
	return errors.New("the test has ended")
}
