package node

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"

	"klamm/internal/web"
)

// devBroker is one run of a broker in a dev cluster, from its start to its stop. The methods that a broker calls accept
// nil, which stands for a broker outside of a dev cluster.
type devBroker struct {
	network  devNetwork
	web      *web.DevAddress      // of the cluster; nil for none
	webAt    net.Addr             // of web
	registry *web.RegistryAddress // of the cluster; nil for none
	cancel   context.CancelFunc

	ready   chan struct{} // closed when the broker serves
	address string        // for clients; valid once ready is closed
	service *service      // likewise
	ended   chan struct{} // closed when it has stopped
	err     error         // valid once ended is closed

	handOver atomic.Bool // it stops alone, with a controlled shutdown
	killed   atomic.Bool
}

// handsOver reports whether the stop is a controlled shutdown. enabled is controlled.shutdown.enable.
func (b *devBroker) handsOver(enabled bool) bool {
	if b == nil {
		return enabled
	}
	return (enabled || b.handOver.Load()) && !b.wasKilled()
}

func (b *devBroker) wasKilled() bool { return b != nil && b.killed.Load() }

func (b *devBroker) isUp() bool { return hasHappened(b.ready) && !hasHappened(b.ended) }

func hasHappened(event <-chan struct{}) bool {
	select {
	case <-event:
		return true
	default:
		return false
	}
}

// kill is a crash for clients, for other brokers and for the logs. The goroutines still have to end in order, because
// the process lives on.
func (b *devBroker) kill() {
	b.killed.Store(true)
	b.network.cut()
	b.cancel()
}

// closingLogs returns the context for closing the logs. After a kill it has ended, which leaves them as they are.
func (b *devBroker) closingLogs(ctx context.Context) context.Context {
	if !b.wasKilled() {
		return ctx
	}
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return ctx
}

// consoleURL returns the web address of the cluster for a browser on this machine.
func (b *devBroker) consoleURL(hasCertificate bool) string {
	at, scheme := *b.webAt.(*net.TCPAddr), "http://"
	if hasCertificate && !at.IP.IsLoopback() {
		scheme = "https://"
	}
	return localURL(scheme, at)
}

// untilKilled drops the log of a killed broker, which would complain about its closed sockets.
type untilKilled struct {
	slog.Handler
	broker *devBroker
}

// Handle implements slog.Handler.
func (h untilKilled) Handle(ctx context.Context, r slog.Record) error {
	if h.broker.wasKilled() {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h untilKilled) WithAttrs(attrs []slog.Attr) slog.Handler {
	return untilKilled{h.Handler.WithAttrs(attrs), h.broker}
}

// WithGroup implements slog.Handler.
func (h untilKilled) WithGroup(name string) slog.Handler {
	return untilKilled{h.Handler.WithGroup(name), h.broker}
}
