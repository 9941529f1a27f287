package web

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/protocol/klammapi"
	"klamm/internal/tools/console"
	"klamm/internal/tools/ops"
)

// Provider is an identity provider where people can sign in to the console.
type Provider = console.Provider

// Console configures the console. It is a client of this broker and logs in as the person who uses it.
type Console struct {
	Addr       string // of a listener for clients
	NeedsLogin bool   // clients log in there by SASL
	Mechanisms []string
	TLS        func() *tls.Config // makes the configuration of a client; nil without TLS
	Changes    bool               // people may change topics and groups
	URL        string             // web.url
	Registry   string             // web.schema.registry.url
	Masks      []string           // the entries of web.mask
	Provider   *Provider          // where people can sign in instead; nil for none
	Audit      func(klammapi.Change)
}

// newConsole returns nil if people cannot log in although there are access rules. The console would give them the
// rights of the broker's own address.
func (s *Server) newConsole() (*console.Server, error) {
	c, addr := s.o.Console, s.o.Address.o.Listener.Addr().String()
	shared := !s.access.loopback || c.URL != "" // other machines reach the console
	if !c.NeedsLogin && s.access.allows != nil && shared {
		s.o.Log.Info("the console is off: access rules are on, but people cannot log in without a SASL listener", "web", addr)
		return nil, nil
	}
	if !c.NeedsLogin && c.Changes && shared {
		s.o.Log.Warn("everybody who can connect to the web address can change topics and groups, because clients need no login and web.access is full", "web", addr)
	}
	return console.New(console.Options{
		Connect: c.logIn, Memory: s.o.Memory, NeedsLogin: c.NeedsLogin, Changes: c.Changes, URL: c.URL, Masks: c.Masks, Registry: c.Registry, Provider: c.Provider, Audit: c.Audit,
		Engine: s.o.Admin.Coordination.Name, Version: s.o.Admin.Broker.Version, Log: s.o.Log, Now: time.Now,
	})
}

// logIn opens a client of this broker for a user. It tries all mechanisms, because a user may have a password for only
// one of those of SCRAM.
func (c Console) logIn(ctx context.Context, l console.Login) (*ops.Client, error) {
	base := []kgo.Opt{kgo.RequestTimeoutOverhead(2 * time.Second)} // a page does not wait for a broker that is stuck
	if c.TLS != nil {
		base = append(base, kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			cfg := c.TLS()
			cfg.Certificates, cfg.GetClientCertificate = nil, nil // the broker's own certificate has more rights than a visitor
			return (&tls.Dialer{Config: cfg}).DialContext(ctx, network, addr)
		}))
	}
	if !c.NeedsLogin {
		return ops.Open(ctx, []string{c.Addr}, base...)
	}
	failed := errors.New("no listener of the broker accepts this kind of login")
	for _, mechanism := range c.Mechanisms {
		login := loginBy(mechanism, l)
		if login == nil {
			continue
		}
		client, err := ops.Open(ctx, []string{c.Addr}, append(base, login)...)
		if err == nil {
			if _, err = client.Cluster(ctx); err == nil { // the first request logs in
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
