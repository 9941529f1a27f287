//go:build interop

package interop

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// counters has the last numbers that clients have written and read.
type counters struct {
	applications []*application

	mu    sync.Mutex
	last  map[string]int // by verb and topic
	fatal []string
}

func (c *counters) note(line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if verb, topic, n, ok := parseProgress(line); ok {
		c.last[verb+" "+topic] = n
	} else if strings.HasPrefix(line, "fatal ") || strings.HasPrefix(line, "error ") && !isMissingTopic.MatchString(line) {
		c.fatal = append(c.fatal, line)
	}
}

func (c *counters) now() (map[string]int, []string) {
	for _, a := range c.applications {
		for _, line := range a.news() {
			c.note(line)
		}
		if !a.Running() {
			c.note("fatal " + a.Name + " has ended")
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.last), c.fatal
}

// run starts a producer for each topic, and a member that reads both.
func (c *counters) run(t *testing.T, l library, b *broker, plain, transactional string) {
	c.applications = append(c.applications, startApplication(t, l, b, "idempotent", plain, plain),
		startApplication(t, l, b, "transactional", transactional, transactional),
		startApplication(t, l, b, "committed", plain, plain, transactional))
}

// runFranz does the same as run. franz-go keeps the id of a topic, and asks applications to purge a topic that was
// created again.
func (c *counters) runFranz(t *testing.T, b *broker, plain, transactional string) {
	ctx := t.Context()
	open := func(opts ...kgo.Opt) *kgo.Client {
		return client(t, b, append(opts, kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.AllowAutoTopicCreation())...)
	}
	write := func(topic string, once func(*kgo.Record) (bool, error)) {
		for n := 1; ctx.Err() == nil; n++ {
			if wrote, err := once(&kgo.Record{Topic: topic, Value: fmt.Append(nil, n)}); err != nil {
				c.note(fmt.Sprint("fatal ", topic, ": ", err))
				return
			} else if wrote {
				c.note(fmt.Sprint("wrote ", topic, " ", n))
			}
			<-time.After(50 * time.Millisecond)
		}
	}
	idempotent, txn := open(kgo.StopProducerOnDataLossDetected()), open(kgo.TransactionalID(transactional))
	produce := func(cl *kgo.Client, r *kgo.Record) error {
		err := cl.ProduceSync(ctx, r).FirstErr()
		if errors.Is(err, kerr.UnknownTopicID) {
			cl.PurgeTopicsFromClient(r.Topic)
		}
		return err
	}
	go write(plain, func(r *kgo.Record) (bool, error) {
		if err := produce(idempotent, r); !errors.Is(err, kerr.UnknownTopicID) {
			return true, err
		}
		return false, nil
	})
	go write(transactional, func(r *kgo.Record) (bool, error) {
		if err := txn.BeginTransaction(); err != nil {
			return false, err
		}
		if produce(txn, r) == nil && txn.EndTransaction(ctx, kgo.TryCommit) == nil {
			return true, nil
		}
		return false, txn.EndTransaction(ctx, kgo.TryAbort)
	})
	consumer := open(kgo.ConsumerGroup(plain), kgo.ConsumeTopics(plain, transactional), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	go func() {
		for ctx.Err() == nil {
			fetches := consumer.PollFetches(ctx)
			fetches.EachError(func(topic string, _ int32, err error) {
				if errors.Is(err, kerr.UnknownTopicID) {
					consumer.PurgeTopicsFromClient(topic)
					consumer.AddConsumeTopics(topic)
				}
			})
			fetches.EachRecord(func(r *kgo.Record) { c.note(fmt.Sprintf("read %s %s", r.Topic, r.Value)) })
		}
	}()
}

// Clients keep running while their topics are deleted, created again by the producers, swapped and restored. Idempotent
// producers of librdkafka ended with OUT_OF_ORDER_SEQUENCE_NUMBER after the swap.
func TestClientsLiveThroughASwapAndARestoration(t *testing.T) {
	b := startBroker(t, "log.trash.disk.percent=100", "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1", "transaction.state.log.num.partitions=1",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "log.trash.retention.ms=3600000")
	ctx, adm := t.Context(), kadm.NewClient(client(t, b))
	topics := []string{"java", "java-txn", "rdkafka", "rdkafka-txn", "franz", "franz-txn"}
	tools, err := ops.Open(ctx, []string{b.Addr})
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(err)
	defer tools.Close()
	made, err := adm.CreateTopics(ctx, 1, 1, nil, topics...)
	check(errors.Join(err, made.Error()))
	c := &counters{last: map[string]int{}}
	c.run(t, javaLibrary(t, "KAFKA_JARS_3_9_1", "Application"), b, topics[0], topics[1])
	c.run(t, pythonLibrary(t, "confluent"), b, topics[2], topics[3])
	c.runFranz(t, b, topics[4], topics[5])
	awaitProgress := func(after string, verbs ...string) {
		t.Helper()
		before, _ := c.now()
		testcluster.Await(t, "the clients continue after "+after, func() (bool, string) {
			now, fatal := c.now()
			if len(fatal) > 0 {
				t.Fatalf("after %s: %q", after, fatal)
			}
			for _, topic := range topics {
				for _, verb := range verbs {
					if now[verb+" "+topic] < before["wrote "+topic]+10 {
						return false, fmt.Sprint(verb, " ", topic, ": ", now, ", before: ", before)
					}
				}
			}
			return true, ""
		})
	}
	awaitProgress("their start", "wrote", "read")

	_, err = tools.DeleteTopics(ctx, topics)
	check(err)
	_, err = adm.CreateTopic(ctx, 1, 1, nil, "rdkafka-txn") // in a transaction, librdkafka does not ask for that
	if !errors.Is(err, kerr.TopicAlreadyExists) {
		check(err)
	}
	awaitProgress("the deletion", "wrote")
	for _, topic := range topics {
		swapped, err := tools.RestoreTopic(ctx, ops.Restore{Topic: topic, Swap: true}, false)
		if check(err); len(swapped.Swapped) != 1 {
			t.Errorf("the swap of %s has deleted the topics %v", topic, swapped.Swapped)
		}
	}
	awaitProgress("the swap", "wrote", "read")

	for _, topic := range topics {
		restoreAtOnce(ctx, t, adm, topic)
	}
	awaitProgress("the restoration", "wrote", "read")
}

// The connection of a producer never fetches offsets. Its commits were refused for as long as it lasted.
func TestAProducerThatCommitsWithoutMembershipContinuesAfterAMerge(t *testing.T) {
	t.Parallel()
	b := startGroupBroker(t, "log.trash.disk.percent=100", "offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1")
	s := &shop{t: t, broker: b}
	s.klamm("topic", "create", shopTopic, "--partitions", "1")
	job := startApplication(t, pythonLibrary(t, "confluent"), b, "batches", "job", shopTopic)
	var got []int
	writeAndAwait := func(n int) {
		s.connect()
		s.write(n, 0)
		job.Await("the job has committed the last record", func() (bool, string) {
			for _, line := range job.news() {
				if _, _, number, ok := parseProgress(line); ok {
					got = append(got, number)
				}
			}
			return slices.Contains(got, s.next-1), job.Log.Tail(1)
		})
	}
	writeAndAwait(3)
	s.klamm("topic", "delete", shopTopic, "--yes")
	writeAndAwait(2)
	s.klamm("undo", shopTopic, "--yes")
	writeAndAwait(1)
	if want := []int{0, 1, 2, 3, 4, 3, 4, 5}; !slices.Equal(got, want) {
		t.Errorf("the job has got %v, want %v", got, want)
	}
}

// restoreAtOnce deletes a topic and restores it. The beginning of a swap keeps its producers from creating it again.
func restoreAtOnce(ctx context.Context, t *testing.T, adm *kadm.Client, topic string) {
	t.Helper()
	latest, begin := "latest", "begin"
	_, err := adm.ValidateCreateTopics(ctx, -1, -1, map[string]*string{"trash.restore": &latest, "trash.restore.swap": &begin}, topic)
	if err == nil {
		_, err = adm.DeleteTopic(ctx, topic)
	}
	if err == nil {
		_, err = adm.CreateTopic(ctx, -1, -1, map[string]*string{"trash.restore": &latest}, topic)
	}
	if err != nil {
		t.Fatalf("delete and restore %s: %v", topic, err)
	}
}
