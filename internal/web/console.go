package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/base/connlimit"
	"klamm/internal/base/openfiles"
	"klamm/internal/klammapi"
	"klamm/internal/tools/console"
	"klamm/internal/tools/ops"
)

// Provider is an identity provider where people can sign in to the console.
type Provider = console.Provider

// Console configures the console. It is a client of this broker and logs in as the person who uses it.
type Console struct {
	Listeners []Listener
	Off       bool      // web.console=off
	Open      bool      // web.console=open: visitors need not reach its listener
	Changes   bool      // people may change topics and groups
	Cluster   string    // web.cluster.name
	URL       string    // web.url
	Registry  string    // web.schema.registry.url
	HasACLs   bool      // the brokers have an authorizer
	Masks     []string  // the entries of web.mask
	Provider  *Provider // where people can sign in instead; nil for none
	Audit     func(klammapi.Change)
	Outside   http.RoundTripper // to the registry and the provider
}

// isShared reports whether other machines reach the HTTP listener.
func (s *Server) isShared() bool { return !s.access.loopback || s.o.Console.URL != "" }

// whyNoConsole returns the reason why the console is off, or "".
func (s *Server) whyNoConsole() string {
	const next = ". Add a listener with SCRAM, PLAIN or OAUTHBEARER"
	switch l := s.gate.used; {
	case s.o.Console.Off:
		return "the broker has web.console=off"
	case l.NeedsCertificate:
		return "listener " + l.Name + " has ssl.client.auth=required, and the console has no certificates of its users" + next
	case !l.admitsConsole():
		return "listener " + l.Name + " only offers Kerberos, and the console has no tickets of its users" + next
	case s.isShared() && !l.SASL && s.access.allows != nil: // people would get the rights of the broker's own address
		return "ACLs are on, but people cannot log in without a SASL listener" + next
	}
	return ""
}

// newConsole returns nil if the console is off.
func (s *Server) newConsole() (*console.Server, error) {
	c, l, addr := s.o.Console, s.gate.used, s.o.Address.o.Listener.Addr().String()
	if reason := s.whyNoConsole(); reason != "" {
		s.o.Log.Info("the console is off: "+reason, "web", addr)
		return nil, nil
	}
	if s.isShared() && l.isAnonymous() {
		s.warnOfAnonymousConsole(addr)
	}
	if c.Provider != nil {
		c.Provider.UserClaim, c.Provider.Audiences = l.UserClaim, l.Audiences
	}
	return console.New(console.Options{
		Connect: l.logIn, Memory: s.o.Memory, NeedsLogin: l.SASL, Changes: c.Changes, URL: c.URL, Masks: c.Masks, Registry: c.Registry, Provider: c.Provider, Audit: c.Audit,
		Engine: s.o.Admin.Coordination.Name, Version: s.o.Admin.Broker.Version, Log: s.o.Log, Now: time.Now, Outside: c.Outside,
		Cluster: c.Cluster, ClusterID: s.o.Admin.Broker.ClusterID, HasACLs: c.HasACLs,
	})
}

// warnOfAnonymousConsole logs who can use a console without a login, and for what.
func (s *Server) warnOfAnonymousConsole(addr string) {
	who, what := "everybody who reaches both web.listen and a listener without authentication", "read all records"
	switch c := s.o.Console; {
	case c.URL != "":
		who = "everybody whom the proxy at web.url admits"
	case c.Open:
		who = "everybody who reaches web.listen"
	}
	if s.o.Console.Changes {
		what += ", and change topics and groups"
	}
	s.o.Log.Warn("the console has no login: "+who+" can "+what+". web.console=off leaves only metrics, probes and the API",
		"web", addr, "listener", s.gate.used.Name)
}

// consoleDialer keeps the clients of all sessions within the console's share of the open files.
var consoleDialer = sync.OnceValue(func() *connlimit.Dialer {
	return connlimit.NewDialer(openfiles.Own().Console, net.Dialer{Timeout: 10 * time.Second})
})

// dial connects the console to a broker.
func (l Listener) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	conn, err := consoleDialer().DialContext(ctx, network, addr)
	if err != nil || l.TLS == nil {
		return conn, err
	}
	config := l.TLS(host).Clone()
	config.ServerName = cmp.Or(config.ServerName, host)
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close() // the handshake has the reason
		return nil, err
	}
	return secured, nil
}

// logIn opens a client of this broker for a user. It tries all mechanisms, because a user may have a password for only
// one of those of SCRAM.
func (l Listener) logIn(ctx context.Context, as console.Login) (*ops.Client, error) {
	base := []kgo.Opt{kgo.RequestTimeoutOverhead(2 * time.Second)} // a page does not wait for a broker that is stuck
	base = append(base, kgo.Dialer(l.dial))
	if !l.SASL {
		return ops.Open(ctx, []string{l.dialAddress()}, base...)
	}
	failed := errors.New("no listener of the broker accepts this kind of login")
	for _, mechanism := range l.Mechanisms {
		login := loginBy(mechanism, as)
		if login == nil {
			continue
		}
		client, err := ops.Open(ctx, []string{l.dialAddress()}, append(base, login)...)
		if err == nil {
			if _, err = client.Conn.Cluster(ctx); err == nil { // the first request logs in
				return client, nil
			}
			client.Close()
		}
		failed = err
	}
	return nil, failed
}

// loginBy returns nil if the login does not fit the mechanism.
func loginBy(mechanism string, l console.Login) kgo.Opt {
	user, password := l.User, l.Password
	if tokens := mechanism == "OAUTHBEARER"; tokens != (l.Token != nil) {
		return nil
	}
	switch mechanism {
	case "OAUTHBEARER":
		return kgo.SASL(oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
			token, err := l.Token(ctx)
			return oauth.Auth{Token: token}, err
		}))
	case "PLAIN":
		return kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism())
	case "SCRAM-SHA-256":
		return kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism())
	case "SCRAM-SHA-512":
		return kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism())
	}
	return nil
}
