package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func remainsCommand() Command {
	return Command{Path: "topic remains", Args: "TOPIC", Min: 1, Max: 1,
		Short: "Show where deleted records are still stored",
		Long: "All brokers search their disks and the backup for records before the log start offsets, values of deleted " +
			"keys, and deleted topics with this name. It exits with 0 only if all have answered and found nothing. " +
			"For a compacted topic or a key, they read the whole topic and its backup, whatever --timeout says.",
		Example: "klamm topic remains people --key ada", Complete: topicNames, Run: showRemains,
		Flags: func(f *pflag.FlagSet) {
			f.StringP("key", "k", "", "search for all values of this key instead")
			f.Bool("last-purge", false, "leave out what retention or clients have deleted since the topic's last purge")
		}}
}

func showRemains(in *input) (*result, error) {
	topic, q := in.args[0], klammapi.RemainsRequest{LastPurge: in.on("last-purge")}
	what := "deleted records of " + topic
	if in.flags.Changed("key") {
		q.Key, what = []byte(in.str("key")), "values of this key in "+topic
	}
	if q.Key != nil && q.LastPurge {
		return nil, &ops.Error{Kind: ops.Usage, Text: "--key finds all values of the key, so it takes no --last-purge"}
	}
	if _, err := in.client.Conn.Cluster(in); err != nil { // only the search may outlast --timeout
		return nil, err
	}
	left, err := in.client.Remains(in.untimed, topic, q)
	if err != nil {
		return nil, err
	}
	r := &result{data: left, rows: left.Places, tail: left.Steps()}
	if !left.Exists {
		r.head = []string{"No topic has the name " + topic + " now."}
	}
	if len(left.Places) > 0 {
		return r, &ops.Error{Text: fmt.Sprintf("%s may remain in %s", what, klammapi.Plural(len(left.Places), "place"))}
	}
	where := "on " + left.Brokers.Named()
	if left.Backup {
		where += ", or in the backup"
	}
	r.head = append(r.head, fmt.Sprintf("No %s remain %s.", what, where))
	if left.Tombstones {
		r.head = append(r.head, "A tombstone still has the key itself. Purge again after delete.retention.ms to remove it.")
	}
	return r, nil
}

// leftOf says in a sentence what remains of a topic's deleted records.
func (in *input) leftOf(topic string) string {
	left, err := in.client.Remains(in.untimed, topic, klammapi.RemainsRequest{})
	switch {
	case err != nil:
		return ops.CheckErasure(topic)
	case len(left.Places) == 0:
		return "No deleted records of " + topic + " remain."
	}
	var kinds []string
	for _, p := range left.Places {
		kinds = append(kinds, string(p.Place))
	}
	return fmt.Sprintf("Deleted records of %s may remain in %s (%s). See the next steps: %s", topic,
		klammapi.Plural(len(kinds), "place"), strings.Join(slices.Compact(kinds), ", "), shell.Command("klamm topic remains", topic))
}
