package main

import (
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

	"klamm/internal/node"
	"klamm/internal/protocol/config"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
)

const clusterHelp = `Show and change the members of the etcd that klamm brokers run (etcd.cluster).

Usage: klamm cluster members [list] [-b HOST:PORT] [-o FORMAT] [--watch]
       klamm cluster members list   OPTIONS [-o FORMAT] [--watch]
       klamm cluster members add    BROKERID@HOST:PORT OPTIONS
       klamm cluster members remove BROKERID|HOST:PORT OPTIONS
       klamm cluster members defragment OPTIONS
       klamm cluster backup|restore|recover|certificates --help

The first form asks a broker, from any machine. It takes the options of all
commands, such as --context and --command-config. The other forms connect to the
members, and need no broker that answers.

Addresses of the members:
  --config FILE            a broker's server.properties, for its etcd.cluster and
                           etcd.tls.*
  --endpoints HOST:PORT,.. any of the members, instead
  --tls-ca FILE, --tls-cert FILE, --tls-key FILE
                           as etcd.tls.ca, etcd.tls.cert and etcd.tls.key

To replace broker 3 by a new machine: "remove 3", "add 3@newhost:2380", then
start the new broker with its address in etcd.cluster. It copies the state and
then votes. Then change etcd.cluster on the other brokers; they need no restart.
You can only remove or add a member while a majority of the members runs. A
running broker stops at once when its member is removed. Stop it first, unless
the majority needs it.

"list" shows members without space on their disk or in their database. They
block all changes of the cluster's state. If the disk is full, free some space:
the member then continues by itself. Or stop its broker: the others continue
after five seconds. The members free unused space in their databases by
themselves; "defragment" does it at once.
`

// clusterTimeout limits one change of the members.
const clusterTimeout = 15 * time.Second

type clusterOptions struct {
	config    string
	endpoints string
	tls       config.Etcd // only the paths of its files
	output    string
	watch     time.Duration
	words     []string
	help      bool
}

func (o *clusterOptions) define(f *pflag.FlagSet) {
	f.StringVar(&o.config, "config", "", "a broker's server.properties, for its etcd.cluster and etcd.tls.*")
	f.StringVar(&o.endpoints, "endpoints", "", "addresses of any of the members, host:port,...")
	f.StringVar(&o.tls.CAFile, "tls-ca", "", "as etcd.tls.ca")
	f.StringVar(&o.tls.CertFile, "tls-cert", "", "as etcd.tls.cert")
	f.StringVar(&o.tls.KeyFile, "tls-key", "", "as etcd.tls.key")
	f.StringVarP(&o.output, "output", "o", "table", "table, wide, json, yaml or name")
	f.DurationVar(&o.watch, "watch", 0, "for the list: repeat at this interval until Ctrl-C")
	f.Lookup("watch").NoOptDefVal = "1s"
}

func parseCluster(args []string) (o clusterOptions, err error) {
	o.words, o.help, err = cli.ParseOptions("cluster", o.define, args)
	return o, err
}

// defineWithBrokers adds the options of the list that asks a broker. Package cli reads their values.
func (o *clusterOptions) defineWithBrokers(f *pflag.FlagSet) {
	o.define(f)
	f.StringP("brokers", "b", "", "for the list: addresses of one or more brokers, host:port,...")
	f.String("bootstrap-server", "", "the same as --brokers")
	f.StringP("context", "c", "", "for the list: the cluster to use, by its name in klamm context list")
	f.String("command-config", "", "for the list: file with Kafka's client properties")
	f.Duration("timeout", 30*time.Second, "for the list: give up after this time")
}

// membersMain runs `klamm cluster members`. A list without the addresses of the members asks a broker.
func membersMain(args []string, env cli.Env) int {
	var o clusterOptions
	words, help, err := cli.ParseOptions("cluster members", o.defineWithBrokers, args)
	if err != nil {
		fmt.Fprintf(env.Stderr, "klamm cluster: %v\n", err)
		return 2
	}
	lists := len(words) == 0 || slices.Equal(words, []string{"list"})
	if lists && !help && o.config == "" && o.endpoints == "" {
		return cli.Main(context.Background(), append([]string{"cluster", "members"}, args...), env, version())
	}
	if len(words) == 0 {
		args = append([]string{"list"}, args...)
	}
	return clusterMain(append([]string{"members"}, args...), env)
}

// etcd returns the addresses and certificates of the members.
func (o clusterOptions) etcd() (config.Etcd, error) {
	if (o.config == "") == (o.endpoints == "") {
		return config.Etcd{}, errors.New("name the members with --config or with --endpoints")
	}
	if o.config != "" {
		c, _, err := config.Load(o.config, nil, os.Environ())
		if err != nil {
			return config.Etcd{}, err
		}
		if len(c.Etcd.Cluster) == 0 {
			return config.Etcd{}, fmt.Errorf("%s has no etcd.cluster, so there are no members", o.config)
		}
		return c.Etcd, nil
	}
	e := o.tls
	for i, addr := range strings.Split(o.endpoints, ",") {
		m, err := config.ParseEtcdMember(fmt.Sprintf("%d@%s", i, strings.TrimSpace(addr)))
		if err != nil {
			return config.Etcd{}, fmt.Errorf("--endpoints: %q is not host:port", addr)
		}
		e.Cluster = append(e.Cluster, m)
	}
	return e, nil
}

// clusterMain runs `klamm cluster`. It returns 0 for success, 1 for a failure, 2 for wrong usage.
func clusterMain(args []string, env cli.Env) int {
	stdout, stderr := env.Stdout, env.Stderr
	if len(args) > 0 && stateCommands[args[0]] != nil {
		return stateMain(args, stdout, stderr)
	}
	o, err := parseCluster(args)
	if err == nil && !o.help {
		err = o.check()
	}
	if err != nil {
		fmt.Fprintf(stderr, "klamm cluster: %v\n", err)
		return 2
	}
	if o.help {
		printHelp(stdout, clusterHelp)
		return 0
	}
	e, err := o.etcd()
	if err != nil {
		fmt.Fprintf(stderr, "klamm cluster: %v\n", err)
		return 2
	}
	if err := o.run(e, env); err != nil {
		fmt.Fprintf(stderr, "klamm cluster: %v\n", err)
		return 1
	}
	return 0
}

func (o clusterOptions) check() error {
	switch words := o.words; {
	case o.watch != 0 && !slices.Equal(words, []string{"members", "list"}):
		return errors.New("--watch only repeats the list")
	case len(words) == 2 && words[0] == "members" && (words[1] == "list" || words[1] == "defragment"),
		len(words) == 3 && words[0] == "members" && (words[1] == "add" || words[1] == "remove"):
		return cli.CheckOutput(o.output)
	}
	return errors.New("want backup, restore, recover, members list, members add BROKERID@HOST:PORT, members remove BROKERID, or members defragment; see `klamm cluster --help`")
}

// run carries out the command and lists the members, once or with --watch until Ctrl-C.
func (o clusterOptions) run(e config.Etcd, env cli.Env) error {
	ctx, stop := stopOnSignal()
	defer stop()
	once := func(env cli.Env) error {
		said := env.Stdout
		if o.output != "table" && o.output != "wide" {
			said = env.Stderr // a program reads the standard output
		}
		members, err := changeMembers(ctx, o.words[1:], e, said)
		if err == nil {
			env.Write(members, o.output, o.watch > 0)
		}
		return err
	}
	if o.watch <= 0 {
		return once(env)
	}
	env.Watch(ctx, o.watch, o.output, once)
	return nil
}

// changeMembers makes the change that words name, if any, and returns the members.
func changeMembers(ctx context.Context, words []string, e config.Etcd, said io.Writer) (members []ops.EtcdMember, err error) {
	if words[0] != "defragment" { // takes longer for databases of several GB
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, clusterTimeout)
		defer cancel()
	}
	m, err := node.OpenMembership(ctx, e, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	switch words[0] {
	case "add":
		member, err := config.ParseEtcdMember(words[1])
		if err != nil {
			return nil, err
		}
		if err := m.Add(ctx, node.MemberOf(member)); err != nil {
			return nil, err
		}
		fmt.Fprintf(said, "Added %s. Start broker %d now, with %s in its etcd.cluster and an empty etcd.data.dir: it copies the state and then votes.\n",
			member, member.ID, member)
	case "remove":
		gone, err := m.Remove(ctx, words[1])
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(said, "Removed the member at %s. Remove it from etcd.cluster on all brokers. Its etcd.data.dir is no longer needed.\n", gone.Addr)
	case "defragment":
		if err := m.Defragment(ctx); err != nil {
			return nil, err
		}
	}
	infos, err := m.List(ctx)
	for _, i := range infos {
		members = append(members, node.DescribeMember(i))
	}
	return members, err
}
