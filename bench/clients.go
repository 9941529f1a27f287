//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/base/wait"
)

// The application's user has ACLs for the names with appPrefix.
const appUser, appPassword, appPrefix = "app", "benchmark", "app-"

// A route is the way of a client to the brokers.
type route struct {
	tls       bool // with SCRAM
	roundTrip int  // in milliseconds; 0 for loopback
}

var direct, secured = route{}, route{tls: true}

func (c *cluster) seed(r route) string {
	if r.tls {
		return fmt.Sprint(loopback, ":", c.port+securePort+1)
	}
	return c.brokers[0].addr
}

// dialer returns a function whose connections count their bytes.
func (c *cluster) dialer(r route, moved *atomic.Int64) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if r.roundTrip > 0 {
			addr = strings.Replace(addr, loopback, distantHost(r.roundTrip), 1)
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		if !r.tls {
			return countingConn{conn, moved}, nil
		}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(readText(filepath.Join(c.opts.dir, caFile))))
		return tls.Client(countingConn{conn, moved}, &tls.Config{RootCAs: roots, ServerName: loopback}), nil
	}
}

type countingConn struct {
	net.Conn
	moved *atomic.Int64
}

func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.moved.Add(int64(n))
	return n, err
}

func (c countingConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.moved.Add(int64(n))
	return n, err
}

// app is the client of an application. It produces with acks=all and idempotence.
type app struct {
	*kgo.Client
	moved        atomic.Int64 // bytes in both directions
	acknowledged atomic.Int64 // records
	consumed     atomic.Int64 // records
}

const kib, batchBytes = 1024, 64 << 10

// firstRecords connect a client to all leaders before a measurement.
const firstRecords = 30

func (c *cluster) app(r route, opts ...kgo.Opt) *app {
	a := new(app)
	all := []kgo.Opt{kgo.SeedBrokers(c.seed(r)), kgo.Dialer(c.dialer(r, &a.moved)), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(10 * time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.RequestTimeoutOverhead(2 * time.Minute), // a repeated request would slow a slow broker down further
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
		kgo.ProducerLinger(5 * time.Millisecond), kgo.ProducerBatchMaxBytes(batchBytes), kgo.MaxBufferedRecords(20_000),
		kgo.ProducerBatchCompression(kgo.NoCompression())}
	if r.tls {
		all = append(all, kgo.SASL(scram.Auth{User: appUser, Pass: appPassword}.AsSha512Mechanism()))
	}
	var err error
	if a.Client, err = kgo.NewClient(append(all, opts...)...); err != nil {
		panic(err) // only options that contradict each other fail
	}
	return a
}

// addUser creates the application's user with its ACLs.
func addUser(ctx context.Context, c *cluster) error {
	users, err := kadm.NewClient(c.admin()).AlterUserSCRAMs(ctx, nil,
		[]kadm.UpsertSCRAM{{User: appUser, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: appPassword}})
	if err := errors.Join(err, users.Error()); err != nil || !c.layout.acls {
		return err
	}
	return c.createACLs(ctx, kadm.NewACLs().Allow("User:"+appUser).AllowHosts("*").Topics(appPrefix).Groups(appPrefix).
		TransactionalIDs(appPrefix).ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead, kadm.OpWrite))
}

var (
	kibEvents   = sync.OnceValue(func() [][]byte { return events(kib) })
	smallEvents = sync.OnceValue(func() [][]byte { return events(100) })
)

// events returns orders in JSON, which zstd compresses three to five times.
func events(size int) [][]byte { return eventsOf(1, 4096, size) }

func eventsOf(seed uint64, n, size int) [][]byte {
	random, values := rand.New(rand.NewPCG(seed, 1)), make([][]byte, n)
	states := []string{"reserved", "paid", "packed", "shipped", "returned"}
	for i := range values {
		v := fmt.Appendf(nil, `{"order":"%016x","customer":"c-%06d","time":%d,"items":[`,
			random.Uint64(), random.IntN(1e6), 1_700_000_000_000+37*int64(i))
		for len(v) < size {
			v = fmt.Appendf(v, `{"sku":"%016x","state":%q,"quantity":%d,"price":%d.%02d},`, random.Uint64(),
				states[random.IntN(len(states))], 1+random.IntN(9), random.IntN(1000), random.IntN(100))
		}
		values[i] = v[:size]
	}
	return values
}

// event returns the record number i, with the order's id as its key.
func event(topic string, values [][]byte, i int) *kgo.Record {
	v := values[i%len(values)]
	return &kgo.Record{Topic: topic, Key: v[10:26], Value: v}
}

// produce writes n records as fast as it can.
func (a *app) produce(ctx context.Context, topic string, values [][]byte, n int) error {
	return a.produceWhile(ctx, topic, values, func(i int) bool { return i < n })
}

// produceWhile writes records as long as more allows, and waits for their acknowledgements.
func (a *app) produceWhile(ctx context.Context, topic string, values [][]byte, more func(i int) bool) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			fail(err)
			return
		}
		a.acknowledged.Add(1)
	}
	for i := 0; more(i) && ctx.Err() == nil; i++ {
		a.Produce(ctx, event(topic, values, i), done)
	}
	return errors.Join(a.Flush(ctx), context.Cause(ctx))
}

// consume reads n records.
func (a *app) consume(ctx context.Context, n int) error {
	for n > 0 {
		fetches := a.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		n -= fetches.NumRecords()
		a.consumed.Add(int64(fetches.NumRecords()))
	}
	return nil
}

// during measures work for the time of a turn, or until it ends. It leaves out the login and TCP's slow start. count
// counts bytes or records.
func (c *cluster) during(ctx context.Context, r route, count func() int64, work func(context.Context) error) (usage, error) {
	const begun = 10_000 // more bytes than a login has
	finished := errors.New("the work has ended before its measurement")
	ctx, end := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer end(nil)
	running.Go(func() {
		if err := work(ctx); err != nil {
			end(err)
		}
		end(finished)
	})
	_ = await(ctx, time.Millisecond, func() (bool, error) { return count() > begun, nil })
	if !wait.Sleep(ctx, time.Duration(10+15*r.roundTrip)*time.Millisecond) {
		return usage{}, context.Cause(ctx)
	}
	stop := c.meter(count)
	if !wait.Sleep(ctx, turnTime) && context.Cause(ctx) != finished {
		return usage{}, context.Cause(ctx)
	}
	return stop(), nil
}
