package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/tcpport"
	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/klammapi/devcontrol"
	"klamm/internal/server/admin"
	"klamm/internal/stores"
	"klamm/internal/web"
)

// DevOptions configures a cluster for development and tests. Its brokers run in this process.
type DevOptions struct {
	Brokers  int               // at least 1
	Dir      string            // data of the whole cluster; it may contain an earlier dev cluster with the same number of brokers
	Port     int               // of the first broker; the others use the following ports. 0 for free ports
	Web      string            // web address of the cluster; "" for none
	Registry string            // address of the cluster's schema registry; "" for none
	Settings map[string]string // for every broker; they override the defaults of a dev cluster
	// Adjust may change the settings of one broker, also its listeners and log dirs. It may be nil.
	Adjust    func(broker int, settings map[string]string)
	Log       *slog.Logger
	LogLevel  slog.Level // initial level of each broker's loggers; it can be changed to any level that Log writes
	Version   string
	SharedDir string // see Options
	// Ready is called when all brokers know each other.
	Ready func(DevCluster)
}

// DevCluster holds the addresses of a running dev cluster.
type DevCluster struct {
	Bootstrap []string // host:port of each broker
	Web       string   // URL; "" when it is off
	Registry  string   // likewise
	Control   devcontrol.Cluster
}

// RunDev runs the cluster until ctx ends or a broker fails. The brokers share one etcd in this process. They talk to
// each other over the network, as brokers on different machines do.
func RunDev(ctx context.Context, o DevOptions) error {
	all := o.Log
	o.Log = loglevel.New(all.Handler(), o.LogLevel).Logger(loglevel.Root)
	configs, err := o.configs()
	if err != nil {
		return err
	}
	engine, err := etcdmember.Embedded(ctx, etcdmember.EmbeddedConfig{Dir: filepath.Join(o.Dir, "etcd"), ForTools: true, Log: o.Log})
	if err != nil {
		return fmt.Errorf("start embedded etcd: %w", err)
	}
	d := &devRun{o: o, log: all, engine: engine, configs: configs, ready: make(chan struct{}),
		brokers: make([]atomic.Pointer[devBroker], o.Brokers)}
	d.ctx, d.fail = context.WithCancelCause(ctx)
	defer d.fail(nil)
	return errors.Join(d.run(), engine.Close())
}

// devRun is a running dev cluster.
type devRun struct {
	o        DevOptions
	log      *slog.Logger // writes every level that a broker's loggers may use
	engine   *etcdmember.Engine
	configs  []*config.Broker
	web      *web.DevAddress      // nil for none
	webAt    net.Addr             // of web
	registry *web.RegistryAddress // nil for none
	ctx      context.Context      // ends with the cluster
	fail     context.CancelCauseFunc

	ready     chan struct{} // closed when all brokers have started
	addresses []string      // of the brokers; valid once ready is closed

	changing sync.Mutex                  // held while a broker stops or starts
	brokers  []atomic.Pointer[devBroker] // the last run of each
}

func (d *devRun) run() error {
	c := DevCluster{Control: d}
	if d.o.Web != "" {
		address, err := d.openWeb()
		if err != nil {
			return err
		}
		defer address.Close()
		c.Web = "http://" + d.webAt.String()
	}
	if d.o.Registry != "" {
		l, err := tcpport.Listen(d.ctx, "tcp", d.o.Registry)
		if err != nil { // not wrapped, as in openWeb
			return fmt.Errorf("cannot open the schema registry: %v; choose another address, as in --registry=127.0.0.1:18081", err)
		}
		d.registry = web.OpenRegistry(l, d.o.Log)
		defer d.registry.Close()
		c.Registry = localURL("http://", *d.registry.Addr())
	}
	for i := range d.brokers {
		d.launch(i, len(d.brokers))
	}
	for i := range d.brokers {
		b := d.brokers[i].Load()
		select {
		case <-b.ready:
			d.addresses = append(d.addresses, b.address)
		case <-d.ctx.Done():
			return d.awaitBrokers()
		}
	}
	close(d.ready)
	c.Bootstrap = slices.Clone(d.addresses)
	if d.o.Ready != nil {
		d.o.Ready(c)
	}
	<-d.ctx.Done()
	return d.awaitBrokers()
}

// awaitBrokers waits until the brokers of an ending cluster have stopped.
func (d *devRun) awaitBrokers() error {
	d.changing.Lock()
	defer d.changing.Unlock()
	var errs []error
	for i := range d.brokers {
		b := d.brokers[i].Load()
		<-b.ended
		if hasHappened(b.ready) { // a failed start was reported at its time
			errs = append(errs, b.err)
		}
		for _, port := range b.network.ports {
			port.Release()
		}
	}
	if cause := context.Cause(d.ctx); !errors.Is(cause, context.Canceled) {
		return cause // the first error; later ones may be its consequences
	}
	return errors.Join(errs...)
}

// openWeb opens the web address of the cluster.
func (d *devRun) openWeb() (*web.Address, error) {
	l, err := tcpport.Listen(d.ctx, "tcp", d.o.Web)
	if err != nil {
		// The cause is not wrapped, so that callers do not take it for that of a broker's port.
		return nil, fmt.Errorf("cannot open the HTTP listener: %v; choose another address with --web", err)
	}
	c := d.configs[0]
	site := c.WebSite
	address, err := web.Open(web.AddressOptions{Listener: l, Log: d.o.Log, CertFile: site.CertFile, KeyFile: site.KeyFile,
		Starting: d.whyNoBroker})
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	d.webAt = l.Addr()
	d.web, err = web.NewDevAddress(address, d, c.WebHosts,
		web.Console{Off: site.Console == "off", Open: site.Console == "open", URL: site.URL, Changes: c.WebChanges})
	if err != nil {
		return nil, errors.Join(err, address.Close())
	}
	return address, nil
}

func (d *devRun) whyNoBroker() admin.Health {
	if !hasHappened(d.ready) {
		return admin.Health{Problem: "the brokers are starting", Next: "wait a few seconds"}
	}
	return admin.Health{Problem: "all brokers are down", Next: "klamm dev start 1"}
}

// launch starts the broker with an index. together is Options.Together.
func (d *devRun) launch(i, together int) *devBroker {
	ctx, cancel := context.WithCancel(d.ctx)
	b := &devBroker{web: d.web, webAt: d.webAt, registry: d.registry, cancel: cancel, ready: make(chan struct{}),
		ended: make(chan struct{})}
	former := d.brokers[i].Swap(b)
	if former != nil {
		b.network.ports = former.network.ports
	}
	c, isFirst := d.configs[i], former == nil
	o := Options{
		Config: c, Version: d.o.Version, Together: together, InProcess: d.o.Brokers, SharedDir: d.o.SharedDir, dev: b,
		LogLevels:    loglevel.New(untilKilled{d.log.With("self", c.ID).Handler(), b}, d.o.LogLevel),
		Coordination: d.connect,
		Ready: func(e Endpoint) {
			b.address = e.Bootstrap
			close(b.ready)
		},
	}
	o.Machine = o.realMachine()
	o.Machine.Listen, o.Machine.Dial = b.network.listen, b.network.dial
	go func() {
		defer close(b.ended)
		defer cancel()
		err := Run(ctx, o)
		if err == nil || b.wasKilled() || ctx.Err() != nil && errors.Is(err, context.Canceled) {
			return
		}
		b.err = fmt.Errorf("broker %d: %w", c.ID, err)
		if isFirst || hasHappened(b.ready) { // after a failed restart, the user can try again
			d.fail(b.err)
		}
	}()
	return b
}

func (d *devRun) connect(ctx context.Context) (*stores.Connection, error) {
	s, err := d.engine.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return &stores.Connection{Store: s, Name: "etcd in this process", Close: s.Close, Stopped: d.engine.Stopped(), Reason: d.engine.Err}, nil
}

// configs returns the configuration of each broker and logs its warnings.
func (o DevOptions) configs() ([]*config.Broker, error) {
	if o.Brokers < 1 {
		return nil, errors.New("a cluster needs at least one broker")
	}
	copies := strconv.Itoa(min(3, o.Brokers))
	settings := map[string]string{
		"default.replication.factor":               copies,
		"offsets.topic.replication.factor":         copies,
		"transaction.state.log.replication.factor": copies,
		"transaction.state.log.min.isr":            strconv.Itoa(min(2, o.Brokers)),
		"group.initial.rebalance.delay.ms":         "0",
		"controlled.shutdown.enable":               "false",  // all stop together
		"log.trash.retention.ms":                   "600000", // short, because test suites delete many topics
		"log.flush.interval.messages":              config.NoSyncs,
		"web.access":                               "full",
		"web.cluster.name":                         "klamm dev",
	}
	maps.Copy(settings, o.Settings)
	var out []*config.Broker
	for i := range o.Brokers {
		s := maps.Clone(settings)
		port := 0
		if o.Port != 0 {
			port = o.Port + i
		}
		s["broker.id"] = strconv.Itoa(i + 1)
		s["listeners"] = "PLAINTEXT://" + net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		s["log.dirs"] = filepath.Join(o.Dir, "broker-"+s["broker.id"])
		s["etcd.data.dir"] = filepath.Join(o.Dir, "etcd")
		s["web.listen"] = ""
		if o.Web != "" {
			s["web.listen"] = anyLocalPort // the web API asks the controller there, whichever broker that is
		}
		if o.Registry != "" {
			s["schema.registry.listen"] = anyLocalPort
		}
		if o.Adjust != nil {
			o.Adjust(i+1, s)
		}
		c, warnings, err := config.FromProperties(s)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			for _, w := range warnings {
				o.Log.Warn("configuration", "warning", w.String())
			}
		}
		out = append(out, c)
	}
	return out, nil
}

// BootstrapServers returns the value of the client setting bootstrap.servers.
func (c DevCluster) BootstrapServers() string { return strings.Join(c.Bootstrap, ",") }
