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

	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/coord/migrate"
	"klamm/internal/stores"
	"klamm/internal/tools/cli"
)

func migrateCommand() cli.Command {
	var o migrateOptions
	return cli.Command{Path: "migrate", Args: "zookeeper-to-etcd|etcd-to-zookeeper", Min: 1, Max: 1,
		Short: "Migrate a stopped cluster from or to KRaft, or between ZooKeeper and etcd",
		Long: `Between ZooKeeper and etcd, it copies the metadata and compares both sides.
docs/guide/zookeeper.md describes all steps of a migration.

All brokers must be stopped: the command fails while a broker is registered or is the
controller. The target must be empty, or have a part of the same metadata, as after an
interrupted copy, which then continues. Without --fence, the source is not changed.
A cluster that runs can move without a stop: klamm engine move.
To use the source again after --fence: klamm cluster unfence.

Exit codes: 0 done and equal, 1 failure or a difference, 2 usage.`,
		Example: "klamm migrate zookeeper-to-etcd --zookeeper zk1:2181/kafka --etcd-data-dir /var/lib/klamm/etcd",
		Offline: true, MayBeZero: []string{"zookeeper", "config", "etcd-data-dir", "etcd-config"}, Flags: o.define, Run: o.run}
}

type migrateOptions struct {
	zookeeper, config, dir, etcdConfig string
	toEtcd                             bool
	dryRun, verify, fence              bool
}

func (o *migrateOptions) define(f *pflag.FlagSet) {
	f.StringVar(&o.zookeeper, "zookeeper", "", "addresses of ZooKeeper, as in zookeeper.connect")
	f.StringVar(&o.config, "config", "", "a broker's server.properties, for zookeeper.connect, zookeeper.sasl.*, zookeeper.ssl.*, zookeeper.set.acl")
	f.StringVar(&o.dir, "etcd-data-dir", "", "etcd.data.dir of the broker that will use it, or has used it")
	f.StringVar(&o.etcdConfig, "etcd-config", "", "instead: a broker's server.properties with etcd.endpoints, or with etcd.cluster and etcd.data.dir")
	f.BoolVar(&o.dryRun, "dry-run", false, "only read the source and show what would be copied")
	f.BoolVar(&o.fence, "fence", false, "when both sides are equal, close the source so that no broker starts on it")
	f.BoolVar(&o.verify, "verify", false, "only compare the two sides")
}

func (o *migrateOptions) check(direction string) error {
	switch {
	case direction != "zookeeper-to-etcd" && direction != "etcd-to-zookeeper":
		return errors.New("want zookeeper-to-etcd or etcd-to-zookeeper, or to-kraft or from-kraft")
	case o.zookeeper == "" && o.config == "":
		return errors.New("name the ZooKeeper with --zookeeper or --config")
	case (o.dir == "") == (o.etcdConfig == ""):
		return errors.New("name the etcd with --etcd-data-dir or with --etcd-config")
	case o.dryRun && o.verify:
		return errors.New("--dry-run is for before the copy, --verify for after it: use only one of them")
	}
	return nil
}

func (o *migrateOptions) run(in *cli.Input) (*cli.Result, error) {
	direction := in.Args()[0]
	o.toEtcd = direction == "zookeeper-to-etcd"
	m := migration{options: *o, stdout: in.Progress(), stderr: in.Stderr, log: errorLog(in.Stderr)}
	err := o.check(direction)
	if err == nil {
		m.zookeeper, err = zooKeeperOptions(o.zookeeper, o.config)
	}
	if err == nil && o.etcdConfig != "" {
		m.etcd, err = etcdOptions(o.etcdConfig)
	}
	if err != nil {
		return nil, cli.Usage(err)
	}
	ctx, stop := stopOnSignal()
	defer stop()
	if err := m.run(ctx); err != nil {
		return nil, err
	}
	return cli.Data(stateOutcome{DryRun: o.dryRun, Nodes: len(m.source.Nodes), SHA256: m.source.Checksum()}), nil
}

// etcdOptions reads the configuration of a broker that uses the etcd.
func etcdOptions(file string) (*config.Broker, error) {
	c, _, err := config.Load(file, nil, os.Environ())
	if err != nil {
		return nil, err
	}
	if c.ZooKeeper.Connect != "" {
		return nil, fmt.Errorf("%s has zookeeper.connect: name the file of a broker that uses etcd", file)
	}
	return c, nil
}

type migration struct {
	options        migrateOptions
	zookeeper      config.ZooKeeper
	etcd           *config.Broker // nil: options.dir
	stdout, stderr io.Writer
	log            *slog.Logger
	source         migrate.Tree // set by run
}

func (m *migration) run(ctx context.Context) (err error) {
	from, err := m.openSource(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	source, err := m.readStopped(ctx, from)
	if err != nil {
		return fmt.Errorf("%s: %w", from.Name, err)
	}
	m.source = source
	m.describe(from.Name, source)
	if len(source.Nodes) == 0 {
		return fmt.Errorf("%s is empty: check the address and the chroot, or the directory", from.Name)
	}
	if m.options.dryRun {
		return m.preview(ctx, source)
	}
	to, err := m.openTarget(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	if !m.options.verify {
		written, err := migrate.Copy(ctx, source, to.Store, progress(m.stderr, "writing "+to.Name))
		if err != nil {
			return fmt.Errorf("%s: %w (%d nodes were written; when the cause is removed, run the same command again to continue)", to.Name, err, written)
		}
		fmt.Fprintf(m.stdout, "%d nodes written\n", written)
	}
	if err := m.compare(ctx, from, to); err != nil || !m.options.fence {
		return err
	}
	if err := migrate.Fence(ctx, from.Store, "a copy to "+to.Name); err != nil {
		return fmt.Errorf("fence %s: %w", from.Name, err)
	}
	fmt.Fprintf(m.stdout, "%s is fenced. To go back: klamm cluster unfence\n", from.Name)
	return nil
}

// sessionsEnd limits the wait for the sessions of stopped brokers, and sessionsPause is the time between two checks.
// Sessions in an etcd do not expire while it is stopped. So those of the last brokers only expire when it runs again.
const (
	sessionsEnd   = time.Minute
	sessionsPause = 500 * time.Millisecond
)

// read reads the source. A repetition of --fence, and --verify, accept one that is fenced.
func (m *migration) read(ctx context.Context, from *stores.Connection) (migrate.Tree, error) {
	read := migrate.Read
	if m.options.fence || m.options.verify {
		read = migrate.ReadFenced
	}
	return read(ctx, from.Store, progress(m.stderr, "reading "+from.Name))
}

// readStopped reads the source when no broker is registered there.
func (m *migration) readStopped(ctx context.Context, from *stores.Connection) (migrate.Tree, error) {
	end, said := time.Now().Add(sessionsEnd), false
	for {
		source, err := m.read(ctx, from)
		if !errors.Is(err, migrate.ErrRegistered) || time.Now().After(end) {
			return source, err
		}
		if !said {
			fmt.Fprintf(m.stderr, "waiting up to %v for the sessions of stopped brokers to end: %v\n", sessionsEnd, err)
			said = true
		}
		if !wait.Sleep(ctx, sessionsPause) {
			return source, ctx.Err()
		}
	}
}

// compare reads and compares both sides. It reads the source again, because it must not have changed meanwhile.
func (m *migration) compare(ctx context.Context, from, to *stores.Connection) error {
	source, err := m.read(ctx, from)
	if err != nil {
		return fmt.Errorf("%s: %w", from.Name, err)
	}
	target, err := migrate.Read(ctx, to.Store, progress(m.stderr, "reading "+to.Name))
	if err != nil {
		return fmt.Errorf("%s: %w", to.Name, err)
	}
	m.describe(to.Name, target)
	converted, err := migrate.Verify(source, target)
	if err != nil {
		return fmt.Errorf("the two sides differ: %w", err)
	}
	if !converted {
		fmt.Fprintln(m.stderr, "The trash or the deletion markers are not converted for the target, as in a copy by a "+
			"release before 0.4.0. To convert them, run this command without --verify before a broker starts.")
	}
	if source.Checksum() != target.Checksum() {
		fmt.Fprintln(m.stdout, "The checksums differ because the trash or the deletion markers were converted for the target.")
	}
	fmt.Fprintln(m.stdout, "The two sides are equal.")
	return nil
}

func (m *migration) describe(name string, t migrate.Tree) {
	fmt.Fprintf(m.stdout, "%s: %d nodes, %d bytes of data, without %d notifications and ephemeral nodes\n", name, len(t.Nodes), t.Bytes, t.Skipped)
	for _, c := range t.Counts() {
		if c.Nodes > 0 {
			fmt.Fprintf(m.stdout, "  %6d %s\n", c.Nodes, c.Kind)
		}
	}
	fmt.Fprintf(m.stdout, "  sha256 %s\n", t.Checksum())
}

// preview prints the nodes that a copy would write. It does not create a missing target.
func (m *migration) preview(ctx context.Context, source migrate.Tree) error {
	to, err := m.peekTarget(ctx)
	if err != nil {
		return err
	}
	if to == nil {
		fmt.Fprintf(m.stdout, "Dry run: all %d nodes would be written.\n", len(source.Nodes))
		return nil
	}
	target, err := migrate.Read(ctx, to.Store, nil)
	if err = errors.Join(err, to.Close()); err != nil {
		return fmt.Errorf("%s: %w", to.Name, err)
	}
	missing, err := migrate.Missing(source, target)
	if err != nil {
		return fmt.Errorf("%s: %w", to.Name, err)
	}
	fmt.Fprintf(m.stdout, "Dry run: %d nodes would be written, %d exist already.\n", len(missing), len(target.Nodes))
	return nil
}

func (m *migration) openSource(ctx context.Context) (*stores.Connection, error) {
	if m.options.toEtcd {
		return stores.ExamineZooKeeper(ctx, m.zookeeper, m.log)
	}
	return m.openEtcd(ctx, true)
}

func (m *migration) openTarget(ctx context.Context) (*stores.Connection, error) {
	if !m.options.toEtcd {
		return stores.FillZooKeeper(ctx, m.zookeeper, m.log)
	}
	return m.openEtcd(ctx, m.options.verify)
}

// openEtcd opens the etcd of the options. Unless mustExist is set, it creates a missing one in a directory.
func (m *migration) openEtcd(ctx context.Context, mustExist bool) (*stores.Connection, error) {
	dir := m.options.dir
	if m.etcd != nil {
		dir = m.etcd.EtcdDataDir
	}
	if mustExist && !m.remoteEtcd() && !stores.HoldsEtcd(dir) {
		return nil, fmt.Errorf("%s has no etcd of klamm", dir)
	}
	if m.etcd != nil {
		return stores.OpenEtcd(ctx, m.etcd, etcdWait, m.log)
	}
	return stores.OpenEtcdDir(ctx, dir, m.log)
}

// etcdWait is how long an external etcd may take to answer, the same as for ZooKeeper.
const etcdWait = 15 * time.Second

func (m *migration) remoteEtcd() bool { return m.etcd != nil && len(m.etcd.Etcd.Endpoints) > 0 }

// peekTarget opens an existing target, or returns nil.
func (m *migration) peekTarget(ctx context.Context) (*stores.Connection, error) {
	if m.options.toEtcd {
		dir := m.options.dir
		if m.etcd != nil {
			dir = m.etcd.EtcdDataDir
		}
		if !m.remoteEtcd() && !stores.HoldsEtcd(dir) {
			return nil, nil
		}
		return m.openEtcd(ctx, true)
	}
	c, err := stores.ExamineZooKeeper(ctx, m.zookeeper, m.log)
	if stores.NoChroot(err) {
		return nil, nil
	}
	return c, err
}

// progress prints a count once a second. Short work prints nothing.
func progress(w io.Writer, what string) func(done int) {
	said := time.Now()
	return func(done int) {
		if now := time.Now(); now.Sub(said) >= time.Second {
			said = now
			fmt.Fprintf(w, "%s: %d nodes\n", what, done)
		}
	}
}
