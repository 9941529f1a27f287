package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/ownership"
	"klamm/internal/base/shell"
	"klamm/internal/base/vfs"
	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/coord/migrate/takeover"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/restore"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/logfile"
	"klamm/internal/stores"
	"klamm/internal/tools/cli"
)

// rebuildOptions are the options of `klamm cluster restore URL`.
type rebuildOptions struct {
	coord.Rebuild
	at               time.Time
	brokers          []int32
	accept           []string
	partial, ifEmpty bool
}

func (o *rebuildOptions) define(f *pflag.FlagSet) {
	cli.PointFlags(f)
	f.Int32SliceVar(&o.brokers, "brokers", nil, "the ids of the new brokers; without it, they follow from --config")
	f.BoolVar(&o.partial, "partial", false, cli.PartialUsage)
	f.StringSliceVar(&o.accept, "accept", nil,
		"settings of --config that may have a shorter retention than those of the lost brokers")
	f.BoolVar(&o.StateOnly, "state-only", false, "restore no records, because the brokers still have their log dirs")
	f.BoolVar(&o.ifEmpty, "if-empty", false, "succeed without a change if a broker has used these log dirs")
}

func (o *rebuildOptions) isSet() bool {
	return o.Rebuild != coord.Rebuild{} || !o.at.IsZero() || len(o.brokers)+len(o.accept) > 0 || o.partial || o.ifEmpty
}

// restoreFromBucket writes the state of a restore point. The brokers download the records when they start.
func (c *stateCommand) restoreFromBucket(ctx context.Context) error {
	o := &c.rebuild
	source, err := archive.Open(c.file, c.config.Bucket.Credentials, c.config.Bucket.KeyFile)
	if err != nil {
		return cli.Usage(err)
	}
	r := restore.Rebuilding{Rebuild: o.Rebuild, URL: c.file, Bucket: attended(source, c.stdout),
		Config: c.config, Disks: vfs.OSDisks{}, Brokers: c.newBrokers, Accept: o.accept, IsChosen: !o.at.IsZero()}
	switch attempt, used := c.earlierAttempt(); {
	case attempt != nil && !o.StateOnly:
		return c.continueAttempt(ctx, r, *attempt)
	case used != "" && o.ifEmpty:
		fmt.Fprintf(c.stdout, "A broker has used %s. Nothing has changed.\n", used)
		return nil
	case used != "" && !o.StateOnly:
		return fmt.Errorf("a broker has used the log dir %s, which may have later records than the backup. "+
			"Give each broker empty log dirs, or keep their records with --state-only", used)
	}
	if err := c.checkNoMemberRuns(ctx); err != nil {
		return err
	}
	if r.Point, err = c.choosePoint(ctx, r.Bucket); err != nil {
		return err
	}
	plan, err := r.Plan(ctx)
	if err != nil {
		return err
	}
	c.describe(plan.Saved)
	c.say(plan.Notes)
	if o.StateOnly {
		err = c.restoreState(ctx, plan.State)
	} else {
		err = c.restoreCluster(ctx, plan)
	}
	if err == nil && !c.dryRun {
		fmt.Fprintln(c.stdout, "Backups and retention are paused until the cluster adopts the backup. "+
			"Unless this is a rehearsal, do that when the brokers run: klamm backup adopt")
	}
	return err
}

func (c *stateCommand) say(notes []string) {
	for _, note := range notes {
		fmt.Fprintln(c.stdout, note)
	}
}

// hasOwnStore reports whether the broker is alone with its etcd.
func (c *stateCommand) hasOwnStore() bool {
	return c.config.ZooKeeper.Connect == "" && len(c.config.Etcd.Endpoints)+len(c.config.Etcd.Cluster) == 0
}

// checkNoMemberRuns keeps a rehearsal with the original's configuration from joining the original's etcd. Pods start
// in any order, so --if-empty leaves that to the broker.
func (c *stateCommand) checkNoMemberRuns(ctx context.Context) error {
	if c.rebuild.ifEmpty {
		return nil
	}
	dialer := net.Dialer{Timeout: 2 * time.Second}
	for _, m := range c.config.Etcd.Cluster {
		if conn, err := dialer.DialContext(ctx, "tcp", m.Addr); err == nil {
			return errors.Join(fmt.Errorf("the etcd member at %s runs; stop all brokers first, or give a rehearsal a "+
				"configuration with its own addresses", m.Addr), conn.Close())
		}
	}
	return nil
}

func (c *stateCommand) choosePoint(ctx context.Context, source *archive.Bucket) (*archive.Point, error) {
	p, err := restore.NewestPoint(ctx, source, c.rebuild.at)
	if err != nil {
		return nil, err
	}
	c.outcome.Point = p.Key.Time()
	fmt.Fprintln(c.stdout, "The", describePoint(p))
	if c.rebuild.StateOnly {
		return p, nil
	}
	notes, err := restore.Choice{At: c.rebuild.at, Partial: c.rebuild.partial}.Check(ctx, source, p, "")
	c.say(notes)
	return p, err
}

// newBrokers returns the brokers that get the replicas. A configuration names at most its own broker and the members
// of its etcd, so otherwise the former brokers are the best guess.
func (c *stateCommand) newBrokers(former []cluster.BrokerID) (ids []cluster.BrokerID, _ error) {
	cfg := c.config
	for _, m := range cfg.Etcd.Cluster {
		ids = append(ids, m.ID)
	}
	isNew := func(id cluster.BrokerID) bool { return !slices.Contains(former, id) }
	switch {
	case len(c.rebuild.brokers) > 0:
		ids = nil
		for _, id := range c.rebuild.brokers {
			ids = append(ids, cluster.BrokerID(id))
		}
	case len(ids) == 2 || slices.ContainsFunc(ids, isNew):
		// Use the etcd members: a larger cluster would have three, and a new id means that the brokers have changed.
	case len(former) == 0 || c.hasOwnStore():
		ids = []cluster.BrokerID{cfg.ID}
	default:
		ids = former
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	if cfg.ID < 0 && len(c.rebuild.brokers) == 0 { // the brokers get generated ids as they start
		for i := range ids {
			ids[i] = cluster.BrokerID(int(cfg.ReservedBrokerMaxID) + 1 + i)
		}
	}
	if ids[0] < 0 || cfg.ID >= 0 && !slices.Contains(ids, cfg.ID) {
		return nil, cli.Usage(fmt.Errorf("the replicas would go to the brokers %v, and the configuration has broker.id=%d; "+
			"name all new brokers with --brokers", ids, cfg.ID))
	}
	return ids, nil
}

func (c *stateCommand) restoreCluster(ctx context.Context, plan restore.RebuildPlan) (err error) {
	for _, id := range plan.Brokers {
		c.outcome.Brokers = append(c.outcome.Brokers, int32(id))
	}
	if len(c.config.Etcd.Cluster) > 0 && len(plan.Brokers) > 1 {
		err = c.leaveForFirstStart(plan.State, plan.Sum)
	} else {
		err = c.writeState(ctx, func(migrate.Tree) (migrate.Tree, error) { return plan.State.Tree, nil })
	}
	if err == nil && !c.dryRun {
		fmt.Fprintln(c.stdout, "Start the brokers with empty log dirs. Each downloads its replicas before it serves.")
	}
	return err
}

const packageConfig = "/etc/klamm/server.properties"

// leaveForFirstStart puts the state into a log dir, because the members of a new etcd only work together.
func (c *stateCommand) leaveForFirstStart(b migrate.Backup, sum string) error {
	if stores.HoldsEtcd(c.config.EtcdDataDir) && !c.rebuild.ifEmpty {
		return fmt.Errorf("etcd.data.dir=%s is not empty; move it away first", c.config.EtcdDataDir)
	}
	name := filepath.Join(c.config.LogDirs[0], logfile.Takeover)
	if c.dryRun {
		fmt.Fprintf(c.stdout, "Dry run: the metadata would be written to %s.\n", name)
		return nil
	}
	b.From = takeover.FromBucket + sum
	ownership.Borrow(filepath.Dir(name))
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o750), os.RemoveAll(name)); err != nil {
		return err
	}
	if err := writeNew(name, b.Write); err != nil {
		return err
	}
	configOfOthers := "FILE"
	if c.configFile == packageConfig { // any other path may be that of this broker alone
		configOfOthers = packageConfig
	}
	args := []any{c.file, shell.Option("--config", configOfOthers),
		shell.Option("--at", c.outcome.Point.Format(time.RFC3339Nano)), shell.Option("--brokers", c.outcome.Brokers.String())}
	if c.rebuild.partial {
		args = append(args, shell.Option("--partial"))
	}
	if len(c.rebuild.accept) > 0 {
		args = append(args, shell.Option("--accept", strings.Join(c.rebuild.accept, ",")))
	}
	if c.rebuild.SkipDamaged {
		args = append(args, shell.Option("--skip-damaged"))
	}
	fmt.Fprintf(c.stdout, "The metadata is in %s. Before any broker starts, run this on each of the others:\n  %s\n", name,
		shell.Command("klamm cluster restore", args...))
	return nil
}
