package api

import (
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
)

func newTestLanes() *lanes { return newLanes(slog.New(slog.NewTextHandler(io.Discard, nil)), 2) }

func TestLanesKeepTheOrderOfAConnectionAndNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		l := newTestLanes()
		var running sync.WaitGroup
		running.Go(func() { l.run(ctx, 4) })
		var mu sync.Mutex
		var order []string
		note := func(s string) { mu.Lock(); order = append(order, s); mu.Unlock() }
		release := make(chan struct{})
		slow, other := &wire.Request{Conn: &wire.Conn{}}, &wire.Request{Conn: &wire.Conn{}}
		l.submit(slow, func(context.Context) { <-release; note("slow 1") })
		l.submit(slow, func(context.Context) { note("slow 2") })
		l.submit(other, func(context.Context) { note("other") })
		synctest.Wait()
		close(release)
		synctest.Wait()
		if want := []string{"other", "slow 1", "slow 2"}; !slices.Equal(order, want) {
			t.Errorf("got %v, want %v", order, want)
		}
		cancel()
		running.Wait()
	})
}

// connFrom returns the server's side of a new connection from a host.
func (b *testBroker) connFrom(host string) (conn *wire.Conn) {
	b.t.Helper()
	c, err := wire.Dial(b.ctx, "b0:9092", wire.ClientConfig{Dial: func(ctx context.Context, addr string) (net.Conn, error) { return b.net.DialFrom(ctx, host, addr) }})
	if err != nil {
		b.t.Fatal(err)
	}
	b.closers = append(b.closers, c)
	serve := b.h.served[kmsg.DescribeCluster].handle
	b.h.served[kmsg.DescribeCluster].handle = func(ctx context.Context, r *wire.Request) {
		conn = r.Conn
		serve(ctx, r)
	}
	b.doOn(c, 0, kmsg.NewPtrDescribeClusterRequest())
	b.h.served[kmsg.DescribeCluster].handle = serve
	return conn
}

// A client with many connections neither delays the jobs of others nor gets all workers.
func TestLanesServeClientsInTurn(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		ctx, cancel := context.WithCancel(b.ctx)
		l := newTestLanes()
		var mu sync.Mutex
		var order []string
		release := make(chan struct{})
		submit := func(client string) {
			r := &wire.Request{Conn: b.connFrom(client)}
			l.submit(r, func(context.Context) {
				mu.Lock()
				order = append(order, client)
				mu.Unlock()
				if client == "192.0.2.1" {
					<-release
				}
			})
		}
		for range 50 {
			submit("192.0.2.1")
		}
		submit("192.0.2.2")
		submit("192.0.2.3")
		var running sync.WaitGroup
		running.Go(func() { l.run(ctx, 3) })
		synctest.Wait()
		slices.Sort(order)
		same(t, []string{"192.0.2.1", "192.0.2.1", "192.0.2.2", "192.0.2.3"}, order)
		close(release)
		synctest.Wait()
		same(t, 52, len(order))
		cancel()
		running.Wait()
	})
}

func TestLanesRunEveryJobAlsoAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		l := newTestLanes()
		var running sync.WaitGroup
		running.Go(func() { l.run(ctx, 1) })
		var mu sync.Mutex
		ran, over := 0, 0
		job := func(ctx context.Context) {
			mu.Lock()
			defer mu.Unlock()
			ran++
			if ctx.Err() != nil {
				over++
			}
		}
		release := make(chan struct{})
		l.submit(&wire.Request{Conn: &wire.Conn{}}, func(ctx context.Context) { <-release; job(ctx) })
		for range 3 {
			r := &wire.Request{Conn: &wire.Conn{}}
			for range 5 {
				l.submit(r, job)
			}
		}
		synctest.Wait()
		cancel()
		close(release)
		running.Wait()
		l.submit(&wire.Request{Conn: &wire.Conn{}}, job)
		if ran != 17 || over < 15 {
			t.Errorf("%d of 17 jobs ran, %d of them with a context that is over", ran, over)
		}
	})
}
