package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/objurl"
	"klamm/internal/base/shell"
	"klamm/internal/base/wholefile"
	"klamm/internal/config"
	"klamm/internal/coord/migrate"
	"klamm/internal/klammapi"
	"klamm/internal/stores"
	"klamm/internal/tools/cli"
)

func stateCommands() []cli.Command {
	const config = " --config server.properties"
	return []cli.Command{
		stateRow((*stateCommand).backup, cli.Command{Path: "cluster backup", Args: "FILE", Short: "Write the cluster metadata to a file",
			Long: `The metadata is topics, leaders, settings, users and ACLs, but no records. Brokers may
run. The file has password hashes, so only its owner can read it. docs/guide/backup.md
has the steps.`, Example: "klamm cluster backup state.backup" + config}),
		stateRow((*stateCommand).restore, cli.Command{Path: "cluster restore", Args: "FILE|URL",
			Short: "Restore a cluster from a backup, or its metadata from a file",
			Long: `All brokers must be stopped, and the metadata store must be empty. With --dry-run it
checks the backup and the metadata store, and writes nothing. To check only a file, also
while brokers run, use --dry-run without --config.

With a URL as in bucket.url, or the directory of a backup, the cluster gets its records and
committed offsets, too, also on fewer brokers. The command first checks the objects, the free
space and the brokers' defaults. Backups and retention are paused until klamm backup adopt.
docs/guide/backup.md has the steps.`, Example: "klamm cluster restore state.backup" + config}),
		stateRow((*stateCommand).recover, cli.Command{Path: "cluster recover", Short: "Continue with one etcd member after the quorum is lost",
			Long: `It makes the etcd member of this broker the only one, if the quorum of the members is
lost permanently. The broker must be stopped. With --dry-run it works on a copy, and
shows the topics and the last change of the member.`, Example: "klamm cluster recover --dry-run" + config}),
		stateRow((*stateCommand).unfence, cli.Command{Path: "cluster unfence",
			Short: "Reopen a metadata store that a migration has closed",
			Long: `Use it only while no broker has run on the new metadata store or with Kafka 4. Otherwise the old
metadata is out of date, and two clusters could run side by side.`, Example: "klamm cluster unfence --dry-run" + config}),
		stateRow((*stateCommand).certificates, cli.Command{Path: "cluster certificates", Args: "DIR", Short: "Create certificates for the etcd of the brokers",
			Long: `It creates a CA in DIR, and a certificate for each host of etcd.cluster, for
etcd.tls.*. If DIR has a CA, it issues new certificates. With the file of a broker
that is not in etcd.cluster, it only issues the one for that broker.

For a new cluster, use klamm cluster init.`, Example: "klamm cluster certificates certs" + config},
			"etcd.without.tls=true"), // the configuration may already name the certificates
	}
}

// stateRow completes the row of a command that reads a broker's configuration, with overrides.
func stateRow(do func(*stateCommand, context.Context) error, row cli.Command, overrides ...string) cli.Command {
	var c stateCommand
	var file string
	if row.Offline = true; row.Args != "" {
		row.Min, row.Max = 1, 1
	}
	row.Flags = func(f *pflag.FlagSet) {
		f.StringVar(&file, "config", "", "a broker's server.properties, for its etcd.* or zookeeper.* (required)")
		f.BoolVar(&c.dryRun, "dry-run", false, "show the effect and change nothing")
		if row.Path == "cluster backup" {
			f.BoolVar(&c.left, "left", false,
				"read the metadata store that the file names, although klamm engine move has left it")
		}
		if row.Path == "cluster restore" {
			f.Lookup("config").Usage = "a broker's server.properties (required, except to check a file)"
			c.rebuild.define(f)
		}
	}
	row.Run = func(in *cli.Input) (_ *cli.Result, err error) {
		if row.Args != "" {
			c.file = in.Args()[0]
		}
		if row.Path == "cluster restore" {
			c.file = dirAsURL(c.file)
		}
		checksOnlyFile := row.Path == "cluster restore" && c.dryRun && file == "" && !objurl.IsURL(c.file)
		if !checksOnlyFile {
			if err := c.loadConfig(file, overrides); err != nil {
				return nil, err
			}
		}
		if row.Path == "cluster restore" {
			if c.rebuild.at, c.rebuild.SkipDamaged, err = in.Point(); err != nil {
				return nil, err
			}
		}
		c.stdout, c.log = in.Progress(), errorLog(in.Stderr)
		ctx, stop := stopOnSignal()
		defer stop()
		if err := do(&c, ctx); err != nil {
			return nil, err
		}
		c.outcome.File, c.outcome.DryRun = c.file, c.dryRun
		return cli.Data(c.outcome), nil
	}
	return row
}

func errorLog(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelError}))
}

// stateOutcome is the result of a command on the state, for programs.
type stateOutcome struct {
	File   string `json:"file,omitempty" col:",name"` // the file or directory in the arguments
	DryRun bool   `json:"dryRun"`
	Nodes  int    `json:"nodes,omitempty"`
	SHA256 string `json:"sha256,omitempty"` // of the nodes
	Index  uint64 `json:"index,omitempty"`  // of the last change in a recovered member

	Point   time.Time        `json:"point,omitzero"`    // the restore point
	Brokers klammapi.Brokers `json:"brokers,omitempty"` // that get the replicas
}

type stateCommand struct {
	file       string
	config     *config.Broker // nil if the command only checks a backup file
	configFile string
	dryRun     bool
	left       bool
	rebuild    rebuildOptions
	stdout     io.Writer
	log        *slog.Logger
	outcome    stateOutcome
}

func (c *stateCommand) loadConfig(file string, overrides []string) (err error) {
	if file == "" {
		return cli.Usage(errors.New("name a broker's server.properties with --config"))
	}
	c.configFile = file
	if c.config, _, err = config.Load(file, overrides, os.Environ()); err != nil {
		return cli.Usage(err)
	}
	if !c.left {
		c.config, err = stores.AtItsStore(c.config)
	}
	return err
}

func (c *stateCommand) describe(t migrate.Tree) {
	c.outcome.Nodes, c.outcome.SHA256 = len(t.Nodes), t.Checksum()
	fmt.Fprintf(c.stdout, "  %d nodes, %d bytes\n", len(t.Nodes), t.Bytes)
	for _, n := range t.Counts() {
		if n.Nodes > 0 {
			fmt.Fprintf(c.stdout, "  %6d %s\n", n.Nodes, n.Kind)
		}
	}
	fmt.Fprintf(c.stdout, "  sha256 %s\n", c.outcome.SHA256)
}

func (c *stateCommand) backup(ctx context.Context) (err error) {
	from, err := stores.OpenState(ctx, c.config, etcdWait, c.log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	take := migrate.TakeBackup
	if c.left {
		take = migrate.TakeLeft
	}
	b, err := take(ctx, from.Store, from.Name)
	if err != nil {
		return fmt.Errorf("%s: %w", from.Name, err)
	}
	fmt.Fprintf(c.stdout, "Metadata of cluster %s, from %s:\n", b.ClusterID, from.Name)
	c.describe(b.Tree)
	if c.dryRun {
		fmt.Fprintf(c.stdout, "Dry run: %s was not written.\n", c.file)
		return nil
	}
	if err := writeNew(c.file, b.Write); err != nil {
		return err
	}
	fmt.Fprintln(c.stdout, "The file has no records and no committed offsets. For those, see: klamm backup")
	fmt.Fprintf(c.stdout, "Written to %s. Check it at any time: %s\n", c.file,
		shell.Command("klamm cluster restore", c.file, shell.Option("--dry-run")))
	return nil
}

// writeNew writes a new file. After an error or a crash there is no partial file. It never replaces a file.
func writeNew(name string, write func(io.Writer) error) error {
	if _, err := os.Stat(name); err == nil {
		return fmt.Errorf("%s exists already; name another file", name)
	}
	return wholefile.Write(name, func(f *os.File) error { return write(f) })
}

func (c *stateCommand) restore(ctx context.Context) error {
	if objurl.IsURL(c.file) {
		return c.restoreFromBucket(ctx)
	}
	if c.rebuild.isSet() {
		return cli.Usage(errors.New("these options need the URL of a bucket, such as s3://backups/prod or file:///mnt/backup"))
	}
	b, err := readBackup(c.file)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.stdout, "%s is valid: metadata of cluster %s, taken %s from %s\n", c.file, b.ClusterID,
		b.Taken.Format(time.RFC3339), b.From)
	c.describe(b.Tree)
	if c.config == nil {
		fmt.Fprintln(c.stdout, "Dry run: only the file was checked. With --config, the metadata store is checked, too.")
		return nil
	}
	return c.restoreState(ctx, b)
}

// restoreState restores the state of brokers that still have their logs.
func (c *stateCommand) restoreState(ctx context.Context, b migrate.Backup) error {
	for _, topic := range b.UnconfirmedDeletions() {
		fmt.Fprintf(c.stdout, "Topic %q stays, because this backup does not show whether its deletion marker was meant for it.\n", topic)
	}
	if err := c.writeState(ctx, b.RestorableOnto); err != nil || c.dryRun {
		return err
	}
	fmt.Fprintln(c.stdout, "Records, offsets and ACLs that were deleted since this backup was taken cannot be "+
		"restored with klamm undo. Such records are purged at the next retention check.")
	if len(c.config.Etcd.Cluster) > 1 {
		fmt.Fprintln(c.stdout, "This is the first member of a new etcd cluster. Start this broker with only itself in etcd.cluster. Then add the others: docs/reference/etcd.md#grow-from-one-member-to-three")
	} else {
		fmt.Fprintln(c.stdout, "Start the brokers now.")
	}
	return nil
}

// writeState fills the store. onto returns the state for a store that may have a part of it from an earlier attempt.
func (c *stateCommand) writeState(ctx context.Context, onto func(migrate.Tree) (migrate.Tree, error)) (err error) {
	state, err := onto(migrate.Tree{})
	if err != nil {
		return err
	}
	to, err := c.openTarget(ctx)
	if err != nil {
		return err
	}
	if to == nil {
		fmt.Fprintf(c.stdout, "Dry run: etcd.data.dir=%s is empty, all %d nodes would be written.\n", c.config.EtcdDataDir, len(state.Nodes))
		return nil
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	now, err := migrate.Read(ctx, to.Store, nil)
	if err != nil {
		return fmt.Errorf("%s: %w", to.Name, err)
	}
	if state, err = onto(now); err != nil {
		return err
	}
	missing, err := migrate.Missing(state, now)
	if err != nil {
		return fmt.Errorf("%s is not empty: %w. Move that metadata away first: etcd.data.dir of an embedded etcd, or the tree below the chroot of zookeeper.connect", to.Name, err)
	}
	if c.dryRun {
		fmt.Fprintf(c.stdout, "Dry run: %d nodes would be written to %s.\n", len(missing), to.Name)
		return nil
	}
	written, err := migrate.Copy(ctx, state, to.Store, nil)
	if err != nil {
		return fmt.Errorf("%s: %w (%d nodes were written; when the cause is removed, run the same command again to continue)", to.Name, err, written)
	}
	fmt.Fprintf(c.stdout, "%d nodes written to %s and verified.\n", written, to.Name)
	return nil
}

func readBackup(name string) (b migrate.Backup, err error) {
	f, err := os.Open(name)
	if err != nil {
		return b, err
	}
	defer func() { _ = f.Close() }() // the file was only read
	if b, err = migrate.ReadBackup(f); err != nil {
		return b, fmt.Errorf("%s: %w", name, err)
	}
	return b, nil
}

// openTarget opens the store for restore. In a dry run it returns nil if there is no store yet. For an etcd cluster it
// opens the first member.
func (c *stateCommand) openTarget(ctx context.Context) (*stores.Connection, error) {
	etcd := c.config.Etcd
	switch {
	case c.config.ZooKeeper.Connect != "" && c.dryRun:
		return stores.ExamineZooKeeper(ctx, c.config.ZooKeeper, c.log)
	case c.config.ZooKeeper.Connect != "":
		return stores.FillZooKeeper(ctx, c.config.ZooKeeper, c.log)
	case len(etcd.Endpoints) > 0:
		return stores.OpenEtcd(ctx, c.config, etcdWait, c.log)
	}
	if _, member := etcd.Member(c.config.ID); len(etcd.Cluster) > 0 && !member {
		return nil, fmt.Errorf("broker %d has no etcd member: run the command on a broker in etcd.cluster", c.config.ID)
	}
	if c.dryRun && !stores.HoldsEtcd(c.config.EtcdDataDir) {
		return nil, nil
	}
	return stores.OpenEtcdDir(ctx, c.config.EtcdDataDir, c.log)
}

func (c *stateCommand) unfence(ctx context.Context) (err error) {
	s, err := stores.OpenStopped(ctx, c.config, etcdWait, c.log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	var fenced *migrate.FencedError
	switch err := migrate.CheckFence(ctx, s.Store); {
	case err == nil:
		fmt.Fprintf(c.stdout, "%s is not fenced.\n", s.Name)
		return nil
	case !errors.As(err, &fenced):
		return err
	case c.dryRun:
		fmt.Fprintf(c.stdout, "Dry run: %s stays fenced by %s.\n", s.Name, strings.Join(fenced.By, ", "))
		return nil
	}
	if err := migrate.Unfence(ctx, s.Store, fenced.By...); err != nil {
		return err
	}
	fmt.Fprintf(c.stdout, "%s is open again.\n", s.Name)
	return nil
}

func (c *stateCommand) recover(ctx context.Context) error {
	saved := fmt.Sprintf("%s.before-recover-%s", filepath.Clean(c.config.EtcdDataDir), time.Now().UTC().Format("20060102-150405"))
	r, nodes, err := stores.RecoverEtcd(ctx, c.config, saved, c.dryRun, c.log)
	if err != nil {
		return err
	}
	c.outcome.Index = r.Index
	fmt.Fprintf(c.stdout, "The etcd member of broker %d has %d topics. Its last change has index %d.\n", c.config.ID,
		migrate.CountTopics(nodes), r.Index)
	for _, p := range r.Lost {
		fmt.Fprintf(c.stdout, "  lost member: %s\n", p)
	}
	if c.dryRun {
		fmt.Fprintln(c.stdout, "Dry run: nothing was changed. If several members remain, recover only the one with the highest index.")
		return nil
	}
	fmt.Fprintf(c.stdout, `It is now the only etcd member. Copy of the old directory: %s
1. Start this broker. You need not change its etcd.cluster.
2. For each member that returns or is new, move its etcd.data.dir away, run
   "klamm cluster members add BROKERID@HOST:PORT --config FILE" here, and start its
   broker. One with etcd.member.replace=true adds itself.
`, saved)
	return nil
}
