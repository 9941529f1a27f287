//go:build interop

package interop

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/share/state"
	"klamm/internal/testkit/testcluster"
)

// setShareGroup changes settings of a group, given as keys and values.
func setShareGroup(t *testing.T, cl *kgo.Client, group string, settings ...string) {
	t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for pair := range slices.Chunk(settings, 2) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	testcluster.Await(t, "the settings of "+group+" are changed", func() (bool, string) {
		resp, err := req.RequestWith(t.Context(), cl)
		return err == nil && resp.Resources[0].ErrorCode == 0, fmt.Sprintf("%+v, %v", resp, err)
	})
}

// awaitNoLag waits until a share group has finished all records of its topics.
func awaitNoLag(t *testing.T, cl *kgo.Client, group string) {
	t.Helper()
	testcluster.Await(t, group+" has finished all records", func() (bool, string) {
		req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
		resp, err := req.RequestWith(t.Context(), cl)
		if err != nil || len(resp.Groups) != 1 || len(resp.Groups[0].Topics) == 0 {
			return false, fmt.Sprintf("%+v, %v", resp, err)
		}
		lags := func(p kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) bool {
			return p.ErrorCode != 0 || p.Lag != 0
		}
		return !slices.ContainsFunc(resp.Groups[0].Topics[0].Partitions, lags), fmt.Sprintf("%+v", resp)
	})
}

// Each client works off the same jobs in a group of its own. Some are released, rejected, renewed or never accepted,
// and some are in an aborted transaction.
func TestShareConsumersOfAllClientsGetEachRecordAsOftenAsTheyAsk(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "offsets.topic.replication.factor=1")
	b.topics("--create", "--topic", "jobs", "--partitions", "2").ok(t)
	producer := client(t, b, kgo.DefaultProduceTopic("jobs"), kgo.TransactionalID("jobs"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	var want []string
	for round, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		var records []*kgo.Record
		for i, kind := range []string{"ok", "ok", "retry", "ok", "poison", "bad", "slow", "ok", "ok", "retry"} {
			value := fmt.Sprint(kind, round, i)
			records = append(records, kgo.StringRecord(value))
			for count := range max(map[string]int{"retry": 2, "poison": 3}[kind], 1) {
				if end == kgo.TryCommit {
					want = append(want, fmt.Sprint(value, " ", count+1))
				}
			}
		}
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := producer.EndTransaction(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(want)
	groups := []string{"franz-go", "librdkafka", "batch_optimized", "record_limit"}
	for _, g := range groups {
		setShareGroup(t, producer, g, "share.auto.offset.reset", "earliest", "share.isolation.level", "read_committed", "share.delivery.count.limit", "3")
	}

	n := fmt.Sprint(len(want))
	out := workWithFranzGo(t, b, len(want))
	out += command(t, testcluster.Installed(t, "INTEROP_PYTHON"), filepath.Join("testdata", "queue_confluent.py"), b.Addr, "jobs", n).ok(t)
	out += command(t, "java", append(testcluster.JavaOptions(testcluster.Installed(t, "KAFKA_JARS_4_4_0")), "-Dfile.encoding=UTF-8", filepath.Join("testdata", "Queue.java"), b.Addr, "jobs", n)...).ok(t)
	lines := map[string][]string{}
	for line := range strings.Lines(out) {
		kind, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		lines[kind] = append(lines[kind], rest)
	}
	for _, g := range groups {
		if slices.Sort(lines[g]); !slices.Equal(lines[g], want) {
			t.Errorf("%s got\n%v, want\n%v", g, lines[g], want)
		}
		awaitNoLag(t, producer, g)
	}
	if len(lines["record"]) < 20 {
		t.Errorf("Kafka has read and written only %d records of the state", len(lines["record"]))
	}
	for _, line := range lines["record"] {
		wantSameShareRecord(t, line)
	}
}

func workWithFranzGo(t *testing.T, b *broker, deliveries int) (out string) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cl := client(t, b, kgo.ShareGroup("franz-go"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100*time.Millisecond))
	defer cl.Close()
	for deliveries > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%v after\n%s", err, out)
		}
		for r := range fetches.RecordsAll() {
			value := string(r.Value)
			out, deliveries = out+fmt.Sprintln("franz-go", value, r.DeliveryCount()), deliveries-1
			switch {
			case strings.HasPrefix(value, "poison"), strings.HasPrefix(value, "retry") && r.DeliveryCount() == 1:
				r.Ack(kgo.AckRelease)
			case strings.HasPrefix(value, "bad"):
				r.Ack(kgo.AckReject)
			default:
				r.Ack(kgo.AckAccept)
			}
		}
		if err := cl.FlushAcks(ctx); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

// wantSameShareRecord checks that klamm reads the same fields as Kafka from a record, and writes the same bytes.
func wantSameShareRecord(t *testing.T, line string) {
	t.Helper()
	parts := strings.SplitN(line, " ", 3)
	var r state.Record
	if r.Key, _ = hex.DecodeString(parts[0]); parts[1] != "" {
		r.Value, _ = hex.DecodeString(parts[1])
	}
	k, v, err := state.Decode(r)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	if again := state.Encode(k, v); !bytes.Equal(again.Key, r.Key) || !bytes.Equal(again.Value, r.Value) {
		t.Errorf("klamm writes %x for %s", again, line)
	}
	kind, value := "Snapshot", ""
	if v != nil {
		var batches []string
		for _, b := range v.Ranges {
			batches = append(batches, fmt.Sprintf("StateBatch(firstOffset=%d, lastOffset=%d, deliveryState=%d, deliveryCount=%d)", b.First, b.Last, b.State, b.Count))
		}
		stateEpoch, times := fmt.Sprintf(" stateEpoch=%d,", v.StateEpoch), fmt.Sprintf(" createTimestamp=%d, writeTimestamp=%d,", v.CreatedMs, v.WrittenMs)
		if v.IsUpdate {
			kind, stateEpoch, times = "Update", "", ""
		}
		value = fmt.Sprintf("Share%sValue(snapshotEpoch=%d,%s leaderEpoch=%d, startOffset=%d, deliveryCompleteCount=%d,%s stateBatches=[%s])",
			kind, v.SnapshotEpoch, stateEpoch, v.LeaderEpoch, v.StartOffset, v.Finished, times, strings.Join(batches, ", "))
	}
	if got := fmt.Sprintf("Share%sKey(groupId='%s', topicId=%s, partition=%d) %s", kind, k.Group, k.TopicID, k.Partition.Partition, value); got != parts[2] {
		t.Errorf("klamm reads\n%s, and Kafka\n%s", got, parts[2])
	}
}
