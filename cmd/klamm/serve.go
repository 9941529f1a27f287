package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/startup"
	"klamm/internal/node"
	"klamm/internal/protocol/config"
	"klamm/internal/tools/cli"
)

const serveUsage = `Run a klamm broker until SIGTERM, SIGINT or SIGHUP (a second signal exits at once).

Usage: klamm serve [server.properties] [options]

  server.properties      a Kafka broker's configuration file. The keys have the same
                         meaning as in Kafka. The default is broker.id=1,
                         listeners=PLAINTEXT://127.0.0.1:9092, log.dirs=./klamm-data/log
  --override KEY=VALUE   set a key; has priority over file and environment; repeatable
  --log-format FORMAT    text (default) or json; logs go to standard error
  --log-level LEVEL      debug, info (default), warn or error
  --pprof                serve Go profiles at /debug/pprof/ of the web address
  --help

Environment: KAFKA_LOG_RETENTION_MS sets log.retention.ms, and so on, as in
Kafka's container image. It has priority over the file.

`

// serveHelp ends with klamm's own keys and their descriptions.
var serveHelp = serveUsage + ownKeys()

func ownKeys() string {
	var b strings.Builder
	b.WriteString("klamm's own keys, and Kafka's with another default:\n")
	for _, d := range config.BrokerKeys() {
		if !d.Own {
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
	file      string
	overrides []string
	logFormat string
	logLevel  slog.Level
	pprof     bool
	help      bool
}

// serve runs a broker. It returns 0 after a clean stop, 1 if the broker could not start or failed, and 2 for wrong
// usage.
func serve(args []string, stdout, stderr io.Writer) int {
	opts, err := parseServe(args)
	if err != nil {
		fmt.Fprintf(stderr, "klamm serve: %v\n", err)
		return 2
	}
	if opts.help {
		printHelp(stdout, serveHelp)
		return 0
	}
	surviveClosedOutput()
	levels := newLoggers(stderr, opts)
	log := levels.Logger(loglevel.Root)
	cfg, warnings, err := config.Load(opts.file, opts.overrides, os.Environ())
	for _, w := range warnings {
		log.Warn("configuration", "warning", w.String())
	}
	if err != nil {
		fmt.Fprintf(stderr, "klamm serve: %v\n", err)
		return 1
	}
	ctx, stop := stopOnSignal()
	defer stop()
	err = node.Run(ctx, node.Options{Config: cfg, LogLevels: levels, Banner: stdout, Version: version(), Pprof: opts.pprof,
		Ready: func(node.Endpoint) { time.AfterFunc(time.Second, startup.End) }}) // the first clients need not wait for a collection
	if err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintf(stderr, "klamm serve: %v\n", err)
		if errors.Is(err, node.ErrInUse) || errors.Is(err, syscall.EADDRINUSE) {
			fmt.Fprint(stderr, secondBroker)
		}
		return 1
	}
	return 0
}

// secondBroker is a hint for users who start a broker while another one is running.
const secondBroker = `Several brokers on this machine: klamm dev
Another separate broker, in another folder:
  klamm serve --override listeners=PLAINTEXT://127.0.0.1:9093 --override web.listen=127.0.0.1:8081
`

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
	f.BoolVar(&o.pprof, "pprof", false, "serve Go profiles at /debug/pprof/ of the web address")
	f.FuncP("port", "p", "", func(v string) error {
		return fmt.Errorf("there is no such option; use --override listeners=PLAINTEXT://127.0.0.1:%s", v)
	})
	f.Lookup("port").Hidden = true
}

func parseLevel(l *slog.Level, text string) error {
	if l.UnmarshalText([]byte(text)) != nil {
		return errors.New("want debug, info, warn or error")
	}
	return nil
}

func parseServe(args []string) (o serveOptions, err error) {
	words, help, err := cli.ParseOptions("serve", o.define, args)
	o.help = help
	if len(words) > 0 {
		o.file = words[0]
	}
	if len(words) > 1 && err == nil {
		err = fmt.Errorf("%q: there can be only one configuration file, and %q was already given", words[1], words[0])
	}
	return o, err
}

// newLoggers returns the loggers. Their levels can be changed while the broker runs.
func newLoggers(w io.Writer, o serveOptions) *loglevel.Levels {
	everything := &slog.HandlerOptions{Level: loglevel.Trace}
	if o.logFormat == "json" {
		return loglevel.New(slog.NewJSONHandler(w, everything), o.logLevel)
	}
	return loglevel.New(slog.NewTextHandler(w, everything), o.logLevel)
}
