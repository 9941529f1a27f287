package etcdstore

import (
	"net"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// slowMember does not answer its first watch.
type slowMember struct {
	pb.UnimplementedWatchServer
	watches atomic.Int32
}

func (m *slowMember) Watch(stream pb.Watch_WatchServer) error {
	if m.watches.Add(1) > 1 {
		if err := stream.Send(&pb.WatchResponse{Header: &pb.ResponseHeader{Revision: 1}, Created: true}); err != nil {
			return err
		}
	}
	<-stream.Context().Done()
	return nil
}

func TestAStoreOpensAlthoughAMemberDoesNotAnswerItsFirstWatch(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, member := grpc.NewServer(), new(slowMember)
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
