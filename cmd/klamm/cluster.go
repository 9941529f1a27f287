package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/textfile"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/stores"
	"klamm/internal/tools/cli"
)

func membersCommand() cli.Command {
	var o clusterOptions
	return cli.Command{Path: "cluster members", Args: "[list | add BROKERID@HOST:PORT | remove BROKERID|HOST:PORT | defragment]", Max: 2,
		Short: "Show and change the etcd members of the brokers", Long: membersLong,
		Example: "klamm cluster members\nklamm cluster members add 3@newhost:2380 --config server.properties",
		Local:   true, Repeats: true, MayBeZero: []string{"config", "endpoints", "tls-ca", "tls-cert", "tls-key", "watch"}, Flags: o.define, Run: o.run}
}

const membersLong = `Without --config and --endpoints, the list asks a broker, from any machine. With one of
them, the command connects to the members, and needs no broker that answers. All
changes need one of them.

To replace broker 3 by a new machine: "remove 3", "add 3@newhost:2380", then
start the new broker with its address in etcd.cluster. It copies the metadata and
then votes. Then change etcd.cluster on the other brokers; they need no restart.
You can only remove or add a member while a quorum of the members runs. A
running broker whose member is removed continues as a client of the others.

"list" shows members without space on their disk or in their database. They
block all changes of the cluster metadata. If the disk is full, free some space:
the member then continues by itself. Or stop its broker: the others continue
after five seconds. The members free unused space in their databases by
themselves; "defragment" does it at once.`

// clusterTimeout limits one change of the members.
const clusterTimeout = 15 * time.Second

type clusterOptions struct {
	config    string
	endpoints string
	tls       config.Etcd // only the paths of its files
}

func (o *clusterOptions) define(f *pflag.FlagSet) {
	f.StringVar(&o.config, "config", "", "a broker's server.properties, for its etcd.cluster and etcd.tls.*")
	f.StringVar(&o.endpoints, "endpoints", "", "addresses of any etcd members, host:port,...")
	f.StringVar(&o.tls.CAFile, "tls-ca", "", "as etcd.tls.ca")
	f.StringVar(&o.tls.CertFile, "tls-cert", "", "as etcd.tls.cert")
	f.StringVar(&o.tls.KeyFile, "tls-key", "", "as etcd.tls.key")
}

func (o *clusterOptions) run(in *cli.Input) (*cli.Result, error) {
	words := in.Args()
	if len(words) == 0 {
		words = []string{"list"}
	}
	switch takes := map[string]int{"list": 1, "defragment": 1, "add": 2, "remove": 2}; {
	case takes[words[0]] != len(words):
		return nil, cli.Usage(errors.New("want list, add BROKERID@HOST:PORT, remove BROKERID, or defragment"))
	case words[0] != "list" && in.Globals().Watch != 0:
		return nil, cli.Usage(errors.New("--watch only repeats the list"))
	case words[0] == "list" && o.config == "" && o.endpoints == "":
		return nil, membersByBroker(in)
	case in.Globals().Brokers != "" || in.Globals().Context != "":
		return nil, cli.Usage(errors.New("name the etcd members with --config or with --endpoints, and not by a " +
			"broker or a context"))
	}
	e, err := o.etcd()
	if err != nil {
		return nil, cli.Usage(err)
	}
	return nil, in.Repeat(func() (*cli.Result, error) {
		members, err := changeMembers(in, words, e, in.Progress())
		if err != nil {
			return nil, err
		}
		return cli.Data(members), nil
	})
}

func membersByBroker(in *cli.Input) error {
	client, disconnect, err := in.Connect()
	if err != nil {
		return err
	}
	defer disconnect()
	return in.Repeat(func() (*cli.Result, error) {
		ctx, cancel := context.WithTimeout(in, in.Globals().Timeout)
		defer cancel()
		members, err := client.EtcdMembers(ctx)
		switch {
		case err != nil:
			return nil, err
		case len(members) == 0:
			return cli.Text(members, "There are no etcd members, because the brokers have no etcd.cluster.\n"), nil
		}
		return cli.Data(members), nil
	})
}

// etcd returns the addresses and certificates of the members.
func (o *clusterOptions) etcd() (config.Etcd, error) {
	if (o.config == "") == (o.endpoints == "") {
		return config.Etcd{}, errors.New("name the etcd members with --config or with --endpoints")
	}
	if o.config != "" {
		c, _, err := config.Load(o.config, nil, os.Environ())
		if err == nil {
			c, err = stores.AtItsStore(c)
		}
		if err != nil {
			return config.Etcd{}, err
		}
		if len(c.Etcd.Cluster) == 0 {
			return config.Etcd{}, fmt.Errorf("%s has no etcd.cluster, so there are no etcd members", o.config)
		}
		return c.Etcd, nil
	}
	e := o.tls
	for i, addr := range textfile.List(o.endpoints) {
		m, err := config.ParseEtcdMember(fmt.Sprintf("%d@%s", i, addr))
		if err != nil {
			return config.Etcd{}, fmt.Errorf("--endpoints: %q is not host:port", addr)
		}
		e.Cluster = append(e.Cluster, m)
	}
	if len(e.Cluster) == 0 {
		return config.Etcd{}, fmt.Errorf("--endpoints: %q is not host:port", o.endpoints)
	}
	return e, nil
}

// changeMembers makes the change that words name, if any, and returns the members.
func changeMembers(ctx context.Context, words []string, e config.Etcd, said io.Writer) (members []klammapi.EtcdMember, err error) {
	if words[0] != "defragment" { // takes longer for databases of several GB
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, clusterTimeout)
		defer cancel()
	}
	m, err := stores.OpenMembership(ctx, e, slog.New(slog.DiscardHandler))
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
		if err := m.Add(ctx, stores.MemberOf(member)); err != nil {
			return nil, err
		}
		fmt.Fprintf(said, "Added %s. Start broker %d now, with %s in its etcd.cluster and an empty etcd.data.dir: it copies the metadata and then votes.\n",
			member, member.ID, member)
	case "remove":
		gone, err := m.Remove(ctx, words[1])
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(said, "Removed the etcd member at %s. Remove it from etcd.cluster on all brokers. "+
			"Its etcd.data.dir is no longer needed.\n", gone.Addr)
	case "defragment":
		if err := m.Defragment(ctx); err != nil {
			return nil, err
		}
	}
	infos, err := m.List(ctx)
	if err != nil && (words[0] == "add" || words[0] == "remove") { // the change has taken place
		fmt.Fprintf(said, "The etcd members cannot be listed now: %v\n", err)
		return members, nil
	}
	for _, i := range infos {
		members = append(members, stores.DescribeMember(i))
	}
	return members, err
}
