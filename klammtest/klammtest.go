// Package klammtest starts real Kafka clusters for Go tests. It needs no container and no installed program.
//
//	cluster := klammtest.Start(t, klammtest.Brokers(3), klammtest.Topic("orders", 6))
//	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
//
// Each cluster has free ports of 127.0.0.1 and a temporary directory, so tests can run in parallel. Its defaults are
// those of `klamm dev`: topics have up to three replicas and are created by their first use, and groups form at once.
//
// Each broker is a process, so [Cluster.Kill] is a real crash, and the test's memory, goroutines and signals stay its
// own. Like the workers of Go's fuzzer, these processes run the test binary again. They begin in this package's init
// function, so the init functions of other packages may run in them, too. They end with the test binary, however that
// ends.
package klammtest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"klamm/internal/testkit/testport"
	"klamm/internal/testkit/testproc"
)

// patience limits each step. It is long because test machines can be very busy.
const patience = 2 * time.Minute

// Cluster is a running cluster. Its brokers have the ids 1, 2 and so on. Its methods may be called concurrently.
type Cluster struct {
	plan    plan
	dir     string
	tls     *tls.Config
	store   *process
	brokers []*broker

	closing sync.Once
	err     error // of Close
}

type broker struct {
	id       int
	client   *testport.Port // for the test's clients
	inner    *testport.Port // for brokers and this package; the same port unless clients need TLS or a login
	registry *testport.Port // nil without the option Registry

	mu      sync.Mutex
	process *process // nil while the broker is down
	closed  bool
}

// Start starts a cluster, and returns when every broker serves its topics and users. If that fails, it ends the test.
// The cluster is removed at the end of the test. A failed test prints the warnings of the brokers.
func Start(t testing.TB, options ...Option) *Cluster {
	t.Helper()
	c, err := New(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			for _, b := range c.brokers {
				if warnings := testproc.EndOf(c.logOf(b.id)); warnings != "" {
					t.Logf("klammtest: the last warnings of broker %d:\n%s", b.id, warnings)
				}
			}
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// New is like Start for a cluster that several tests share, as in TestMain. The caller must call Close.
func New(options ...Option) (*Cluster, error) {
	c := &Cluster{plan: plan{brokers: 1, settings: map[string]string{}}}
	for _, option := range options {
		option(&c.plan)
	}
	if err := c.start(); err != nil {
		_ = c.Close() // err has the cause
		return nil, fmt.Errorf("klammtest: %w", err)
	}
	return c, nil
}

func (c *Cluster) start() (err error) {
	if err := c.plan.check(); err != nil {
		return err
	}
	// The name is short because the path of a socket is limited.
	if c.dir, err = os.MkdirTemp("", "klamm"); err != nil {
		return err
	}
	if c.dir, err = filepath.Abs(c.dir); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if c.store, err = launch("etcd", c.logOf(0)); err != nil {
		return err
	}
	c.store.begin(job{Dir: c.dir})
	for id := 1; id <= c.plan.brokers; id++ { // these processes initialise their packages while etcd starts
		b := &broker{id: id}
		c.brokers = append(c.brokers, b)
		if err := errors.Join(b.reservePorts(&c.plan), c.launch(b)); err != nil {
			return err
		}
	}
	if c.plan.tls {
		if c.tls, err = issueCertificate(c.dir); err != nil {
			return err
		}
	}
	if err := c.store.awaitReady(ctx); err != nil {
		return err
	}
	for _, b := range c.brokers {
		b.process.begin(c.jobOf(b, len(c.brokers)))
	}
	ready := make(chan error, len(c.brokers)) // the others would wait for ever for a broker that has failed
	for _, b := range c.brokers {
		p := b.process
		go func() { ready <- p.awaitReady(ctx) }()
	}
	for range c.brokers {
		if err := <-ready; err != nil {
			return err
		}
	}
	return c.fill(ctx)
}

func (b *broker) reservePorts(p *plan) (err error) {
	if b.client, err = testport.Reserve(); err != nil {
		return err
	}
	if p.registry {
		if b.registry, err = testport.Reserve(); err != nil {
			return err
		}
	}
	if b.inner = b.client; p.isSecured() {
		b.inner, err = testport.Reserve()
	}
	return err
}

func (c *Cluster) launch(b *broker) (err error) {
	b.process, err = launch(fmt.Sprint("broker ", b.id), c.logOf(b.id))
	return err
}

// logOf returns the path of a broker's log, or of etcd's for 0.
func (c *Cluster) logOf(id int) string { return filepath.Join(c.dir, fmt.Sprint(id, ".log")) }

// Addrs returns host:port of each broker, in the order of their ids. A broker keeps its address when it restarts.
func (c *Cluster) Addrs() []string {
	addrs := make([]string, len(c.brokers))
	for i, b := range c.brokers {
		addrs[i] = b.client.Addr
	}
	return addrs
}

// RegistryURL returns the URL of the schema registry at broker 1, or "" without the option [Registry].
func (c *Cluster) RegistryURL() string {
	if urls := c.RegistryURLs(); len(urls) > 0 {
		return urls[0]
	}
	return ""
}

// RegistryURLs returns that of each broker, for clients that must outlive the stop of one.
func (c *Cluster) RegistryURLs() (urls []string) {
	scheme := "http://"
	if c.plan.tls {
		scheme = "https://"
	}
	for _, b := range c.brokers {
		if b.registry != nil {
			urls = append(urls, scheme+b.registry.Addr)
		}
	}
	return urls
}

// TLSConfig returns a configuration for clients that trusts the brokers, or nil without the option [TLS].
func (c *Cluster) TLSConfig() *tls.Config { return c.tls.Clone() }

// CAFile returns the path of a PEM file with the authority that clients must trust, or "" without the option [TLS].
func (c *Cluster) CAFile() string {
	if !c.plan.tls {
		return ""
	}
	return filepath.Join(c.dir, authorityFile)
}

// Stop stops a broker as SIGTERM does: it hands its partitions to other replicas and closes its logs. The cluster's
// state is in a process of its own, so the others continue however many brokers are down.
func (c *Cluster) Stop(id int) error {
	return c.with(id, "stop", func(ctx context.Context, b *broker) error { return b.stop(ctx) })
}

// Kill ends a broker with SIGKILL, and returns when its process is gone.
func (c *Cluster) Kill(id int) error {
	return c.with(id, "kill", func(_ context.Context, b *broker) error { return b.kill() })
}

// Restart starts a broker again, with its data. If it runs, Restart stops it first. It returns when the broker serves,
// and is in sync in all its partitions that have a leader.
func (c *Cluster) Restart(id int) error {
	return c.with(id, "restart", func(ctx context.Context, b *broker) error {
		if err := b.stop(ctx); err != nil {
			return err
		}
		if err := c.launch(b); err != nil {
			return err
		}
		b.process.begin(c.jobOf(b, 0))
		if err := b.process.awaitReady(ctx); err != nil {
			_ = b.kill() // err has the cause
			return err
		}
		return b.awaitInSync(ctx)
	})
}

func (c *Cluster) with(id int, verb string, do func(context.Context, *broker) error) error {
	if id < 1 || id > len(c.brokers) {
		return fmt.Errorf("klammtest: %s broker %d: the ids are 1 to %d", verb, id, len(c.brokers))
	}
	b := c.brokers[id-1]
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return fmt.Errorf("klammtest: %s broker %d: the cluster is closed", verb, id)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := do(ctx, b); err != nil {
		return fmt.Errorf("klammtest: %s broker %d: %w", verb, id, err)
	}
	return nil
}

func (b *broker) stop(ctx context.Context) error {
	p := b.process
	b.process = nil
	return p.stop(ctx)
}

func (b *broker) kill() error {
	p := b.process
	b.process = nil
	return p.kill()
}

// Close ends the brokers and removes their data. It reports brokers that have ended by themselves. Later calls return
// the same result.
func (c *Cluster) Close() error {
	c.closing.Do(func() {
		var errs []error
		for _, b := range c.brokers {
			b.mu.Lock()
			errs = append(errs, b.kill())
			b.client.Release()
			b.inner.Release()
			b.registry.Release()
			b.closed = true
			b.mu.Unlock()
		}
		if err := errors.Join(append(errs, c.store.kill(), os.RemoveAll(c.dir))...); err != nil {
			c.err = fmt.Errorf("klammtest: %w", err)
		}
	})
	return c.err
}
