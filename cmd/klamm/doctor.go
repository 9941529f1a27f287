package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
	"sigs.k8s.io/yaml"

	"klamm/internal/node"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/finding"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/clientprops"
	"klamm/internal/tools/doctor"
)

const doctorHelp = `Find problems in a cluster, with their effects on users and the next steps. It writes
nothing. docs/reference/findings.md lists all findings.

Usage: klamm doctor [-b HOST:PORT] [options]
       klamm doctor        --zookeeper HOST:PORT[,..][/CHROOT] [options]
       klamm doctor repair --zookeeper HOST:PORT[,..][/CHROOT] [--yes] [options]

The first form asks the brokers, of klamm or of Apache Kafka, from any machine. It finds
partitions without a leader, brokers that are down or behind, full disks, records that
were lost or set aside, and groups without members.

  -b, --brokers LIST     brokers to ask (default: KLAMM_BROKERS, the current context,
                         or 127.0.0.1:9092)
  -c, --context NAME     a cluster by its name, see klamm context
  --timeout DURATION     give up on one check after this time (default 30s)

With --zookeeper or --config it examines the state in ZooKeeper, of Kafka's brokers or
klamm's. It finds deletions that are stuck, with the reasons, useless or unreadable
nodes, and controllers that keep failing or cannot write.

  --zookeeper LIST       addresses of ZooKeeper, as in zookeeper.connect
  --config FILE          a broker's server.properties, for zookeeper.connect and for
                         zookeeper.sasl.*, zookeeper.ssl.*
  --bootstrap-server LIST
                         also ask the brokers. This finds differences from ZooKeeper,
                         failed log dirs, replicas without an assignment, and brokers
                         that hang or are cut off
  --command-config FILE  Kafka's client properties for the brokers, such as
                         security.protocol, ssl.*, sasl.*
  --log-dirs LIST        also examine these log dirs on this machine. This finds
                         directories whose removal is overdue, and replicas without an
                         assignment or of former topics
  --pause DURATION       the pause between the two checks (default 2s). Only problems
                         in both checks are reported; elections in between are counted
  --deletion-grace DURATION
                         a deletion without a visible obstacle is stuck when it is
                         older (default 1m)
  -o, --output FORMAT    text (default), json, yaml, or name for the code and the
                         subject of each finding
  --watch [DURATION]     repeat at this interval (default 1s) until Ctrl-C
  --yes                  repair without asking; needed in a pipe
  --help

repair shows its changes first. It only removes markers and configs of topics that do
not exist, and the entries of such topics in election and reassignment requests. It only
makes a change if the node and the controller's epoch have not changed meanwhile.

Exit codes: 0 no findings or only information, 1 warnings, 2 errors,
            64 wrong usage, 69 ZooKeeper or the brokers do not answer.
            repair: 0 all done or nothing to do, 1 not all done or not confirmed.
`

// The exit codes of klamm doctor. 64 and 69 are from sysexits.h, because 1 and 2 are the severity of the findings.
const (
	exitUsage       = 64
	exitUnavailable = 69
)

type doctorOptions struct {
	zookeeper, config, bootstrap, context, commandConfig, logDirs, output string
	yes, help, repair                                                     bool
	pause, grace, watch, timeout                                          time.Duration
}

// byBrokers reports whether only the brokers are asked, and not ZooKeeper.
func (o *doctorOptions) byBrokers() bool { return o.zookeeper == "" && o.config == "" }

func (o *doctorOptions) define(f *pflag.FlagSet) {
	f.StringVarP(&o.bootstrap, "brokers", "b", "", "brokers to ask (default: KLAMM_BROKERS, the current context, or 127.0.0.1:9092)")
	f.StringVar(&o.bootstrap, "bootstrap-server", "", "with --zookeeper: also ask these brokers")
	f.StringVarP(&o.context, "context", "c", "", "a cluster by its name, see klamm context")
	f.StringVar(&o.zookeeper, "zookeeper", "", "addresses of ZooKeeper, as in zookeeper.connect")
	f.StringVar(&o.config, "config", "", "a broker's server.properties, for zookeeper.*")
	f.StringVar(&o.commandConfig, "command-config", "", "Kafka's client properties for the brokers")
	f.StringVar(&o.logDirs, "log-dirs", "", "also examine these log dirs on this machine")
	f.DurationVar(&o.pause, "pause", 2*time.Second, "the pause between the two checks")
	f.DurationVar(&o.grace, "deletion-grace", doctor.DefaultDeletionGrace, "a deletion without a visible obstacle is stuck when it is older")
	f.StringVarP(&o.output, "output", "o", "text", "text, json, yaml or name")
	f.DurationVar(&o.watch, "watch", 0, "repeat at this interval until Ctrl-C")
	f.Lookup("watch").NoOptDefVal = "1s"
	f.DurationVar(&o.timeout, "timeout", doctorTimeout, "give up on one check of the brokers after this time")
	f.BoolVar(&o.yes, "yes", false, "repair without asking")
}

func parseDoctor(args []string) (doctorOptions, error) {
	var o doctorOptions
	words, help, err := cli.ParseOptions("doctor", o.define, args)
	if o.help = help; err != nil || help {
		return o, err
	}
	if len(words) > 0 && words[0] == "repair" {
		o.repair, words = true, words[1:]
	}
	if o.output == "table" || o.output == "wide" { // the names of the other commands
		o.output = "text"
	}
	switch {
	case len(words) > 0:
		return o, fmt.Errorf("%q: the only command is repair", words[0])
	case o.byBrokers() && (o.repair || o.logDirs != ""):
		return o, errors.New("repair and --log-dirs need ZooKeeper: name it with --zookeeper or --config. Without these options, klamm's brokers report their own log dirs")
	case !slices.Contains([]string{"text", "json", "yaml", "name"}, o.output):
		return o, fmt.Errorf("--output %q: want name, text, json or yaml", o.output)
	case o.watch < 0 || o.timeout <= 0:
		return o, errors.New("--watch and --timeout: want a duration above 0")
	case !o.byBrokers() && o.timeout != doctorTimeout:
		return o, errors.New("--timeout cannot be used with --zookeeper or --config: ask only the brokers, with -b")
	case o.repair && o.watch > 0:
		return o, errors.New("repair cannot be repeated with --watch")
	case o.pause < 0:
		return o, fmt.Errorf("--pause %v: want a duration of 0 or more", o.pause)
	case o.grace <= 0:
		return o, fmt.Errorf("--deletion-grace %v: want a duration above 0", o.grace)
	case !o.byBrokers() && o.context != "":
		return o, errors.New("--context cannot be used with --zookeeper or --config: name the brokers with --bootstrap-server")
	case !o.byBrokers() && o.commandConfig != "" && o.bootstrap == "":
		return o, errors.New("--command-config needs --bootstrap-server")
	case o.yes && !o.repair:
		return o, errors.New("--yes needs repair")
	case o.repair && o.output != "text":
		return o, errors.New("repair only prints text: use `klamm doctor -o json` to get the plan as JSON")
	}
	return o, nil
}

// zooKeeperOptions returns the address and login of ZooKeeper, from the options and a broker's configuration.
func zooKeeperOptions(connect, file string) (config.ZooKeeper, error) {
	z := config.ZooKeeper{SessionTimeout: 18 * time.Second, ConnectionTimeout: 15 * time.Second}
	if file != "" {
		c, _, err := config.Load(file, nil, os.Environ())
		if err != nil {
			return z, err
		}
		z = c.ZooKeeper
	}
	if connect != "" {
		z.Connect = connect
	}
	if z.Connect == "" {
		return z, fmt.Errorf("%s has no zookeeper.connect", file)
	}
	return z, nil
}

// doctorMain runs `klamm doctor`; see doctorHelp for the exit codes.
func doctorMain(args []string, env cli.Env) int {
	stdout, stderr := env.Stdout, env.Stderr
	o, err := parseDoctor(args)
	if err != nil {
		fmt.Fprintf(stderr, "klamm doctor: %v\n", err)
		return exitUsage
	}
	if o.help {
		printHelp(stdout, doctorHelp)
		return 0
	}
	ctx, stop := stopOnSignal()
	defer stop()
	code, err := runDoctor(ctx, o, env)
	if err != nil {
		fmt.Fprintf(stderr, "klamm doctor: %v\n", err)
	}
	return code
}

func runDoctor(ctx context.Context, o doctorOptions, env cli.Env) (int, error) {
	if o.byBrokers() {
		return doctorByBrokers(ctx, o, env)
	}
	z, err := zooKeeperOptions(o.zookeeper, o.config)
	if err != nil {
		return exitUsage, err
	}
	c, err := node.ExamineZooKeeper(ctx, z, slog.New(slog.DiscardHandler))
	if err != nil {
		return exitUnavailable, err
	}
	defer func() { _ = c.Close() }() // an error has no effect here
	ask, err := brokersToAsk(o.bootstrap, o.commandConfig)
	if err != nil {
		return exitUsage, err
	}
	return o.repeat(ctx, env, func(env cli.Env) (int, error) {
		observed, err := doctor.Observe(ctx, c.Store, o.pause, ask, progress(env.Stderr, "reading"))
		if err != nil {
			return exitUnavailable, err
		}
		observed.DeletionGrace = o.grace
		if o.logDirs != "" {
			observed.LogDirs = doctor.ReadLogDirs(strings.Split(o.logDirs, ","))
		}
		report := doctor.NewReport(c.Name, observed)
		if o.repair {
			return repair(ctx, c, report, o.yes, env)
		}
		return show(report, o, env)
	})
}

// repeat runs an examination once, or with --watch until ctx ends.
func (o *doctorOptions) repeat(ctx context.Context, env cli.Env, examine func(cli.Env) (int, error)) (int, error) {
	if o.watch == 0 {
		return examine(env)
	}
	env.Watch(ctx, o.watch, o.output, func(buffered cli.Env) error {
		_, err := examine(buffered)
		return err
	})
	return 0, nil
}

// show writes a report and returns the exit code of its worst finding.
func show(report doctor.Report, o doctorOptions, env cli.Env) (int, error) {
	write := func(w io.Writer) error { return report.WriteText(w, env.Width) }
	switch o.output {
	case "json":
		if write = report.WriteJSON; o.watch > 0 { // one object a line
			write = func(w io.Writer) error { return json.NewEncoder(w).Encode(report) }
		}
	case "name":
		write = func(w io.Writer) error { return writeNames(w, report.Findings) }
	case "yaml":
		write = func(w io.Writer) error { return writeYAML(w, report.WriteJSON) }
	}
	if err := write(env.Stdout); err != nil {
		return exitUnavailable, err
	}
	return map[finding.Severity]int{finding.Warning: 1, finding.Error: 2}[finding.Worst(report.Findings)], nil
}

// writeNames writes the code and the subject of each finding, which together identify it.
func writeNames(w io.Writer, findings []finding.Finding) error {
	for _, f := range findings {
		if _, err := fmt.Fprintln(w, f.Code, f.Subject); err != nil {
			return err
		}
	}
	return nil
}

// writeYAML converts the output of a function that writes JSON.
func writeYAML(w io.Writer, writeJSON func(io.Writer) error) error {
	var text bytes.Buffer
	if err := writeJSON(&text); err != nil {
		return err
	}
	converted, err := yaml.JSONToYAML(text.Bytes())
	if err != nil {
		return err
	}
	_, err = w.Write(converted)
	return err
}

// brokersToAsk returns a function that asks the brokers, or nil without bootstrap servers.
func brokersToAsk(bootstrap, commandConfig string) (func(context.Context) (*doctor.Answers, error), error) {
	if bootstrap == "" {
		return nil, nil
	}
	opts, err := clientprops.Options(commandConfig)
	if err != nil {
		return nil, fmt.Errorf("--command-config: %w", err)
	}
	connect := func(addr string) (*kgo.Client, error) {
		return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.ClientID("klamm-doctor"), kgo.RequestRetries(1), kgo.DisableClientMetrics()}, opts...)...)
	}
	servers := strings.Split(bootstrap, ",")
	for i := range servers {
		servers[i] = strings.TrimSpace(servers[i])
		client, err := connect(servers[i])
		if err != nil {
			return nil, fmt.Errorf("--bootstrap-server %s: %w", bootstrap, err)
		}
		client.Close()
	}
	return func(ctx context.Context) (*doctor.Answers, error) { return doctor.Ask(ctx, connect, servers) }, nil
}

// repair shows the plan, asks, and carries it out.
func repair(ctx context.Context, c *node.Coordination, report doctor.Report, yes bool, env cli.Env) (int, error) {
	stdout, stderr := env.Stdout, env.Stderr
	plan := doctor.Plan(report.Findings)
	if len(plan) == 0 {
		fmt.Fprintf(stdout, "%s: there is nothing to repair.\n", c.Name)
		return 0, nil
	}
	fmt.Fprintf(stdout, "%s: the plan\n", c.Name)
	doctor.WritePlan(stdout, plan)
	if !yes && !env.Interactive {
		fmt.Fprintln(stdout, "Nothing was written.")
		return 1, errors.New("repair needs a confirmation, and cannot ask without a terminal. Add --yes to confirm")
	}
	if !yes {
		fmt.Fprint(stdout, "Apply these changes? [y/N] ")
		answer, err := bufio.NewReader(env.Stdin).ReadString('\n')
		if word := strings.ToLower(strings.TrimSpace(answer)); word != "y" && word != "yes" {
			if errors.Is(err, io.EOF) {
				fmt.Fprintln(stdout)
			}
			fmt.Fprintln(stdout, "Nothing was written.")
			return 1, nil
		}
	}
	done, err := doctor.Apply(ctx, c.Store, plan, slog.New(slog.NewTextHandler(stderr, nil)))
	fmt.Fprintf(stdout, "%d of %d done.\n", done, len(plan))
	if err != nil || done < len(plan) {
		return 1, err
	}
	return 0, nil
}
