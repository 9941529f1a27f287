package cli

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Command is one row of the table.
type Command struct {
	Path     string // "topic list"
	Args     string // "[PATTERN]", for the help
	Min, Max int    // number of arguments; Max < 0: no limit
	Short    string
	Long     string // more text for the help; "" for none
	Example  string
	Flags    func(*pflag.FlagSet)
	Complete completer // of the arguments
	Run      func(*Input) (*Result, error)
	// Unreachable runs instead of Run if the connection fails. It may be nil.
	Unreachable func(*Input)

	Changes bool // the command changes something, so it takes --dry-run and --yes
	Single  bool // the command does more than show a result, so it takes no --watch
	Local   bool // the command needs no cluster, or calls Input.Connect
	Untimed bool // the command runs until it ends or the user stops it, whatever --timeout says
	Repeats bool // the command is Local, but takes --watch, and calls Input.Repeat
	Waits   bool // the command is Local, because it calls Input.Connect until the cluster responds
	// Offline commands run a broker, or work on its files or its store. They are Local and Untimed, take no options
	// that name a cluster, and handle signals themselves.
	Offline bool

	Hidden    bool     // a second place of a command, which the help does not list
	MayBeZero []string // options that take "" or 0, which other commands refuse
	UsageCode int      // the exit code for wrong usage, if it is not 2

	// Tool runs one of Kafka's tools instead of Run. It has Kafka's options, text and exit codes, and a link of
	// `klamm links`.
	Tool func(args []string) int
}

// Input has everything that a command needs.
type Input = input

// Result is the output of a command.
type Result = result

func (c Command) build(env Env, g *globals) *cobra.Command {
	verb := c.Path[strings.LastIndexByte(c.Path, ' ')+1:]
	cmd := &cobra.Command{Use: strings.TrimSpace(verb + " " + c.Args), Short: c.Short, Long: strings.TrimSpace(c.Short + ".\n\n" + c.Long),
		Example: indent(c.Example), Aliases: slices.Concat(verbAliases[c.Path], verbAliases[verb]), Hidden: c.Hidden}
	if c.Tool != nil {
		cmd.GroupID, cmd.DisableFlagParsing = kafkaGroup, true
		cmd.RunE = func(_ *cobra.Command, args []string) error { return Exit(c.Tool(args), nil) }
		refuseOptions(cmd, append(clusterOptions, "output")...)
		return cmd
	}
	if c.Flags != nil {
		c.Flags(cmd.Flags())
		cmd.Flags().VisitAll(readAsTyped)
	}
	if c.Offline {
		c.Local, c.Untimed = true, true
		refuseOptions(cmd, clusterOptions...)
	}
	cmd.Annotations = map[string]string{}
	if (!c.Local || c.Repeats || c.Waits) && !strings.HasPrefix(c.Path, "context ") {
		cmd.Annotations[asksCluster] = "yes"
	}
	if c.UsageCode != 0 {
		cmd.Annotations[usageCode] = strconv.Itoa(c.UsageCode)
	}
	if c.Changes {
		cmd.Flags().BoolVar(&g.dryRun, "dry-run", false, "show what would change, and change nothing")
		cmd.Flags().BoolVarP(&g.yes, "yes", "y", false, "do not ask")
	} else if c.Repeats || !c.Local && !c.Single {
		cmd.Flags().DurationVar(&g.watch, "watch", 0, "repeat at this interval until Ctrl-C")
		cmd.Flags().Lookup("watch").NoOptDefVal = "1s"
	}
	complete := c.firstAsOption(cmd.Flags())
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		return cmp.Or(c.checkArgs(complete(args)), checkValues(cmd.CommandPath(), cmd.Flags(), c.MayBeZero))
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		args = complete(args)
		isSecond := c.Args == "TOPIC FILE" || c.Args == "SUBJECT FILE"
		if c.Args == "FILE" && len(args) == 0 || isSecond && len(args) == 1 || c.Offline {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if c.Complete == nil || c.Max >= 0 && len(args) >= c.Max {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return completion(cmd, env, *g, c.Complete, args, prefix), cobra.ShellCompDirectiveNoFileComp
	}
	completeOption(cmd, "topic", env, g, topicNames)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		in := &input{Context: cmd.Context(), Env: env, args: complete(args), flags: cmd.Flags(), globals: *g, pace: &pace{}}
		if o := cmd.Flags().Lookup("password-command"); o != nil {
			in.passwordCommand = o.Value.String()
		}
		if err := checkOutput(g.output); err != nil {
			return err
		}
		return in.execute(c)
	}
	return cmd
}

func (c Command) checkArgs(args []string) error {
	example := "For example: " + firstLine(c.Example)
	if len(args) < c.Min || c.Max >= 0 && len(args) > c.Max {
		if c.Args == "" {
			return usageNext(example, "klamm %s takes no arguments", c.Path)
		}
		return usageNext(example, "klamm %s takes %s as its arguments", c.Path, c.Args)
	}
	if len(args) == 0 || args[0] != "" {
		return nil
	}
	// Operations take an empty name for all topics, or for a broker. An unset variable of a script must not select them.
	switch first := strings.Trim(strings.Fields(c.Args)[0], "[]"); {
	case strings.HasPrefix(first, "TOPIC"):
		return usageNext("See the topics: klamm topic list", "the name of the topic is empty")
	case first == "NAME", first == "WHO", first == "DIR", first == "SUBJECT":
		return usageNext(example, "%s is empty", first)
	}
	return nil
}

// usageCode is the annotation of the parser's command for Command.UsageCode.
const usageCode = "usage code"

// clusterOptions are the global options that only have a meaning for a client of a cluster.
var clusterOptions = []string{"brokers", "context", "command-config", "timeout"}

// refuseOptions hides global options from a command, unless it has its own of that name.
func refuseOptions(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		if cmd.Flags().Lookup(name) == nil {
			cmd.Flags().Func(name, "", func(string) error { return errors.New("this command has no such option") })
			cmd.Flags().Lookup(name).Hidden = true
		}
	}
}
