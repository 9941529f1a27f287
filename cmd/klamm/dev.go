package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/shell"
	"klamm/internal/base/tcpport"
	"klamm/internal/klammapi/devcontrol"
	"klamm/internal/node"
	"klamm/internal/tools/cli"
)

func devCommand() cli.Command {
	var o devOptions
	return cli.Command{Path: "dev", Args: "[-- COMMAND [ARGUMENTS]]", Max: -1, Short: "Run a whole cluster in one process, for development and CI",
		Long: `When all brokers are ready, klamm prints a line "bootstrap.servers=...". Then it runs
COMMAND, if there is one, with that value in BOOTSTRAP. When the command ends, the
cluster stops, and klamm returns the command's exit code. With --registry, the URL of the
schema registry is in the line "schema.registry.url=..." and in SCHEMA_REGISTRY_URL.

To test a failover, run klamm dev stop, kill or start in another terminal, or in COMMAND.`,
		Example: "klamm dev\nklamm dev --registry\nklamm dev --port 0 -- make test", Offline: true, MayBeZero: []string{"dir"}, Flags: o.define, Run: o.run}
}

type devOptions struct {
	node.DevOptions
	web      string
	webGiven bool
	logLevel slog.Level
	command  []string
}

const defaultRegistry = "127.0.0.1:8081"

func (o *devOptions) define(f *pflag.FlagSet) {
	o.Brokers, o.Port, o.Settings, o.web, o.logLevel = 3, 9092, map[string]string{}, "127.0.0.1:8080", slog.LevelWarn
	f.Func("brokers", "number of brokers (default 3)", func(v string) (err error) {
		if o.Brokers, err = strconv.Atoi(v); err != nil || o.Brokers < 1 || o.Brokers > 100 {
			return errors.New("want a number from 1 to 100")
		}
		return nil
	})
	f.StringVar(&o.Dir, "dir", "", "keep the data in this directory (default: a temporary one that is removed at the end)")
	f.Func("port", "port of the first broker; the others use the next ports (default 9092; 0 for free ports)", func(v string) (err error) {
		if o.Port, err = strconv.Atoi(v); err != nil || o.Port < 0 || o.Port > 65535 {
			return errors.New("want a port")
		}
		return nil
	})
	f.Func("web", "HTTP listener with the console (default 127.0.0.1:8080, or a free port if that is taken; \"\" turns it off)", func(v string) error {
		o.web, o.webGiven = v, true
		return nil
	})
	f.StringVar(&o.Registry, "registry", "", "run a schema registry, at "+defaultRegistry+" (a free port with --port 0) or at "+
		"--registry=HOST:PORT")
	f.Lookup("registry").NoOptDefVal = defaultRegistry
	f.Func("override", "set a key of all brokers, KEY=VALUE; repeatable", func(v string) error {
		key, value, ok := strings.Cut(v, "=")
		if !ok {
			return errors.New("want key=value")
		}
		o.Settings[strings.TrimSpace(key)] = strings.TrimSpace(value)
		return nil
	})
	f.Func("log-level", "debug, info, warn (default) or error", func(v string) error { return parseLevel(&o.logLevel, v) })
}

func (o *devOptions) run(in *cli.Input) (*cli.Result, error) {
	var words []string
	switch words, o.command = in.Words(); {
	case len(words) > 0:
		return nil, cli.Usage(fmt.Errorf("%q is not stop, kill or start; write a command after --", words[0]))
	case o.command != nil && len(o.command) == 0:
		return nil, cli.Usage(errors.New("the command after -- is missing"))
	}
	code, err := runDev(*o, node.RunDev, func(c node.DevCluster, text string) {
		_ = in.Print(cli.Text(running{c.BootstrapServers(), c.Web, c.Registry}, text)) // the cluster also serves without a reader
	}, in.Stderr)
	if err != nil {
		code = max(code, 1)
	}
	return nil, cli.Exit(code, err)
}

// runDev runs the cluster and the command. run runs the cluster until its context ends or a broker fails. Without a
// command, show gets the cluster when it is ready, with a text for people.
func runDev(o devOptions, run func(context.Context, node.DevOptions) error, show func(node.DevCluster, string), stderr io.Writer) (code int, err error) {
	began := time.Now()
	surviveClosedOutput()
	place := o.Dir
	if o.Dir == "" {
		if o.Dir, err = os.MkdirTemp("", "klamm-dev-"); err != nil {
			return 0, err
		}
		o.SharedDir = o.Dir // so that a killed broker leaves nothing behind
		place = "in a temporary directory, removed at the end"
		defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
	}
	var level slog.LevelVar
	level.Set(loglevel.Trace) // the brokers' own levels filter the log
	o.Log = slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: &level}))
	o.LogLevel = o.logLevel
	o.Version, o.Web, o.Registry = version(), o.webAddress(), o.registryAddress()
	ctx, stop := stopOnSignal()
	defer stop()
	ctx, end := context.WithCancel(ctx)
	defer end()
	if o.logLevel == slog.LevelWarn {
		// Brokers that stop together lose their connections to each other. This is no reason for warnings.
		context.AfterFunc(ctx, func() { level.Set(slog.LevelError) })
	}
	ready := make(chan node.DevCluster, 1)
	o.Ready = func(c node.DevCluster) { ready <- c }
	ran := make(chan error, 1)
	go func() {
		defer end() // the command needs the cluster
		ran <- run(ctx, o.DevOptions)
	}()
	select {
	case err := <-ran:
		return 0, devHint(err)
	case c := <-ready:
		if stopControl, err := devcontrol.Serve(ctx, c.Control); err != nil {
			o.Log.Warn("klamm dev stop, kill and start cannot reach this cluster", "err", err)
		} else {
			defer stopControl()
		}
		if o.command == nil {
			var text strings.Builder
			printDev(&text, c, o, place, time.Since(began))
			show(c, text.String())
			return 0, <-ran
		}
		code, err = runCommand(ctx, o.command, c)
		end()
		return code, errors.Join(err, <-ran)
	}
}

// webAddress returns the requested address. If the default one is in use, it returns a free one.
func (o devOptions) webAddress() string {
	if o.webGiven || o.web == "" {
		return o.web
	}
	l, err := tcpport.Listen(context.Background(), "tcp", o.web)
	if err != nil {
		return "127.0.0.1:0"
	}
	_ = l.Close() // it was only a check
	return o.web
}

// registryAddress returns the address of the schema registry, or "". Unlike the console, it does not give way to a
// program on its port, because applications would then use that one.
func (o devOptions) registryAddress() string {
	address := cmp.Or(o.Registry, o.Settings["schema.registry.listen"])
	if o.Registry == defaultRegistry && o.Port == 0 {
		return "127.0.0.1:0"
	}
	if _, err := strconv.Atoi(address); err == nil {
		return "127.0.0.1:" + address
	}
	return address
}

// devHint adds a hint to the most common error.
func devHint(err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w. Choose other ports with --port, or --port 0 for free ones", err)
	}
	return err
}

func printDev(w io.Writer, c node.DevCluster, o devOptions, place string, took time.Duration) {
	noun := "brokers are"
	if o.Brokers == 1 {
		noun = "broker is"
	}
	fmt.Fprintf(w, "klamm %s: %d %s ready after %v\n", o.Version, o.Brokers, noun, took.Round(time.Millisecond))
	fmt.Fprintf(w, "bootstrap.servers=%s\n", c.BootstrapServers())
	if c.Registry != "" {
		fmt.Fprintf(w, "schema.registry.url=%s\n", c.Registry)
	}
	fmt.Fprintf(w, "  data  %s\n", place)
	if c.Web != "" {
		fmt.Fprintf(w, "  web   %s\n", c.Web)
	}
	fmt.Fprintf(w, "  try   %s\n", shell.Command("klamm topic create orders", shell.Option("-b", c.Bootstrap[0])))
	fmt.Fprintf(w, "        %s\n", shell.Command("klamm dev kill", strconv.Itoa(o.Brokers), shell.Option("-b", c.Bootstrap[0])))
	fmt.Fprintf(w, "  stop  Ctrl-C\n")
}

// runCommand runs the command until it exits. If the cluster ends first, because of a signal or a failure, it asks the
// command to stop.
func runCommand(ctx context.Context, command []string, c node.DevCluster) (int, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	// klamm's own commands must use this cluster, not the user's context with its brokers and its login.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "KLAMM_CONTEXT=") })
	for _, name := range []string{"BOOTSTRAP", "BOOTSTRAP_SERVERS", "KLAMM_BROKERS"} {
		cmd.Env = append(cmd.Env, name+"="+c.BootstrapServers())
	}
	if c.Registry != "" {
		cmd.Env = append(cmd.Env, "SCHEMA_REGISTRY_URL="+c.Registry)
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit) && exit.ExitCode() >= 0:
		return exit.ExitCode(), nil
	case err != nil:
		return 1, fmt.Errorf("run %s: %w", command[0], err)
	}
	return 0, nil
}
