//go:build interop

package interop

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"strconv"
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

// counters collects the lines of clients: "wrote TOPIC N", "read TOPIC N" and "fatal REASON".
type counters struct {
	mu    sync.Mutex
	last  map[string]int // by the first two words
	fatal []string
}

func (c *counters) note(line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if strings.HasPrefix(line, "fatal ") {
		c.fatal = append(c.fatal, line)
	} else if words := strings.Fields(line); len(words) == 3 {
		c.last[words[0]+" "+words[1]], _ = strconv.Atoi(words[2])
	}
}

func (c *counters) now() (map[string]int, []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.last), c.fatal
}

// follow runs a client program until the test ends.
func (c *counters) follow(t *testing.T, program string, args ...string) {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.note(lines.Text())
		}
	}()
}

// runFranz does the same as the programs in testdata. franz-go keeps the id of a topic, and asks applications to purge
// a topic that was created again.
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
	c.follow(t, "java", "-XX:TieredStopAtLevel=1", "-cp", testcluster.Installed(t, "KAFKA_JARS_3_9_1")+"/*", filepath.Join("testdata", "Swap.java"), b.Addr, topics[0], topics[1])
	c.follow(t, testcluster.Installed(t, "INTEROP_PYTHON"), filepath.Join("testdata", "swap_confluent.py"), b.Addr, topics[2], topics[3])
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
