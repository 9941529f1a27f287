package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/re2"
	"klamm/internal/tools/ops"
)

var transactionsTool = tool{name: "kafka-transactions.sh", does: "list, describe and abort transactions", check: checkTransactionOptions, run: transactions,
	commands: []string{"list", "describe", "describe-producers", "find-hanging", "abort", "forceTerminateTransaction"},
	options: []option{
		bootstrapOption, configOption,
		{name: "broker-id", arg: "id", bits: 32, help: "With describe-producers and find-hanging: ask this broker instead of the leaders."},
		{name: "coordinator-epoch", arg: "n", bits: 32, help: "With abort and --producer-id: the coordinator epoch."},
		{name: "duration-filter", arg: "ms", bits: 64, help: "With list: only transactions that began longer ago."},
		{name: "max-transaction-timeout", arg: "minutes", bits: 32, help: "With find-hanging: transactions older than this (15)."},
		{name: "partition", arg: "id", bits: 32, help: "The partition."},
		{name: "producer-epoch", arg: "n", bits: 16, help: "With abort and --producer-id: the producer epoch."},
		{name: "producer-id", arg: "id", bits: 64, help: "With abort, instead of --start-offset: the producer id."},
		{name: "start-offset", arg: "offset", bits: 64, help: "With abort: the first offset of the transaction."},
		{name: "topic", arg: "name", help: "The topic."},
		{name: "transactional-id", newName: "transactionalId", arg: "id", help: "The transactional id."},
		{name: "transactional-id-pattern", arg: "expression", help: "With list: only the ids that match it."},
	}}

var transactionCommands = map[string]struct {
	run                func(*call) error
	required, optional []string
}{
	"list":               {listTransactions, nil, []string{"duration-filter", "transactional-id-pattern"}},
	"describe":           {describeTransaction, []string{"transactional-id"}, nil},
	"describe-producers": {describeProducers, []string{"topic", "partition"}, []string{"broker-id"}},
	"find-hanging":       {findHanging, nil, []string{"broker-id", "max-transaction-timeout", "topic", "partition"}},
	"abort":              {abortTransaction, []string{"topic", "partition"}, []string{"start-offset", "producer-id", "producer-epoch", "coordinator-epoch"}},

	"forceTerminateTransaction": {fenceProducer, []string{"transactional-id"}, nil},
}

func checkTransactionOptions(a *arguments) error {
	command := transactionCommands[a.command()]
	allowed := slices.Concat(command.required, command.optional, []string{bootstrapOption.name, configOption.name})
	return cmp.Or(a.only(a.command(), allowed...), a.require(command.required...), a.needs("partition", "topic"))
}

func transactions(c *call) error { return transactionCommands[c.command()].run(c) }

// columns prints a table as Kafka's ToolsUtils.prettyPrintTable does: cells padded to the widest, tabs between.
func (c *call) columns(rows [][]string) {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len(cell))
		}
	}
	for _, row := range rows {
		for i, cell := range row {
			c.printf("%-*s\t", widths[i], cell)
		}
		c.printf("\n")
	}
}

func listTransactions(c *call) error {
	req := kmsg.NewPtrListTransactionsRequest()
	req.DurationFilterMillis = max(c.number("duration-filter", -1), -1)
	ids, _, err := re2.CompileWhole(cmp.Or(c.value("transactional-id-pattern"), "(?s).*"), math.MaxInt)
	if err != nil { // the tool matches it, because only brokers since Kafka 4.1 do
		return says("--transactional-id-pattern: %v", err)
	}
	var rows [][]string
	for _, shard := range c.client().RequestSharded(c, req) {
		if shard.Err != nil {
			return says("Failed to list transactions: %s", errorText(shard.Err))
		}
		resp := shard.Resp.(*kmsg.ListTransactionsResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return says("Failed to list transactions: %s", exception(err, ""))
		}
		if resp.Version == 0 && req.DurationFilterMillis >= 0 {
			return says("Broker %d is too old for --duration-filter. Omit the option.", shard.Meta.NodeID)
		}
		for _, t := range resp.TransactionStates {
			if ids.MatchString(t.TransactionalID) {
				rows = append(rows, cells(t.TransactionalID, shard.Meta.NodeID, t.ProducerID, t.TransactionState))
			}
		}
	}
	slices.SortFunc(rows, slices.Compare)
	c.columns(append([][]string{{"TransactionalId", "Coordinator", "ProducerId", "TransactionState"}}, rows...))
	return nil
}

// fenceProducer aborts the open transaction of an id, as the start of a new producer does.
func fenceProducer(c *call) error {
	id := c.value("transactional-id")
	client, err := c.newClient(kgo.TransactionalID(id), kgo.TransactionTimeout(c.requestTimeout))
	if err != nil {
		return err
	}
	defer client.Close()
	if _, _, err := client.ProducerID(c); err != nil {
		return says("Failed to force terminate transactionalId `%s`: %s", id, errorText(err))
	}
	return nil
}

func cells(values ...any) (row []string) {
	for _, v := range values {
		row = append(row, fmt.Sprint(v))
	}
	return row
}

func describeTransaction(c *call) error {
	id := c.value("transactional-id")
	all, err := askCoordinator(c, func() (kadm.DescribedTransactions, error) { return c.adm.DescribeTransactions(c, id) },
		func(all kadm.DescribedTransactions) error { return all[id].Err })
	t, ok := all[id]
	if err != nil && !ok {
		return err
	}
	if errors.Is(t.Err, kerr.TransactionalIDNotFound) {
		return says("Failed to describe transaction state of transactional-id `%s`: DescribeTransactions request for transactionalId `%s` failed because the ID could not be found. Enable debug logging for additional detail.", id, id)
	}
	if t.Err != nil {
		return errors.New(exception(t.Err, ""))
	}
	start, age := "None", "None"
	if t.StartTimestamp > 0 {
		start, age = strconv.FormatInt(t.StartTimestamp, 10), strconv.FormatInt(c.now().UnixMilli()-t.StartTimestamp, 10)
	}
	var parts []string
	for _, topic := range t.Topics.Sorted() {
		for _, p := range topic.Partitions {
			parts = append(parts, fmt.Sprintf("%s-%d", topic.Topic, p))
		}
	}
	c.columns([][]string{
		{"CoordinatorId", "TransactionalId", "ProducerId", "ProducerEpoch", "TransactionState", "TransactionTimeoutMs", "CurrentTransactionStartTimeMs", "TransactionDurationMs", "TopicPartitions"},
		cells(t.Coordinator, id, t.ProducerID, t.ProducerEpoch, t.State, t.TimeoutMillis, start, age, strings.Join(parts, ",")),
	})
	return nil
}

func (c *call) onePartition() (set kadm.TopicsSet, name string) {
	p := int32(c.number("partition", 0))
	set.Add(c.value("topic"), p)
	return set, fmt.Sprintf("%s-%d", c.value("topic"), p)
}

// producersOf returns the producers of partitions, as their leaders or the broker of --broker-id know them. It fails
// unless every partition is answered, because a missing producer would mean that no transaction hangs.
func (c *call) producersOf(set kadm.TopicsSet) (all []kadm.DescribedProducer, _ error) {
	req := kmsg.NewPtrDescribeProducersRequest()
	for _, t := range set.Sorted() {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	var from requester = c.client()
	if c.has("broker-id") {
		from = c.client().Broker(int(c.number("broker-id", 0)))
	}
	if len(req.Topics) == 0 {
		return nil, nil
	}
	resp, err := req.RequestWith(c, from)
	if unknownBroker(err) {
		return nil, says("Broker %s is not running", c.value("broker-id"))
	} else if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("partition %s-%d: %w", t.Topic, p.Partition, err)
			}
			for _, x := range p.ActiveProducers {
				all = append(all, kadm.DescribedProducer{Topic: t.Topic, Partition: p.Partition, ProducerID: x.ProducerID, ProducerEpoch: int16(x.ProducerEpoch),
					LastSequence: x.LastSequence, LastTimestamp: x.LastTimestamp, CoordinatorEpoch: x.CoordinatorEpoch, CurrentTxnStartOffset: x.CurrentTxnStartOffset})
			}
		}
	}
	slices.SortFunc(all, func(a, b kadm.DescribedProducer) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.ProducerID, b.ProducerID))
	})
	return all, nil
}

func describeProducers(c *call) error {
	set, name := c.onePartition()
	all, err := c.producersOf(set)
	if err != nil {
		return says("Failed to describe producers for partition %s: %s", name, errorText(err))
	}
	rows := [][]string{{"ProducerId", "ProducerEpoch", "LatestCoordinatorEpoch", "LastSequence", "LastTimestamp", "CurrentTransactionStartOffset"}}
	for _, x := range all {
		var start any = "None"
		if x.CurrentTxnStartOffset >= 0 {
			start = x.CurrentTxnStartOffset
		}
		rows = append(rows, cells(x.ProducerID, x.ProducerEpoch, x.CoordinatorEpoch, x.LastSequence, x.LastTimestamp, start))
	}
	c.columns(rows)
	return nil
}

// defaultMaxTimeout is transaction.max.timeout.ms of brokers, in minutes.
const defaultMaxTimeout = 15

// findHanging prints open transactions that are older than any transaction may be and that no coordinator will end.
func findHanging(c *call) error {
	set, err := c.searchedPartitions()
	if err != nil {
		return err
	}
	before := c.now().UnixMilli() - c.number("max-transaction-timeout", defaultMaxTimeout)*60_000
	client, err := ops.Open(c, c.seeds, c.clientOpts...)
	if err != nil {
		return err
	}
	defer client.Close()
	hanging, err := client.HangingProducers(c, func() ([]kadm.DescribedProducer, error) {
		all, err := c.producersOf(set)
		if err != nil {
			return nil, says("Failed to describe the producers of all partitions: %s", errorText(err))
		}
		return slices.DeleteFunc(all, func(x kadm.DescribedProducer) bool { return x.CurrentTxnStartOffset < 0 || x.LastTimestamp >= before }), nil
	})
	if err != nil {
		return err
	}
	rows := [][]string{{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset", "LastTimestamp", "Duration(min)"}}
	for _, x := range hanging {
		rows = append(rows, cells(x.Topic, x.Partition, x.ProducerID, x.ProducerEpoch, x.CoordinatorEpoch, x.CurrentTxnStartOffset, x.LastTimestamp,
			(c.now().UnixMilli()-x.LastTimestamp)/60_000))
	}
	c.columns(rows)
	return nil
}

// searchedPartitions returns the partitions that --topic, --partition and --broker-id select.
func (c *call) searchedPartitions() (set kadm.TopicsSet, _ error) {
	if c.has("partition") {
		set, _ = c.onePartition()
		return set, nil
	}
	var names []string
	if c.has("topic") {
		names = []string{c.value("topic")}
	}
	topics, err := c.adm.ListTopicsWithInternal(c, names...)
	if err = cmp.Or(err, topics.Error()); err != nil {
		return nil, says("Failed to describe the topics: %s", errorText(err))
	}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if !c.has("broker-id") || slices.Contains(p.Replicas, int32(c.number("broker-id", 0))) {
			set.Add(p.Topic, p.Partition)
		}
	})
	return set, nil
}

func abortTransaction(c *call) error {
	set, name := c.onePartition()
	x := kadm.DescribedProducer{ProducerID: c.number("producer-id", 0), ProducerEpoch: int16(c.number("producer-epoch", 0)),
		CoordinatorEpoch: int32(c.number("coordinator-epoch", 0))}
	switch start := c.number("start-offset", 0); {
	case c.has("start-offset"):
		all, err := c.producersOf(set)
		if err != nil {
			return says("Failed to validate producer state for partition %s: %s", name, errorText(err))
		}
		at := slices.IndexFunc(all, func(x kadm.DescribedProducer) bool { return x.CurrentTxnStartOffset == start })
		if at < 0 || start < 0 {
			return says("Could not find any open transactions starting at offset %d on partition %s", start, name)
		}
		x = all[at]
	case !c.has("producer-id"):
		return says("The transaction to abort must be identified either with --start-offset (for brokers on 3.0 or above) or with --producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)")
	default:
		if err := c.require("producer-epoch", "coordinator-epoch"); err != nil {
			return err
		}
	}
	resp, err := c.adm.WriteTxnMarkers(c, kadm.TxnMarkers{Topics: set, ProducerID: x.ProducerID, ProducerEpoch: x.ProducerEpoch, CoordinatorEpoch: max(x.CoordinatorEpoch, 0)})
	for _, r := range resp.SortedPartitions() {
		err = cmp.Or(err, r.Err)
	}
	if err != nil {
		return says("Failed to abort the transaction of partition %s: %s", name, errorText(err))
	}
	return nil
}
