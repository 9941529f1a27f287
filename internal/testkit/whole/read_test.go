package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/ops"
)

// check compares the topic's leaders with the ledger, and returns what they have.
func (t *topic) check() view { return t.checkViews(false) }

// checkReplicas does the same for all in-sync replicas, as consumers in their racks would read them.
func (t *topic) checkReplicas() { t.checkViews(true) }

func (t *topic) checkViews(withFollowers bool) view {
	var views []view
	t.w.await(unreadable, "read "+t.name, func(ctx context.Context) (err error) {
		views, err = t.read(ctx, withFollowers)
		return err
	})
	isSame := func(a, b *kgo.Record) bool { return a.Offset == b.Offset && numberOf(a) == numberOf(b) }
	for _, v := range views {
		if broken := t.ledger.judge(v); broken != nil {
			t.w.fail(broken.kind, "%s, read from brokers %v: %s", t.name, v.brokers, broken.text)
		}
		for p, records := range v.partitions { // each replica is compacted at its own time
			if !t.ledger.compacted && !slices.EqualFunc(records, views[0].partitions[p], isSame) {
				t.w.fail(diverged, "%s-%d: brokers %d and %d", t.name, p, views[0].brokers[p], v.brokers[p])
			}
		}
	}
	t.checkLossesAreNamed(views[0].began)
	return views[0]
}

// awaitWrites waits until each partition takes records.
func (t *topic) awaitWrites() {
	t.w.await(stuck, "write to "+t.name, func(ctx context.Context) error {
		_, err := t.writeMarks(ctx, t.markWriter(ctx))
		if err != nil && t.mayHaveStandIn() {
			t.w.attempt("ask whether a merge waits", t.checkNoMergeWaits)
		}
		return err
	})
}

func (t *topic) checkNoMergeWaits(ctx context.Context, tools *ops.Client) error {
	var running *klammapi.RunningMerge
	if err := tools.Conn.Ask(ctx, "/trash/merge/"+t.name, &running); err != nil || running == nil {
		return err
	}
	return errors.New(running.Waits)
}

// markWriter returns a client that ends with ctx. Only that ends the wait for an idempotent batch.
func (t *topic) markWriter(ctx context.Context) *kgo.Client {
	client := t.w.client(kgo.DefaultProduceTopic(t.name), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.StopProducerOnDataLossDetected())
	context.AfterFunc(ctx, client.Close)
	return client
}

// writeMarks writes a record to each partition. A read up to these has all earlier records, whereas the high watermark
// of a replica may be an old one.
func (t *topic) writeMarks(ctx context.Context, client *kgo.Client) (marks []*kgo.Record, _ error) {
	producer := t.ledger.newProducer()
	for p := range t.partitions {
		marks = append(marks, t.ledger.newRecord(producer))
		marks[p].Partition = p
	}
	if err := client.ProduceSync(ctx, marks...).FirstErr(); err != nil {
		return nil, fmt.Errorf("produce: %w", err)
	}
	t.ledger.acknowledge(marks...)
	return marks, nil
}

// read returns the view of the leaders, followed by those of the other in-sync replicas if they are wanted.
func (t *topic) read(ctx context.Context, withFollowers bool) ([]view, error) {
	began, client := time.Now(), t.markWriter(ctx)
	marks, err := t.writeMarks(ctx, client)
	if err != nil {
		return nil, err
	}
	admin := kadm.NewClient(client)
	starts, err := admin.ListStartOffsets(ctx, t.name)
	if err != nil || starts.Error() != nil {
		return nil, cmp.Or(err, starts.Error())
	}
	listed, err := t.describe(ctx, client)
	if err != nil {
		return nil, err
	}
	if listed.TopicID != t.id || len(listed.Partitions) != len(marks) {
		return nil, fmt.Errorf("it has the id %v and %d partitions", cluster.TopicID(listed.TopicID), len(listed.Partitions))
	}
	views := make([]view, 1)
	if withFollowers {
		views = make([]view, t.w.plan.replicationFactor())
	}
	for i := range views {
		v := view{began, make([]int32, len(marks)), make([][]*kgo.Record, len(marks))}
		for _, state := range listed.Partitions {
			p, leader := state.Partition, slices.Index(state.ISR, state.Leader)
			if leader < 0 {
				return nil, fmt.Errorf("partition %d has no leader", p)
			}
			v.brokers[p] = state.ISR[(leader+i)%len(state.ISR)]
			v.partitions[p], err = t.readReplica(ctx, client.Broker(int(v.brokers[p])), starts[t.name][p].Offset, marks[p])
			if err != nil {
				return nil, fmt.Errorf("partition %d on broker %d: %w", p, v.brokers[p], err)
			}
		}
		views[i] = v
	}
	if t.w.lastBlackout.after(began) {
		return nil, errors.New("a power cut has interrupted the read")
	}
	return views, nil
}

// readReplica reads from the log start offset up to a mark.
func (t *topic) readReplica(ctx context.Context, broker *kgo.Broker, start int64, mark *kgo.Record) ([]*kgo.Record, error) {
	// Compaction can overtake a slow reader, so this first waits for the transactions before the mark.
	for {
		got, _, err := t.fetch(ctx, broker, mark.Partition, mark.Offset)
		if except(err, kerr.OffsetNotAvailable) != nil {
			return nil, fmt.Errorf("wait until offset %d is stable: %w", mark.Offset, err)
		}
		if got.LastStableOffset > mark.Offset {
			break
		}
		t.w.sleep(200 * time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(ctx, tombstoneRetention/2)
	defer cancel()
	var records []*kgo.Record
	for offset := start; offset <= mark.Offset; {
		got, next, err := t.fetch(ctx, broker, mark.Partition, offset)
		if err != nil {
			return nil, fmt.Errorf("offset %d: %w", offset, err)
		}
		if got.LogStartOffset != start {
			return nil, fmt.Errorf("it starts at %d, and the leader at %d", got.LogStartOffset, start)
		}
		records, offset = append(records, got.Records...), next
	}
	return slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Offset > mark.Offset }), nil
}

// fetch waits a second for records of the topic.
func (t *topic) fetch(ctx context.Context, broker *kgo.Broker, p int32, offset int64) (kgo.FetchPartition, int64, error) {
	return fetch(ctx, broker, kmsg.FetchRequestTopic{Topic: t.name, TopicID: t.id}, p, offset, time.Second)
}

// fetch sends one request with read_committed. It also returns the next offset.
func fetch(ctx context.Context, broker *kgo.Broker, from kmsg.FetchRequestTopic, p int32, offset int64,
	maxWait time.Duration) (kgo.FetchPartition, int64, error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = p, offset, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel, req.MinBytes, req.MaxWaitMillis = 1, 1, int32(maxWait.Milliseconds())
	from.Partitions = []kmsg.FetchRequestTopicPartition{partition}
	req.Topics = []kmsg.FetchRequestTopic{from}
	resp, err := req.RequestWith(ctx, broker)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return kgo.FetchPartition{}, offset, err
	}
	options := kgo.ProcessFetchPartitionOpts{Topic: from.Topic, Partition: p, Offset: offset, IsolationLevel: kgo.ReadCommitted()}
	got, next := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], decompressor, nil)
	return got, next, got.Err
}

var decompressor = kgo.DefaultDecompressor()
