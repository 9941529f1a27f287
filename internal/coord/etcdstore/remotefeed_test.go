package etcdstore

import (
	"net"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// slowMember does not serve its first watch.
type slowMember struct {
	pb.UnimplementedWatchServer
	refusal error // nil: it does not answer
	watches atomic.Int32
}

func (m *slowMember) Watch(stream pb.Watch_WatchServer) error {
	first := m.watches.Add(1) == 1
	if first && m.refusal != nil {
		return m.refusal
	}
	if !first {
		if err := stream.Send(&pb.WatchResponse{Header: &pb.ResponseHeader{Revision: 1}, Created: true}); err != nil {
			return err
		}
	}
	<-stream.Context().Done()
	return nil
}

func TestAStoreOpensAlthoughAMemberDoesNotAnswerItsFirstWatch(t *testing.T) {
	t.Parallel()
	wantOpensAfterAWatch(t, new(slowMember))
}

func TestAStoreOpensDuringAnElection(t *testing.T) {
	t.Parallel()
	wantOpensAfterAWatch(t, &slowMember{refusal: rpctypes.ErrGRPCNoLeader})
}

func TestAStoreOpensWhileAMemberRestarts(t *testing.T) {
	t.Parallel()
	wantOpensAfterAWatch(t, &slowMember{refusal: status.Error(codes.Unavailable, "connection refused")})
}

func wantOpensAfterAWatch(t *testing.T, member *slowMember) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterWatchServer(server, member)
	go func() { _ = server.Serve(listener) }() // until Stop
	defer server.Stop()
	client, err := NewRemote(ClientConfig{Endpoints: []string{"http://" + listener.Addr().String()}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	store, err := New(t.Context(), client, Options{RetryFor: ClusterRetryFor})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if n := member.watches.Load(); n < 2 {
		t.Errorf("the store has opened after %d watches", n)
	}
}
