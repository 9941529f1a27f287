package kafkatool

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/hostport"
	"klamm/internal/base/textfile"
	"klamm/internal/base/wait"
	"klamm/internal/tools/clientprops"
)

// connect creates the client that the options describe. It does not wait for a connection.
func (c *call) connect(t *tool) error {
	if err := c.readClientProperties(t.options); err != nil {
		return err
	}
	var errSeeds, errTimeout, errRequest error
	c.seeds, errSeeds = c.bootstrapServers(t)
	c.timeout, errTimeout = c.props.duration("default.api.timeout.ms", defaultTimeout)
	c.requestTimeout, errRequest = c.props.duration("request.timeout.ms", defaultRequestTimeout)
	if err := cmp.Or(errSeeds, errTimeout, errRequest); err != nil {
		return err
	}
	login, dial, err := clientprops.Connection(c.props, func(addr string, err error) {
		if t.waits {
			c.noteUnreachable(addr, err)
		}
	})
	if err != nil {
		return fmt.Errorf("%s: %w", cmp.Or(c.clientFile, "the client's properties"), err)
	}
	if !t.waits && !t.probes {
		dial = awaitingStart(dial, c.seeds, c.timeout, c.noteUnreachable)
	}
	c.clientOpts = append(login, kgo.ClientID(cmp.Or(c.props.trimmed("client.id", ""), t.clientID, "adminclient-1")),
		kgo.SeedBrokers(c.seeds...), kgo.Dialer(dial), kgo.DisableClientMetrics(), kgo.RetryTimeout(c.timeout), kgo.RetryBackoffFn(backoff),
		kgo.RequestTimeoutOverhead(min(max(c.requestTimeout, time.Second), 15*time.Minute))) // the library has limits
	if !t.probes {
		c.clientOpts = append(c.clientOpts, kgo.RequestRetries(math.MaxInt32)) // only time limits Java's retries
	}
	if c.conn, err = c.newClient(); err != nil {
		return err
	}
	c.adm = kadm.NewClient(c.conn)
	c.adm.SetTimeoutMillis(c.requestTimeoutMs())
	return nil
}

// requestTimeoutMs is the time that a broker may take for a request.
func (c *call) requestTimeoutMs() int32 { return int32(c.requestTimeout.Milliseconds()) }

// bootstrapServers returns the first addresses. A tool that requires its option for them ignores the property.
func (c *call) bootstrapServers(t *tool) ([]string, error) {
	if o, err := lookup(t.options, bootstrapOption.name); err != nil || o.property != "" {
		return seedBrokers(c.props["bootstrap.servers"])
	}
	servers := cmp.Or(c.value("bootstrap-server"), c.value("broker-list"))
	if servers == "" {
		return nil, usage("Missing required argument \"[bootstrap-server]\"")
	}
	return seedBrokers(servers)
}

// backoff returns the pause after a failed attempt, like retry.backoff.ms and retry.backoff.max.ms.
func backoff(attempt int) time.Duration {
	return min(time.Duration(100<<min(attempt, 5))*time.Millisecond, time.Second)
}

// seedBrokers parses a list of host:port.
func seedBrokers(text string) ([]string, error) {
	var seeds []string
	for _, part := range textfile.List(text) {
		part = hostport.Server(part)
		_, port, err := net.SplitHostPort(part)
		if _, perr := strconv.ParseUint(port, 10, 16); err != nil || perr != nil {
			return nil, says("Invalid url in bootstrap.servers: %s", part)
		}
		seeds = append(seeds, part)
	}
	if len(seeds) == 0 {
		return nil, says("No resolvable bootstrap urls given in bootstrap.servers")
	}
	return seeds, nil
}

// newClient returns another client for the cluster, with further options.
func (c *call) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(c.clientOpts, opts)...)
}

func (c *call) noteUnreachable(addr string, err error) {
	c.errorf("%s cannot be reached yet (%v); retrying\n", addr, err)
}

// awaitingStart returns a dialer whose first call waits until one of the seeds accepts connections. Scripts often run a
// tool right after they start a broker. Java's admin client waits for it, but the client library does not.
func awaitingStart(dial clientprops.Dialer, seeds []string, timeout time.Duration, note func(string, error)) clientprops.Dialer {
	var first sync.Once
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		deadline := time.Now().Add(timeout)
		anotherAccepts := func(seed string) bool {
			if seed == addr {
				return false
			}
			conn, err := dial(ctx, network, seed)
			if err == nil {
				_ = conn.Close() // the client connects by itself after this call has failed
			}
			return !unreachable(err)
		}
		conn, err := dial(ctx, network, addr)
		first.Do(func() {
			for attempt := 0; unreachable(err) && !slices.ContainsFunc(seeds, anotherAccepts); attempt++ {
				if time.Until(deadline) <= backoff(attempt) || !wait.Sleep(ctx, backoff(attempt)) {
					return
				}
				if attempt == 0 {
					note(addr, err)
				}
				conn, err = dial(ctx, network, addr)
			}
		})
		return conn, err
	}
}

// unreachable reports whether a host has not accepted a connection. As in Kafka, an unknown name is a permanent error.
func unreachable(err error) bool {
	if name, ok := errors.AsType[*net.DNSError](err); ok && name.IsNotFound {
		return false
	}
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// awaitAnswer repeats ping until it succeeds, fails permanently or runs out of time. Producers and consumers call it
// first, because their clients would repeat a refused login without reporting it.
func awaitAnswer(ctx context.Context, ping func(context.Context) error, timeout time.Duration) (reason error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for attempt := 0; ; attempt++ {
		if err := ping(ctx); err == nil || reason == nil || ctx.Err() == nil { // the timeout does not replace a reason
			reason = err
		}
		if reason == nil || permanent(reason) || !wait.Sleep(ctx, backoff(attempt)) {
			return reason
		}
	}
}

// permanent reports whether another attempt would have the same error.
func permanent(err error) bool {
	code, hasCode := errors.AsType[*kerr.Error](err)
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	return certificate || hasCode && !code.Retriable
}
