//go:build interop

package interop

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testcluster"
)

// leaderAckLoad writes 2,600 records a second with acks=1.
type leaderAckLoad struct {
	stop func()

	mu    sync.Mutex
	acked map[string]bool // by value
	err   error           // of the last record that has failed
}

func (c *trio) startLeaderAckLoad(topic string) *leaderAckLoad {
	l := &leaderAckLoad{acked: map[string]bool{}}
	producer := c.client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0),
		kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	ctx, cancel := context.WithCancel(c.t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		sent := 0
		wait.Every(ctx, 5*time.Millisecond, func(time.Time) {
			for range 13 {
				sent++
				producer.Produce(c.t.Context(), kgo.StringRecord(fmt.Sprint(sent)), l.note)
			}
		})
	})
	l.stop = func() {
		cancel()
		writing.Wait()
		if err := producer.Flush(c.t.Context()); err != nil || l.err != nil {
			c.t.Errorf("the producer has failed: %v, %v", err, l.err)
		}
	}
	return l
}

func (l *leaderAckLoad) note(r *kgo.Record, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.err = err
		return
	}
	l.acked[string(r.Value)] = true
}

func (l *leaderAckLoad) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// awaitMore lets the next change of leaders meet a running producer.
func (l *leaderAckLoad) awaitMore(t *testing.T) {
	want := l.count() + 1000
	testcluster.Await(t, "more records are acknowledged", func() (bool, string) { return l.count() >= want, fmt.Sprint(l.count()) })
}

// readValues counts the records of a topic by their value.
func (c *trio) readValues(topic string) map[string]int {
	consumer, counts, total := c.client(kgo.ConsumeTopics(topic)), map[string]int{}, 0
	admin := kadm.NewClient(c.client())
	testcluster.Await(c.t, "all records are read", func() (bool, string) {
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		fetches := consumer.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) { counts[string(r.Value)]++; total++ })
		ends, err := admin.ListEndOffsets(c.t.Context(), topic)
		end := 0
		ends.Each(func(o kadm.ListedOffset) { end += int(o.Offset) })
		return err == nil && ends.Error() == nil && total == end && fetches.NumRecords() == 0, fmt.Sprint(total, " of ", end)
	})
	return counts
}

func TestRollingRestartsAndReassignmentsLoseNoRecordWithAcks1(t *testing.T) {
	t.Parallel()
	const partitions = 12
	c := startTrio(t)
	c.timeouts = []kgo.Opt{kgo.RequestTimeoutOverhead(10 * time.Second), kgo.ProduceRequestTimeout(10 * time.Second)} // its defaults
	run := func(line string) string {
		t.Helper()
		return command(t, testcluster.Binary(), append(strings.Fields(line), "-b", strings.Join(c.addresses(), ","))...).ok(t)
	}
	run(fmt.Sprint("topic create orders -r 3 -p ", partitions))
	load := c.startLeaderAckLoad("orders")
	for range 2 {
		for i, b := range c.brokers {
			load.awaitMore(t)
			run(fmt.Sprint("broker can-stop --wait ", i+1))
			if code := b.Stop(); code != 0 {
				t.Errorf("broker %d has ended with %d", i+1, code)
			}
			c.start(i)
			run("cluster health --wait")
			load.awaitMore(t)
			run("partition elect")
		}
	}
	admin := kadm.NewClient(c.client())
	for _, replicas := range [][]int32{{1, 2}, {3, 2}, {1, 2}} {
		load.awaitMore(t)
		var moves kadm.AlterPartitionAssignmentsReq
		for p := range int32(partitions) {
			moves.Assign("orders", p, replicas)
		}
		if resp, err := admin.AlterPartitionAssignments(t.Context(), moves); err != nil || resp.Error() != nil {
			t.Fatal(err, resp.Error())
		}
		testcluster.Await(t, "the reassignment ends", func() (bool, string) {
			ps := c.metadata("orders").Topics["orders"].Partitions
			maps.DeleteFunc(ps, func(_ int32, p kadm.PartitionDetail) bool { return fmt.Sprint(p.Replicas) == fmt.Sprint(replicas) })
			return len(ps) == 0, fmt.Sprint(ps)
		})
		run("partition elect")
	}
	load.awaitMore(t)
	load.stop()

	read, lost, repeated := c.readValues("orders"), 0, 0
	for value := range load.acked {
		if read[value] == 0 {
			lost++
		}
		repeated += max(read[value]-1, 0)
	}
	t.Logf("of %d acknowledged records, %d are lost, and %d were stored again by a retry", len(load.acked), lost, repeated)
	if out := c.brokers[0].klamm("doctor").stdout; lost > 0 || strings.Contains(out, "records-") {
		t.Errorf("%d records are lost, and the doctor says:\n%s", lost, out)
	}
}
