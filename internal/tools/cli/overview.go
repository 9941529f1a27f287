package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// overview is the help of klamm itself. It fits a terminal of 80 by 24, with the prompt below it.
const overview = `klamm is a Kafka-compatible broker, its controller and its tools in one binary.
Usage: klamm COMMAND [-b BROKERS | -c CONTEXT] [-o wide|json|yaml|name]
Run:
  serve, dev                Run a broker, or a whole cluster for development
  context, open             Choose a cluster, open its console
Use:
  topic, connect            Create, change and delete topics, see connectors
  produce, consume, schema  Write and read records, manage their schemas
  client, group, txn        See why a client fails or waits, reset offsets
Operate:
  doctor, audit             Find problems, see who changed what
  cluster, broker, config   Set up, balance and configure brokers
  partition, reassign, log  Elect leaders, move replicas, inspect their files
  controller, deletion      Watch the controller, see why a deletion waits
  user, acl, quota, rule    Give and limit access, set rules for topics
  migrate, engine           Move between KRaft, ZooKeeper and etcd
Get it back:
  undo, trash               Bring back a topic, its records, or offsets
  backup                    Check the backup, restore a topic or a cluster

Kafka's tools work, too, as in "klamm kafka-topics.sh". See "klamm help kafka".
Begin with "klamm serve", and "klamm topic create orders" in another terminal.
"klamm COMMAND --help" has examples and options. "klamm help all" lists all.
`

// shortenHelpOf replaces the parser's list of all commands with the overview.
func shortenHelpOf(root *cobra.Command) {
	usual := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd == root {
			fmt.Fprint(cmd.OutOrStdout(), overview)
			return
		}
		usual(cmd, args)
	})
}

// addHelpTopics adds "help all" and "help kafka", which have the lists that the overview leaves out.
func addHelpTopics(root *cobra.Command, width int) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // it has just been added
	ofCommand := help.Run
	help.Run = func(cmd *cobra.Command, args []string) {
		switch strings.Join(args, " ") {
		case "all":
			fmt.Fprint(cmd.OutOrStdout(), FoldHelp(root.Long+"\n\n"+root.UsageString(), width))
		case "kafka":
			fmt.Fprint(cmd.OutOrStdout(), FoldHelp(kafkaHelp(root), width))
		default:
			ofCommand(cmd, args)
		}
	}
}

func kafkaHelp(root *cobra.Command) string {
	var b strings.Builder
	b.WriteString("Kafka's tools, with their options, text and exit codes:\n")
	for _, cmd := range root.Commands() {
		if cmd.GroupID == kafkaGroup {
			fmt.Fprintf(&b, "  %-*s  %s\n", cmd.NamePadding(), cmd.Name(), strings.TrimPrefix(cmd.Short, "Kafka's tool: "))
		}
	}
	b.WriteString("\nPut klamm before the name, or create links with these names: klamm links DIR\n")
	return b.String()
}
