package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func txnCommands() []Command {
	return []Command{
		{Path: "txn list", Short: "List transactions with their state and producer", Example: "klamm txn list --open", Run: listTransactions,
			Flags: func(f *pflag.FlagSet) { f.Bool("open", false, "only transactions that have not ended") }},
		{Path: "txn describe", Args: "TRANSACTION", Min: 1, Max: 1, Short: "Show one transaction: its start, and its partitions", Example: "klamm txn describe billing-7",
			Complete: transactionNames, Run: showTransaction},
		{Path: "txn hanging", Args: "[TOPIC]", Max: 1, Short: "Find transactions that no coordinator will end",
			Long: `Consumers with read_committed stop at the first record of an open transaction. One hangs if it is open in a partition, but no
coordinator has it as open. The usual cause is a producer from before Kafka 3.8 whose last record arrived too late.

Run this as a user who may describe the cluster, the topic __transaction_state and every transactional id. Otherwise open transactions could be hidden,
and the command ends with an error.`,
			Example: "klamm txn hanging", Complete: topicNames, Run: hangingTransactions,
			Flags: func(f *pflag.FlagSet) {
				f.String("older", "15m", "only transactions without writes for this time")
			}},
		{Path: "txn abort", Args: "[TRANSACTION]", Max: 1, Short: "Abort an open or a hanging transaction",
			Long: `A transaction with a name is aborted by its coordinator. The next request of its producer returns an error, and the producer must start
again. A hanging transaction has no name: use the producer that klamm txn hanging shows. Consumers with read_committed skip the records of an aborted
transaction.`,
			Example: "klamm txn abort billing-7\nklamm txn abort --producer 4021", Changes: true, Complete: transactionNames, Run: abortTransaction,
			Flags: func(f *pflag.FlagSet) {
				f.Int64("producer", -1, "the producer of a hanging transaction")
				f.String("older", "15m", "with --producer: only transactions without writes for this time")
			}},
	}
}

func transactionNames(in *input) []string {
	if in.client == nil {
		return nil
	}
	all, _ := in.client.Transactions(in) // no completion without a cluster
	return names(all)
}

func listTransactions(in *input) (*result, error) {
	all, err := in.client.Transactions(in)
	if err != nil {
		return nil, err
	}
	if in.on("open") {
		all = slices.DeleteFunc(all, func(t ops.Transaction) bool { return !t.Open() })
	}
	r := &result{data: all}
	if len(all) == 0 {
		r.head = []string{"There are no such transactions."}
	}
	return r, nil
}

func showTransaction(in *input) (*result, error) {
	t, err := in.client.Transaction(in, in.args[0])
	if err != nil {
		return nil, err
	}
	head := fmt.Sprintf("%s, %s, producer %d, epoch %d", t.ID, t.State, t.Producer, t.Epoch)
	if t.Since != nil {
		head += ", open for " + klammapi.Duration(in.Now().Sub(*t.Since))
	}
	return &result{data: t, head: []string{head, fmt.Sprintf("  timeout: %s after its start", klammapi.Duration(time.Duration(t.Timeout)*time.Millisecond))}, rows: t.Partitions}, nil
}

func hangingTransactions(in *input) (*result, error) {
	age, err := ops.ParseDuration(in.str("older"))
	if err != nil {
		return nil, err
	}
	topic := ""
	if len(in.args) > 0 {
		topic = in.args[0]
	}
	found, err := in.client.HangingTransactions(in, topic, age)
	if err != nil && !ops.Partial.Is(err) {
		return nil, err
	}
	r := &result{data: found}
	switch {
	case len(found) == 0 && err != nil:
		r.head = []string{"There are no hanging transactions in the partitions that were checked."}
	case len(found) == 0:
		r.head = []string{"There are no hanging transactions."}
	default:
		r.tail = []string{fmt.Sprintf("To unblock consumers: klamm txn abort --producer %d", found[0].Producer)}
	}
	return r, err
}

func abortTransaction(in *input) (*result, error) {
	producer, err := in.flags.GetInt64("producer")
	if err != nil {
		return nil, err
	}
	if (producer < 0) == (len(in.args) == 0) {
		return nil, usageNext("For example: klamm txn abort billing-7", "klamm txn abort takes either a transaction or --producer")
	}
	if producer >= 0 {
		return abortHanging(in, producer)
	}
	t, err := in.client.Transaction(in, in.args[0])
	if err != nil {
		return nil, err
	}
	if !t.Open() {
		return said(t, "%s has no open transaction. Nothing has changed.", t.ID), nil
	}
	where := klammapi.Plural(len(t.Partitions), "partition")
	if in.dryRun {
		return said(t, "Would abort %s, which has written to %s. Nothing has changed.", t.ID, where), nil
	}
	if err := in.confirmLoss(fmt.Sprintf("Abort %s? Its records in %s are dropped, and its producer must be restarted.",
		t.ID, where), t.ID); err != nil {
		return nil, err
	}
	return done(said(t, "Aborted %s.", t.ID), in.client.AbortTransaction(in, t))
}

func abortHanging(in *input, producer int64) (*result, error) {
	age, err := ops.ParseDuration(in.str("older"))
	if err != nil {
		return nil, err
	}
	found, incomplete := in.client.HangingTransactions(in, "", age)
	if incomplete != nil && !ops.Partial.Is(incomplete) {
		return nil, incomplete
	}
	found = slices.DeleteFunc(found, func(h ops.HangingTransaction) bool { return h.Producer != producer })
	if len(found) == 0 && incomplete != nil {
		return nil, incomplete
	}
	if len(found) == 0 {
		return nil, &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("producer %d has no hanging transaction", producer), Next: "klamm txn hanging lists all."}
	}
	var parts []string
	for _, h := range found {
		parts = append(parts, fmt.Sprintf("%s-%d", h.Topic, h.Partition))
	}
	where := strings.Join(parts, ", ")
	if in.dryRun {
		return &result{data: found, tail: []string{"Nothing has changed."}}, nil
	}
	p := &change.Plan{Question: fmt.Sprintf("Abort the transaction of producer %d in %s?", producer, where),
		Effect: "Its records there are dropped.", Risk: change.Loses, Name: where}
	if err := in.agreeAbout(p, topicsOf(found, func(h ops.HangingTransaction) string { return h.Topic })...); err != nil {
		return nil, err
	}
	if err := in.client.AbortHanging(in, found); err != nil {
		return nil, err
	}
	return said(found, "Aborted the transaction of producer %d in %s. Consumers can continue.", producer, where),
		incomplete
}
