package main

import (
	"bufio"
	"context"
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

	"klamm/internal/base/hostport"
	"klamm/internal/base/textfile"
	"klamm/internal/compat/zkdoctor"
	"klamm/internal/config"
	"klamm/internal/klammapi/finding"
	"klamm/internal/stores"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/clientprops"
)

func doctorCommand() cli.Command {
	var o doctorOptions
	return cli.Command{Path: "doctor", Args: "[repair]", Max: 1, Short: "Find problems in a cluster, and show the next steps", Long: doctorLong,
		Example: "klamm doctor -b kafka1:9092\nklamm doctor --zookeeper zk1:2181/kafka --bootstrap-server kafka1:9092\nklamm doctor repair --zookeeper zk1:2181/kafka",
		Local:   true, Repeats: true, UsageCode: exitUsage, Flags: o.define, Run: o.run,
		MayBeZero: []string{"brokers", "context", "command-config", "zookeeper", "config", "log-dirs", "pause", "watch"}}
}

const doctorLong = `It writes nothing, and only reports problems that two checks have found.
docs/reference/findings.md lists all findings.

By default it asks the brokers, of klamm or of Apache Kafka, from any machine. It finds
offline and under-replicated partitions, brokers that are down, full disks, records that
were lost or set aside, and groups without members.

With --zookeeper or --config it examines the metadata in ZooKeeper, of Kafka's brokers or
klamm's. It finds deletions that are stuck, with the reasons, useless or unreadable
nodes, and controllers that keep failing or cannot write. With --bootstrap-server it
also asks the brokers. This finds differences from ZooKeeper, failed log dirs, replicas
without an assignment, and brokers that hang or are cut off.

repair shows its changes first. It only removes markers and configs of topics that do
not exist, and the entries of such topics in election and reassignment requests. It only
makes a change if the node and the controller's epoch have not changed meanwhile.

Exit codes: 0 no findings or only information, 1 warnings, 2 errors,
            64 wrong usage, 69 ZooKeeper or the brokers do not answer.
            repair: 0 all done or nothing to do, 1 not all done or not confirmed.`

// The exit codes of klamm doctor. 64 and 69 are from sysexits.h, because 1 and 2 are the severity of the findings.
const (
	exitUsage       = 64
	exitUnavailable = 69
)

type doctorOptions struct {
	cli.Globals
	zookeeper, config, logDirs string
	yes, repair                bool
	pause, grace               time.Duration
}

// byBrokers reports whether only the brokers are asked, and not ZooKeeper.
func (o *doctorOptions) byBrokers() bool { return o.zookeeper == "" && o.config == "" }

func (o *doctorOptions) define(f *pflag.FlagSet) {
	f.StringVar(&o.zookeeper, "zookeeper", "", "addresses of ZooKeeper, as in zookeeper.connect")
	f.StringVar(&o.config, "config", "", "a broker's server.properties, for zookeeper.*")
	f.StringVar(&o.logDirs, "log-dirs", "", "also examine these log dirs on this machine, for directories that should be gone")
	f.DurationVar(&o.pause, "pause", 2*time.Second, "the pause between the two checks")
	f.DurationVar(&o.grace, "deletion-grace", zkdoctor.DefaultDeletionGrace, "a deletion without a visible obstacle is stuck when it is older")
	f.BoolVar(&o.yes, "yes", false, "repair without asking; needed in a pipe")
}

func (o *doctorOptions) check(words []string, forPeople bool) error {
	switch {
	case len(words) > 0 && !o.repair:
		return fmt.Errorf("%q: the only command is repair", words[0])
	case o.byBrokers() && (o.repair || o.logDirs != ""):
		return errors.New("repair and --log-dirs need ZooKeeper: name it with --zookeeper or --config. Without these options, klamm's brokers report their own log dirs")
	case o.Watch < 0 || o.Timeout <= 0:
		return errors.New("--watch and --timeout: want a duration above 0")
	case !o.byBrokers() && o.Timeout != doctorTimeout:
		return errors.New("--timeout cannot be used with --zookeeper or --config: ask only the brokers, with -b")
	case o.repair && o.Watch > 0:
		return errors.New("repair cannot be repeated with --watch")
	case o.pause < 0:
		return fmt.Errorf("--pause %v: want a duration of 0 or more", o.pause)
	case o.grace <= 0:
		return fmt.Errorf("--deletion-grace %v: want a duration above 0", o.grace)
	case !o.byBrokers() && o.Context != "":
		return errors.New("--context cannot be used with --zookeeper or --config: name the brokers with --bootstrap-server")
	case !o.byBrokers() && o.CommandConfig != "" && o.Brokers == "":
		return errors.New("--command-config needs --bootstrap-server")
	case o.yes && !o.repair:
		return errors.New("--yes needs repair")
	case o.repair && !forPeople:
		return errors.New("repair only prints text: use `klamm doctor -o json` to get the plan as JSON")
	}
	return nil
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

func (o *doctorOptions) run(in *cli.Input) (*cli.Result, error) {
	o.Globals, o.repair = in.Globals(), slices.Contains(in.Args(), "repair")
	if err := o.check(in.Args(), in.ForPeople()); err != nil {
		return nil, cli.Usage(err)
	}
	if o.byBrokers() {
		return nil, doctorByBrokers(in, o)
	}
	z, err := zooKeeperOptions(o.zookeeper, o.config)
	if err != nil {
		return nil, cli.Usage(err)
	}
	c, err := stores.ExamineZooKeeper(in, z, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, cli.Exit(exitUnavailable, err)
	}
	defer func() { _ = c.Close() }() // an error has no effect here
	ask, err := brokersToAsk(o.Brokers, o.CommandConfig)
	if err != nil {
		return nil, cli.Usage(err)
	}
	examine := func() (zkdoctor.Report, error) {
		observed, err := zkdoctor.Observe(in, c.Store, o.pause, ask, progress(in.Stderr, "reading"))
		if err != nil {
			return zkdoctor.Report{}, err
		}
		observed.DeletionGrace = o.grace
		if o.logDirs != "" {
			observed.LogDirs = zkdoctor.ReadLogDirs(strings.Split(o.logDirs, ","))
		}
		return zkdoctor.NewReport(c.Name, observed), nil
	}
	if !o.repair {
		return nil, showReports(in, examine)
	}
	report, err := examine()
	if err != nil {
		return nil, cli.Exit(exitUnavailable, err)
	}
	return nil, cli.Exit(repair(in, c, report, o.yes, in.Env))
}

// showReports prints a report and returns the exit code of its worst finding, or repeats that with --watch.
func showReports(in *cli.Input, examine func() (zkdoctor.Report, error)) error {
	var worst finding.Severity
	err := in.Repeat(func() (*cli.Result, error) {
		report, err := examine()
		if err != nil {
			return nil, err
		}
		var text strings.Builder
		var names []string
		for _, f := range report.Findings {
			names = append(names, f.Code+" "+f.Subject)
		}
		worst, err = finding.Worst(report.Findings), report.WriteText(&text, in.Width)
		return cli.Text(report.Document(), text.String(), names...), err
	})
	switch {
	case err != nil:
		return cli.Exit(exitUnavailable, err)
	case in.Globals().Watch > 0:
		return nil
	}
	return cli.Exit(map[finding.Severity]int{finding.Warning: 1, finding.Error: 2}[worst], nil)
}

// brokersToAsk returns a function that asks the brokers, or nil without bootstrap servers.
func brokersToAsk(bootstrap, commandConfig string) (func(context.Context) (*zkdoctor.Answers, error), error) {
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
	servers := textfile.List(bootstrap)
	if len(servers) == 0 {
		return nil, fmt.Errorf("--bootstrap-server %q has no address", bootstrap)
	}
	for i := range servers {
		servers[i] = hostport.Server(servers[i])
		client, err := connect(servers[i])
		if err != nil {
			return nil, fmt.Errorf("--bootstrap-server %s: %w", bootstrap, err)
		}
		client.Close()
	}
	return func(ctx context.Context) (*zkdoctor.Answers, error) { return zkdoctor.Ask(ctx, connect, servers) }, nil
}

// repair shows the plan, asks, and carries it out.
func repair(ctx context.Context, c *stores.Connection, report zkdoctor.Report, yes bool, env cli.Env) (int, error) {
	stdout, stderr := env.Stdout, env.Stderr
	plan := zkdoctor.Plan(report.Findings)
	if len(plan) == 0 {
		fmt.Fprintf(stdout, "%s: there is nothing to repair.\n", c.Name)
		return 0, nil
	}
	fmt.Fprintf(stdout, "%s: the plan\n", c.Name)
	zkdoctor.WritePlan(stdout, plan)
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
	done, err := zkdoctor.Apply(ctx, c.Store, plan, slog.New(slog.NewTextHandler(stderr, nil)))
	fmt.Fprintf(stdout, "%d of %d done.\n", done, len(plan))
	if err != nil || done < len(plan) {
		return 1, err
	}
	return 0, nil
}
