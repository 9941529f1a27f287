// Package clientprops creates clients from Kafka's client properties: security.protocol, ssl.*, sasl.*, client.id.
package clientprops

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/base/httpclient"
	"klamm/internal/config"
	"klamm/internal/security/certs"
	"klamm/internal/security/kerberos"
)

const dialTimeout = 10 * time.Second

// Dialer opens a connection to a broker.
type Dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// Options returns the client options for a file of properties. The path "" stands for no properties.
func Options(path string) ([]kgo.Opt, error) { return OptionsWithPassword(path, "") }

// UserWithoutPassword returns the user of a login with PLAIN or SCRAM if the file has no password, and otherwise "".
// Options reports the faults of the file.
func UserWithoutPassword(path string) string {
	props, err := Read(path)
	if err != nil {
		return ""
	}
	if c, err := config.ParseClient(props); err == nil && c.Login.Password == "" {
		return c.Login.Username
	}
	return ""
}

// OptionsWithPassword is Options with a password for PLAIN and SCRAM that replaces the file's, unless it is "".
func OptionsWithPassword(path, password string) ([]kgo.Opt, error) {
	props, err := Read(path)
	if err != nil {
		return nil, err
	}
	opts, dial, err := connection(props, password, func(string, error) {})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if id := strings.TrimSpace(props["client.id"]); id != "" {
		opts = append(opts, kgo.ClientID(id))
	}
	return append(opts, kgo.Dialer(dial)), nil
}

// Read returns the properties of a file, none for the path "".
func Read(path string) (map[string]string, error) {
	if path == "" {
		return map[string]string{}, nil
	}
	props, _, err := config.ReadProperties(path)
	return props, err
}

// Warnings returns the lines of a file that probably do not have the effect that was meant. Read reports its faults.
func Warnings(path string) []string {
	props, doubts, _ := config.ReadProperties(path)
	var out []string
	for _, d := range doubts {
		out = append(out, d.Message)
	}
	for _, w := range config.ClientWarnings(props) {
		out = append(out, path+": "+w)
	}
	return out
}

// Brokers returns bootstrap.servers of a file, or "". Read reports its faults.
func Brokers(path string) string {
	props, _ := Read(path)
	return config.BootstrapServers(props)
}

// HTTP returns a transport to outside servers that also trusts the trust store of a file. Read reports its faults.
func HTTP(path string, warn func(string)) http.RoundTripper {
	props, _ := Read(path)
	return httpclient.Outside(certs.Outside(warn, config.TrustStoreOf(props)))
}

// Connection returns the login and the dialer for some properties. It calls unreachable once, when the first attempt to
// connect fails.
func Connection(props map[string]string, unreachable func(addr string, err error)) ([]kgo.Opt, Dialer, error) {
	return connection(props, "", unreachable)
}

func connection(props map[string]string, password string, unreachable func(addr string, err error)) ([]kgo.Opt, Dialer, error) {
	c, err := config.ParseClient(props)
	if err != nil {
		return nil, nil, err
	}
	c.Login.Password = cmp.Or(password, c.Login.Password)
	dial := (&net.Dialer{Timeout: dialTimeout}).DialContext
	if c.TLS != nil {
		t, err := certs.Client(c.TLS)
		if err != nil {
			return nil, nil, err
		}
		dial = dialTLS(dial, t)
	}
	auth, err := login(c)
	return auth, reportingDialer(dial, unreachable), err
}

// Credentials returns the name and the password, or the token, with which a client of some properties logs in. All are
// empty if it needs no login.
func Credentials(ctx context.Context, path string) (user, password, token string, err error) {
	props, err := Read(path)
	if err != nil {
		return "", "", "", err
	}
	c, err := config.ParseClient(props)
	if err != nil || c.Mechanism != "OAUTHBEARER" {
		return c.Login.Username, c.Login.Password, "", err
	}
	tokens, err := newTokenSource(c.Token)
	if err != nil {
		return "", "", "", err
	}
	token, err = tokens.token(ctx)
	return "", "", token, err
}

func login(c config.Client) ([]kgo.Opt, error) {
	user, password := c.Login.Username, c.Login.Password
	isToken := strings.EqualFold(c.Login.Options["tokenauth"], "true")
	switch c.Mechanism {
	case "PLAIN":
		return []kgo.Opt{kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism())}, nil
	case "SCRAM-SHA-256":
		return []kgo.Opt{kgo.SASL(scram.Auth{User: user, Pass: password, IsToken: isToken}.AsSha256Mechanism())}, nil
	case "SCRAM-SHA-512":
		return []kgo.Opt{kgo.SASL(scram.Auth{User: user, Pass: password, IsToken: isToken}.AsSha512Mechanism())}, nil
	case "GSSAPI":
		tickets, err := kerberos.NewInitiator(kerberos.Credentials(*c.Ticket))
		return []kgo.Opt{kgo.SASL(gssapi{tickets})}, err
	case "OAUTHBEARER":
		tokens, err := newTokenSource(c.Token)
		if err != nil {
			return nil, err
		}
		return []kgo.Opt{kgo.SASL(oauth.Oauth(tokens.authenticate))}, nil
	}
	return nil, nil
}

// dialTLS connects and checks that the broker is the one that the address names.
func dialTLS(dial Dialer, c *tls.Config) Dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		raw, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		conn := tls.Client(raw, certs.ForHost(c, host))
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		if err := conn.HandshakeContext(ctx); err != nil {
			_ = raw.Close() // the handshake's error is more useful
			return nil, fmt.Errorf("TLS with %s: %w", addr, err)
		}
		return conn, nil
	}
}

// noteAfter is the time after which a person gets the reason for the delay.
const noteAfter = 2 * time.Second

// reportingDialer reports the first failure, or that a connection takes long.
func reportingDialer(dial Dialer, unreachable func(string, error)) Dialer {
	var once sync.Once
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		resolved := &atomic.Bool{}
		traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{ConnectStart: func(string, string) { resolved.Store(true) }})
		note := time.AfterFunc(noteAfter, func() {
			reason := errors.New("the name server does not answer")
			if resolved.Load() {
				reason = errors.New("the broker does not answer")
			}
			once.Do(func() { unreachable(addr, reason) })
		})
		defer note.Stop()
		conn, err := dial(traced, network, addr)
		if err != nil && ctx.Err() == nil {
			once.Do(func() { unreachable(addr, err) })
		}
		return conn, err
	}
}
