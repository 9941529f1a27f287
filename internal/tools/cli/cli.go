// Package cli is klamm's own command line, `klamm NOUN VERB`. One table has all commands, which use the operations of
// package ops. Help, completion, man pages and the parser are made from the table. Kafka's tools under their own names
// are in package kafkatool.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"klamm/internal/base/spelling"
	"klamm/internal/tools/ops"
)

// Env is the environment of a run. Tests replace it.
type Env struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Interactive    bool // a person can answer questions
	Terminal       bool // Stdout is a terminal
	Width          int  // columns of the terminal; 0 for no limit
	Colour         bool
	Now            func() time.Time
	Getenv         func(string) string
	ConfigDir      string         // holds contexts.yaml
	Observe        func(data any) // receives the data of a command before it is written; nil outside tests
}

// OSEnv returns the environment of this process.
func OSEnv() Env {
	e := Env{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Now: time.Now, Getenv: os.Getenv}
	if e.Terminal = term.IsTerminal(int(os.Stdout.Fd())); e.Terminal {
		e.Width, _, _ = term.GetSize(int(os.Stdout.Fd())) // 0 means no limit
		e.Colour = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	}
	e.Interactive = e.Terminal && term.IsTerminal(int(os.Stdin.Fd()))
	if dir, err := os.UserConfigDir(); err == nil {
		e.ConfigDir = filepath.Join(dir, "klamm")
	}
	return e
}

// External is a command with help and exit codes of its own, such as `klamm serve`. Kafka's tools parse their own
// arguments, the others call ParseOptions. An External replaces the table's command of the same name.
type External struct {
	Name, Short string               // Name may have a noun first: "cluster backup"
	Hidden      bool                 // an old name that the help does not list
	Kafka       bool                 // one of Kafka's tools; the help has a section for them, and `klamm links` creates a link for each
	Options     func(*pflag.FlagSet) // defines the options, for the shell's completion and the man page; may be nil
	Run         func(args []string) int
}

// command is one row of the table.
type command struct {
	path     string // "topic list"
	args     string // "[PATTERN]", for the help
	min, max int    // number of arguments; max < 0: no limit
	short    string
	long     string // more text for the help; "" for none
	example  string
	flags    func(*pflag.FlagSet)
	complete completer // of the arguments
	changes  bool      // the command changes something, so it takes --dry-run and --yes
	single   bool      // the command does more than show a result, so it takes no --watch
	local    bool      // the command needs no cluster
	run      func(*input) (*result, error)
}

// input has everything that a command needs.
type input struct {
	context.Context
	Env
	// untimed only ends at Ctrl-C. Context also ends after --timeout, or by endTimeout.
	untimed    context.Context
	endTimeout context.CancelFunc
	args       []string
	flags      *pflag.FlagSet
	globals
	client *ops.Client
	secret string // the password of the login, if it is not from the client properties
	reader *lines // of Stdin
	pace   *pace  // kept between the repetitions of --watch
}

// outputs are the values of --output.
var outputs = []string{"table", "wide", "json", "yaml", "name"}

// globals are the options of all commands.
type globals struct {
	brokers, contextName, output, commandConfig string
	passwordCommand                             string // only context add has this option
	watch                                       time.Duration
	timeout                                     time.Duration
	yes, dryRun                                 bool
}

func (in *input) str(name string) string    { return must(in.flags.GetString(name)) }
func (in *input) num(name string) int       { return must(in.flags.GetInt(name)) }
func (in *input) on(name string) bool       { return must(in.flags.GetBool(name)) }
func (in *input) list(name string) []string { return must(in.flags.GetStringArray(name)) }

// note writes a sentence to the standard error, folded to the width of the terminal.
func (e Env) note(format string, args ...any) {
	fmt.Fprintln(e.Stderr, strings.Join(fold(fmt.Sprintf(format, args...), e.Width), "\n"))
}

func usage(format string, args ...any) error {
	return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf(format, args...)}
}
func usageNext(next, format string, a ...any) error {
	return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf(format, a...), Next: next}
}

// must panics if a command reads a flag that its row does not define.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// exitCodes are part of the interface, because scripts use them.
var exitCodes = map[ops.Kind]int{ops.Failed: 1, ops.Usage: 2, ops.NotFound: 3, ops.Denied: 4, ops.Protected: 5, ops.TimedOut: 6, ops.Partial: 7}

// exit ends a run with a code and no message.
type exit int

func (e exit) Error() string { return fmt.Sprint("exit code ", int(e)) }

// Main runs a command and returns its exit code.
func Main(ctx context.Context, args []string, env Env, version string, external ...External) int {
	root := tree(env, version, external)
	root.SetArgs(listPlural(root, joinDurations(root, args)))
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	var code exit
	if errors.As(err, &code) {
		return int(code)
	}
	report(env, root, err)
	var e *ops.Error
	if errors.As(err, &e) {
		return exitCodes[e.Kind]
	}
	return 1
}

// joinDurations allows a space before the duration of --watch and --behind. The parser needs `--watch=5s`, because the
// duration is optional.
func joinDurations(root *cobra.Command, args []string) []string {
	for _, name := range []string{"watch", "behind"} {
		at := slices.Index(args, "--"+name)
		if at < 0 || at+1 == len(args) || !isDuration(args[at+1]) {
			continue
		}
		joined := slices.Concat(args[:at], []string{args[at] + "=" + args[at+1]}, args[at+2:])
		if cmd, _, err := root.Find(joined); err == nil {
			if o := cmd.Flags().Lookup(name); o != nil && o.Value.Type() == "bool" {
				continue // the next word is an argument
			}
		}
		args = joined
	}
	return args
}

// isDuration reports whether text is a duration, in Go's form or as people write it.
func isDuration(text string) bool {
	_, inGo := time.ParseDuration(text)
	_, byPeople := ops.ParseDuration(text)
	return inGo == nil || byPeople == nil
}

// listPlural adds the verb list to a plural without a verb: `klamm groups -o json`.
func listPlural(root *cobra.Command, args []string) []string {
	noun, _, err := root.Find(args)
	if err != nil || slices.Contains(args, "--help") || slices.Contains(args, "-h") ||
		!slices.ContainsFunc(noun.Commands(), func(verb *cobra.Command) bool { return verb.Name() == "list" }) {
		return args
	}
	next := 1 + slices.IndexFunc(args, func(word string) bool { return noun.HasAlias(word) && strings.HasSuffix(word, "s") })
	if next == 0 || next < len(args) && !strings.HasPrefix(args[next], "-") && !ops.IsPattern(args[next]) {
		return args // another word may be a misspelt verb
	}
	return slices.Concat(args[:next], []string{"list"}, args[next:])
}

func report(env Env, root *cobra.Command, err error) {
	var e *ops.Error
	if !errors.As(err, &e) {
		e = &ops.Error{Text: strings.TrimSuffix(err.Error(), ".")}
	}
	if output, _ := root.PersistentFlags().GetString("output"); output == "json" {
		writeJSON(env.Stderr, map[string]any{"error": e.Text, "next": e.Next, "exitCode": exitCodes[e.Kind]}, false)
		return
	}
	env.note("%s", strings.TrimSpace("klamm: "+e.Text+". "+e.Next))
}

const rootLong = `klamm is a Kafka broker, its controller and its tools in one binary.

  klamm serve                        run a broker on 127.0.0.1:9092
  klamm topic create orders          create a topic
  echo hello | klamm produce orders  write to it
  klamm consume orders               read from it`

// tree builds the parser from the table.
func tree(env Env, version string, external []External) *cobra.Command {
	var g globals
	root := &cobra.Command{Use: "klamm", Short: "A Kafka broker, its controller and its tools", Long: rootLong, Version: version,
		SilenceErrors: true, SilenceUsage: true, DisableAutoGenTag: true, Args: cobra.ArbitraryArgs}
	root.SetIn(env.Stdin)
	root.SetOut(env.Stdout)
	root.SetErr(env.Stderr)
	foldHelpOf(root, env.Width)
	root.SetVersionTemplate("klamm {{.Version}}\n")
	root.CompletionOptions.HiddenDefaultCmd = false
	unknown := unknownVerb("klamm")
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknown(cmd, args)
		}
		cmd.SetOut(env.Stderr)
		return errors.Join(cmd.Help(), exit(exitCodes[ops.Usage]))
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return optionError(cmd.CommandPath(), cmd.Flags(), err)
	})
	root.SetGlobalNormalizationFunc(ownOptionName)
	f := root.PersistentFlags()
	f.StringVarP(&g.brokers, "brokers", "b", "", "addresses of one or more brokers, host:port,... (default: of the context, or 127.0.0.1:9092)")
	f.StringVarP(&g.contextName, "context", "c", "", "the cluster to use, by its name in klamm context list")
	f.StringVarP(&g.output, "output", "o", "table", "table, wide, json, yaml or name")
	f.StringVar(&g.commandConfig, "command-config", "", "file with Kafka's client properties (security.protocol, sasl.*, ssl.*)")
	f.DurationVar(&g.timeout, "timeout", 30*time.Second, "give up after this time")
	completeOption(root, "output", env, &g, func(*input) []string { return outputs })
	completeOption(root, "context", env, &g, contextNames)
	root.AddGroup(&cobra.Group{ID: ownGroup, Title: "Commands:"}, &cobra.Group{ID: kafkaGroup, Title: "Kafka's tools, with their options, text and exit codes:"})
	root.SetHelpCommandGroupID(ownGroup)
	root.SetCompletionCommandGroupID(ownGroup)
	root.AddCommand(linksCommand(env, external), manCommand(env, root))
	root.AddCommand(&cobra.Command{Use: "version", GroupID: ownGroup, Short: "Print the version, with commit and date", Run: func(*cobra.Command, []string) { printVersion(env, version) }})
	nouns := nounTree{"": root}
	for _, x := range external {
		cmd := x.build(f)
		if verb := nouns.place(x.Name, cmd); x.Kafka {
			cmd.GroupID = kafkaGroup
		} else {
			cmd.Use = verb
		}
	}
	for _, c := range commands() {
		if !slices.ContainsFunc(external, func(x External) bool { return x.Name == c.path }) {
			nouns.place(c.path, c.build(env, &g))
		}
	}
	root.InitDefaultCompletionCmd()
	if shells, _, err := root.Find([]string{"completion"}); err == nil {
		shells.Args, shells.RunE = cobra.ArbitraryArgs, unknownVerb("klamm completion")
	}
	return root
}

// nounTree has the commands with verbs, by noun. The root has the noun "".
type nounTree map[string]*cobra.Command

// place adds a command below its noun, which it creates if necessary, and returns the verb.
func (t nounTree) place(path string, cmd *cobra.Command) (verb string) {
	noun, verb, nested := strings.Cut(path, " ")
	if !nested {
		cmd.GroupID = ownGroup
		t[""].AddCommand(cmd)
		return path
	}
	parent := t[noun]
	if parent == nil {
		parent = &cobra.Command{Use: noun, GroupID: ownGroup, Short: nounHelp[noun], Aliases: nounAliases[noun], Args: cobra.ArbitraryArgs}
		parent.RunE = unknownVerb("klamm " + noun)
		t[noun] = parent
		t[""].AddCommand(parent)
	}
	parent.AddCommand(cmd)
	return verb
}

// build returns the parser's entry of an external command. It hides the global options that the command does not take
// from the completion and the man page.
func (x External) build(global *pflag.FlagSet) *cobra.Command {
	cmd := &cobra.Command{Use: x.Name, Short: x.Short, Hidden: x.Hidden, DisableFlagParsing: true, RunE: func(_ *cobra.Command, args []string) error {
		if code := x.Run(args); code != 0 {
			return exit(code)
		}
		return nil
	}}
	if x.Options != nil {
		x.Options(cmd.Flags())
	}
	global.VisitAll(func(o *pflag.Flag) {
		if cmd.Flags().Lookup(o.Name) == nil {
			cmd.Flags().AddFlag(&pflag.Flag{Name: o.Name, Value: o.Value, Hidden: true})
		}
	})
	return cmd
}

// The two parts of the list of commands.
const (
	ownGroup   = "own"
	kafkaGroup = "kafka"
)

// elsewhere has verbs that users expect below another noun.
var elsewhere = map[string]string{
	"undelete": "klamm trash restore", "restore": "klamm trash restore", "recover": "klamm trash restore", "reset": "klamm group seek", "reset-offsets": "klamm group seek",
	"describe": "klamm topic show", "alter": "klamm topic set", "move": "klamm reassign plan", "watch": "klamm deletion list --watch", "purge": "klamm topic truncate",
}

// kraftTools are the tools of Kafka that have no use without KRaft.
var kraftTools = []string{"kafka-storage", "kafka-metadata-shell"}

// unknownVerb shows the help for a noun without a verb. For an unknown verb, it suggests the nearest one.
func unknownVerb(name string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		if slices.Contains(kraftTools, strings.TrimSuffix(args[0], ".sh")) {
			return usageNext("klamm serve prepares its directories by itself.", "%s is a tool for KRaft, which klamm does not use", args[0])
		}
		var verbs []string
		for _, sub := range cmd.Commands() {
			verbs = append(verbs, sub.Name())
			verbs = append(verbs, sub.Aliases...)
		}
		next := name + " --help lists the commands."
		if near := spelling.Nearest(args[0], verbs); near != "" {
			next = fmt.Sprintf("Did you mean %s %s?", name, near)
		} else if there := elsewhere[args[0]]; there != "" {
			next = fmt.Sprintf("Did you mean %s?", there)
		}
		return usageNext(next, "%q is not a command of %s", args[0], name)
	}
}

func (c command) build(env Env, g *globals) *cobra.Command {
	verb := c.path[strings.LastIndexByte(c.path, ' ')+1:]
	cmd := &cobra.Command{Use: strings.TrimSpace(verb + " " + c.args), Short: c.short, Long: strings.TrimSpace(c.short + ".\n\n" + c.long),
		Example: indent(c.example), Aliases: verbAliases[verb]}
	if c.flags != nil {
		c.flags(cmd.Flags())
	}
	if c.changes {
		cmd.Flags().BoolVar(&g.dryRun, "dry-run", false, "show what would change, and change nothing")
		cmd.Flags().BoolVarP(&g.yes, "yes", "y", false, "do not ask")
	} else if !c.local && !c.single {
		cmd.Flags().DurationVar(&g.watch, "watch", 0, "repeat at this interval until Ctrl-C")
		cmd.Flags().Lookup("watch").NoOptDefVal = "1s"
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		return cmp.Or(c.checkArgs(args), checkValues(cmd.CommandPath(), cmd.Flags()))
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if c.args == "FILE" && len(args) == 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if c.complete == nil || c.max >= 0 && len(args) >= c.max {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return completion(cmd, env, *g, c.complete, args, prefix), cobra.ShellCompDirectiveNoFileComp
	}
	completeOption(cmd, "topic", env, g, topicNames)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		in := &input{Context: cmd.Context(), Env: env, args: args, flags: cmd.Flags(), globals: *g, pace: &pace{}}
		if o := cmd.Flags().Lookup("password-command"); o != nil {
			in.passwordCommand = o.Value.String()
		}
		if err := CheckOutput(g.output); err != nil {
			return err
		}
		return in.execute(c)
	}
	return cmd
}

func (c command) checkArgs(args []string) error {
	example := "For example: " + firstLine(c.example)
	if len(args) < c.min || c.max >= 0 && len(args) > c.max {
		if c.args == "" {
			return usageNext(example, "klamm %s takes no arguments", c.path)
		}
		return usageNext(example, "klamm %s takes %s as its arguments", c.path, c.args)
	}
	if len(args) == 0 || args[0] != "" {
		return nil
	}
	// Operations take an empty name for all topics, or for a broker. An unset variable of a script must not select them.
	switch first := strings.Trim(strings.Fields(c.args)[0], "[]"); {
	case strings.HasPrefix(first, "TOPIC"):
		return usageNext("See the topics: klamm topic list", "the name of the topic is empty")
	case first == "NAME", first == "WHO", first == "DIR":
		return usageNext(example, "%s is empty", first)
	}
	return nil
}

// execute connects, runs the command, and repeats it with --watch.
func (in *input) execute(c command) error {
	ctx, stop := signal.NotifyContext(in.Context, os.Interrupt, syscall.SIGTERM)
	defer stop()
	in.Context, in.reader = ctx, newLines(ctx, in.Stdin)
	if !c.local {
		client, err := in.connect()
		if err != nil {
			return err
		}
		defer client.Close()
		in.client = client
		defer in.NoteSilence(client).Stop()
	}
	if in.watch <= 0 {
		r, err := in.explained(c)
		if err = cmp.Or(err, in.print(r)); err == nil {
			in.warnOfSilence(c)
		}
		return err
	}
	in.Watch(in, in.watch, in.output, func(buffered Env) error {
		r, err := in.explained(c)
		if err == nil {
			show := *in
			show.Env = buffered
			show.write(r)
		}
		return err
	})
	return nil
}

// streams reports whether the command runs until its input ends or the user stops it.
func (c command) streams() bool { return c.path == "consume" || c.path == "produce" }

// warnOfSilence names the brokers that a successful command has stopped waiting for.
func (in *input) warnOfSilence(c command) {
	if c.local || c.changes || c.streams() {
		return
	}
	if silent := in.client.Silent(time.Time{}); len(silent) > 0 {
		next := "klamm broker list"
		if strings.HasPrefix(c.path, "broker ") {
			next = "klamm doctor"
		}
		in.note("No answer from %s, so the result may be incomplete. See: %s", silent.Named(), next)
	}
}

// explained is once with the rule that has caused a refusal.
func (in *input) explained(c command) (*result, error) {
	r, err := in.once(c)
	if !c.local {
		err = in.client.ExplainRefusal(in, err)
	}
	return r, err
}

// once runs the command within --timeout. Commands that run until the user stops them have no timeout.
func (in *input) once(c command) (*result, error) {
	limited := *in
	limited.untimed, limited.endTimeout = in.Context, func() {}
	defer func() { limited.endTimeout() }()
	if c.streams() {
		return c.run(&limited)
	}
	limited.restartTimeout()
	r, err := c.run(&limited)
	if !c.changes && limited.completeName(err) {
		return c.run(&limited)
	}
	return r, err
}

// restartTimeout gives the command the whole of --timeout from now on. The former Context stays valid until its own
// deadline, because the client may still use it.
func (in *input) restartTimeout() {
	ctx, cancel := context.WithTimeout(in.untimed, in.timeout)
	former := in.endTimeout
	in.Context, in.endTimeout = ctx, func() { former(); cancel() }
}

func indent(text string) string {
	if text == "" {
		return ""
	}
	return "  " + strings.ReplaceAll(text, "\n", "\n  ")
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	line, _, _ = strings.Cut(line, "  #")
	return strings.TrimSpace(line)
}

// ownOptionName accepts Kafka's name for --brokers, which its users type from habit.
func ownOptionName(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if name == "bootstrap-server" {
		name = "brokers"
	}
	return pflag.NormalizedName(name)
}
