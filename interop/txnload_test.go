//go:build interop

package interop

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testcluster"
	"klamm/interop/ledger"
)

// txnLoad has producers that write transactions to one topic, and a group that copies the committed records to another,
// with their offsets in the same transactions. Some instances of both stop in the middle of a transaction, and continue
// when another instance has taken over their transactional id.
type txnLoad struct {
	c      *trio
	book   *ledger.Ledger
	admin  *kgo.Client
	source string
	target string

	librdkafka io.WriteCloser // its producers end when it is closed

	stopProducers, stopCopiers, stopReaders context.CancelFunc
	producers, copiers, readers             sync.WaitGroup

	mark      ledger.Mark // of the last call of awaitProgress
	committed int
}

const (
	txnProducers = 3
	txnCopiers   = 2
	copyGroup    = "copiers"

	// txnTimeout is long enough for a transaction during a fault.
	txnTimeout = 10 * time.Second
)

func (c *trio) startTransactions(seed uint64) *txnLoad {
	c.t.Helper()
	l := &txnLoad{c: c, book: ledger.New(trioPartitions, func(format string, args ...any) {
		c.t.Errorf("%s "+format, append([]any{time.Now().UTC().Format("15:04:05.000")}, args...)...)
	}), admin: c.client(), source: "source", target: "copy"}
	c.createTopic(l.source)
	c.createTopic(l.target)
	start := func(work *sync.WaitGroup, each ...func(context.Context)) context.CancelFunc {
		ctx, cancel := context.WithCancel(c.t.Context())
		for _, do := range each {
			work.Go(func() { do(ctx) })
		}
		return cancel
	}
	var producers, copiers []func(context.Context)
	for i := range txnProducers {
		producers = append(producers, func(ctx context.Context) {
			l.produce(ctx, fmt.Sprint("franz-", i), rand.New(rand.NewPCG(seed, uint64(10+i))))
		})
	}
	for i := range txnCopiers {
		copiers = append(copiers, func(ctx context.Context) {
			l.copy(ctx, fmt.Sprint("copier-", i), rand.New(rand.NewPCG(seed, uint64(20+i))))
		})
	}
	l.stopReaders = start(&l.readers, l.readCommitted, l.readAll, l.watchOffsets)
	l.stopProducers = start(&l.producers, producers...)
	l.stopCopiers = start(&l.copiers, copiers...)
	l.startLibrdkafka()
	return l
}

// startLibrdkafka starts producers of librdkafka. It uses the protocol of clients before Kafka 4.0.
func (l *txnLoad) startLibrdkafka() {
	l.c.t.Helper()
	cmd := exec.CommandContext(l.c.t.Context(), testcluster.Installed(l.c.t, "INTEROP_PYTHON"), filepath.Join("testdata", "transactions_confluent.py"), strings.Join(l.c.addresses(), ","), l.source)
	cmd.Env = testcluster.Env()
	var stderr lines
	in, err := cmd.StdinPipe()
	if err != nil {
		l.c.t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		l.c.t.Fatal(err)
	}
	errs, err := cmd.StderrPipe()
	if err != nil {
		l.c.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		l.c.t.Fatal(err)
	}
	l.librdkafka = in
	var logged sync.WaitGroup
	logged.Go(func() { stderr.read(errs, nil) })
	l.producers.Go(func() {
		committed := 0
		for s := bufio.NewScanner(out); s.Scan(); {
			f := strings.Fields(s.Text()) // name, outcome, acknowledged records
			for _, record := range f[2:] {
				i, _ := strconv.Atoi(record)
				l.book.Acknowledged(f[0], i)
			}
			outcome := map[string]ledger.Outcome{"committed": ledger.Committed, "aborted": ledger.Aborted}[f[1]]
			if outcome == ledger.Committed {
				committed++
			}
			l.book.End(f[0], cmp.Or(outcome, ledger.Unknown))
		}
		logged.Wait()
		if err := cmd.Wait(); l.c.t.Context().Err() == nil && (err != nil || committed == 0) {
			l.c.t.Errorf("librdkafka committed %d transactions: %v\n%s", committed, err, stderr.tail(20))
		}
		l.c.t.Logf("librdkafka committed %d transactions", committed)
	})
}

// newClient returns a client, or nil if its options are wrong. Unlike trio.client it can be used in goroutines.
func (l *txnLoad) newClient(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(l.c.options(opts...)...)
	if err != nil {
		l.c.t.Error(err)
	}
	return cl
}

// produce writes transactions until the context ends. One of four is aborted intentionally.
func (l *txnLoad) produce(ctx context.Context, id string, rng *rand.Rand) {
	var cl *kgo.Client
	var asleep *zombie
	for n := 0; ctx.Err() == nil; n++ {
		if cl == nil {
			if cl = l.newClient(kgo.TransactionalID(id), kgo.TransactionTimeout(txnTimeout), kgo.DefaultProduceTopic(l.source)); cl == nil {
				return
			}
		}
		name := ledger.Name(id, n)
		if asleep == nil && rng.IntN(50) == 0 {
			if l.write(cl, name, rng) == nil {
				asleep = newZombie(cl, id, name)
			} else {
				cl.Close()
			}
			cl = nil
			l.book.End(name, ledger.Aborted)
			continue
		}
		outcome, err := l.transaction(cl, name, rng.IntN(4) > 0, rng)
		l.book.End(name, outcome)
		if err != nil { // the next instance aborts the open transaction
			cl.Close()
			cl = nil
		} else if asleep != nil {
			z := asleep
			asleep = nil
			l.producers.Go(func() { z.wake(l) })
		}
		select {
		case <-ctx.Done():
		case <-time.After(between(rng, 0, 50*time.Millisecond)):
		}
	}
	if cl != nil {
		cl.Close()
	}
	if asleep != nil {
		asleep.cl.Close()
	}
}

func (l *txnLoad) transaction(cl *kgo.Client, name string, commit bool, rng *rand.Rand) (ledger.Outcome, error) {
	if err := l.write(cl, name, rng); err != nil {
		return ledger.Aborted, err // no other producer commits it
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	err := cl.EndTransaction(ctx, kgo.TransactionEndTry(commit))
	switch {
	case !commit || errors.Is(err, kerr.OperationNotAttempted):
		return ledger.Aborted, err
	case err != nil:
		return ledger.Unknown, err
	}
	return ledger.Committed, nil
}

// write begins a transaction and writes its records.
func (l *txnLoad) write(cl *kgo.Client, name string, rng *rand.Rand) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	var records []*kgo.Record
	for i := range ledger.Records {
		records = append(records, &kgo.Record{Partition: rng.Int32N(trioPartitions), Value: []byte(ledger.Value(name, i))})
	}
	results := cl.ProduceSync(ctx, records...)
	for _, r := range results {
		if r.Err == nil {
			_, i := ledger.Parse(string(r.Record.Value))
			l.book.Acknowledged(name, i)
		}
	}
	return results.FirstErr()
}

// zombie is an instance that stopped in the middle of a transaction.
type zombie struct {
	cl         *kgo.Client
	id         string
	name       string // of the transaction
	producer   int64
	epoch      int16
	member     string // of the group of the copiers, or ""
	generation int32
}

func newZombie(cl *kgo.Client, id, name string) *zombie {
	z := &zombie{cl: cl, id: id, name: name, producer: -1}
	z.member, z.generation = cl.GroupMetadata()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if producer, epoch, err := cl.ProducerID(ctx); err == nil {
		z.producer, z.epoch = producer, epoch
	}
	return z
}

// wake continues a transaction after another instance has ended one with the same id. No request may have an effect.
func (z *zombie) wake(l *txnLoad) {
	defer z.cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if z.producer < 0 {
		return
	}
	if z.member != "" {
		offsets := kmsg.NewPtrTxnOffsetCommitRequest()
		offsets.TransactionalID, offsets.Group, offsets.ProducerID, offsets.ProducerEpoch = z.id, copyGroup, z.producer, z.epoch
		offsets.MemberID, offsets.Generation = z.member, z.generation
		topic := kmsg.NewTxnOffsetCommitRequestTopic()
		topics, _ := kadm.NewClient(l.admin).ListTopics(ctx, l.source) // during a fault the commit fails, too
		topic.Topic, topic.TopicID = l.source, topics[l.source].ID
		for p := range int32(trioPartitions) {
			partition := kmsg.NewTxnOffsetCommitRequestTopicPartition()
			partition.Partition, partition.Offset = p, 0
			topic.Partitions = append(topic.Partitions, partition)
		}
		offsets.Topics = append(offsets.Topics, topic)
		if answer, err := offsets.RequestWith(ctx, l.admin); err == nil {
			for _, p := range answer.Topics[0].Partitions {
				if p.ErrorCode == 0 {
					l.c.t.Errorf("%s: the group took offset 0 of partition %d from a fenced producer", z.id, p.Partition)
				}
			}
		}
	}
	end := kmsg.NewPtrEndTxnRequest()
	end.TransactionalID, end.ProducerID, end.ProducerEpoch, end.Commit = z.id, z.producer, z.epoch, true
	if answer, err := end.RequestWith(ctx, l.admin); err == nil && answer.ErrorCode == 0 {
		l.c.t.Errorf("%s: a fenced producer committed", z.name)
	}
	if z.name != "" {
		for p := range int32(trioPartitions) {
			record := &kgo.Record{Partition: p, Value: []byte(ledger.Value(z.name, ledger.Records))}
			if err := z.cl.ProduceSync(ctx, record).FirstErr(); err == nil {
				l.c.t.Errorf("%s: partition %d took a record of a fenced producer", z.name, p)
			}
		}
	}
}

// copy copies committed records until the context ends.
func (l *txnLoad) copy(ctx context.Context, id string, rng *rand.Rand) {
	var asleep *zombie
	for ctx.Err() == nil {
		life, kill := context.WithCancel(context.Background())
		s, err := kgo.NewGroupTransactSession(l.c.options(kgo.WithContext(life), kgo.TransactionalID(id), kgo.TransactionTimeout(txnTimeout), kgo.DefaultProduceTopic(l.target),
			kgo.ConsumerGroup(copyGroup), kgo.ConsumeTopics(l.source), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.SessionTimeout(groupSession), kgo.HeartbeatInterval(200*time.Millisecond))...)
		if err != nil {
			l.c.t.Error(err)
			kill()
			return
		}
		for ctx.Err() == nil && err == nil {
			var copied bool
			copied, err = l.copyOnce(ctx, s, func() bool { return asleep == nil && rng.IntN(200) == 0 })
			switch {
			case errors.Is(err, errStopped): // like a process that is killed, without a LeaveGroup
				asleep = newZombie(s.Client(), id, "")
				kill()
			case copied && asleep != nil:
				z := asleep
				asleep = nil
				l.copiers.Go(func() { z.wake(l) })
			}
		}
		if !errors.Is(err, errStopped) {
			s.Close()
		}
		kill()
	}
	if asleep != nil {
		asleep.cl.Close()
	}
}

var errStopped = errors.New("stopped in the middle of a transaction")

// copyOnce copies the next records in one transaction, and reports whether it was committed.
func (l *txnLoad) copyOnce(ctx context.Context, s *kgo.GroupTransactSession, stops func() bool) (bool, error) {
	fetches := s.PollRecords(ctx, 200)
	if ctx.Err() != nil || fetches.NumRecords() == 0 {
		return false, nil
	}
	if err := s.Begin(); err != nil {
		return false, err
	}
	end, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	var copies []*kgo.Record
	fetches.EachRecord(func(r *kgo.Record) {
		copies = append(copies, &kgo.Record{Partition: r.Partition, Key: binary.BigEndian.AppendUint64(nil, uint64(r.Offset+1)), Value: r.Value})
	})
	err := s.ProduceSync(end, copies...).FirstErr()
	if err == nil && stops() {
		return false, errStopped
	}
	return s.End(end, kgo.TransactionEndTry(err == nil))
}

// read passes a client's records to a function until the context ends.
func (l *txnLoad) read(ctx context.Context, each func(*kgo.Record), opts ...kgo.Opt) {
	cl := l.newClient(append(opts, kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	if cl == nil {
		return
	}
	defer cl.Close()
	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		fetches.EachError(func(topic string, p int32, err error) {
			if ctx.Err() == nil {
				l.c.t.Errorf("reader of %s, partition %d: %v", topic, p, err)
			}
		})
		fetches.EachRecord(each)
	}
}

func (l *txnLoad) readCommitted(ctx context.Context) {
	l.read(ctx, func(r *kgo.Record) {
		if r.Topic == l.source {
			l.book.Visible(r.Partition, r.Offset, string(r.Value))
		} else {
			l.book.Copied(r.Partition, string(r.Value), int64(binary.BigEndian.Uint64(r.Key)))
		}
	}, kgo.ConsumeTopics(l.source, l.target), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

func (l *txnLoad) readAll(ctx context.Context) {
	l.read(ctx, func(r *kgo.Record) { l.book.Stored(r.Partition, r.Offset, string(r.Value)) }, kgo.ConsumeTopics(l.source))
}

// watchOffsets checks that the offsets of the copied records are committed when the copies are visible.
func (l *txnLoad) watchOffsets(ctx context.Context) {
	var known [trioPartitions]bool // partitions with a committed offset
	for ctx.Err() == nil {
		var least [trioPartitions]int64
		for p := range least {
			least[p] = l.book.Through(int32(p))
		}
		try, done := context.WithTimeout(ctx, 5*time.Second)
		got, ok := l.c.committedOffsets(try, l.admin, copyGroup, l.source, true)
		done()
		if ok {
			for p := range int32(trioPartitions) {
				// A group's first offset of a partition is not listed while its transaction is open, as in Kafka.
				if at, listed := got[p]; listed || known[p] {
					known[p] = true
					l.book.Offset(p, at, least[p])
				}
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// awaitProgress waits until new transactions are committed, and until readers see everything that was committed before
// the last call, and its copies. So a round does not wait for timeouts of groups and transactions.
func (l *txnLoad) awaitProgress() {
	l.c.t.Helper()
	if l.mark.Set() {
		l.awaitReaders(l.mark)
	}
	testcluster.Await(l.c.t, "transactions are committed", func() (bool, string) {
		now := l.book.Committed()
		return now >= l.committed+10, fmt.Sprintf("%d after %d", now, l.committed)
	})
	l.mark, l.committed = l.book.Mark(), l.book.Committed()
}

func (l *txnLoad) awaitReaders(m ledger.Mark) {
	l.c.t.Helper()
	defer func() {
		if l.c.t.Failed() {
			l.describe()
		}
	}()
	testcluster.Await(l.c.t, "readers see all transactions and their copies", func() (bool, string) {
		open := l.book.Open(m)
		return open == "", open
	})
}

// describe logs the state that shows whether readers wait for a transaction, for their group, or for a client.
func (l *txnLoad) describe() {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	log, admin := func(state any, err error) { l.c.t.Logf("%T: %+v, %v", state, state, err) }, kadm.NewClient(l.admin)
	ends, err := admin.ListEndOffsets(ctx, l.source, l.target)
	log(ends, err)
	log(admin.ListCommittedOffsets(ctx, l.source, l.target))
	log(admin.DescribeProducers(ctx, ends.Offsets().TopicsSet()))
	log(admin.DescribeTransactions(ctx))
	log(admin.DescribeGroups(ctx, copyGroup))
	log(admin.FetchOffsets(ctx, copyGroup))
	log(admin.FetchOffsets(kadm.RequireStable(ctx), copyGroup))
	_ = pprof.Lookup("goroutine").WriteTo(l.c.t.Output(), 1)
}

// finish stops the producers, and then the copiers when all is copied. It checks every transaction.
func (l *txnLoad) finish() {
	l.c.t.Helper()
	l.stopProducers()
	_ = l.librdkafka.Close()
	l.producers.Wait()
	l.awaitStable(l.source)
	l.awaitReaders(l.book.Mark())
	l.stopCopiers()
	l.copiers.Wait()
	l.awaitStable(l.target)
	l.awaitReaders(l.book.Mark())
	l.stopReaders()
	l.readers.Wait()
	l.book.Check()
	l.c.compareReplicas(l.source)
	l.c.compareReplicas(l.target)
	l.c.t.Logf("%d transactions committed and copied", l.book.Committed())
}

// awaitStable waits until no transaction is open in a topic.
func (l *txnLoad) awaitStable(topic string) {
	l.c.t.Helper()
	admin := kadm.NewClient(l.admin)
	testcluster.Await(l.c.t, "no transaction is open in "+topic, func() (bool, string) {
		ctx, cancel := context.WithTimeout(l.c.t.Context(), 5*time.Second)
		defer cancel()
		stable, err := admin.ListCommittedOffsets(ctx, topic) // first: the end may only grow
		all, err2 := admin.ListEndOffsets(ctx, topic)
		if err := errors.Join(err, err2, stable.Error(), all.Error()); err != nil || len(all[topic]) != trioPartitions {
			return false, fmt.Sprint(len(all[topic]), " partitions: ", err)
		}
		for p, end := range all[topic] {
			if s, _ := stable.Lookup(topic, p); s.Offset != end.Offset {
				return false, fmt.Sprintf("partition %d ends at %d, readers at %d", p, end.Offset, s.Offset)
			}
		}
		return true, ""
	})
}

// TestTransactionsAreWholeWhileBrokersDie kills one of three brokers after the other under transactions. Each must be
// complete or absent, as its producer knows, and must be copied exactly once.
func TestTransactionsAreWholeWhileBrokersDie(t *testing.T) {
	t.Parallel()
	c := startTrio(t, "transaction.state.log.num.partitions=6", "offsets.topic.num.partitions=6", "group.min.session.timeout.ms=1000")
	seed := setting("KLAMM_INTEROP_SEED", rand.Uint64())
	t.Logf("KLAMM_INTEROP_SEED=%d", seed)
	l := c.startTransactions(seed)
	rng := rand.New(rand.NewPCG(seed, 99))
	for range 5 {
		l.awaitProgress()
		i := rng.IntN(3)
		c.brokers[i].Kill()
		l.awaitProgress()
		c.start(i)
		c.awaitInSync(l.source)
	}
	l.finish()
}
