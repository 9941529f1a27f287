package etcdstore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/coord"
	"klamm/internal/security/certs"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// authority issues certificates for 127.0.0.1.
type authority struct{ *testcluster.CA }

func newAuthority(t *testing.T) authority { return authority{testcluster.NewCA(t)} }

// files returns a certificate that is valid for servers and clients.
func (a authority) files(name string) TLS {
	cert := a.Issue(name, testport.Host)
	return TLS{CA: a.CertFile, Cert: cert.CertFile, Key: cert.KeyFile}
}

func TestMembersAndClientsKnowEachOtherByTheirCertificates(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	ours := newAuthority(t)
	g.tls = ours.files("member")
	g.start(0, 1, 2)
	remote := g.dial()
	if _, err := remote.store.Multi(t.Context(), coord.Create("/a", nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := g.members[2].store.Get(t.Context(), "/a"); err != nil {
		t.Error(err)
	}
	lost := g.leader()
	g.stop(lost)
	if err := retry(t.Context(), func() error { _, err := remote.store.Multi(t.Context(), coord.Create("/b", nil)); return err }); err != nil {
		t.Errorf("after the leader stopped: %v", err)
	}
	members, err := g.membership().List(t.Context())
	if err != nil || len(members) != 3 || members[(lost+1)%3].Err != nil {
		t.Errorf("members %+v, %v", members, err)
	}
	stranger := newAuthority(t).files("stranger")
	for name, tls := range map[string]TLS{
		"without a certificate":         {CA: g.tls.CA},
		"with a strangers' certificate": {CA: g.tls.CA, Cert: stranger.Cert, Key: stranger.Key},
	} {
		c := g.clientConfig()
		c.TLS = tls
		client, err := newClient(c)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		m := &Membership{client, tls}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		if _, err := m.List(ctx); err == nil {
			t.Errorf("a client %s was served", name)
		}
		cancel()
		_ = m.Close()
	}
}

func TestDialReturnsTheReasonWhyEtcdDoesNotAnswer(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1)
	g.tls = newAuthority(t).files("member")
	g.start(0)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nobody := "http://" + silent.Addr().String()
	_ = silent.Close()
	served := g.clientConfig()
	strangers := newAuthority(t).files("stranger")
	for name, c := range map[string]struct {
		endpoint string
		tls      TLS
		want     string
	}{
		"nobody listens":                    {nobody, TLS{}, nobody + ": connection refused"},
		"it wants a certificate":            {served.Endpoints[0], TLS{CA: g.tls.CA}, ": remote error: tls: certificate required"},
		"its certificate is of strangers":   {served.Endpoints[0], strangers, "certificate signed by unknown authority"},
		"it wants TLS":                      {strings.Replace(served.Endpoints[0], "https:", "http:", 1), TLS{}, " accepts connections but does not answer: "},
		"TLS of what the system trusts":     {served.Endpoints[0], TLS{}, "certificate signed by unknown authority"},
		"it wants TLS, and there is a user": {strings.Replace(served.Endpoints[0], "https:", "http:", 1), TLS{}, " accepts connections but does not answer: "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := ClientConfig{Endpoints: []string{c.endpoint}, TLS: c.tls, Log: served.Log}
			if strings.Contains(name, "user") {
				config.User, config.Password = "someone", "secret"
			}
			// On a loaded machine, the reason may take longer than the first attempt.
			for limit := 300 * time.Millisecond; ; limit *= 4 {
				ctx, cancel := context.WithTimeoutCause(t.Context(), limit, errors.New("no answer in time"))
				_, err := Dial(ctx, config)
				cancel()
				if err != nil && strings.Contains(err.Error(), "etcd at "+c.endpoint+": no answer in time: ") && strings.Contains(err.Error(), c.want) {
					return
				}
				if err == nil || limit > 10*time.Second {
					t.Fatalf("Dial says %v", err)
				}
			}
		})
	}
}

func TestTLSFilesThatCannotBeReadAreNamed(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1)
	g.tls = TLS{CA: "/none/ca", Cert: "/none/cert", Key: "/none/key"}
	g.wantStartError(0, nil, "etcd.tls", "/none/")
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
			info := server.info()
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

// The members' certificate authority may also issue certificates to Kafka's clients. These must not connect to etcd.
func TestOnlyCertificatesOfMembersAndNamedOnesMayEnter(t *testing.T) {
	t.Parallel()
	authority, err := certs.OpenAuthority(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	files := func(host string) TLS {
		cert, err := authority.Issue(host)
		if err != nil {
			t.Fatal(err)
		}
		return TLS{CA: filepath.Join(filepath.Dir(cert), "ca.pem"), Cert: cert, Key: strings.TrimSuffix(cert, ".pem") + ".key"}
	}
	g := newGroup(t, 1)
	g.tls, g.allowed = files("127.0.0.1"), []string{"tool"}
	g.start(0)
	for name, served := range map[string]bool{"127.0.0.1": true, "tool": true, "client": false} {
		c := g.clientConfig()
		c.TLS = files(name)
		client, err := newClient(c)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		if !served {
			ctx, cancel = context.WithTimeout(ctx, time.Second)
		}
		if _, err := client.Get(ctx, "x"); (err == nil) != served {
			t.Errorf("the certificate of %s: %v", name, err)
		}
		cancel()
		_ = client.Close()
	}
}

// All connections are closed after the files were replaced, so every transport has to read them again.
func TestANewAuthorityNeedsNoRestart(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.tls = newAuthority(t).files("member")
	g.start(0, 1, 2)
	remote := g.dial()
	next := newAuthority(t).files("member")
	for from, to := range map[string]string{next.CA: g.tls.CA, next.Cert: g.tls.Cert, next.Key: g.tls.Key} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range g.members {
		m.group.listener.conns.closeAll()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for i, s := range []*Store{remote.store, g.members[0].store, g.members[1].store, g.members[2].store} {
		var sess coord.Session
		err := retry(ctx, func() (err error) { sess, err = s.OpenSession(ctx, time.Minute); return err })
		if err != nil {
			t.Fatalf("store %d: %v", i, err)
		}
		// A follower passes a renewal to the leader on a connection of its own.
		if _, err := s.backend.KeepAliveOnce(ctx, clientv3.LeaseID(sess.ID())); err != nil {
			t.Errorf("store %d renews a session: %v", i, err)
		}
	}
	if missing := g.members[0].group.links.missing(ctx, g.peers[1:]); len(missing) > 0 {
		t.Error(missing)
	}
}

func TestAClusterOfTheFirstReleaseAcceptsOtherNamesUntilSomeAreListed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		firstRelease bool
		allowed      []string
		served       bool
	}{
		"created by 0.1.0":        {firstRelease: true, served: true},
		"created by 0.1.0, named": {firstRelease: true, allowed: []string{"tool"}},
		"created later":           {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g, ours := newGroup(t, 1), newAuthority(t)
			g.tls, g.allowed = ours.files("member"), c.allowed
			g.start(0)
			s := g.members[0].store
			if c.firstRelease {
				if err := coord.EnsurePath(t.Context(), s, coord.KlammBrokersPath, nil); err != nil {
					t.Fatal(err)
				}
			}
			if err := coord.EnsurePersistentPaths(t.Context(), s); err != nil {
				t.Fatal(err)
			}
			g.stop(0)
			g.start(0)
			other := ours.Issue("broker-4").Pair.Leaf
			err := g.members[0].group.listener.names.verify(tls.ConnectionState{PeerCertificates: []*x509.Certificate{other}})
			if (err == nil) != c.served {
				t.Errorf("the certificate of a broker without a member: %v", err)
			}
		})
	}
}
