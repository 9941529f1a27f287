//go:build interop

package production

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/objstore"
	"klamm/internal/klammapi"
	kafka "klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/testkit/testcluster"
)

const transfersTopic = "shop.transfers"

// transfer is a transaction with one record in each partition.
type transfer struct {
	offsets      [partitions]int64
	commits      bool
	acknowledged time.Time
}

// transfers is the ledger of the transactions whose ends were acknowledged, by the value of their records.
type transfers struct {
	sync.Mutex
	all map[string]transfer
}

// write commits two of three transactions until ctx ends.
func (l *transfers) write(ctx context.Context, c *cluster, id string) {
	for n := 0; ctx.Err() == nil; {
		client := c.client(app, kgo.TransactionalID(id), kgo.DefaultProduceTopic(transfersTopic), kgo.ProducerLinger(0))
		stop := context.AfterFunc(ctx, client.Close)
		for n++; l.writeOne(ctx, client, fmt.Sprint(id, "/", n), n%3 > 0) == nil; n++ {
		}
		if stop() {
			client.Close()
		}
	}
}

func (l *transfers) writeOne(ctx context.Context, client *kgo.Client, name string, commits bool) error {
	records := make([]*kgo.Record, partitions)
	for p := range records {
		records[p] = &kgo.Record{Partition: int32(p), Value: []byte(name)}
	}
	err := client.BeginTransaction()
	if err == nil {
		err = client.ProduceSync(ctx, records...).FirstErr()
	}
	if err == nil {
		err = client.EndTransaction(ctx, kgo.TransactionEndTry(commits))
	}
	if err != nil {
		return err
	}
	t := transfer{commits: commits, acknowledged: time.Now()}
	for p, r := range records {
		t.offsets[p] = r.Offset
	}
	l.Lock()
	defer l.Unlock()
	l.all[name] = t
	return nil
}

func (l *transfers) awaitMore(c *cluster, more int) {
	c.Helper()
	count := func() int { l.Lock(); defer l.Unlock(); return len(l.all) }
	want := count() + more
	testcluster.Await(c, "more transactions end", func() (bool, string) { return count() >= want, fmt.Sprint(count()) })
}

// check compares the ledger with the offsets of the committed records of a point, by value and partition.
func (l *transfers) check(c *cluster, point time.Time, visible map[string]map[int32]int64) {
	c.Helper()
	for name, in := range visible {
		if t, known := l.all[name]; len(in) != partitions || known && !t.commits {
			c.Fatalf("the point of %v has %s, which is %+v, in the partitions %v", point, name, t, in)
		}
	}
	for name, t := range l.all {
		for p, want := range t.offsets {
			if got, has := visible[name][int32(p)]; has && got != want || !has && t.commits && t.acknowledged.Before(point) {
				c.Fatalf("the point of %v has %s, which is %+v, at %v", point, name, t, visible[name])
			}
		}
	}
}

// checkPoints checks every whole point, since only few of them are taken at a dangerous moment.
func (l *transfers) checkPoints(c *cluster, store objstore.Store) (newest time.Time) {
	c.Helper()
	keys, err := archive.List(c.Context(), store, archive.Points, 0)
	c.must(err)
	keys = slices.DeleteFunc(keys, func(k archive.Key) bool { return !k.IsWhole() })
	cached := archive.Plain(&cachedStore{Store: store})
	for _, key := range keys {
		point, err := archive.Load(c.Context(), cached, key)
		c.must(err)
		visible := map[string]map[int32]int64{}
		for tp, saved := range point.All() {
			if tp.Topic == transfersTopic {
				c.must(saved.Read(c.Context(), cached, tp, nil, noteCommitted(tp, visible)))
			}
		}
		l.check(c, key.Time(), visible)
	}
	c.Logf("%d whole points, %d transactions", len(keys), len(l.all))
	return keys[len(keys)-1].Time()
}

// cachedStore downloads each object once.
type cachedStore struct {
	objstore.Store
	objects sync.Map
}

func (s *cachedStore) Get(ctx context.Context, key string) ([]byte, error) {
	get, _ := s.objects.LoadOrStore(key, sync.OnceValues(func() ([]byte, error) { return s.Store.Get(ctx, key) }))
	return get.(func() ([]byte, error))()
}

func (s *cachedStore) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	object, err := s.Get(ctx, key)
	if err == nil {
		copy(dst, object[position:])
	}
	return err
}

func note(visible map[string]map[int32]int64, value []byte, partition int32, offset int64) {
	if visible[string(value)] == nil {
		visible[string(value)] = map[int32]int64{}
	}
	visible[string(value)][partition] = offset
}

func noteCommitted(tp kafka.TopicPartition, visible map[string]map[int32]int64) func([]byte) error {
	open := map[int64]record.Record{}
	return func(batches []byte) error {
		return archive.EachBatch(batches, func(b record.Batch) error {
			if !b.IsControl() {
				return b.ForEach(0, func(r *record.Record) error {
					open[b.ProducerID] = record.Record{Offset: r.Offset, Value: slices.Clone(r.Value)}
					return nil
				})
			}
			marker, err := record.ParseEndTxnMarker(b)
			if r, ok := open[b.ProducerID]; ok && marker.Type == record.Commit {
				note(visible, r.Value, tp.Partition, r.Offset)
			}
			delete(open, b.ProducerID)
			return err
		})
	}
}

// readTransfers returns what a consumer sees, up to a new transaction. An open one would hold that back.
func (c *cluster) readTransfers() map[string]map[int32]int64 {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), testcluster.Patience)
	defer cancel()
	client := c.client(app, kgo.TransactionalID("shop.0"), kgo.DefaultProduceTopic(transfersTopic),
		kgo.ConsumeTopics(transfersTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RequestRetries(1000))
	defer client.Close()
	c.must((&transfers{all: map[string]transfer{}}).writeOne(ctx, client, "end", true))
	visible := map[string]map[int32]int64{}
	for ; len(visible["end"]) < partitions; c.must(ctx.Err()) {
		for r := range client.PollFetches(ctx).RecordsAll() {
			note(visible, r.Value, r.Partition, r.Offset)
		}
	}
	return visible
}

// backUpToS3 starts a server, and gives the brokers its URL behind TLS.
func (c *cluster) backUpToS3() (direct, proxied string) {
	direct, proxied = c.startS3()
	for _, m := range c.Machines {
		m.Set("bucket.url="+proxied, "bucket.interval.ms=200", "bucket.without.encryption=true")
		m.Env = append(m.Env, "AWS_ACCESS_KEY_ID="+accessKey, "AWS_SECRET_ACCESS_KEY="+secretKey, "SSL_CERT_FILE="+c.CA.CertFile)
	}
	return direct, proxied
}

func (c *cluster) awaitPoint() {
	c.Helper()
	awaitPoint(c, c.try)
}

func awaitPoint(t testing.TB, klamm func(line string) (string, error)) {
	t.Helper()
	now := time.Now()
	testcluster.Await(t, "the bucket has a later whole point", func() (bool, string) {
		var status klammapi.Bucket
		out, _ := klamm("backup status -o json")
		return json.Unmarshal([]byte(out), &status) == nil && status.Point.After(now), out
	})
}

func TestARestoreThatDoesNotFitLeavesTheTrashAlone(t *testing.T) {
	t.Parallel()
	s := startSingle(t, testcluster.NewExt4, "bucket.url=file://"+t.TempDir(), "bucket.interval.ms=200",
		"log.trash.disk.percent=70")
	s.run("topic create big")
	flood(t, s.client(), "big", 24*mib, nil)
	flood(t, s.client(), "keep", 3*mib, nil)
	awaitPoint(t, s.try)
	s.run("topic delete keep --yes")
	s.disk.Fill(60 * mib) // the copy fits on the disk, but not below log.trash.disk.percent

	const restore = "backup restore big --as copy --wait --yes"
	if out, err := s.try(restore); err == nil || !strings.Contains(out, "there is room for") {
		t.Fatalf("klamm %s: %v\n%s", restore, err, out)
	}
	s.run("topic delete big --purge --yes")
	s.run("backup restore big --wait --yes")
	s.run("trash restore keep")
	s.wantToWork()
}

func TestAClusterLosesAllDisksUnderTransactionalLoad(t *testing.T) {
	t.Parallel()
	seed, err := strconv.ParseUint(os.Getenv("KLAMM_INTEROP_SEED"), 10, 64)
	if err != nil {
		seed = rand.Uint64()
	}
	t.Log("seed", seed)
	random, c := rand.New(rand.NewPCG(seed, 0)), newCluster(t, fewPartitions...)
	direct, proxied := c.backUpToS3()
	keys := c.operator.Write("keys", "[default]", "aws_access_key_id="+accessKey, "aws_secret_access_key="+secretKey)
	c.start()
	f := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	f.write(20)
	f.flush()
	f.consumeAs("shop.billing")
	committed := c.committedOffsets("shop.billing")
	c.createTopic(transfersTopic)
	c.awaitPoint() // a new SeaweedFS delays its first writes
	c.refuses("backup restore shop.orders --as shop.x --yes -b "+c.Addrs()[0]+" --command-config "+c.ClientConfig(app), "cluster")
	c.refuses("backup list -b "+c.Addrs()[0]+" --command-config "+c.ClientConfig(app), "cluster")

	ledger, writers := &transfers{all: map[string]transfer{}}, sync.WaitGroup{}
	ctx, stop := context.WithCancel(t.Context())
	defer writers.Wait()
	defer stop()
	for n := range 4 {
		writers.Go(func() { ledger.write(ctx, c, fmt.Sprint("shop.", n)) })
	}
	ledger.awaitMore(c, 300)
	victim := c.Machines[random.IntN(len(c.Machines))]
	victim.Kill()
	victim.Launch()
	victim.AwaitInSync()
	c.awaitPoint()
	c.signIn(victim).Await("/", "The newest restore point of the backup is")
	ledger.awaitMore(c, 100+random.IntN(400))
	for _, m := range c.Machines {
		m.Kill()
	}
	stop()
	writers.Wait()

	store, err := objstore.Open(direct, keys)
	c.must(err)
	point := ledger.checkPoints(c, store)
	c.run("backup verify " + direct + " --credentials " + keys)
	wrong := c.operator.Write("wrong", "aws_access_key_id="+accessKey, "aws_secret_access_key=wrong")
	c.refuses("backup verify "+direct+" --credentials "+wrong, "refuses the credentials")
	c.refuses("backup verify "+strings.Replace(direct, "backups", "other", 1)+" --credentials "+keys, "does not exist")
	c.rebuild(proxied, point)

	ledger.check(c, point, c.readTransfers())
	f.verify()
	if got := c.committedOffsets("shop.billing"); got != committed {
		t.Errorf("the group has %s, and had %s", got, committed)
	}
	c.await("backup adopt --yes", "now writes")
	c.awaitPoint()
	c.run("topic delete shop.orders --purge --yes")
	c.await("backup restore shop.orders --dry-run", "Would restore")
	c.run("backup restore shop.orders --wait --yes")
	f.verify()
	for _, m := range c.Machines {
		if m.Log.Contains(accessKey) || m.Log.Contains(secretKey) {
			t.Errorf("the log of %s has a key", m.Name)
		}
	}
}

func (c *cluster) committedOffsets(group string) string {
	c.Helper()
	client := c.client(testcluster.Admin, kgo.RequestRetries(1000))
	defer client.Close()
	got, err := kadm.NewClient(client).FetchOffsets(c.Context(), group)
	c.must(errors.Join(err, got.Error()))
	return fmt.Sprint(got.Sorted())
}

// rebuild empties the volumes, and follows the guide.
func (c *cluster) rebuild(url string, at time.Time) {
	c.Helper()
	for _, m := range c.Machines {
		c.must(errors.Join(os.RemoveAll(filepath.Join(m.Volume.Path, "log")), os.RemoveAll(filepath.Join(m.Volume.Path, "etcd"))))
		cmd := m.Command(testcluster.Binary(), "cluster", "restore", url, "--config", m.Config(), "--at", at.Format(time.RFC3339Nano))
		if out, err := cmd.CombinedOutput(); err != nil {
			c.Fatalf("%v: %s", err, out)
		}
	}
	for _, m := range c.Machines {
		m.Launch()
	}
	for _, m := range c.Machines {
		m.AwaitInSync()
	}
}
