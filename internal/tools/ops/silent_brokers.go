package ops

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
)

// errSilent is the reason why the client does not connect to a broker.
var errSilent error = silentError{}

type silentError struct{}

func (silentError) Error() string { return "the broker does not answer" }

// Is makes kgo take the error for a permanent one. It would otherwise dial that leader again and again for seconds.
func (silentError) Is(target error) bool { return target == syscall.EPERM }

// IsTimeout reports whether a request failed because a broker did not answer in time.
func IsTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, errSilent)
}

// IsDisconnected reports whether a request failed because nothing listens at a broker's address, or the connection
// ended.
func IsDisconnected(err error) bool {
	_, network := errors.AsType[*net.OpError](err)
	return network && !errors.Is(err, context.Canceled) || errors.Is(err, io.EOF)
}

// onlySomeAreSilent reports whether a request to all brokers has answers, and lacks only those of silent brokers.
func onlySomeAreSilent(err error) bool {
	shards, ok := errors.AsType[*kadm.ShardErrors](err)
	return ok && !shards.AllFailed && !slices.ContainsFunc(shards.Errs, func(e kadm.ShardError) bool { return !IsTimeout(e.Err) })
}

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// silentBrokers keeps requests away from brokers that accept connections but do not answer.
//
// kgo sends requests that any broker can answer to each broker in turn. Without this type, a frozen broker would delay
// every few of them, until kgo has no time left to ask another one. So a request that has timed out starts a probe of
// its broker. While the probe has no answer, connections to that broker fail at once.
type silentBrokers struct {
	ctx  context.Context // that of the client, set before its first request
	opts []kgo.Opt       // of the client, without the guard
	next dialFunc

	mu       sync.Mutex
	probes   map[string]*probe // by address
	answered map[string]bool   // addresses that have answered since their last probe began
	doubted  map[string]bool   // see doubtAbsent
}

// probe is a request that any running broker answers at once.
type probe struct {
	began time.Time
	ended chan struct{}
}

// probeLife limits a probe, since the broker may have left the cluster for good.
const probeLife = time.Minute

// newSilentBrokers returns the guard for a client with these options. The client must be created with its method
// options, and have it as a hook.
func newSilentBrokers(opts []kgo.Opt) (*silentBrokers, error) {
	plain, err := kgo.NewClient(opts...) // only a client can tell which dialer the options set
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	return &silentBrokers{opts: slices.Clone(opts), next: plain.OptValue(kgo.Dialer).(dialFunc),
		probes: map[string]*probe{}, answered: map[string]bool{}, doubted: map[string]bool{}}, nil
}

// options returns those of the client with the guard's dialer, followed by more. The clients that produce or consume
// take them too, because each of them begins with any of the named brokers.
func (s *silentBrokers) options(more ...kgo.Opt) []kgo.Opt {
	return slices.Concat(s.opts, []kgo.Opt{kgo.DialTLSConfig(nil), kgo.Dialer(s.dial)}, more) // s.next includes TLS
}

// dial connects to a broker, unless its probe has had no answer for silentAfter.
func (s *silentBrokers) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	s.mu.Lock()
	p, othersAnswer := s.probes[addr], len(s.answered) > 0
	s.mu.Unlock()
	if p != nil && othersAnswer { // otherwise the client has nothing better to do than to wait
		limit := time.NewTimer(time.Until(p.began.Add(silentAfter)))
		defer limit.Stop()
		select {
		case <-p.ended:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-limit.C:
			return nil, &net.OpError{Op: "dial", Net: network, Err: errSilent} // kgo asks another broker after this type
		}
	}
	return s.next(ctx, network, addr)
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (s *silentBrokers) OnBrokerConnect(b kgo.BrokerMetadata, waited time.Duration, _ net.Conn, err error) {
	if err != nil && waited >= silentAfter && !errors.Is(err, errSilent) {
		s.suspect(addressOf(b))
	}
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (s *silentBrokers) OnBrokerRead(b kgo.BrokerMetadata, _ int16, _ int, queued, read time.Duration, err error) {
	switch addr := addressOf(b); {
	case err == nil:
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.probes[addr] == nil {
			s.answered[addr] = true
		}
	case queued+read >= silentAfter:
		s.suspect(addr)
	}
}

func addressOf(b kgo.BrokerMetadata) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}

// doubtAbsent keeps kgo away from the named brokers that are not in the cluster, until they answer a probe. They may be
// other names of running brokers, or lost machines. Before its first request to a broker, kgo asks any named one for
// the addresses. A lost one would use up the time of that request, and so make each running broker look silent.
func (s *silentBrokers) doubtAbsent(named []string, live []kmsg.MetadataResponseBroker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, addr := range named {
		isLive := slices.ContainsFunc(live, func(b kmsg.MetadataResponseBroker) bool {
			return addressOf(kgo.BrokerMetadata{Host: b.Host, Port: b.Port}) == addr
		})
		if len(named) > 1 && !isLive && !s.answered[addr] && !s.doubted[addr] {
			s.doubted[addr] = true
			s.startProbe(addr, time.Now().Add(-silentAfter))
		}
	}
}

// suspect starts a probe of a broker.
func (s *silentBrokers) suspect(addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.startProbe(addr, time.Now())
}

// startProbe does nothing if the broker has a probe. The caller holds the lock.
func (s *silentBrokers) startProbe(addr string, began time.Time) {
	if s.probes[addr] != nil {
		return
	}
	p := &probe{began: began, ended: make(chan struct{})}
	s.probes[addr] = p
	delete(s.answered, addr)
	go func() {
		s.awaitAnswer(addr)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.probes, addr)
		close(p.ended)
	}()
}

// awaitAnswer returns when a broker answers, or fails in a way that takes no time. It uses a client of its own, because
// kgo lets all requests to a broker wait for one that connects.
func (s *silentBrokers) awaitAnswer(addr string) {
	ctx, cancel := context.WithTimeout(s.ctx, probeLife)
	defer cancel()
	conn, err := kgo.NewClient(append(slices.Clone(s.opts), kgo.SeedBrokers(addr))...)
	if err != nil {
		return
	}
	defer conn.Close()
	for {
		_, err := conn.SeedBrokers()[0].Request(ctx, newHello())
		if !IsTimeout(err) || !wait.Sleep(ctx, coordinatorPause) {
			return
		}
	}
}

// readFrom sends a request that changes nothing to one broker. It retries if the connection has ended, but does not
// wait for a broker that is down or silent.
func (c *Conn) readFrom(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	resp, err := c.Kafka.Broker(int(broker)).Request(ctx, req)
	if kgo.IsRetryableBrokerErr(err) && !IsTimeout(err) {
		return c.Kafka.Broker(int(broker)).RetriableRequest(ctx, req)
	}
	return resp, err
}

// lookupTries is how many brokers are asked for a coordinator.
const lookupTries = 4

// viaCoordinators calls ask, which reads from the coordinators of some groups or transactions. It calls it again if the
// broker that was asked for the coordinators did not answer: kgo gives up then, but asks another one next time.
func viaCoordinators[T any](ctx context.Context, ask func(context.Context, ...string) (T, error), keys ...string) (T, error) {
	result, err := ask(ctx, keys...)
	for try := 1; try < lookupTries && ctx.Err() == nil && lookupFailed(err); try++ {
		result, err = ask(ctx, keys...)
	}
	return result, err
}

// lookupFailed reports whether a network error kept a request from getting as far as a coordinator.
func lookupFailed(err error) bool {
	shards, ok := errors.AsType[*kadm.ShardErrors](err)
	return ok && slices.ContainsFunc(shards.Errs, func(e kadm.ShardError) bool {
		var network *net.OpError
		return e.Broker.NodeID < 0 && (errors.As(e.Err, &network) || kgo.IsRetryableBrokerErr(e.Err))
	})
}
