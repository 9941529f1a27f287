package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/ownership"
	"klamm/internal/base/startup"
	"klamm/internal/compat/image"
	"klamm/internal/config"
	"klamm/internal/node"
	"klamm/internal/stores"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
)

func serveCommand() cli.Command {
	var o serveOptions
	return cli.Command{Path: "serve", Args: "[server.properties]", Max: -1, Short: "Run a broker; takes a Kafka broker's own server.properties",
		Long: serveLong + ownKeys(), Example: "klamm serve\nklamm serve server.properties --override broker.id=2\nklamm serve --check server.properties",
		Offline: true, Flags: o.define, Run: o.run}
}

const serveLong = `It runs until SIGTERM, SIGINT or SIGHUP; a second signal exits at once. Logs go to
standard error.

The keys of the file have the same meaning as in Kafka. The default is broker.id=1,
listeners=PLAINTEXT://127.0.0.1:9092, log.dirs=./klamm-data/log. A file that names
advertised.listeners, ZooKeeper or a quorum listens on all addresses by default.

Environment: KAFKA_LOG_RETENTION_MS sets log.retention.ms, and so on, as in
Kafka's container image. It has priority over the file.

--check opens no log dir and no port, so it can run beside the broker. Its exit
code is 1 if the settings would prevent a start, and 0 for mere warnings.

`

func ownKeys() string {
	var b strings.Builder
	b.WriteString("klamm's own keys, and Kafka's with another default:\n")
	for _, d := range config.BrokerKeys() {
		if !d.Own && d.KafkaDefault == "" {
			continue
		}
		title := "  " + d.Name
		if d.HasDefault && d.Default != "" {
			title += "=" + d.Default
		}
		fmt.Fprintf(&b, "%s\n", title)
		line := "     "
		for _, word := range strings.Fields(d.Doc) {
			if len(line)+1+len(word) > helpWidth {
				fmt.Fprintln(&b, line)
				line = "     "
			}
			line += " " + word
		}
		fmt.Fprintln(&b, line)
	}
	return b.String()
}

const helpWidth = 84

type serveOptions struct {
	overrides []string
	logFormat string
	logLevel  slog.Level
	pprof     bool
	check     bool
	launcher  bool // of the container image
}

// running describes a broker or a cluster that is ready, for programs.
type running struct {
	BootstrapServers string `json:"bootstrapServers" col:",name"`
	Web              string `json:"web,omitempty"`
	Registry         string `json:"registry,omitempty"`
}

func (o *serveOptions) run(in *cli.Input) (*cli.Result, error) {
	file := ""
	if words := in.Args(); len(words) > 1 {
		return nil, cli.Usage(fmt.Errorf("%q: there can be only one configuration file, and %q was already given", words[1], words[0]))
	} else if len(words) == 1 {
		file = words[0]
	}
	if o.check {
		return o.checkSettings(in, file)
	}
	relaxTimers()
	surviveClosedOutput()
	levels := newLoggers(in.Stderr, *o)
	log := levels.Logger(loglevel.Root)
	ctx, stop := stopOnSignal()
	defer stop()
	status := image.NewStatus()
	defer status.Close()
	launch, err := o.load(ctx, file)
	cfg := launch.Config
	for _, w := range launch.Warnings {
		log.Warn("configuration", "warning", w.String())
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, &ops.Error{Text: err.Error(), Next: "For the package's unit, run: chown -R klamm: /etc/klamm", Cause: err}
	}
	if err != nil {
		return nil, err
	}
	for _, change := range cfg.Translated {
		log.Info("translated the configuration", "change", change)
	}
	users := map[string]string{}
	maps.Copy(users, cfg.ScramUsers)
	maps.Copy(users, launch.Seed.Users)
	launch.Seed.Users = users
	if o.launcher {
		defer image.Forward(cfg, log)()
	}
	unit := newUnit(systemdNotifier(log))
	defer unit.ended()
	ready := func(at node.Endpoint) {
		unit.serving()
		status.Ready(cfg, at)
		if o.launcher {
			image.Announce(in.Stdout, cfg)
		}
		time.AfterFunc(time.Second, startup.End)                           // the first clients need not wait for a collection
		_ = in.Print(cli.Data(running{at.Bootstrap, at.Web, at.Registry})) // the broker also serves without a reader of its output
	}
	options := node.Options{Config: cfg, LogLevels: levels, Banner: in.Progress(), Version: version(), Pprof: o.pprof,
		Seed: launch.Seed, Starting: unit.starting, Ready: ready}
	if isJournal(in.Stdout) {
		options.Banner, options.Unattended = &journalWriter{to: options.Banner, level: slog.LevelInfo}, true
	}
	err = node.Run(ctx, options)
	switch {
	case errors.Is(err, context.Canceled):
		return nil, nil
	case errors.Is(err, stores.ErrInUse), errors.Is(err, syscall.EADDRINUSE):
		return nil, &ops.Error{Text: err.Error(), Next: secondBroker, Cause: err}
	case errors.Is(err, fs.ErrPermission):
		var advice string
		for _, dir := range dataDirs(cfg) {
			if line := ownership.Advice(dir); line != "" {
				advice += "\n" + line
			}
		}
		return nil, &ops.Error{Text: err.Error(), Next: advice, Cause: err}
	}
	return nil, err
}

// dataDirs returns the log dirs, and etcd.data.dir unless the store is outside the brokers.
func dataDirs(c *config.Broker) []string {
	if c.ZooKeeper.Connect != "" || len(c.Etcd.Endpoints) > 0 {
		return c.LogDirs
	}
	return append(slices.Clone(c.LogDirs), c.EtcdDataDir)
}

func (o *serveOptions) load(ctx context.Context, file string) (l image.Launch, err error) {
	if o.launcher {
		return image.Load(ctx, file, o.overrides, os.Environ())
	}
	l.Config, l.Warnings, err = config.Load(file, o.overrides, os.Environ())
	return l, err
}

// secondBroker is a hint for users who start a broker while another one is running.
const secondBroker = `
Several brokers on this machine: klamm dev
Another separate broker, in another folder:
  klamm serve --override listeners=PLAINTEXT://127.0.0.1:9093 --override web.listen=127.0.0.1:8081`

func (o *serveOptions) define(f *pflag.FlagSet) {
	o.logFormat = "text"
	f.Func("override", "set a key, KEY=VALUE; has priority over file and environment; repeatable", func(v string) error {
		if !strings.Contains(v, "=") {
			return errors.New("want key=value")
		}
		o.overrides = append(o.overrides, v)
		return nil
	})
	f.Func("log-format", "text (default) or json", func(v string) error {
		if v != "text" && v != "json" {
			return errors.New("want text or json")
		}
		o.logFormat = v
		return nil
	})
	f.Func("log-level", "debug, info (default), warn or error", func(v string) error { return parseLevel(&o.logLevel, v) })
	f.BoolVar(&o.check, "check", false, "only check the settings, and the certificates and keys that they name")
	f.BoolVar(&o.pprof, "pprof", false, "serve Go profiles at /debug/pprof/ of the HTTP listener")
	f.FuncP("port", "p", "", func(v string) error {
		return fmt.Errorf("there is no such option; use --override listeners=PLAINTEXT://127.0.0.1:%s", v)
	})
	f.Lookup("port").Hidden = true
	f.BoolVar(&o.launcher, "image", false, "")
	f.Lookup("image").Hidden = true
}

func parseLevel(l *slog.Level, text string) error {
	if l.UnmarshalText([]byte(text)) != nil {
		return errors.New("want debug, info, warn or error")
	}
	return nil
}

// newLoggers returns the loggers. Their levels can be changed while the broker runs.
func newLoggers(w io.Writer, o serveOptions) *loglevel.Levels {
	if !isJournal(w) {
		return loglevel.New(o.logHandler(w), o.logLevel)
	}
	journal := &journalWriter{to: w}
	return loglevel.New(journalHandler{o.logHandler(journal), journal}, o.logLevel)
}

func (o *serveOptions) logHandler(w io.Writer) slog.Handler {
	everything := &slog.HandlerOptions{Level: loglevel.Trace}
	if o.logFormat == "json" {
		return slog.NewJSONHandler(w, everything)
	}
	return slog.NewTextHandler(w, everything)
}
