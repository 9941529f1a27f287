package cli

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
)

func deletionCommands() []Command {
	return []Command{
		{Path: "deletion list", Short: "List pending topic deletions, and what they wait for",
			Example: "klamm deletion list --watch",
			Long: "With --watch it also shows the progress of each broker. Below the table are replicas that " +
				"brokers must remove when they, or their log dirs, are back.", Run: listDeletions},
		{Path: "deletion why", Args: "TOPIC", Min: 1, Max: 1, Short: "Show why the deletion of a topic waits, for each broker", Example: "klamm deletion why orders",
			Long: "With -o wide it lists each replica.", Complete: deletingNames, Run: whyDeletion},
		{Path: "deletion finish", Args: "TOPIC", Min: 1, Max: 1,
			Short:   "Finish a deletion without a broker that is down, or whose log dir has failed",
			Long:    "The name of the topic is free afterwards. The broker's replicas stay on its disk.",
			Example: "klamm deletion finish orders --without 5",
			Changes: true, Complete: deletingNames, Run: finishDeletion,
			Flags: func(f *pflag.FlagSet) { f.String("without", "", "the broker not to wait for (required)") }},
		{Path: "deletion leftovers", Short: "List replicas that brokers must remove when they return", Example: "klamm deletion leftovers", Run: func(in *input) (*result, error) {
			left, err := in.client.Leftovers(in)
			r := &result{data: left}
			if len(left) == 0 {
				r.head = []string{"No broker has replicas left to remove."}
			}
			return done(r, err)
		}},
	}
}

func deletingNames(in *input) []string {
	if in.client == nil {
		return nil
	}
	var topics []string
	all, _ := in.client.Deletions(in) // no completion without a cluster
	for _, d := range all {
		topics = append(topics, d.Topic)
	}
	return topics
}

type deletionRow struct {
	Topic    string `col:"TOPIC,name"`
	Phase    string `col:"PHASE"`
	For      string `col:"FOR"`
	Gone     string `col:"DELETED"`
	Attempts int    `col:"ATTEMPTS,drop=1"`
	Waits    string `col:"WAITS FOR,bad"`
}

// progressRow is the progress of one broker with one topic.
type progressRow struct {
	Topic    string `col:"TOPIC,drop=2"`
	Broker   int32  `col:"BROKER"`
	Gone     string `col:"DELETED"`
	For      string `col:"FOR"`
	Attempts int    `col:"ATTEMPTS,drop=2"`
	Error    string `col:"LAST ERROR,drop=3"`
	State    string `col:"STATE"`
	Replicas string `col:"REPLICA STATE,drop=1"`
}

func (in *input) age(since time.Time) string { return klammapi.Duration(max(0, in.Now().Sub(since))) }

func ofAll(n, all int) string { return fmt.Sprintf("%d of %d", n, all) }

func (in *input) progress(topic string, b klammapi.BrokerDeletion) progressRow {
	state := cmp.Or(klammapi.Obstacle(b.WaitsFor), "done")
	return progressRow{topic, b.Broker, ofAll(b.Gone, b.All), in.age(b.Since), b.Attempts, b.LastError, state, b.State}
}

func listDeletions(in *input) (*result, error) {
	all, err := in.client.Deletions(in)
	if err != nil {
		return nil, err
	}
	left, err := in.client.Leftovers(in)
	if err != nil {
		return nil, err
	}
	return in.deletions(all, left), nil
}

func (in *input) deletions(all []klammapi.Deletion, left []klammapi.Leftover) *result {
	rows := []deletionRow{}
	var progress []progressRow
	for i := range all {
		d := &all[i]
		rows = append(rows, deletionRow{d.Topic, d.Phase, in.age(d.QueuedAt), ofAll(d.Gone(), len(d.Replicas)), d.Attempts, d.Waits()})
		for _, b := range d.ByBroker() {
			if in.watch > 0 && b.Gone < b.All {
				progress = append(progress, in.progress(d.Topic, b))
			}
		}
	}
	r := &result{data: all, rows: rows}
	if len(all) == 0 {
		r.head = []string{"No topic is being deleted."}
	}
	if len(progress) > 0 {
		r.tail = append([]string{""}, in.lines(progress)...)
	}
	for _, l := range left {
		r.tail = append(r.tail,
			fmt.Sprintf("When broker %d and its log dirs are back, it removes %s of %s (deleted or reassigned %s ago).",
				l.Broker, klammapi.Plural(len(l.Partitions), "replica"), l.Topic, in.age(l.Since)))
	}
	return r
}

type replicaRow struct {
	Partition int32  `col:"PARTITION"`
	Broker    int32  `col:"BROKER"`
	State     string `col:"STATE"`
	For       string `col:"FOR"`
	Attempts  int    `col:"ATTEMPTS"`
	Error     string `col:"LAST ERROR"`
	Waits     string `col:"WAITS FOR,bad"`
}

func whyDeletion(in *input) (*result, error) {
	d, err := in.client.Deletion(in, in.args[0])
	if err != nil {
		return nil, err
	}
	r := in.explain(d)
	if in.client == nil || d.EndedAt != nil || !in.ForPeople() {
		return r, nil
	}
	if _, err := in.client.DeletionToCancel(in, d.TopicID); err == nil {
		r.tail = append(r.tail, "To cancel it and restore the topic: "+klammapi.UndoCommand(d.Topic))
	}
	r.tail = append(r.tail, "Its steps so far: "+shell.Command("klamm controller transitions", d.Topic))
	return r, nil
}

func finishDeletion(in *input) (*result, error) {
	if in.str("without") == "" {
		return nil, usageNext("See which brokers it waits for: "+shell.Command("klamm deletion why", in.args[0]), "--without is missing")
	}
	without, err := brokerID(in.str("without"))
	if err != nil {
		return nil, err
	}
	d, err := in.client.Deletion(in, in.args[0])
	if err != nil {
		return nil, err
	}
	if d.EndedAt != nil {
		return in.ended(d), nil
	}
	p, err := change.FinishDeletion(d, without)
	if err != nil {
		return nil, err
	}
	if in.dryRun {
		return said(d, "%s Nothing has changed.", p.Effect), nil
	}
	made, err := in.agreeAndCarryOut(p)
	if err != nil {
		return nil, err
	}
	return said(d, "%s See what is left: klamm deletion list", made.Text), nil
}

// ended describes a completed deletion.
func (in *input) ended(d *klammapi.Deletion) *result {
	text := fmt.Sprintf("%s was deleted %s ago", d.Topic, in.age(*d.EndedAt))
	if d.By != "" {
		text += " by " + d.By
	}
	return said(d, "%s. It took %s.", text, klammapi.Duration(d.EndedAt.Sub(d.QueuedAt)))
}

func (in *input) explain(d *klammapi.Deletion) *result {
	if d.EndedAt != nil {
		return in.ended(d)
	}
	r := &result{data: d, head: []string{fmt.Sprintf("%s: %s for %s, %d of %s deleted.", d.Topic, d.Phase,
		in.age(d.QueuedAt), d.Gone(), klammapi.PluralWith(len(d.Replicas), "replica", "is", "are"))}}
	for _, reason := range d.Reasons {
		r.head = append(r.head, "  waits for  "+reason.String(), "  ends with  "+reason.LiftedBy)
		if reason.RetryAt != nil {
			r.head = append(r.head, "             automatic retry in "+
				klammapi.Duration(max(0, reason.RetryAt.Sub(in.Now())).Round(time.Second)))
		}
	}
	for _, id := range d.Absent() {
		r.tail = append(r.tail, fmt.Sprintf("To finish it without broker %d: %s", id,
			shell.Command("klamm deletion finish", d.Topic, shell.Option("--without", id))))
	}
	if d.LastError != "" {
		r.head = append(r.head, "  last error "+d.LastError)
	}
	if in.output == "wide" {
		rows := []replicaRow{}
		for _, x := range d.Replicas {
			row := replicaRow{x.Partition, x.Broker, x.State, in.age(x.Since), x.Attempts, x.LastError, ""}
			if x.WaitsFor != nil {
				row.Waits = klammapi.Obstacle(x.WaitsFor.WaitsFor)
			}
			rows = append(rows, row)
		}
		r.rows = rows
		return r
	}
	rows := []progressRow{}
	for _, b := range d.ByBroker() {
		row := in.progress("", b)
		rows = append(rows, row)
	}
	r.rows = rows
	return r
}
