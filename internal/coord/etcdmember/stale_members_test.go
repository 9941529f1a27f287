package etcdmember

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"google.golang.org/grpc"

	"klamm/internal/testkit/testport"
)

// quorumList answers a client's request for the members, which needs a quorum.
type quorumList struct {
	pb.UnimplementedClusterServer
	members []*membership.Member
}

func (q quorumList) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	resp := &pb.MemberListResponse{}
	for _, m := range q.members {
		resp.Members = append(resp.Members, &pb.Member{ID: uint64(m.ID), PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
	}
	return resp, nil
}

// listingPeer returns the address of a peer that answers with the first list of members once, and then with the later.
func listingPeer(t *testing.T, first, later []*membership.Member) string {
	var asked atomic.Bool
	clients := grpc.NewServer()
	pb.RegisterClusterServer(clients, quorumList{members: later})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 {
			clients.ServeHTTP(w, r)
			return
		}
		if r.URL.Path == "/version" {
			_ = json.NewEncoder(w).Encode(version.Versions{Cluster: version.Version})
			return
		}
		list := first
		if asked.Swap(true) {
			list = later
		}
		_ = json.NewEncoder(w).Encode(list)
	}))
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func listedMember(id types.ID, addr string, started bool) *membership.Member {
	m := &membership.Member{ID: id}
	if m.PeerURLs = []string{"http://" + addr}; started {
		m.ClientURLs = m.PeerURLs
	}
	return m
}

// joinOutcome returns the decision of a member without data: "founds", "joins" or the text of its error.
func joinOutcome(t *testing.T, c MemberConfig) string {
	links, err := newLinks(c)
	if err != nil {
		t.Fatal(err)
	}
	defer links.close()
	e := &Engine{dir: &dataDir{path: t.TempDir()}, log: quiet(), group: &groupMember{config: c, links: links}}
	switch _, fresh, err := e.initialMembers(t.Context()); {
	case err != nil:
		return err.Error()
	case fresh:
		return "founds"
	}
	return "joins"
}

// It runs alone, because a peer must answer within peerProbeTimeout.
func TestAPeerThatIsBehindDoesNotDecideHowAMemberJoins(t *testing.T) {
	self := Peer{3, "127.0.0.1:3"}
	founder := MemberConfig{Self: self}.foundingID()
	other := listedMember(1, "127.0.0.1:1", true)
	var (
		unstarted = []*membership.Member{other, listedMember(founder, self.Addr, false)}
		started   = []*membership.Member{other, listedMember(founder, self.Addr, true)}
		removed   = []*membership.Member{other}
		added     = []*membership.Member{other, listedMember(7, self.Addr, false)}
	)
	for missed, c := range map[string]struct {
		stale, current []*membership.Member
		want           string
	}{
		"start":       {unstarted, started, "was a member of the etcd cluster before"},
		"removal":     {started, removed, "no member at"},
		"addition":    {removed, added, "joins"},
		"replacement": {unstarted, added, "joins"},
	} {
		t.Run(missed, func(t *testing.T) {
			t.Parallel()
			peers := []Peer{{1, listingPeer(t, c.stale, c.current)}, {2, listingPeer(t, c.current, c.current)}, self, {4, testport.Address(t)}}
			if got := joinOutcome(t, MemberConfig{Self: self, Peers: peers}); !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// It runs alone, because a peer must answer within peerProbeTimeout.
func TestAMemberJoinsOnlyWhenTheClusterHasAnEtcdVersion(t *testing.T) {
	self := Peer{2, "127.0.0.1:2"}
	members := []*membership.Member{listedMember(1, "127.0.0.1:1", true), listedMember(7, self.Addr, false)}
	var asked atomic.Int32
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/members":
			_ = json.NewEncoder(w).Encode(members)
		case asked.Add(1) == 1:
			_ = json.NewEncoder(w).Encode(version.Versions{Cluster: "not_decided"})
		default:
			_ = json.NewEncoder(w).Encode(version.Versions{Cluster: version.Version})
		}
	}))
	defer peer.Close()
	got := joinOutcome(t, MemberConfig{Self: self, Peers: []Peer{{1, peer.Listener.Addr().String()}, self}})
	if got != "joins" || asked.Load() < 2 {
		t.Errorf("the member %s after %d requests for the version; the second one returns it", got, asked.Load())
	}
}
