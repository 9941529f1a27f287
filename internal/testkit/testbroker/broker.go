// Package testbroker runs real brokers in the process of a test, on loopback and in the test's temporary directories.
// A [Broker] is one of them, a [Cluster] has several on a store in memory, and [Dev] runs a dev cluster on etcd. A test
// uses them as people do: with Kafka's clients, klamm's commands, Kafka's tools, or a [Browser].
//
// The package imports node, so only external test packages can use it. A test binary that does takes seconds to link.
// So such tests share a few packages: recovery, tools, web and node. Their TestMain calls [Main].
//
// Brokers in processes of their own are in package testcluster.
package testbroker

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/node"
	"klamm/internal/stores"
	"klamm/internal/testkit/testcluster"
	_ "klamm/internal/testkit/testdisk" // brokers sync to the disk
	"klamm/internal/testkit/testsize"
)

// Main runs the tests of a package, with as many at once as the cores can bear.
func Main(m *testing.M) {
	testcluster.Budget(2)
	wal.SegmentSizeBytes = testsize.Pick(1<<20, wal.SegmentSizeBytes) // each etcd allocates four such files
	// With this variable of the user, each client of a bucket would copy all certificates of the system.
	_ = os.Unsetenv("AWS_CA_BUNDLE")
	m.Run()
}

// Default is a value for a setting of Config that stands for klamm's own default.
const Default = "<default>"

// Config returns the configuration of broker 1 with free ports, and with its logs and its etcd below dir. The settings
// override these defaults.
func Config(t testing.TB, dir string, settings map[string]string) *config.Broker {
	t.Helper()
	settings = Settings(map[string]string{
		"broker.id":                        "1",
		"listeners":                        "PLAINTEXT://127.0.0.1:0",
		"web.listen":                       "127.0.0.1:0",
		"log.dirs":                         filepath.Join(dir, "data"),
		"etcd.data.dir":                    filepath.Join(dir, "etcd"),
		"offsets.topic.replication.factor": "1",
		"offsets.topic.num.partitions":     "3",
		"group.initial.rebalance.delay.ms": "0",
		"audit.topic.enable":               "false", // it appears a moment after the first change, and tests count topics
	}, settings)
	maps.DeleteFunc(settings, func(_, value string) bool { return value == Default })
	cfg, _, err := config.FromProperties(settings)
	must(t, err)
	return cfg
}

// Settings returns the settings of all the maps. A later map overrides an earlier one.
func Settings(all ...map[string]string) map[string]string {
	settings := map[string]string{}
	for _, m := range all {
		maps.Copy(settings, m)
	}
	return settings
}

// Broker is a broker in this process. It stops when its test ends, and a failed test keeps its log.
//
// A Broker with only Addr or Web stands for a broker that something else has started, and makes clients for it.
type Broker struct {
	// The addresses are known once the broker serves.
	Addr      string // host:port of the first listener
	Web       string // URL of the web address
	Registry  string // URL of the schema registry; "" for none
	Listeners string // all listeners as the banner has them, such as "A://host:port B://host:port"

	Log     *Buffer
	Serving chan struct{} // closed when the broker serves clients
	Ended   chan struct{} // closed when the broker has stopped or failed

	banner Buffer
	cancel context.CancelFunc
	err    error // the result of node.Run, once Ended is closed
}

// Start starts a broker with the metadata store that cfg names, and waits until it serves.
func Start(t testing.TB, cfg *config.Broker) *Broker {
	t.Helper()
	return StartWith(t, node.Options{Config: cfg})
}

// StartOn is like Start, with a store of the test.
func StartOn(t testing.TB, cfg *config.Broker, s coord.Store) *Broker {
	t.Helper()
	return StartWith(t, node.Options{Config: cfg, Coordination: Coordination(s)})
}

// StartWith is like Start, with the options of [Begin].
func StartWith(t testing.TB, o node.Options) *Broker {
	t.Helper()
	b := Begin(t, o)
	b.AwaitStart(t)
	return b
}

// Coordination returns the option of node that gives a broker a store of the test. The broker does not close it.
func Coordination(s coord.Store) func(context.Context) (*stores.Connection, error) {
	return func(context.Context) (*stores.Connection, error) {
		return &stores.Connection{Store: s, Name: "memory", Close: func() error { return nil }}, nil
	}
}

// Begin starts a broker without waiting until it serves. It sets the options Log, Banner, Version and Ready. Unless
// tests run at full size, the broker's reserve file takes no space.
func Begin(t testing.TB, o node.Options) *Broker {
	ctx, cancel := context.WithCancel(context.Background())
	b := &Broker{Log: &Buffer{}, Serving: make(chan struct{}), Ended: make(chan struct{}), cancel: cancel}
	o.Log, o.Banner, o.Version = slog.New(slog.NewTextHandler(b.Log, nil)), &b.banner, "test"
	o.Ready = func(node.Endpoint) { close(b.Serving) }
	if o.Machine == nil && !testsize.IsFull() {
		o.Machine = node.RealMachine()
		o.Machine.Disks = sparseDisks{o.Machine.Disks}
	}
	go func() {
		defer close(b.Ended)
		b.err = node.Run(ctx, o)
	}()
	t.Cleanup(func() {
		_ = b.Stop()
		testcluster.KeepLog(t, fmt.Sprint("broker ", o.Config.ID), b.Log.String())
	})
	return b
}

// AwaitStart waits until a broker of [Begin] serves, and reads its addresses from its banner.
func (b *Broker) AwaitStart(t testing.TB) {
	t.Helper()
	select {
	case <-b.Serving:
	case <-b.Ended:
		t.Fatalf("the broker did not start: %v\n%s", b.err, b.Log)
	}
	find := func(pattern string) string {
		m := regexp.MustCompile(pattern).FindStringSubmatch(b.banner.String())
		if m == nil {
			t.Fatalf("the banner lacks %s:\n%s", pattern, &b.banner)
		}
		return m[1]
	}
	b.Listeners = find(`listeners\s+(.*)`)
	b.Addr, b.Web = find(`listeners\s+[A-Z_]+://(\S+)`), find(`web\s+(http://\S+)`)
	b.Registry = find(`(?:\n  registry\s+|\z)(\S*)`)
}

// Stop stops the broker unless it has ended, and returns the result of [node.Run].
func (b *Broker) Stop() error {
	b.cancel()
	<-b.Ended
	return b.err
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
