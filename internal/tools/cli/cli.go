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
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"klamm/internal/base/shell"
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
	OwnBroker      func() string  // returns the broker of this container, or ""; may be nil
	Observe        func(data any) // receives the data of a command before it is written; nil outside tests
	// InsteadOf returns the next step for one of Kafka's scripts that klamm lacks, and "" for other names. May be nil.
	InsteadOf func(name string) string

	root *cobra.Command // the parser of this run, which has its options
}

func (e Env) insteadOf(name string) string {
	if e.InsteadOf == nil {
		return ""
	}
	return e.InsteadOf(name)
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
		e.ConfigDir = configDir(dir, os.Getenv("XDG_CONFIG_HOME"))
	}
	return e
}

// configDir returns klamm's folder in the system's, or in that of XDG_CONFIG_HOME, which Go ignores on macOS. A folder
// that exists stays in use.
func configDir(system, xdg string) string {
	dir := filepath.Join(system, "klamm")
	if _, err := os.Stat(dir); err != nil && filepath.IsAbs(xdg) {
		return filepath.Join(xdg, "klamm")
	}
	return dir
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

	hasWaited bool // for a person's answer, while the cluster went on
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
	for line := range strings.SplitSeq(e.aimed(shell.CleanLines(fmt.Sprintf(format, args...))), "\n") {
		fmt.Fprintln(e.Stderr, strings.Join(fold(line, e.Width), "\n"))
	}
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

// Main runs a command and returns its exit code. more are the rows that need packages above this one.
func Main(ctx context.Context, args []string, env Env, version string, more ...Command) int {
	root := tree(env, version, more)
	if len(args) > 0 && env.insteadOf(args[0]) != "" {
		args = args[:1] // also --help gets the next step
	}
	root.SetArgs(listPlural(root, joinDurations(root, args)))
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	if code, ok := errors.AsType[exit](err); ok {
		return int(code)
	}
	code := exitCode(cmd, err)
	report(env, root, err, code)
	return code
}

func exitCode(cmd *cobra.Command, err error) int {
	if e, ok := errors.AsType[*failure](err); ok {
		return e.code
	}
	e, ok := errors.AsType[*ops.Error](err)
	if !ok {
		return 1
	}
	if own, err := strconv.Atoi(cmd.Annotations[usageCode]); err == nil && e.Kind == ops.Usage {
		return own
	}
	return exitCodes[e.Kind]
}

// failure is an error with an exit code of its own.
type failure struct {
	error
	code int
}

func (f *failure) Unwrap() error { return f.error }

// Exit returns the error that ends a command with an exit code of its own, and with the message of err unless it is
// nil.
func Exit(code int, err error) error {
	switch {
	case err != nil:
		return &failure{err, code}
	case code != 0:
		return exit(code)
	}
	return nil
}

// Usage marks an error as wrong usage. It returns nil for nil.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return &ops.Error{Kind: ops.Usage, Text: strings.TrimSuffix(err.Error(), "."), Cause: err}
}

// joinDurations allows a space before the duration of --watch and --lag. The parser needs `--watch=5s`, because the
// duration is optional.
func joinDurations(root *cobra.Command, args []string) []string {
	for _, name := range []string{"watch", "lag", "behind"} {
		at := slices.Index(args, "--"+name)
		if at < 0 || at+1 == len(args) || slices.Contains(args[:at], "--") || !isDuration(args[at+1]) {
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

func report(env Env, root *cobra.Command, err error, code int) {
	env.root = root
	var e *ops.Error
	if !errors.As(err, &e) {
		e = &ops.Error{Text: strings.TrimSuffix(err.Error(), ".")}
	}
	next := e.Next
	if e.Needs != nil {
		next = env.aimedForAdministrator(next) // a command that begins with an option is not aimed again
	}
	if output, _ := root.PersistentFlags().GetString("output"); output == "json" {
		writeJSON(env.Stderr, map[string]any{"error": e.Text, "next": env.aimed(next), "exitCode": code}, false)
		return
	}
	env.note("%s", strings.Replace(strings.TrimSpace("klamm: "+e.Text+". "+next), ". \n", ".\n", 1))
}

const rootLong = `klamm is a Kafka-compatible broker, its controller and its tools in one binary.

  klamm serve                        run a broker on 127.0.0.1:9092
  klamm topic create orders          create a topic
  echo hello | klamm produce orders  write to it
  klamm consume orders               read from it`

// tree builds the parser from the table.
func tree(env Env, version string, more []Command) *cobra.Command {
	var g globals
	root := &cobra.Command{Use: "klamm", Short: "A Kafka-compatible broker, its controller and its tools", Long: rootLong, Version: version,
		SilenceErrors: true, SilenceUsage: true, DisableAutoGenTag: true, Args: cobra.ArbitraryArgs}
	env.root = root
	root.SetIn(env.Stdin)
	root.SetOut(env.Stdout)
	root.SetErr(env.Stderr)
	shortenHelpOf(root)
	foldHelpOf(root, env.Width)
	root.SetVersionTemplate("klamm {{.Version}}\n")
	root.CompletionOptions.HiddenDefaultCmd = false
	unknown := env.unknownVerb("klamm")
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknown(cmd, args)
		}
		cmd.SetOut(env.Stderr)
		return errors.Join(cmd.Help(), exit(exitCodes[ops.Usage]))
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if words := cmd.Flags().Args(); len(words) > 0 && cmd.HasSubCommands() && cmd.Example == "" {
			return env.unknownVerb(cmd.CommandPath())(cmd, words) // the option belongs to a command that does not exist
		}
		return optionError(cmd.CommandPath(), cmd.Flags(), err)
	})
	root.SetGlobalNormalizationFunc(ownOptionName)
	f := root.PersistentFlags()
	f.StringVarP(&g.brokers, "brokers", "b", "", "addresses of one or more brokers, host:port,... (default: of the context, or 127.0.0.1:9092); also --bootstrap-server")
	f.StringVarP(&g.contextName, "context", "c", "", "the cluster to use, by its name in klamm context list")
	f.StringVarP(&g.output, "output", "o", "table", "table, wide, json, yaml or name")
	f.StringVar(&g.commandConfig, "command-config", "", "file with Kafka's client properties (security.protocol, sasl.*, ssl.*)")
	f.DurationVar(&g.timeout, "timeout", 30*time.Second, "give up after this time")
	completeOption(root, "output", env, &g, func(*input) []string { return outputs })
	completeOption(root, "context", env, &g, contextNames)
	root.AddGroup(&cobra.Group{ID: ownGroup, Title: "Commands:"}, &cobra.Group{ID: kafkaGroup, Title: "Kafka's tools, with their options, text and exit codes:"})
	root.SetHelpCommandGroupID(ownGroup)
	root.SetCompletionCommandGroupID(ownGroup)
	nouns := map[string]*cobra.Command{}
	for _, c := range append(commands(), more...) {
		env.place(root, nouns, c.Path, c.build(env, &g))
	}
	addHelpTopics(root, env.Width)
	root.InitDefaultCompletionCmd()
	if shells, _, err := root.Find([]string{"completion"}); err == nil {
		shells.Args, shells.RunE = cobra.ArbitraryArgs, env.unknownVerb("klamm completion")
	}
	return root
}

// place adds a command below its noun, which it creates if necessary.
func (e Env) place(root *cobra.Command, nouns map[string]*cobra.Command, path string, cmd *cobra.Command) {
	noun, _, nested := strings.Cut(path, " ")
	if !nested {
		cmd.GroupID = cmp.Or(cmd.GroupID, ownGroup)
		root.AddCommand(cmd)
		nouns[noun] = cmd // later rows may be below it
		return
	}
	if nouns[noun] == nil {
		nouns[noun] = &cobra.Command{Use: noun, GroupID: ownGroup, Short: nounHelp[noun], Aliases: nounAliases[noun], Args: cobra.ArbitraryArgs,
			Long: nounLong[noun], RunE: e.unknownVerb("klamm " + noun)}
		root.AddCommand(nouns[noun])
	}
	nouns[noun].AddCommand(cmd)
}

// The two parts of the list of commands.
const (
	ownGroup   = "own"
	kafkaGroup = "kafka"
)

// unknownVerb shows the help for a noun without a verb. For an unknown verb, it suggests the nearest one.
func (e Env) unknownVerb(name string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		if next := e.insteadOf(args[0]); next != "" {
			return usageNext(next, "klamm does not have Kafka's %s", args[0])
		}
		var verbs []string
		for _, sub := range cmd.Commands() {
			verbs = append(verbs, sub.Name())
			verbs = append(verbs, sub.Aliases...)
		}
		next := name + " --help lists the commands."
		if there := elsewhere[args[0]]; there != "" {
			next = fmt.Sprintf("Did you mean %s?", there)
		} else if near := spelling.Nearest(args[0], verbs); near != "" {
			next = fmt.Sprintf("Did you mean %s %s?", name, near)
		}
		return usageNext(next, "%q is not a command of %s", args[0], name)
	}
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
