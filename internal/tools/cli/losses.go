package cli

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/klammapi"
)

func lossesCommand() Command {
	return Command{Path: "partition losses", Args: "[TOPIC]", Max: 1, Complete: topicNames, Run: listLosses,
		Short: "List the partitions that may have lost their last records",
		Long: "They are from the last 30 days, after a power cut, an unclean election, a restore of the cluster, " +
			"or the failure of a leader with acks=1.",
		Example: "klamm partition losses",
		Flags: func(f *pflag.FlagSet) {
			f.Bool("all", false, "also list internal topics without a known loss")
			f.Bool("dismiss", false, "stop klamm doctor from reporting the losses so far; they stay in this list")
		}}
}

type lossRow struct {
	Partition string    `col:"PARTITION"`
	At        time.Time `col:"TIME"`
	Cause     string    `col:"CAUSE"`
	Lost      string    `col:"LOST"`
}

func listLosses(in *input) (*result, error) {
	if in.on("dismiss") {
		return dismissLosses(in)
	}
	all, err := in.client.Losses(in)
	if err != nil {
		return nil, err
	}
	shown, rows, hidden := []klammapi.Loss{}, []lossRow{}, 0
	for _, l := range all {
		switch {
		case len(in.args) > 0 && l.Topic != in.args[0]:
		case len(in.args) == 0 && !in.on("all") && l.Internal && !l.HasEvidence():
			hidden++
		default:
			shown = append(shown, l)
			rows = append(rows, lossRow{fmt.Sprint(l.Topic, "-", l.Partition), l.At, l.Cause, l.What()})
		}
	}
	r := &result{data: shown, rows: rows}
	switch {
	case hidden > 0:
		r.tail = []string{fmt.Sprintf("Add --all to see %d more in internal topics.", hidden)}
	case len(shown) == 0 && len(in.args) > 0:
		r.head = []string{"No loss of records is known for " + in.args[0] + "."}
		_, err = in.client.PartitionCount(in, in.args[0]) // a misspelt name must not look like a sound topic
	case len(shown) == 0:
		r.head = []string{"No loss of records is known."}
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

func dismissLosses(in *input) (*result, error) {
	if len(in.args) > 0 {
		return nil, usageNext("Leave out the topic.", "--dismiss is for the losses of all topics")
	}
	if err := in.client.DismissLosses(in); err != nil {
		return nil, err
	}
	return said(struct{}{}, "The doctor no longer reports the losses so far."), nil
}
