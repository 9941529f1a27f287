package cli

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/base/textfile"
	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func engineCommands() []Command {
	return []Command{
		{Path: "engine status", Short: "Show where the cluster keeps its metadata, and a migration that is under way", Example: "klamm engine status", Run: showEngine},
		{Path: "engine move", Short: "Migrate the cluster metadata between ZooKeeper and etcd without downtime",
			Changes: true, Run: moveEngine,
			Long: "Brokers and clients keep running, and no file has to change first. Without an address, the metadata goes back to where it came from, " +
				"or to an etcd in the first three brokers. The brokers finish the migration if the command is interrupted.",
			Example: "klamm engine move --to etcd --dry-run",
			Flags: func(f *pflag.FlagSet) {
				f.String("to", "", "etcd or zookeeper (required)")
				f.String("members", "", "the brokers that run etcd, as in etcd.cluster: 1@host:2380,2@host:2380,3@host:2380")
				f.String("endpoints", "", "an etcd outside the brokers, as in etcd.endpoints")
				f.String("zookeeper", "", "a ZooKeeper, as in zookeeper.connect")
				f.StringArray("set", nil, "KEY=VALUE: a setting for the connection that the brokers' files lack, such as etcd.tls.ca")
				f.String("allow-freeze", "",
					"how long the metadata may be frozen before the migration is aborted (default 10s)")
			}},
		{Path: "engine abort", Short: "Abort a migration of the cluster metadata that is not committed yet",
			Example: "klamm engine abort --dry-run", Changes: true, Run: abortMove},
	}
}

type engineRow struct {
	Broker int32  `col:"BROKER,name"`
	Uses   string `col:"USES"`
	File   string `col:"CONFIGURED"`
}

func showEngine(in *input) (*result, error) {
	e, err := in.client.Engines(in)
	if err != nil {
		return nil, err
	}
	r := &result{data: e, head: []string{fmt.Sprintf("The cluster metadata is in %s.", e.Store)}, tail: advice(e)}
	if e.Generation > 0 {
		r.head = append(r.head, fmt.Sprintf("It was migrated %s, most recently from %s.",
			klammapi.Plural(e.Generation, "time"), e.Previous))
	}
	switch last := e.Last; {
	case e.Move != nil:
		r.head = append(r.head, fmt.Sprintf("A migration to %s began %s ago: %s.", e.Move.To, in.age(e.Move.Asked), progressOf(e.Move)))
	case last != nil && last.Reason != "":
		r.head = append(r.head, fmt.Sprintf("The last migration, to %s, was aborted: %s.", last.To, last.Reason))
	}
	rows := []engineRow{}
	for _, b := range e.Brokers {
		row := engineRow{b.Broker, cmp.Or(b.Problem, b.Engine.Engine), ""}
		switch {
		case b.Problem != "":
		case b.Generation < e.Generation:
			row.Uses += ", has yet to switch"
		case b.Configured == b.Setting:
			row.File = "this store"
		default:
			row.File = "another store"
		}
		rows = append(rows, row)
	}
	r.rows = rows
	return r, nil
}

func progressOf(m *klammapi.RunningMove) string {
	switch {
	case m.State == "leaving":
		return "the metadata is frozen while the last changes are copied"
	case m.State != "preparing":
		return "it is committed, and the brokers are switching"
	case m.WaitsFor != "":
		return m.WaitsFor
	case m.Running == 0:
		return "it is waiting for the current metadata store"
	}
	return "the metadata is being copied"
}

// advice returns what is left to do after a move.
func advice(e *ops.Engines) (lines []string) {
	var outdated, restart klammapi.Brokers
	remove := ""
	for _, b := range e.Brokers {
		if b.Problem != "" || b.Generation < e.Generation {
			continue
		}
		if b.Configured != b.Setting {
			outdated = append(outdated, b.Broker)
			if key, value, _ := strings.Cut(b.Configured, "="); value != "" {
				remove = key
			}
		}
		if e.Engine.Engine == "zookeeper" && !b.SharesWithKafka {
			restart = append(restart, b.Broker)
		}
	}
	if len(outdated) > 0 {
		change := "set " + e.Setting
		switch {
		case strings.HasSuffix(e.Setting, "="): // the etcd of a single broker needs no key
			change = "remove " + remove
		case remove != "" && !strings.HasPrefix(e.Setting, remove+"="):
			change = "remove " + remove + ", and " + change
		}
		lines = append(lines, fmt.Sprintf("When convenient, update server.properties of broker %s: %s", outdated, change))
	}
	if len(restart) > 0 {
		lines = append(lines, fmt.Sprintf("Before a Kafka broker joins, restart broker %s, one by one. They started "+
			"on etcd, and use formats that Kafka may not read.", restart))
	}
	return lines
}

// moveRequest returns the move that the options ask for.
func (in *input) moveRequest() (klammapi.EngineMove, error) {
	m := klammapi.EngineMove{To: strings.ToLower(in.str("to")), DryRun: in.dryRun, Settings: map[string]string{}}
	if m.To != "etcd" && m.To != "zookeeper" {
		return m, usageNext("For example: klamm engine move --to etcd --dry-run", "--to must be etcd or zookeeper")
	}
	for flag, key := range map[string]string{"members": "etcd.cluster", "endpoints": "etcd.endpoints", "zookeeper": "zookeeper.connect"} {
		if value := in.str(flag); value != "" && !strings.HasPrefix(key, m.To) {
			return m, usageNext("Leave one of them out.", "--%s does not go with --to %s", flag, m.To)
		} else if value != "" && m.To == "etcd" {
			m.Settings[key] = strings.Join(textfile.List(value), ",")
		} else if value != "" {
			m.Settings[key] = value
		}
	}
	if len(m.Settings) > 1 {
		return m, usageNext("Choose one of them.", "--members and --endpoints name different etcd clusters")
	}
	for _, member := range textfile.List(in.str("members")) {
		if _, err := config.ParseEtcdMember(member); err != nil {
			return m, usageNext("For example: --members 1@kafka1:2380,2@kafka2:2380,3@kafka3:2380", "--members: %v", err)
		}
	}
	for _, pair := range in.list("set") {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return m, usageNext("For example: --set etcd.tls.ca=/etc/klamm/etcd-ca.pem", "--set takes KEY=VALUE")
		}
		m.Settings[strings.TrimSpace(key)] = strings.TrimSpace(value)
	}
	if in.str("allow-freeze") != "" {
		d, err := in.duration("allow-freeze")
		if err != nil {
			return m, err
		}
		if m.FreezeMs = d.Milliseconds(); d < time.Second || d > time.Hour {
			return m, usageNext("For example: --allow-freeze 60s", "--allow-freeze must be from 1s to 1h")
		}
	}
	return m, nil
}

func notMoved(err error) error {
	if ops.Failed.Is(err) {
		return &ops.Error{Kind: ops.Failed, Text: "not moved: " + err.Error()}
	}
	return err
}

func moveEngine(in *input) (*result, error) {
	m, err := in.moveRequest()
	if err != nil {
		return nil, err
	}
	e, err := in.client.Engines(in)
	if err != nil {
		return nil, err
	}
	plan, err := in.client.PlanMove(in, e, m)
	if err != nil {
		return nil, notMoved(err)
	}
	for _, note := range plan.Notes {
		in.note("%s", note)
	}
	if !in.dryRun {
		if err := in.confirm(fmt.Sprintf("Migrate the cluster metadata from %s to %s?", plan.From, plan.To)); err != nil {
			return nil, err
		}
		in.restartTimeout()
	}
	if plan, err = in.client.BeginMove(in, e, m); err != nil {
		return nil, notMoved(err)
	}
	before := e.Engine.Engine
	if e, err = in.followMove(plan.Move); err != nil {
		return nil, err
	}
	last, r := e.Last, &result{data: e, rows: []struct{}{}}
	size := fmt.Sprintf("%s with %s", klammapi.Plural(last.Nodes, "node"), last.Bytes)
	switch {
	case last.Reason != "":
		return nil, &ops.Error{Kind: ops.Failed, Text: "not moved: " + last.Reason,
			Next: fmt.Sprintf("The cluster still uses %s.", e.Store)}
	case !last.Moved:
		r.head = []string{fmt.Sprintf("Would move %s from %s to %s.", size, plan.From, plan.To),
			fmt.Sprintf("All brokers reach it. The metadata would be frozen for about %d ms. Nothing has changed.", last.FrozenMs)}
		return r, nil
	}
	r.head = []string{fmt.Sprintf("Moved %s to %s.", size, e.Store),
		fmt.Sprintf("The copy took %d ms. The metadata was frozen for %d ms, for the last %s.", last.CopyMs, last.FrozenMs, klammapi.Plural(last.Changed, "change")),
		fmt.Sprintf("The cluster no longer uses %s.", e.Previous)}
	if before != e.Engine.Engine {
		r.head[2] += " To go back: " + shell.Command("klamm engine move", shell.Option("--to", before))
	}
	r.tail = advice(e)
	return r, nil
}

const (
	movePause = 100 * time.Millisecond
	// switchWait is how long the command waits for the last brokers to use the new store.
	switchWait = 10 * time.Second
)

// followMove waits for the end of a move, however long it takes. --timeout limits the time without an answer.
func (in *input) followMove(id string) (*ops.Engines, error) {
	var shown, decided time.Time
	var err error
	for began := time.Now(); wait.Sleep(in, movePause); {
		var e *ops.Engines
		if e, err = in.client.Engines(in); err != nil {
			continue
		}
		in.restartTimeout()
		switch {
		case e.Last != nil && e.Last.ID == id:
			if decided = cmp.Or(decided, time.Now()); !e.Last.Moved || time.Since(decided) > switchWait || in.isSettled(e) {
				return e, nil
			}
		case e.Move == nil || e.Move.ID != id:
			if time.Since(began) > switchWait { // before that, a broker may not have read the request
				return nil, &ops.Error{Kind: ops.Failed, Text: "the migration has ended, and another one was " +
					"started since", Next: "See the result: klamm engine status"}
			}
		case time.Since(began) > time.Second && time.Since(shown) >= progressEvery:
			shown = time.Now()
			fmt.Fprintf(in.Progress(), "Moving: %s.\n", progressOf(e.Move))
		}
	}
	const next = "See its progress with klamm engine status, or abort it with klamm engine abort."
	if in.untimed.Err() != nil {
		in.note("The migration continues. %s", next)
		return nil, exit(1)
	}
	return nil, &ops.Error{Kind: ops.TimedOut, Text: "cannot follow the migration: " + cmp.Or(err, in.Err()).Error(), Next: next}
}

// isSettled reports whether all brokers use the new store, and have a controller there.
func (in *input) isSettled(e *ops.Engines) bool {
	for _, b := range e.Brokers {
		var s klammapi.Standing
		if b.Generation != e.Generation || in.client.Conn.AskBroker(in, b.Broker, "/standing", &s) != nil || s.NotReady != "" {
			return false
		}
	}
	return true
}

func abortMove(in *input) (*result, error) {
	e, err := in.client.Engines(in)
	switch {
	case err != nil:
		return nil, err
	case e.Move == nil:
		return said(e, "No migration is under way."), nil
	case in.dryRun:
		return said(e, "Would abort the migration to %s. Nothing has changed.", e.Move.To), nil
	}
	if err := in.client.AbortMove(in, e); err != nil {
		return nil, err
	}
	to := e.Move.To
	e.Move = nil
	return said(e, "Aborted the migration to %s. The cluster still uses %s.", to, e.Store), nil
}
