package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

var electionTool = tool{name: "kafka-leader-election.sh", does: "elect leaders of partitions", check: checkElectionOptions, run: electLeaders, options: []option{
	{name: "admin.config", arg: "config file", help: "Properties of the client."},
	{name: "all-topic-partitions", help: "All partitions that are eligible."}, bootstrapOption,
	{name: "election-type", arg: "PREFERRED|UNCLEAN", help: "REQUIRED: the preferred replica, or one that may lack records."},
	{name: "partition", arg: "id", help: "The partition."}, {name: "path-to-json-file", arg: "file", help: `{"partitions": [{"topic": "t", "partition": 1}]}`},
	{name: "topic", arg: "name", help: "The topic."},
}}

func checkElectionOptions(a *arguments) error {
	_, err := a.exactlyOne("One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file",
		"topic", "all-topic-partitions", "path-to-json-file")
	return cmp.Or(a.require("election-type"), err, a.needs("partition", "topic"))
}

func electLeaders(c *call) error {
	kind := strings.ToUpper(c.value("election-type"))
	how := kadm.ElectPreferredReplica
	switch kind {
	case "UNCLEAN":
		how = kadm.ElectLiveReplica
	case "PREFERRED":
	default:
		return usage("Cannot parse argument '%s' of option election-type", c.value("election-type"))
	}
	var set kadm.TopicsSet
	switch {
	case c.has("topic"):
		p, err := c.numberOfSize("partition", -1, 32)
		if err != nil || p < 0 {
			return usage("Missing required option(s): partition")
		}
		set = kadm.TopicsSet{}
		set.Add(c.value("topic"), int32(p))
	case c.has("path-to-json-file"):
		plan, err := readPlan(c.value("path-to-json-file"))
		if err != nil || len(plan.Partitions) == 0 { // kadm takes an empty set for all partitions
			return err
		}
		set = kadm.TopicsSet{}
		for _, p := range plan.Partitions {
			set.Add(p.Topic, p.Partition)
		}
	}
	resp, err := c.adm.ElectLeaders(c, how, set)
	if err != nil {
		return err
	}
	var done, unneeded []string
	type failure struct{ partition, text string }
	var failed []failure
	for _, topic := range slices.Sorted(maps.Keys(resp)) {
		for _, p := range slices.Sorted(maps.Keys(resp[topic])) {
			name := fmt.Sprintf("%s-%d", topic, p)
			switch r := resp[topic][p]; {
			case r.Err == nil:
				done = append(done, name)
			case errors.Is(r.Err, kerr.ElectionNotNeeded):
				unneeded = append(unneeded, name)
			default:
				failed = append(failed, failure{name, exception(r.Err, r.ErrMessage)})
			}
		}
	}
	if len(done) > 0 {
		c.printf("Successfully completed leader election (%s) for partitions %s\n", kind, strings.Join(done, ", "))
	}
	if len(unneeded) > 0 {
		c.printf("Valid replica already elected for partitions %s\n", strings.Join(unneeded, ", "))
	}
	if len(failed) == 0 {
		return nil
	}
	for _, f := range failed {
		c.printf("Error completing leader election (%s) for partition: %s: %s\n", kind, f.partition, f.text)
	}
	text := fmt.Sprintf("%d replica(s) could not be elected", len(failed))
	c.errorf("%s\n%s: %s\n", text, serverError("AdminCommandFailedException"), text)
	for _, f := range failed {
		c.errorf("\tSuppressed: %s\n", f.text)
	}
	return exit(1)
}

var apiVersionsTool = tool{name: "kafka-broker-api-versions.sh", does: "print the requests that brokers understand", probes: true, run: apiVersions, options: []option{bootstrapOption, configOption}}

func apiVersions(c *call) error {
	brokers, err := c.adm.ListBrokers(c)
	if err != nil {
		return err
	}
	versions, err := c.adm.ApiVersions(c)
	if err != nil && len(versions) == 0 {
		return err
	}
	for _, b := range brokers {
		v, ok := versions[b.NodeID]
		rack := "null"
		if b.Rack != nil {
			rack = *b.Rack
		}
		c.printf("%s:%d (id: %d rack: %s%s) -> ", b.Host, b.Port, b.NodeID, rack, byRelease("", " isFenced: false"))
		if !ok || v.Err != nil {
			c.printf("ERROR: %s\n", exception(cmp.Or(v.Err, errNoAnswer), ""))
			continue
		}
		var lines []string
		for _, x := range apisOfRelease() {
			line := fmt.Sprintf("\t%s(%d): UNSUPPORTED", x.name, x.key)
			if low, high, ok := v.KeyVersions(x.key); ok {
				span := strconv.Itoa(int(low))
				if high > low {
					span += " to " + strconv.Itoa(int(high))
				}
				usable := fmt.Sprint("usable: ", min(high, x.max))
				if low > x.max {
					usable = "unusable: node too new"
				}
				line = fmt.Sprintf("\t%s(%d): %s [%s]", x.name, x.key, span, usable)
			} else if likeKafka4() && slices.Contains(notOfKafka4Brokers, x.key) {
				continue
			}
			lines = append(lines, line)
		}
		c.printf("(\n%s\n)\n", strings.Join(lines, ",\n"))
	}
	return nil
}

var clusterTool = tool{name: "kafka-cluster.sh", does: "print the id of the cluster", run: clusterID, options: []option{
	bootstrapOption, {name: "config", arg: "file", help: "Properties of the client."}, {name: "id", arg: "broker", help: "The broker to unregister."},
}}

func clusterID(c *call) error {
	switch {
	case len(c.words) == 1 && c.words[0] == "cluster-id":
		m, err := c.adm.BrokerMetadata(c)
		if err != nil {
			return err
		}
		c.printf("Cluster ID: %s\n", m.Cluster)
		return nil
	case len(c.words) == 1 && c.words[0] == "unregister":
		c.printf("The target cluster does not support the broker unregistration API.\n") // a request of KRaft
		return nil
	}
	return usage("argument command: cluster-id or unregister")
}

var transactionsTool = tool{name: "kafka-transactions.sh", does: "list, describe and abort transactions", run: transactions, options: []option{
	bootstrapOption, configOption, {name: "transactional-id", arg: "id", help: "The transactional id."},
	{name: "topic", arg: "name", help: "The topic."}, {name: "partition", arg: "id", help: "The partition."}, {name: "broker-id", arg: "id", help: "The broker; otherwise the leader."},
	{name: "producer-id", arg: "id", help: "The producer id."}, {name: "producer-epoch", arg: "n", help: "The producer epoch."},
	{name: "coordinator-epoch", arg: "n", help: "The coordinator epoch."}, {name: "start-offset", arg: "offset", help: "The first offset of the transaction to abort."},
	{name: "max-transaction-timeout", arg: "minutes", help: "With find-hanging: transactions older than this (15)."},
}}

func transactions(c *call) error {
	if len(c.words) != 1 {
		return usage("argument COMMAND: list, describe, describe-producers, find-hanging or abort")
	}
	switch c.words[0] {
	case "list":
		return listTransactions(c)
	case "describe":
		return describeTransaction(c)
	case "describe-producers":
		return describeProducers(c)
	case "find-hanging":
		return findHanging(c)
	case "abort":
		return abortTransaction(c)
	}
	return usage("argument COMMAND: invalid choice: '%s'", c.words[0])
}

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
	all, err := c.adm.ListTransactions(c, nil, nil)
	if err != nil {
		return err
	}
	rows := [][]string{{"TransactionalId", "Coordinator", "ProducerId", "TransactionState"}}
	for _, t := range all.Sorted() {
		rows = append(rows, []string{t.TxnID, strconv.Itoa(int(t.Coordinator)), strconv.FormatInt(t.ProducerID, 10), t.State})
	}
	c.columns(rows)
	return nil
}

func describeTransaction(c *call) error {
	if err := c.require("transactional-id"); err != nil {
		return err
	}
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
		{strconv.Itoa(int(t.Coordinator)), id, strconv.FormatInt(t.ProducerID, 10), strconv.Itoa(int(t.ProducerEpoch)), t.State, strconv.Itoa(int(t.TimeoutMillis)), start, age, strings.Join(parts, ",")},
	})
	return nil
}

func (c *call) onePartition() (kadm.TopicsSet, string, int32, error) {
	if err := c.require("topic", "partition"); err != nil {
		return nil, "", 0, err
	}
	p, err := c.numberOfSize("partition", 0, 32)
	set := kadm.TopicsSet{}
	set.Add(c.value("topic"), int32(p))
	return set, c.value("topic"), int32(p), err
}

func describeProducers(c *call) error {
	set, topic, p, err := c.onePartition()
	if err != nil {
		return err
	}
	all, err := c.adm.DescribeProducers(c, set)
	if err != nil && len(all) == 0 {
		return err
	}
	d := all[topic].Partitions[p]
	if d.Err != nil {
		return says("Failed to describe producers for partition %s-%d on leader: %s", topic, p, exception(d.Err, d.ErrMessage))
	}
	rows := [][]string{{"ProducerId", "ProducerEpoch", "LatestCoordinatorEpoch", "LastSequence", "LastTimestamp", "CurrentTransactionStartOffset"}}
	for _, x := range d.ActiveProducers.Sorted() {
		start := "None"
		if x.CurrentTxnStartOffset >= 0 {
			start = strconv.FormatInt(x.CurrentTxnStartOffset, 10)
		}
		rows = append(rows, []string{strconv.FormatInt(x.ProducerID, 10), strconv.Itoa(int(x.ProducerEpoch)), strconv.Itoa(int(x.CoordinatorEpoch)), strconv.Itoa(int(x.LastSequence)), strconv.FormatInt(x.LastTimestamp, 10), start})
	}
	c.columns(rows)
	return nil
}

// defaultMaxTimeout is transaction.max.timeout.ms of brokers, in minutes.
const defaultMaxTimeout = 15

// findHanging prints open transactions that are older than any transaction may be and that no coordinator knows.
func findHanging(c *call) error {
	minutes, err := c.number("max-transaction-timeout", defaultMaxTimeout)
	if err != nil {
		return err
	}
	var set kadm.TopicsSet
	if c.has("topic") {
		if set, err = c.topicPartitions(); err != nil {
			return err
		}
	}
	all, err := c.adm.DescribeProducers(c, set)
	all.EachPartition(func(p kadm.DescribedProducersPartition) { err = cmp.Or(err, p.Err) })
	if err != nil { // an empty table would mean that no transaction hangs
		return says("Failed to describe the producers of all partitions: %s", exception(err, ""))
	}
	known := map[int64]bool{}
	txns, err := c.adm.ListTransactions(c, nil, nil)
	if err != nil {
		return err
	}
	for _, t := range txns {
		known[t.ProducerID] = t.State == "Ongoing" || strings.HasPrefix(t.State, "Prepare")
	}
	rows := [][]string{{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset", "LastTimestamp", "Duration(min)"}}
	for _, x := range all.SortedProducers() {
		age := (c.now().UnixMilli() - x.LastTimestamp) / 60_000
		if x.CurrentTxnStartOffset < 0 || age < minutes || known[x.ProducerID] {
			continue
		}
		rows = append(rows, []string{x.Topic, strconv.Itoa(int(x.Partition)), strconv.FormatInt(x.ProducerID, 10), strconv.Itoa(int(x.ProducerEpoch)), strconv.Itoa(int(x.CoordinatorEpoch)),
			strconv.FormatInt(x.CurrentTxnStartOffset, 10), strconv.FormatInt(x.LastTimestamp, 10), strconv.FormatInt(age, 10)})
	}
	c.columns(rows)
	return nil
}

func abortTransaction(c *call) error {
	set, topic, p, err := c.onePartition()
	if err != nil {
		return err
	}
	marker := kadm.TxnMarkers{Topics: set}
	if start, err := c.number("start-offset", -1); err != nil {
		return err
	} else if start >= 0 {
		all, err := c.adm.DescribeProducers(c, set)
		if err != nil && len(all) == 0 {
			return err
		}
		found := false
		for _, x := range all[topic].Partitions[p].ActiveProducers {
			if x.CurrentTxnStartOffset == start {
				found = true
				marker.ProducerID, marker.ProducerEpoch, marker.CoordinatorEpoch = x.ProducerID, x.ProducerEpoch, max(x.CoordinatorEpoch, 0)
			}
		}
		if !found {
			return says("Could not find any open transactions starting at offset %d on partition %s-%d", start, topic, p)
		}
	} else {
		if err := c.require("producer-id", "producer-epoch", "coordinator-epoch"); err != nil {
			return err
		}
		pid, err1 := c.number("producer-id", 0)
		epoch, err2 := c.numberOfSize("producer-epoch", 0, 16)
		coordinator, err3 := c.numberOfSize("coordinator-epoch", 0, 32)
		if err := errors.Join(err1, err2, err3); err != nil {
			return err
		}
		marker.ProducerID, marker.ProducerEpoch, marker.CoordinatorEpoch = pid, int16(epoch), int32(max(coordinator, 0))
	}
	resp, err := c.adm.WriteTxnMarkers(c, marker)
	if err != nil {
		return err
	}
	for _, r := range resp.SortedPartitions() {
		if r.Err != nil {
			return says("Failed to abort the transaction of partition %s-%d: %s", topic, p, exception(r.Err, ""))
		}
	}
	return nil
}
