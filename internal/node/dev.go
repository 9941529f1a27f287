package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"klamm/internal/base/loglevel"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/protocol/config"
	"klamm/internal/stores"
)

// DevOptions configures a cluster for development and tests. Its brokers run in this process.
type DevOptions struct {
	Brokers  int               // at least 1
	Dir      string            // data of the whole cluster; it may contain an earlier dev cluster with the same number of brokers
	Port     int               // of the first broker; the others use the following ports. 0 for free ports
	Web      string            // web address of the first broker; the others use free ports. "" for none
	Settings map[string]string // for every broker; they override the defaults of a dev cluster
	// Adjust may change the settings of one broker, also its listeners and log dirs. It may be nil.
	Adjust   func(broker int, settings map[string]string)
	Log      *slog.Logger
	LogLevel slog.Level // initial level of each broker's loggers; it can be changed to any level that Log writes
	Version  string
	// Ready is called when all brokers know each other.
	Ready func(DevCluster)
}

// DevCluster holds the addresses of a running dev cluster.
type DevCluster struct {
	Bootstrap []string // host:port of each broker
	Web       string   // URL; "" when it is off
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
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	d := &devRun{o: o, log: all, engine: engine, endpoints: make([]Endpoint, o.Brokers)}
	d.ready.Add(o.Brokers)
	var brokers sync.WaitGroup
	errs := make([]error, o.Brokers)
	for i, c := range configs {
		brokers.Go(func() {
			if errs[i] = d.run(ctx, i, c); errs[i] != nil {
				errs[i] = fmt.Errorf("broker %d: %w", i+1, errs[i])
				stop(errs[i])
			}
		})
	}
	brokers.Wait()
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		return errors.Join(cause, engine.Close()) // the first error; later ones may be its consequences
	}
	return errors.Join(append(errs, engine.Close())...)
}

type devRun struct {
	o         DevOptions
	log       *slog.Logger // writes every level that a broker's loggers may use
	engine    *etcdmember.Engine
	ready     sync.WaitGroup // brokers that do not serve yet
	endpoints []Endpoint     // of brokers that serve
	once      sync.Once
}

func (d *devRun) run(ctx context.Context, i int, c *config.Broker) error {
	err := Run(ctx, Options{
		Config: c, LogLevels: loglevel.New(d.log.With("self", c.ID).Handler(), d.o.LogLevel), Version: d.o.Version, Together: d.o.Brokers,
		InProcess: d.o.Brokers,
		Coordination: func(ctx context.Context) (*stores.Connection, error) {
			s, err := d.engine.Connect(ctx)
			if err != nil {
				return nil, err
			}
			return &stores.Connection{Store: s, Name: "etcd in this process", Close: s.Close, Stopped: d.engine.Stopped(), Reason: d.engine.Err}, nil
		},
		Ready: func(e Endpoint) {
			d.endpoints[i] = e
			d.ready.Done()
			d.once.Do(func() { go d.announce() })
		},
	})
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// announce calls Ready when all brokers serve. If a broker never does, announce ends with the process.
func (d *devRun) announce() {
	d.ready.Wait()
	if d.o.Ready == nil {
		return
	}
	c := DevCluster{Web: d.endpoints[0].Web}
	for _, e := range d.endpoints {
		c.Bootstrap = append(c.Bootstrap, e.Bootstrap)
	}
	d.o.Ready(c)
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
		"web.access":                               "full",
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
		s["web.listen"] = o.Web
		if i > 0 && o.Web != "" {
			s["web.listen"] = "127.0.0.1:0" // the web of the first broker asks the controller, whichever broker that is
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
