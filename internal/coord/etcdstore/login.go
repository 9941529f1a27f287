package etcdstore

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

// login keeps the token of a user of etcd, and logs in again when etcd refuses it. It replaces the login of clientv3,
// which has two faults. It logs in for each stream, and so for each renewal of a session, which costs etcd a check with
// bcrypt and an entry in its log. And it sends the old token with a new login, which etcd 3.4 refuses after a restart.
type login struct {
	user, password string
	token          atomic.Pointer[string] // nil before the first login; "" if etcd has no users
	running        singleflight.Group
}

// loginTimeout limits a login. It continues when its request ends, so that a later request finds the token.
const loginTimeout = 10 * time.Second

func (l *login) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithPerRPCCredentials(l), grpc.WithChainUnaryInterceptor(l.intercept)}
}

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (l *login) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	request, _ := credentials.RequestInfoFromContext(ctx)
	token := l.token.Load()
	if token == nil || *token == "" || request.Method == pb.Auth_Authenticate_FullMethodName {
		return nil, nil
	}
	return map[string]string{rpctypes.TokenFieldNameGRPC: *token}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (l *login) RequireTransportSecurity() bool { return false }

// intercept sends a request that is not a stream. etcd has not applied a request whose token it refuses.
func (l *login) intercept(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, send grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if method == pb.Auth_Authenticate_FullMethodName {
		return send(ctx, method, req, reply, conn, opts...)
	}
	used := l.token.Load()
	if used != nil {
		if err := send(ctx, method, req, reply, conn, opts...); !refusesToken(err) {
			return err
		}
	}
	if err := l.replace(ctx, conn, used); err != nil {
		return err
	}
	return send(ctx, method, req, reply, conn, opts...)
}

func refusesToken(err error) bool {
	refusals := []error{rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision, rpctypes.ErrUserEmpty}
	return err != nil && slices.ContainsFunc(refusals, func(r error) bool { return errors.Is(rpctypes.Error(err), r) })
}

// replace logs in, unless another request has replaced the refused token.
func (l *login) replace(ctx context.Context, conn *grpc.ClientConn, refused *string) error {
	done := l.running.DoChan("", func() (any, error) {
		if l.token.Load() != refused {
			return nil, nil
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loginTimeout)
		defer cancel()
		resp, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: l.user, Password: l.password}, grpc.WaitForReady(true))
		if err != nil && !errors.Is(rpctypes.Error(err), rpctypes.ErrAuthNotEnabled) {
			return nil, err
		}
		l.token.Store(new(resp.GetToken()))
		return nil, nil
	})
	select {
	case result := <-done:
		return result.Err
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
}
