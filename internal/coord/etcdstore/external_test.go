package etcdstore

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"klamm/internal/coord"
)

// dialAsUser starts an etcd that has a user with only the rights that klamm needs, and connects as that user.
func dialAsUser(t *testing.T) (*embed.Etcd, *Client) {
	t.Helper()
	e, endpoint := startForeignServer(t, transport.TLSInfo{}, func(c *embed.Config) { c.BcryptCost = uint(bcrypt.MinCost) })
	root, ctx := v3client.New(e.Server), t.Context()
	defer func() { _ = root.Close() }()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(root.UserAdd(ctx, "root", "root"))
	must(root.UserGrantRole(ctx, "root", "root"))
	must(root.RoleAdd(ctx, "klamm"))
	must(root.RoleGrantPermission(ctx, "klamm", "#", ":", clientv3.PermissionType(clientv3.PermReadWrite)))
	must(root.UserAdd(ctx, "klamm", "secret"))
	must(root.UserGrantRole(ctx, "klamm", "klamm"))
	must(root.AuthEnable(ctx))
	d, err := Dial(ctx, ClientConfig{Endpoints: []string{endpoint}, User: "klamm", Password: "secret", Log: quiet()})
	must(d, err)
	t.Cleanup(func() { _ = d.Close() })
	return e, d
}

// A login is an entry in etcd's log, and a renewal is none.
func TestRenewalsLogInOnlyWhenTheTokenHasExpired(t *testing.T) {
	t.Parallel()
	e, d := dialAsUser(t)
	sess, err := d.store.OpenSession(t.Context(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.store.Multi(t.Context(), coord.CreateEphemeral("/a", nil, sess)); err != nil {
		t.Fatal(err)
	}
	logins := func() uint64 {
		t.Helper()
		before := e.Server.CommittedIndex()
		for range 20 {
			if _, err := d.store.backend.KeepAliveOnce(t.Context(), clientv3.LeaseID(sess.ID())); err != nil {
				t.Fatal(err)
			}
		}
		return e.Server.CommittedIndex() - before
	}
	expire := func() { // setting the password ends all tokens of the user
		t.Helper()
		user := e.Server.AuthStore()
		hash, _ := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
		if _, err := user.UserChangePassword(&pb.AuthUserChangePasswordRequest{Name: "klamm", HashedPassword: base64.StdEncoding.EncodeToString(hash)}); err != nil {
			t.Fatal(err)
		}
	}
	if n := logins(); n > 2 { // etcd writes two entries of its own soon after its start
		t.Errorf("%d logins for 20 renewals", n)
	}
	expire()
	if n := logins(); n > 3 {
		t.Errorf("%d logins for 20 renewals after the token has expired", n)
	}
	expire()
	other, err := d.Connect(t.Context())
	if err != nil {
		t.Fatalf("a watch after the token has expired: %v", err)
	}
	_ = other.Close()
}

// forgetfulEtcd answers like etcd 3.4, which forgets its tokens at a restart and refuses even a login that has one of
// them.
type forgetfulEtcd struct {
	pb.UnimplementedAuthServer
	pb.UnimplementedKVServer
	starts atomic.Int32
}

func (f *forgetfulEtcd) check(ctx context.Context) error {
	if sent := metadata.ValueFromIncomingContext(ctx, rpctypes.TokenFieldNameGRPC); len(sent) > 0 && sent[0] != fmt.Sprint(f.starts.Load()) {
		return rpctypes.ErrGRPCInvalidAuthToken
	}
	return nil
}

func (f *forgetfulEtcd) Authenticate(ctx context.Context, _ *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	return &pb.AuthenticateResponse{Token: fmt.Sprint(f.starts.Load())}, f.check(ctx)
}

func (f *forgetfulEtcd) Range(ctx context.Context, _ *pb.RangeRequest) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{}, f.check(ctx)
}

func TestAUserLogsInAgainAfterARestartOfEtcd(t *testing.T) {
	t.Parallel()
	etcd, server, l := &forgetfulEtcd{}, grpc.NewServer(), bind(t, "127.0.0.1:0")
	pb.RegisterAuthServer(server, etcd)
	pb.RegisterKVServer(server, etcd)
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	client, err := newClient(ClientConfig{Endpoints: []string{"http://" + l.Addr().String()}, User: "klamm", Password: "secret", Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for range 2 {
		if _, err := client.Get(ctx, probeKey); err != nil {
			t.Errorf("after %d restarts: %v", etcd.starts.Load(), err)
		}
		etcd.starts.Add(1)
	}
}

func TestAWrongPasswordEndsTheWaitForEtcd(t *testing.T) {
	t.Parallel()
	_, d := dialAsUser(t)
	_, err := Dial(t.Context(), ClientConfig{Endpoints: d.client.Endpoints(), User: "klamm", Password: "a guess", Log: quiet()})
	if !errors.Is(err, rpctypes.ErrAuthFailed) {
		t.Errorf("error %v", err)
	}
}

func TestAFullExternalEtcdIsNoticedWithoutRightsOfRoot(t *testing.T) {
	t.Parallel()
	e, d := dialAsUser(t)
	w := &alarmWatch{remote: remote{d.client}, log: quiet()}
	for _, action := range []pb.AlarmRequest_AlarmAction{pb.AlarmRequest_ACTIVATE, pb.AlarmRequest_DEACTIVATE} {
		alarm := &pb.AlarmRequest{Action: action, MemberID: uint64(e.Server.MemberID()), Alarm: pb.AlarmType_NOSPACE}
		if _, err := e.Server.Alarm(t.Context(), alarm); err != nil {
			t.Fatal(err)
		}
		full, revision := action == pb.AlarmRequest_ACTIVATE, e.Server.KV().Rev()
		if w.look(t.Context()); w.raised.Load() != full || e.Server.KV().Rev() != revision {
			t.Errorf("full is %v after %v, and the revision went from %d to %d", w.raised.Load(), action, revision, e.Server.KV().Rev())
		}
		_, err := d.store.Multi(t.Context(), coord.Create("/a", nil))
		if full != errors.Is(err, coord.ErrFull) || full != strings.Contains(coord.APIError(err).Message, "is full") {
			t.Errorf("a write after %v: %v", action, err)
		}
	}
}

func TestAnEtcdThatIsDownIsTriedEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, err := ClientConfig{Endpoints: []string{"http://127.0.0.1:1"}, Log: quiet()}.ofClient()
		if err != nil {
			t.Fatal(err)
		}
		var tries atomic.Int32
		config.DialOptions = append(config.DialOptions, grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			tries.Add(1)
			return nil, errors.New("refused")
		}))
		client, err := clientv3.New(config)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = client.Close() }()
		client.ActiveConnection().Connect()
		time.Sleep(5 * time.Minute) // fake time
		tries.Store(0)
		time.Sleep(time.Minute) // fake time
		if n := tries.Load(); n < 45 || n > 80 {
			t.Errorf("%d attempts in the sixth minute", n)
		}
	})
}

// The variables are read when the process starts, so the test runs itself with them.
func TestMembersAndClientsUseNoProxy(t *testing.T) {
	const inner = "KLAMM_TEST_BEHIND_PROXY"
	if os.Getenv(inner) != "" {
		joinBehindProxy(t)
		return
	}
	asked := make(chan string, 10_000)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.Host
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer proxy.Close()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=1m")
	cmd.Env = append(os.Environ(), inner+"=1", "HTTP_PROXY="+proxy.URL, "HTTPS_PROXY="+proxy.URL, "NO_PROXY=", "no_proxy=")
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Parallel() // only now: while a process starts, it holds the ports and etcd's locks that other tests have closed
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v\n%s", err, &out)
	}
	var got []string
	for len(asked) > 0 {
		got = append(got, <-asked)
	}
	if fmt.Sprint(got) != "[provider.invalid]" {
		t.Errorf("the proxy was asked for %q", got)
	}
}

func joinBehindProxy(t *testing.T) {
	resp, err := http.Get("http://provider.invalid/")
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	g := newGroup(t, 2)
	for i, p := range g.peers { // Go uses no proxy for loopback addresses, and for this name in lower case
		g.peers[i].Addr = strings.Replace(p.Addr, "127.0.0.1", "LOCALHOST", 1)
	}
	both := g.peers
	g.peers = both[:1]
	g.start(0)
	if err := g.membership().Add(t.Context(), both[1]); err != nil {
		t.Fatal(err)
	}
	g.peers = both
	g.start(1)
	g.awaitVoter(1)
}
