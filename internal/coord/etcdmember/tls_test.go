package etcdmember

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
	"klamm/internal/coord/etcdstore"
	"klamm/internal/security/certs"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// authority issues certificates for 127.0.0.1.
type authority struct{ *testcluster.CA }

func newAuthority(t *testing.T) authority { return authority{testcluster.NewCA(t)} }

// files returns a certificate that is valid for servers and clients.
func (a authority) files(name string) etcdstore.TLS {
	cert := a.Issue(name, testport.Host)
	return etcdstore.TLS{CA: a.CertFile, Cert: cert.CertFile, Key: cert.KeyFile}
}

func TestMembersAndClientsKnowEachOtherByTheirCertificates(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	ours := newAuthority(t)
	g.tls = ours.files("member")
	g.start(0, 1, 2)
	remote := g.dial()
	if _, err := remote.Store().Multi(t.Context(), coord.Create("/a", nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := g.members[2].store.Get(t.Context(), "/a"); err != nil {
		t.Error(err)
	}
	lost := g.leader()
	g.stop(lost)
	if err := retry(t.Context(), func() error { _, err := remote.Store().Multi(t.Context(), coord.Create("/b", nil)); return err }); err != nil {
		t.Errorf("after the leader stopped: %v", err)
	}
	members, err := g.membership().List(t.Context())
	if err != nil || len(members) != 3 || members[(lost+1)%3].Err != nil {
		t.Errorf("members %+v, %v", members, err)
	}
	stranger := newAuthority(t).files("stranger")
	for name, tls := range map[string]etcdstore.TLS{
		"without a certificate":         {CA: g.tls.CA},
		"with a strangers' certificate": {CA: g.tls.CA, Cert: stranger.Cert, Key: stranger.Key},
	} {
		c := g.clientConfig()
		c.TLS = tls
		client, err := etcdstore.NewRemote(c)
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
		tls      etcdstore.TLS
		want     string
	}{
		"nobody listens":                    {nobody, etcdstore.TLS{}, nobody + ": connection refused"},
		"it wants a certificate":            {served.Endpoints[0], etcdstore.TLS{CA: g.tls.CA}, ": remote error: tls: certificate required"},
		"its certificate is of strangers":   {served.Endpoints[0], strangers, "certificate signed by unknown authority"},
		"it wants TLS":                      {strings.Replace(served.Endpoints[0], "https:", "http:", 1), etcdstore.TLS{}, " accepts connections but does not answer: "},
		"TLS of what the system trusts":     {served.Endpoints[0], etcdstore.TLS{}, "certificate signed by unknown authority"},
		"it wants TLS, and there is a user": {strings.Replace(served.Endpoints[0], "https:", "http:", 1), etcdstore.TLS{}, " accepts connections but does not answer: "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := etcdstore.ClientConfig{Endpoints: []string{c.endpoint}, TLS: c.tls, Log: served.Log}
			if strings.Contains(name, "user") {
				config.User, config.Password = "someone", "secret"
			}
			// On a loaded machine, the reason may take longer than the first attempt.
			for limit := 300 * time.Millisecond; ; limit *= 4 {
				ctx, cancel := context.WithTimeoutCause(t.Context(), limit, errors.New("no answer in time"))
				_, err := etcdstore.Dial(ctx, config)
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
	g.tls = etcdstore.TLS{CA: "/none/ca", Cert: "/none/cert", Key: "/none/key"}
	g.wantStartError(0, nil, "etcd.tls", "/none/")
}

// The members' certificate authority may also issue certificates to Kafka's clients. These must not connect to etcd.
func TestOnlyCertificatesOfMembersAndNamedOnesMayEnter(t *testing.T) {
	t.Parallel()
	authority, err := certs.OpenAuthority(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	files := func(host string) etcdstore.TLS {
		cert, err := authority.Issue(host)
		if err != nil {
			t.Fatal(err)
		}
		return etcdstore.TLS{CA: filepath.Join(filepath.Dir(cert), "ca.pem"), Cert: cert, Key: strings.TrimSuffix(cert, ".pem") + ".key"}
	}
	g := newGroup(t, 1)
	g.tls, g.allowed = files("127.0.0.1"), []string{"tool"}
	g.start(0)
	for name, served := range map[string]bool{"127.0.0.1": true, "tool": true, "client": false} {
		c := g.clientConfig()
		c.TLS = files(name)
		client, err := etcdstore.NewRemote(c)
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
	backends := []etcdstore.Backend{g.membership().client, g.members[0].backend, g.members[1].backend, g.members[2].backend}
	remote := connect(t, backends[0], g.members[0].options)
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
	for i, s := range []*etcdstore.Store{remote, g.members[0].store, g.members[1].store, g.members[2].store} {
		var sess coord.Session
		err := retry(ctx, func() (err error) { sess, err = s.OpenSession(ctx, time.Minute); return err })
		if err != nil {
			t.Fatalf("store %d: %v", i, err)
		}
		// A follower passes a renewal to the leader on a connection of its own.
		if _, err := backends[i].KeepAliveOnce(ctx, clientv3.LeaseID(sess.ID())); err != nil {
			t.Errorf("store %d renews a session: %v", i, err)
		}
	}
	if missing := g.members[0].group.links.missing(ctx, g.peers[1:]); len(missing) > 0 {
		t.Error(missing)
	}
}

func TestAClusterOfTheFirstReleaseRefusesOtherNames(t *testing.T) {
	t.Parallel()
	g, ours := newGroup(t, 1), newAuthority(t)
	g.tls = ours.files("member")
	g.start(0)
	s := g.members[0].store
	if err := coord.EnsurePath(t.Context(), s, coord.KlammBrokersPath, nil); err != nil { // before the others, as 0.1.0 did
		t.Fatal(err)
	}
	if err := coord.EnsurePersistentPaths(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	g.stop(0)
	g.start(0)
	client := ours.Issue("application").Pair.Leaf
	if g.members[0].group.listener.names.verify(tls.ConnectionState{PeerCertificates: []*x509.Certificate{client}}) == nil {
		t.Error("any certificate of the CA is accepted")
	}
}
