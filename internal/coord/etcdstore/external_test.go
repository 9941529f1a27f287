package etcdstore

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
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
	"klamm/internal/coord/coordtest"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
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
	etcd, server := &forgetfulEtcd{}, grpc.NewServer()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	pb.RegisterAuthServer(server, etcd)
	pb.RegisterKVServer(server, etcd)
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	client, err := NewRemote(ClientConfig{Endpoints: []string{"http://" + l.Addr().String()}, User: "klamm", Password: "secret", Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for range 2 {
		if _, err := client.Get(ctx, ProbeKey); err != nil {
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
	w := &alarmWatch{remote: d.client, log: quiet()}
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

// startForeignEtcd runs an etcd as an operator starts it, with etcd's own limits, and returns its endpoint.
func startForeignEtcd(t *testing.T, tls transport.TLSInfo) string {
	t.Helper()
	_, endpoint := startForeignServer(t, tls, func(*embed.Config) {})
	return endpoint
}

func startForeignServer(t *testing.T, tls transport.TLSInfo, change func(*embed.Config)) (*embed.Etcd, string) {
	t.Helper()
	c := embed.NewConfig()
	c.Dir, c.LogLevel, c.LogOutputs = t.TempDir(), "fatal", []string{filepath.Join(t.TempDir(), "log")}
	c.TickMs, c.ElectionMs = 20, 100
	scheme := "http"
	if !tls.Empty() {
		scheme, c.ClientTLSInfo = "https", tls
	}
	address := func(scheme string) []url.URL { return []url.URL{{Scheme: scheme, Host: "127.0.0.1:0"}} }
	c.ListenClientUrls, c.ListenPeerUrls = address(scheme), address("http")
	c.AdvertiseClientUrls, c.AdvertisePeerUrls = address(scheme), address("http")
	c.InitialCluster = c.Name + "=http://127.0.0.1:0"
	change(c)
	e, err := embed.StartEtcd(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	<-e.Server.ReadyNotify()
	return e, scheme + "://" + e.Clients[0].Addr().String()
}

func TestAnExternalEtcdConforms(t *testing.T) {
	t.Parallel()
	endpoint := startForeignEtcd(t, transport.TLSInfo{})
	d, err := Dial(t.Context(), ClientConfig{Endpoints: []string{endpoint}, Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	coordtest.Run(t, func(t *testing.T) coordtest.Engine {
		clear(t, d.client.Client)
		return coordtest.Engine{
			Small: true,
			Connect: func() coord.Store {
				s, err := d.Connect(context.Background())
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = s.Close() })
				return patient(s)
			},
			Expire: func(s coord.Session) {
				if _, err := d.client.Revoke(context.Background(), clientv3.LeaseID(s.ID())); err != nil {
					t.Error(err)
				}
			},
		}
	})
}

// clear removes all nodes and sessions of earlier tests.
func clear(t *testing.T, c *clientv3.Client) {
	t.Helper()
	if _, err := c.Delete(t.Context(), "\x00", clientv3.WithFromKey()); err != nil {
		t.Fatal(err)
	}
	left, err := c.Leases(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range left.Leases {
		_, _ = c.Revoke(t.Context(), l.ID) // it may have expired just now
	}
}

// patient lets a new store wait for slow answers. In a test without faults, only the other tests can delay them.
func patient(s *Store) *Store {
	s.options.TryTimeout = time.Minute
	return s
}

// authority issues certificates for 127.0.0.1.
type authority struct{ *testcluster.CA }

func newAuthority(t *testing.T) authority { return authority{testcluster.NewCA(t)} }

// files returns a certificate that is valid for servers and clients.
func (a authority) files(name string) TLS {
	cert := a.Issue(name, testport.Host)
	return TLS{CA: a.CertFile, Cert: cert.CertFile, Key: cert.KeyFile}
}

// An external etcd can be used over TLS with or without a client certificate, depending on its configuration.
func TestAnExternalEtcdIsReachedOverTLS(t *testing.T) {
	t.Parallel()
	theirs := newAuthority(t)
	server, client := theirs.files("etcd"), theirs.files("klamm")
	strangers := newAuthority(t).files("stranger")
	for _, tc := range []struct {
		name   string
		demand bool // the clients' certificates
		tls    TLS
		served bool
	}{
		{"its certificate is enough", false, TLS{CA: server.CA}, true},
		{"the client's is demanded", true, client, true},
		{"the client's is demanded and missing", true, TLS{CA: server.CA}, false},
		{"the client's is a stranger's", true, TLS{CA: server.CA, Cert: strangers.Cert, Key: strangers.Key}, false},
		{"etcd's is a stranger's", false, TLS{CA: strangers.CA}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			info := server.Info()
			if info.ClientCertAuth = tc.demand; !tc.demand {
				info.TrustedCAFile = ""
			}
			endpoint := startForeignEtcd(t, info)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if !tc.served {
				ctx, cancel = context.WithTimeout(ctx, time.Second)
				defer cancel()
			}
			d, err := Dial(ctx, ClientConfig{Endpoints: []string{endpoint}, TLS: tc.tls, Log: quiet()})
			if !tc.served {
				if err == nil {
					_ = d.Close()
					t.Error("the client was served")
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = d.Close() }()
			if _, err := d.Store().Multi(ctx, coord.Create("/a", []byte("x"))); err != nil {
				t.Fatal(err)
			}
			if got, err := d.Store().Get(ctx, "/a"); err != nil || string(got.Data) != "x" {
				t.Errorf("%q, %v", got.Data, err)
			}
		})
	}
}
