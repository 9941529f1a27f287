package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/vfs"
	"klamm/internal/compat/convert"
	"klamm/internal/compat/convert/inplace"
	"klamm/internal/config"
	"klamm/internal/coord/migrate"
	"klamm/internal/stores"
	"klamm/internal/tools/cli"
)

const kraftHelp = `
Stop all nodes first, and run the command as the user that owns the log dirs. No record is
copied, and nothing is deleted. A single node needs one command. With several nodes, run it
on each with --write-report DIR, copy all reports into DIR on each node, and run it on each
with --reports DIR. docs/guide/kafka-4.md has the steps.

After an interruption, run the same command again. --undo takes it back until the other
program has written.

Exit codes: 0 done, 1 refused or failed, 2 usage.`

func kraftCommands() []cli.Command {
	return []cli.Command{
		kraftRow(convert.ToKRaft, cli.Command{Short: "Turn the disks of a stopped cluster into those of Kafka 4",
			Long: "Topics, settings, offsets, groups, transactions, users, tokens, ACLs and quotas are migrated.\n" + kraftHelp}),
		kraftRow(convert.FromKRaft, cli.Command{Short: "Turn the disks of a stopped Kafka 4 cluster into those of klamm",
			Long: "The brokers write the metadata to their metadata store at their first start. It must be empty.\n" + kraftHelp}),
	}
}

func kraftRow(direction convert.Direction, row cli.Command) cli.Command {
	m := kraftMigration{direction: direction}
	row.Path, row.Offline = "migrate "+string(direction), true
	row.Example = "klamm " + row.Path + " --config klamm.properties --kafka-config kafka.properties --dry-run"
	row.Flags = func(f *pflag.FlagSet) {
		f.StringVar(&m.klammFile, "config", "", "klamm's server.properties of this node, if it is not the same as Kafka's")
		f.StringVar(&m.kafkaFile, "kafka-config", "", "Kafka's server.properties of this node; without any file, the variables KAFKA_* count")
		f.StringVar(&m.writeReport, "write-report", "", "only write this node's report into a directory")
		f.StringVar(&m.reports, "reports", "", "the directory with the reports of all nodes")
		f.BoolVar(&m.dryRun, "dry-run", false, "show what cannot be migrated, and change nothing")
		f.StringSliceVar(&m.accept, "accept", nil, "`KEYS` of settings that may weaken durability, retention or access")
		f.BoolVar(&m.undo, "undo", false, "undo the migration of this node")
	}
	row.Run = func(in *cli.Input) (*cli.Result, error) {
		if m.writeReport != "" && (m.reports != "" || m.undo || m.dryRun) {
			return nil, cli.Usage(errors.New("--write-report is a step of its own: use it without --reports, --undo and --dry-run"))
		}
		if err := m.loadConfigs(os.Environ()); err != nil {
			return nil, cli.Usage(err)
		}
		if err := m.loadSettings(os.Environ()); err != nil {
			return nil, cli.Usage(err)
		}
		m.stdout, m.stderr, m.log = in.Progress(), in.Stderr, errorLog(in.Stderr)
		m.outcome = kraftOutcome{Node: int32(m.kafka.ID), DryRun: m.dryRun}
		ctx, stop := stopOnSignal()
		defer stop()
		if err := m.run(ctx); err != nil {
			return nil, err
		}
		return cli.Data(m.outcome), nil
	}
	return row
}

// kraftOutcome is the result of a migration to or from KRaft, for programs.
type kraftOutcome struct {
	Node     int32               `json:"node" col:",name"`
	DryRun   bool                `json:"dryRun"`
	Report   string              `json:"report,omitempty"` // the file that was written
	State    string              `json:"state,omitempty"`  // the checksum, which is the same on all nodes
	Counts   []convert.Count     `json:"counts,omitempty"`
	Notes    []string            `json:"notes,omitempty"`
	Settings []config.Difference `json:"settings,omitempty"`
	Aside    []string            `json:"setAside,omitempty"`
}

type kraftMigration struct {
	direction            convert.Direction
	klammFile, kafkaFile string
	writeReport, reports string
	dryRun, undo         bool
	accept               []string

	kafka          convert.KafkaNode
	klamm          *config.Broker // nil for a node that is only a controller
	settings       convert.Settings
	disks          *inplace.Node
	stdout, stderr io.Writer
	log            *slog.Logger
	outcome        kraftOutcome
}

// kafkaLines are the settings that a file of klamm lacks for Kafka 4.
const kafkaLines = `
  process.roles=broker,controller
  node.id=ID
  controller.quorum.voters=ID@HOST:9093
  controller.listener.names=CONTROLLER
  listeners=PLAINTEXT://:9092,CONTROLLER://:9093
  log.dirs=DIRS`

// loadConfigs reads both configurations, and checks that they describe the same node.
func (m *kraftMigration) loadConfigs(env []string) (err error) {
	m.klammFile, m.kafkaFile = cmp.Or(m.klammFile, m.kafkaFile), cmp.Or(m.kafkaFile, m.klammFile)
	settings, name := map[string]string{}, cmp.Or(m.kafkaFile, "the environment")
	if m.kafkaFile != "" {
		if settings, _, err = config.ReadProperties(m.kafkaFile); err != nil {
			return err
		}
	}
	for _, variable := range env { // as in Kafka's images; beside a file of its own, klamm's variables are not Kafka's
		key, value, _ := strings.Cut(variable, "=")
		if key, ok := strings.CutPrefix(key, "KAFKA_"); ok && m.kafkaFile == m.klammFile {
			settings[strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(key, "CFG_"), "_", "."))] = value
		}
	}
	if m.kafka, err = convert.ParseKafkaNode(settings); err != nil {
		return fmt.Errorf("%s is not a configuration of Kafka 4: %w. Such a file has lines like these:%s\nName it with --kafka-config", name, err, kafkaLines)
	}
	if len(m.kafka.Voters) == 0 && m.direction == convert.ToKRaft {
		return fmt.Errorf("%s must name the controllers in controller.quorum.voters, as ID@HOST:PORT, in place of controller.quorum.bootstrap.servers. "+
			"Kafka 4.1 and later can make the quorum dynamic afterwards", name)
	}
	if !m.kafka.IsBroker {
		return nil
	}
	if m.klamm, _, err = config.Load(m.klammFile, nil, env); err != nil {
		return fmt.Errorf("klamm's configuration (--config): %w", err)
	}
	if m.klamm.ID >= 0 && m.klamm.ID != m.kafka.ID {
		return fmt.Errorf("klamm's configuration has broker.id=%d, and Kafka's has node.id=%d; they must be the same", m.klamm.ID, m.kafka.ID)
	}
	if !slices.Equal(canonical(m.klamm.LogDirs), canonical(m.kafka.LogDirs)) {
		return fmt.Errorf("klamm's configuration has the log.dirs %v, and Kafka's has %v; they must be the same", m.klamm.LogDirs, m.kafka.LogDirs)
	}
	if m.klamm = m.klamm.WithID(m.kafka.ID); m.direction == convert.ToKRaft { // the other direction begins a new store
		m.klamm, err = stores.AtItsStore(m.klamm)
	} else if err = m.klamm.Refusals(); err != nil {
		err = fmt.Errorf("klamm would not start with its configuration (--config): %w", err)
	}
	return err
}

func canonical(dirs []string) (out []string) {
	for _, d := range dirs {
		out = append(out, inplace.Canonical(d))
	}
	slices.Sort(out)
	return out
}

func (m *kraftMigration) run(ctx context.Context) (err error) {
	etcdDir := ""
	if m.klamm != nil {
		etcdDir = m.klamm.EtcdDataDir
	}
	if m.disks, err = inplace.Open(m.direction, m.kafka, etcdDir, !m.dryRun && m.writeReport == ""); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.disks.Close()) }()
	status, err := m.disks.Status()
	switch {
	case err != nil:
		return err
	case m.undo:
		return m.takeBack(ctx, status)
	case status.Progress == inplace.NotBegun:
	case m.writeReport != "":
		return convert.Refuse("node %d is migrated already. For a new report, run the command with --undo first", m.kafka.ID)
	case status.Progress == inplace.Finished:
		return m.done("was migrated before")
	case m.dryRun:
		fmt.Fprintln(m.stdout, "Dry run: the migration of this node was interrupted, and would be completed.")
		return nil
	case status.Progress == inplace.Interrupted:
		if err := m.disks.Finish(status); err != nil {
			return interrupted(err)
		}
		return m.done("is migrated")
	default:
		if err := m.disks.Undo(status); err != nil {
			return interrupted(err)
		}
	}
	own, err := m.report(ctx)
	if err != nil {
		return err
	}
	if m.writeReport != "" {
		return m.saveReport(own)
	}
	return m.convert(ctx, own)
}

func interrupted(err error) error {
	var refused *convert.RefusedError
	if err == nil || errors.As(err, &refused) {
		return err
	}
	return fmt.Errorf("%w; when the cause is removed, run the same command again", err)
}

func (m *kraftMigration) takeBack(ctx context.Context, status inplace.Status) error {
	if err := m.disks.CanUndo(status); err != nil {
		return err
	}
	switch {
	case status.Progress == inplace.NotBegun:
		fmt.Fprintf(m.stdout, "Node %d has no migration %s to undo.\n", m.kafka.ID, m.direction)
	case m.dryRun:
		fmt.Fprintf(m.stdout, "Dry run: the migration of node %d can be undone.\n", m.kafka.ID)
	default:
		if err := m.disks.Undo(status); err != nil {
			return interrupted(err)
		}
		fmt.Fprintf(m.stdout, "The migration of node %d is undone. Start %s when it is undone on all nodes.\n", m.kafka.ID, m.direction.Source())
	}
	return m.setFence(ctx, false)
}

func (m *kraftMigration) saveReport(r convert.Report) error {
	if !r.IsBroker && m.direction == convert.ToKRaft {
		fmt.Fprintln(m.stdout, "A new controller has nothing to report. Run the command here with --reports and those of the brokers.")
		return nil
	}
	if r.State != nil && len(r.State.Refusals) > 0 {
		fmt.Fprintf(m.stdout, "If this node's copy of the metadata is the newest, the next step will refuse it:\n  %s\n", strings.Join(r.State.Refusals, "\n  "))
	}
	if err := os.MkdirAll(m.writeReport, vfs.DirPerm); err != nil {
		return err
	}
	m.outcome.Report = filepath.Join(m.writeReport, fmt.Sprintf("node-%d%s", r.Node, reportSuffix))
	if err := os.Remove(m.outcome.Report); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := writeNew(m.outcome.Report, func(w io.Writer) error { _, err := w.Write(r.Encode()); return err }); err != nil {
		return err
	}
	fmt.Fprintf(m.stdout, "Written to %s, which has secrets such as password hashes. Nothing else was changed.\nNext: copy the reports of all nodes into one directory on each node, and run the command with --reports.\n", m.outcome.Report)
	return nil
}

const reportSuffix = ".report"

// allReports returns the reports of the directory. They must have that of this node as it is now, if they have one.
func (m *kraftMigration) allReports(own convert.Report) (all []convert.Report, err error) {
	if m.reports == "" {
		return []convert.Report{own}, nil
	}
	entries, err := os.ReadDir(m.reports)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), reportSuffix) || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		name := filepath.Join(m.reports, e.Name())
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		r, err := convert.DecodeReport(data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if r.Node == own.Node && r.Direction == own.Direction && !bytes.Equal(r.Encode(), own.Encode()) {
			return nil, convert.Refuse("node %d or its configuration has changed since %s was written. Stop all nodes, undo the migration where it is done, and write all reports again", r.Node, name)
		}
		all = append(all, r)
	}
	switch {
	case !own.IsBroker && m.direction == convert.ToKRaft: // a new controller has nothing to report
		for _, r := range all {
			if r.Node == own.Node {
				return nil, convert.Refuse("node.id=%d is that of a broker; give the controller another one", own.Node)
			}
			if r.IsBroker && !slices.Equal(r.Quorum, m.kafka.Voters) {
				return nil, convert.Refuse("controller.quorum.voters has the nodes %v here, and %v on broker %d", m.kafka.Voters, r.Quorum, r.Node)
			}
		}
	case !slices.ContainsFunc(all, func(r convert.Report) bool { return r.Node == own.Node }):
		return nil, convert.Refuse("%s lacks the report of this node. Write it with --write-report, and copy it to the others", m.reports)
	}
	return all, nil
}

func (m *kraftMigration) convert(ctx context.Context, own convert.Report) error {
	reports, err := m.allReports(own)
	if err != nil {
		return err
	}
	plan, err := convert.Decide(m.direction, reports)
	if missing := (*convert.MissingReportsError)(nil); errors.As(err, &missing) {
		return convert.Refuse("%v. Run the command on each node with --write-report DIR, copy all reports into DIR here, and pass --reports DIR", missing)
	} else if err != nil {
		return err
	}
	var state bytes.Buffer
	m.outcome.State, m.outcome.Counts, m.outcome.Notes = plan.ID, plan.Counts(), plan.Notes
	m.outcome.Settings = m.settings.Differences(plan, reports)
	for _, d := range m.outcome.Settings {
		m.outcome.Notes = append(m.outcome.Notes, d.String())
	}
	if m.klamm != nil && m.direction == convert.FromKRaft {
		nodes, err := plan.Tree(passwordEncoder(m.klamm, "password.encoder.secret").Encode, m.klamm.ReservedBrokerMaxID)
		if err == nil {
			err = migrate.Backup{Taken: time.Now().UTC(), ClusterID: plan.ClusterID, From: plan.ID, Tree: migrate.Tree{Nodes: nodes}}.Write(&state)
		}
		if err = cmp.Or(err, m.checkStoreIsEmpty(ctx, plan.ID)); err != nil {
			return err
		}
	}
	fmt.Fprintf(m.stdout, "State %s of cluster %s, from node %d:\n", plan.ID, plan.ClusterID, plan.From)
	for _, c := range m.outcome.Counts {
		fmt.Fprintf(m.stdout, "  %6d %s\n", c.Count, c.Kind)
	}
	for _, note := range m.outcome.Notes {
		fmt.Fprintf(m.stdout, "Note: %s\n", note)
	}
	if err := m.checkConsent(); err != nil {
		return err
	}
	if m.dryRun {
		fmt.Fprintln(m.stdout, "Dry run: nothing was changed.")
		return nil
	}
	if err := m.setFence(ctx, true); err != nil {
		return err
	}
	if err := m.disks.Convert(plan, state.Bytes(), time.Now()); err != nil {
		return interrupted(err)
	}
	return m.done("is migrated")
}

func (m *kraftMigration) done(what string) error {
	status, err := m.disks.Status()
	if err != nil {
		return err
	}
	m.outcome.State, m.outcome.Aside = status.Plan, status.Aside
	fmt.Fprintf(m.stdout, "Node %d %s, with state %s.\n", m.kafka.ID, what, status.Plan)
	for _, path := range status.Aside {
		fmt.Fprintf(m.stdout, "Moved aside; you can remove it once %s is running: %s\n", m.direction.Target(), path)
	}
	switch {
	case m.direction == convert.ToKRaft:
		fmt.Fprintln(m.stdout, "When all nodes show this state, start Kafka. Do not run kafka-storage.sh format. Until then, --undo goes back.")
	case m.kafka.IsBroker:
		fmt.Fprintln(m.stdout, "When all brokers show this state, start klamm. Until then, --undo goes back.")
	default:
		fmt.Fprintln(m.stdout, "klamm needs no separate controllers, so this node stays stopped.")
	}
	return nil
}
