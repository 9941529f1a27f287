package whole

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/tools/ops"
)

// clientHost runs the applications and the tools.
const clientHost = "127.0.2.1"

func (w *world) dialer() kgo.Opt { return w.dialerOf(clientHost) }

func (w *world) dialerOf(host string) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // as franz-go's own dialer
		defer cancel()
		return w.net.DialFrom(ctx, host, address)
	})
}

// bootstrap returns the addresses of the brokers in a random order.
func (w *world) bootstrap() (addresses []string) {
	for _, m := range w.shuffledBrokers() {
		addresses = append(addresses, m.address())
	}
	return addresses
}

// client returns a client that the caller must close.
func (w *world) client(opts ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append(w.clientOptions(), opts...)...))
}

func (w *world) clientOptions() []kgo.Opt {
	return []kgo.Opt{w.dialer(), kgo.SeedBrokers(w.bootstrap()...), kgo.WithContext(w.ctx), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(500 * time.Millisecond)}
}

// withTools gives each attempt of a step new connections, as each run of a klamm command has.
func (w *world) withTools(step func(context.Context, *ops.Client) error) func(context.Context) error {
	return func(ctx context.Context) error {
		tools := must(ops.New(w.bootstrap(), w.dialer()))
		defer tools.Close()
		return step(ctx, tools)
	}
}

// command repeats a step with klamm's tools until it succeeds.
func (w *world) command(what string, step func(context.Context, *ops.Client) error) {
	w.await(stuck, what, w.withTools(step))
	w.note("  done: %s", what)
}

// request does the same with a plain client.
func (w *world) request(what string, step func(context.Context, *kgo.Client) error) {
	w.await(stuck, what, func(ctx context.Context) error {
		client := w.client()
		defer client.Close()
		return step(ctx, client)
	})
	w.note("  done: %s", what)
}

// once runs a change that must not happen again later, such as a deletion before its undo. A request that has timed
// out may still wait at a cut link or a hung disk, and no broker can know that its sender has given up. So after a slow
// change, this waits for the end of the present fault.
func (w *world) once(change func()) {
	began := time.Now()
	change()
	if time.Since(began) > 3*time.Second {
		w.calmly(func() { w.sleep(time.Second) })
	}
}

func except(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

// ifRetriable returns nil for an error code that is a final response.
func ifRetriable(err error) error {
	if kerr.IsRetriable(err) {
		return err
	}
	return nil
}

// withoutTopicIDs limits a client to the versions of requests that only have the names of topics.
func withoutTopicIDs() kgo.Opt { return kgo.MaxVersions(kversion.V2_7_0()) }
