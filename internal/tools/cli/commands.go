package cli

import "slices"

// commands is the table of all commands.
func commands() []Command {
	return slices.Concat(topicCommands(), trashCommands(), undoCommands(), bucketCommands(), auditCommands(), deletionCommands(),
		messageCommands(), schemaCommands(), groupCommands(), clientCommands(), connectCommands(), txnCommands(), configCommands(),
		accessCommands(), userCommands(), ruleCommands(), []Command{initCommand()}, clusterCommands(),
		healthCommands(), brokerCommands(), reassignCommands(),
		balanceCommands(), logCommands(), controllerCommands(), engineCommands(), contextCommands(), setupCommands())
}

// nounHelp describes the commands with verbs.
var nounHelp = map[string]string{
	"topic":      "Create, show, change and delete topics",
	"trash":      "List and restore deleted topics",
	"undo":       "Bring back a deleted topic, its records, a group's offsets, or ACLs",
	"backup":     "Check the continuous backup, and restore topics from it",
	"deletion":   "Show pending topic deletions, and what they wait for",
	"schema":     "Show, add and delete the schemas of the schema registry",
	"group":      "Show consumer groups and their lag, and reset their offsets",
	"client":     "Show applications, and why they fail",
	"connect":    "Show the connectors of Kafka Connect, and why they fail",
	"txn":        "Show transactions, and end those that block consumers",
	"config":     "Show and change settings of topics and brokers",
	"acl":        "Show and change ACLs",
	"user":       "Manage users who authenticate with a password",
	"quota":      "Show and set quotas for clients",
	"rule":       "Limit the replicas, partitions, retention and bytes of topics",
	"reassign":   "Reassign partitions to other brokers",
	"broker":     "Show brokers, change their log levels, and decommission them",
	"partition":  "Find partitions with problems, and elect leaders",
	"cluster":    "Set up, check and balance the cluster, manage its etcd members, back up its metadata",
	"controller": "Show the controller's work, and move it to another broker",
	"engine":     "Show where the cluster keeps its metadata, and migrate it between ZooKeeper and etcd",
	"log":        "Show the directories of partitions, move partitions, and read their files",
	"context":    "Name clusters, and choose one",
}

// nounLong is the help of the nouns that need more than their line of nounHelp.
var nounLong = map[string]string{
	"backup": `Check the continuous backup, and restore topics from it.

With the setting bucket.url, the brokers copy records, offsets and metadata to S3
or a directory all the time. docs/guide/backup.md shows how to turn that on.
Related commands:

  klamm cluster restore URL      restore a whole cluster from the backup
  klamm cluster backup FILE      save only the metadata, without records
  klamm topic export TOPIC FILE  save the records of one topic`,
}

// messageCommands are also below the noun topic, where rpk has them.
func messageCommands() []Command {
	return []Command{produceCommand(), consumeCommand(), produceCommand().below("topic"), rpkConsumeCommand()}
}

// setupCommands are about the program itself.
func setupCommands() []Command {
	return []Command{
		{Path: "version", Max: -1, Short: "Print the version, with commit and date", Example: "klamm version -o json", Local: true, Run: showVersion},
		{Path: "links", Args: "DIR", Min: 1, Max: 1, Short: "Create links to klamm with the names of Kafka's tools", Example: "klamm links /usr/local/bin",
			Local: true, Run: linkTools},
		{Path: "man", Args: "DIR", Min: 1, Max: 1, Short: "Write man pages into a directory", Example: "klamm man /usr/local/share/man/man1",
			Local: true, Run: writeManPages},
	}
}
