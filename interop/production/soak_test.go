//go:build interop

package production

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testcluster"
)

var soakTime = flag.Duration("soak", 0, "the length of TestSoak; without it, the test runs one cycle and does not judge growth")

// shortTimers make the background work of days happen in minutes.
var shortTimers = []string{
	"log.roll.ms=15000", "log.segment.bytes=2097152", "log.retention.ms=180000", "log.retention.check.interval.ms=5000",
	"log.initial.task.delay.ms=1000", "log.segment.delete.delay.ms=2000", "log.cleaner.backoff.ms=2000",
	"log.cleaner.delete.retention.ms=30000", "log.cleaner.min.cleanable.ratio=0.1", "log.trash.retention.ms=60000",
	"log.flush.offset.checkpoint.interval.ms=5000", "log.flush.start.offset.checkpoint.interval.ms=5000",
	"producer.id.expiration.ms=60000", "producer.id.expiration.check.interval.ms=5000",
	"transactional.id.expiration.ms=60000", "transaction.remove.expired.transaction.cleanup.interval.ms=5000",
	"offsets.retention.minutes=1", "offsets.retention.check.interval.ms=5000", "offsets.topic.num.partitions=5",
	"transaction.state.log.num.partitions=5", "leader.imbalance.check.interval.seconds=10",
	"etcd.compaction.interval.ms=15000", "connections.max.reauth.ms=60000", "connections.max.idle.ms=60000",
}

const (
	cycleEvery   = 5 * time.Second
	restartEvery = 3 * time.Minute  // of the third broker; the others must run throughout to show a leak
	rarelyEvery  = 90 * time.Second // longer than producer ids and idle connections last
)

// soak is the state of TestSoak.
type soak struct {
	*cluster
	orders, customers *feed
	console           *testcluster.Browser
	historyIsFull     bool
}

func TestSoak(t *testing.T) {
	t.Parallel()
	c := startCluster(t, shortTimers...)
	writers := c.allWriters()
	s := &soak{cluster: c, console: c.signIn(c.Machines[0]),
		orders: c.newFeed("shop.orders", writers), customers: c.newFeed("shop.customers", writers, "cleanup.policy=compact")}
	rare := c.newFeed("shop.rare", writers, "retention.ms=-1", "segment.ms=86400000")
	c.createTopic("shop.payments")
	stop := s.orders.keepWriting(3, 100*time.Millisecond)
	live := s.orders.read(kgo.ConsumerGroup("shop.live"))

	used, etcd := usage{}, c.etcd(c.Machines[0])
	cycles, restarts, rarely := time.Tick(cycleEvery), time.Tick(restartEvery), time.Tick(rarelyEvery)
	for n, end := 0, time.Now().Add(*soakTime); n == 0 || time.Now().Before(end); n++ {
		s.fillHistory(n)
		s.cycle(n)
		live.awaitProgress()
		used.sampleBroker(c, c.Machines[0])
		used.sampleBroker(c, c.Machines[1])
		used.sampleStore(c, etcd)
		select {
		case <-restarts:
			c.restart(c.Machines[2], live.awaitProgress)
		case <-rarely:
			rare.write(1)
			s.verifyCustomers()
		case <-cycles:
		}
	}
	stop()
	s.orders.flush()
	live.catchUp()
	rare.verify()
	s.verifyCustomers()
	t.Logf("%d cycles; each of the %d streams has %d records", len(used["nodes in the store"].samples),
		len(writers)*len(codecs)*partitions, s.orders.rounds.Load()+s.customers.rounds.Load())
	if *soakTime > 0 {
		s.wantExpiries(etcd)
		used.judge(t)
		c.logStore(etcd)
	}
	c.await("doctor", "Nothing found")
}

// cycle uses new names for everything, so that whatever the brokers fail to forget piles up.
func (s *soak) cycle(n int) {
	name := fmt.Sprint("shop.job-", n)
	w := s.franzWriter()
	defer w.close()
	job := s.newFeed(name, []*writer{w})
	job.write(5)
	job.flush()
	job.consumeAs(name)
	s.run("topic delete " + name + " -y")
	s.await("trash list", name+" ")
	s.run("trash restore " + name + " -y")
	job.verify()
	s.run("topic delete " + name + " -y")

	s.transact(fmt.Sprint("shop.payment-", n))
	s.customers.write(20)
	for _, page := range []string{"/", "/topics/shop.orders", "/groups"} {
		s.console.Await(page, "Sign out")
	}
}

// fillHistory creates and deletes a large topic, until the controller's history of transitions is at its limit. The
// cycles alone would take half an hour for that, and the controller's heap would seem to leak meanwhile.
func (s *soak) fillHistory(n int) {
	if s.historyIsFull {
		return
	}
	name := fmt.Sprint("shop.wide-", n)
	s.run("topic create " + name + " --partitions 100")
	s.run("topic delete " + name + " -y")
	var history klammapi.Transitions
	s.must(json.Unmarshal([]byte(s.run("controller transitions --last 1 --output json")), &history))
	if s.historyIsFull = !history.DroppedUntil.IsZero(); s.historyIsFull {
		s.Logf("the controller's history is full in cycle %d", n)
	}
}

// transact aborts a transaction and commits one, under a new transactional id. It leaves offsets for a group of that
// name, which only expiry removes.
func (s *soak) transact(name string) {
	client := s.client(app, kgo.TransactionalID(name), kgo.DefaultProduceTopic("shop.payments"))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.Context(), testcluster.Patience)
	defer cancel()
	aborted, committed := kgo.StringRecord("aborted"), kgo.StringRecord(name)
	for _, r := range []*kgo.Record{aborted, committed} {
		s.must(client.BeginTransaction())
		s.must(client.ProduceSync(ctx, r).FirstErr())
		s.must(client.EndTransaction(ctx, r == committed))
	}
	consumer := s.client(app, kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"shop.payments": {0: kgo.NewOffset().At(aborted.Offset)}}))
	defer consumer.Close()
	fetches := consumer.PollFetches(ctx)
	if got := fetches.Records(); len(got) != 1 || string(got[0].Value) != name {
		s.Fatalf("%s: read %v, %v; want only the committed record", name, got, fetches.Err())
	}
	s.must(kadm.NewClient(consumer).CommitAllOffsets(ctx, name, kadm.OffsetsFromRecords(*committed)))
}

// verifyCustomers reads the compacted topic. Only tombstones and records with a successor may be missing.
func (s *soak) verifyCustomers() {
	rounds := int(s.customers.rounds.Load())
	r := s.customers.readWithGaps(func(of stream, n int) error {
		for later := n + keys; later < rounds; later += keys {
			if bytes.Equal(of.key(later), of.key(n)) {
				return nil
			}
		}
		if of.record(n).Value == nil {
			return nil
		}
		return lost(of, n)
	})
	defer r.close()
	r.catchUp()
}

// wantExpiries checks that the short timers have had their effect.
func (s *soak) wantExpiries(etcd *clientv3.Client) {
	for command, first := range map[string]string{
		"trash list": "shop.job-0 ", "group list": "shop.payment-0 ", "txn list": "shop.payment-0 ",
	} {
		if strings.Contains(s.run(command), first) {
			s.Errorf("klamm %s still has %s", command, first)
		}
	}
	client := s.client(testcluster.Admin)
	defer client.Close()
	producers, err := kadm.NewClient(client).DescribeProducers(s.Context(), kadm.TopicsSet{"shop.payments": {0: {}}})
	if n := len(producers.SortedProducers()); err != nil || n == 0 || n > 30 {
		s.Errorf("a partition with a new producer every %v has %d of them, %v", cycleEvery, n, err)
	}
	if _, err := etcd.Get(s.Context(), "key", clientv3.WithRev(1)); !errors.Is(err, rpctypes.ErrCompacted) {
		s.Errorf("etcd still has its first revision: %v", err)
	}
	for _, work := range []string{
		`"compacted a log" partition=shop.customers-0`, `"deleted old segments" partition=shop.orders-0`,
	} {
		times := strings.Count(s.Machines[0].Log.Latest(), work)
		s.Logf("%s: %d times", work, times)
		if times == 0 {
			s.Error("that work has never been done")
		}
	}
}
