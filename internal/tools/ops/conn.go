package ops

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Conn reaches the brokers of one cluster. It finds them, keeps requests away from silent ones, sends klamm's own
// requests, and describes requests that fail. It is safe for concurrent use.
type Conn struct {
	// Kafka and Admin send the requests of Kafka's protocol.
	Kafka *kgo.Client
	Admin *kadm.Client

	brokers []string  // the addresses that the user has named
	opts    []kgo.Opt // the login and the timeouts, for further connections
	// brokerTimeout limits the wait for single brokers if a partial result is useful; 0 for the limit of the caller's
	// context.
	brokerTimeout time.Duration
	reads         *readHook
	first         *firstAnswer
	unanswered    *unanswered
	silent        *silentBrokers
	lastSeed      atomic.Int32 // index of the named broker that answered last

	cache  *Cache
	limits *WorkLimits
}

// MetadataLife is how long kgo uses metadata again.
const MetadataLife = 100 * time.Millisecond

func newConn(brokers []string, opts []kgo.Opt) (*Conn, error) {
	first, open := &firstAnswer{addr: brokers[0]}, &unanswered{since: map[int32]time.Time{}, givenUp: map[int32]time.Time{}}
	silent, err := newSilentBrokers(opts)
	if err != nil {
		return nil, err
	}
	reads := new(readHook)
	kafka, err := kgo.NewClient(silent.options(kgo.WithHooks(first, open, silent, reads))...)
	if err != nil {
		return nil, err
	}
	silent.ctx = kafka.Context()
	first.close.Store(kafka.Close)
	return &Conn{Kafka: kafka, Admin: kadm.NewClient(kafka), brokers: brokers, opts: opts, first: first, unanswered: open,
		silent: silent, reads: reads, cache: new(Cache), limits: &defaultLimits}, nil
}

// Options returns the options for a producer or consumer with the same login, followed by more.
func (c *Conn) Options(more ...kgo.Opt) []kgo.Opt { return c.silent.options(more...) }

// SetBrokerTimeout limits how long lists of brokers and topics wait for brokers that do not answer. The lists then lack
// their data.
func (c *Conn) SetBrokerTimeout(d time.Duration) { c.brokerTimeout = d }

// Soon returns a context for requests whose answers may be incomplete.
func (c *Conn) Soon(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.brokerTimeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, c.brokerTimeout)
}

// Brokers returns the addresses that the client was opened with.
func (c *Conn) Brokers() []string { return c.brokers }

// wrongProtocol returns a readable error if the address is not a Kafka listener of the expected kind. It returns nil
// for other errors.
func (c *Conn) wrongProtocol(err error) error {
	text := err.Error()
	addr := strings.Join(c.brokers, ",")
	var closed *kgo.ErrFirstReadEOF
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return &Error{Kind: Failed, Text: fmt.Sprintf("%s: the TLS connection failed at %q: %v", addr, invalid.Cert.Subject, invalid),
			Next: "If the clock is right, renew the certificate as in docs/guide/certificates.md. That needs no restart.", Cause: err}
	case strings.Contains(text, "'HTTP' in ascii"), errors.Is(err, kgo.ErrClientClosed) && c.first.wrong.Load():
		return &Error{Kind: Failed, Text: addr + " is an HTTP server, not a Kafka broker", Next: "That may be the HTTP listener; clients use 9092 by default.", Cause: err}
	case errors.As(err, &closed) && strings.Contains(text, "SASL missing"): // the reason is not exported
		return &Error{Kind: Failed, Text: addr + " closed the connection at the first request, so it probably requires authentication",
			Next: "Name its context with -c, or pass --command-config FILE with security.protocol and the sasl.* settings.", Cause: err}
	case errors.As(err, &closed) && strings.Contains(text, "TLS missing"):
		return &Error{Kind: Failed, Text: addr + " closed the connection at once, so it probably requires TLS",
			Next: "Name its context with -c, or pass --command-config FILE with security.protocol=SSL or SASL_SSL. " +
				"If you did, check its ssl.* settings.", Cause: err}
	case strings.Contains(text, "tls"), strings.Contains(text, "TLS"), strings.Contains(text, "handshake"):
		return &Error{Kind: Failed, Text: addr + ": the TLS connection failed: " + lastCause(err),
			Next: "Check security.protocol and the ssl.* settings of --command-config.", Cause: err}
	}
	return nil
}

// dialTimeout limits the first check whether an address accepts connections.
const dialTimeout = 2 * time.Second

// silentBroker is how long a request waits for a broker that accepts connections but does not answer, for example
// because its machine is frozen. Then the client asks another broker.
const silentBroker = 4 * time.Second

// RetryPause returns the wait after a request has failed n times. The first is short, because the next attempt often
// goes to another broker.
func RetryPause(n int) time.Duration {
	if n <= 1 {
		return 10 * time.Millisecond
	}
	return min(250*time.Millisecond<<min(n-2, 4), 2500*time.Millisecond)
}

// reachable returns nil as soon as one address accepts a connection, or the error of the first address.
func reachable(ctx context.Context, brokers []string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	results := make(chan error, len(brokers))
	for _, addr := range brokers {
		go func() {
			conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
			if err == nil {
				_ = conn.Close() // it was only a check
			} else {
				err = unreachable(addr, err)
			}
			results <- err
		}()
	}
	var first error
	for range brokers {
		err := <-results
		if err == nil {
			return nil
		}
		if first == nil {
			first = err
		}
	}
	return first
}

func unreachable(addr string, err error) error {
	var dns *net.DNSError
	var op *net.OpError
	switch {
	case errors.As(err, &dns) && dns.IsNotFound:
		return &Error{Kind: Failed, Text: fmt.Sprintf("DNS does not know the host of %s", addr),
			Next: "Check the address.", Cause: err}
	case errors.As(err, &dns):
		return &Error{Kind: Failed, Text: fmt.Sprintf("the DNS lookup for %s gets no answer", addr),
			Next: "Check the network of this machine.", Cause: err}
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &op) && op.Timeout():
		return &Error{Kind: TimedOut, Text: fmt.Sprintf("%s does not answer within %v", addr, dialTimeout),
			Next: "Check the address, and whether a firewall drops the connection.", Cause: err}
	}
	return &Error{Kind: Failed, Text: fmt.Sprintf("no process listens at %s (%s)", addr, lastCause(err)),
		Next: "Is the broker running, and is this its client port?", Cause: err}
}

// lastCause returns the innermost reason, such as "connection refused".
func lastCause(err error) string {
	for {
		next := errors.Unwrap(err)
		if next == nil {
			return err.Error()
		}
		err = next
	}
}
