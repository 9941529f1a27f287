package recovery_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/vfs"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/coord/migrate"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/recovery/restore"
	"klamm/internal/storage/archive"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/tests3"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
)

// bucketSite is a cluster with a backup in gofakes3.
type bucketSite struct {
	*site
	s3    *tests3.Server
	store *archive.Bucket
}

func newBucketSite(t *testing.T, ids ...int32) *bucketSite {
	s := &bucketSite{site: newUndoSite(t), s3: tests3.Start(t)}
	maps.Copy(s.Settings, map[string]string{"bucket.url": s.s3.URL, "bucket.credentials": s.s3.Credentials,
		"bucket.without.encryption": "true",
		"bucket.interval.ms":        "100", "offsets.topic.replication.factor": fmt.Sprint(len(ids)),
		"transaction.state.log.replication.factor": fmt.Sprint(len(ids))})
	var err error
	s.store, err = archive.Open(s.s3.URL, s.s3.Credentials, "")
	s.Check(err)
	s.Start(ids...)
	return s
}

func (s *bucketSite) klamm(line string, code int, want string) {
	s.Helper()
	if out, errs := s.First().Command(s.T, "", line, code); !strings.Contains(out+errs, want) {
		s.Fatalf("klamm %s: want %q in\n%s%s", line, want, out, errs)
	}
}

func (s *bucketSite) awaitStatus(what string, is func(*klammapi.Bucket) bool) (b *klammapi.Bucket) {
	s.Helper()
	tools := s.Ops()
	s.Await(what, func() bool {
		var err error
		b, err = backup.Status(s.Context(), tools)
		return err == nil && is(b)
	})
	return b
}

// point waits for a whole point that begins after the call.
func (s *bucketSite) point() *archive.Point {
	s.Helper()
	now := time.Now()
	return s.load(s.awaitStatus("a restore point", func(b *klammapi.Bucket) bool { return b.Point.After(now) }).Point)
}

func (s *bucketSite) load(at time.Time) *archive.Point {
	s.Helper()
	key, _, err := archive.Newest(s.Context(), s.store, at)
	s.Check(err)
	p, err := archive.Load(s.Context(), s.store, key)
	s.Check(err)
	return p
}

func (s *bucketSite) rebuilding(p *archive.Point, options coord.Rebuild, brokers ...cluster.BrokerID) restore.Rebuilding {
	return restore.Rebuilding{Rebuild: options, URL: s.s3.URL, Bucket: s.store, Point: p,
		Config: testbroker.Config(s, s.TempDir(), s.Settings), Disks: vfs.OSDisks{},
		Brokers: func([]cluster.BrokerID) ([]cluster.BrokerID, error) { return brokers, nil }}
}

// rebuilt returns another cluster with the state of a point. Its brokers do not run yet.
func (s *bucketSite) rebuilt(p *archive.Point, options coord.Rebuild, brokers ...cluster.BrokerID) *bucketSite {
	s.Helper()
	plan, err := s.rebuilding(p, options, brokers...).Plan(s.Context())
	s.Check(err)
	other := &site{&testbroker.Cluster{T: s.T, Settings: s.Settings, Dir: s.TempDir(), Engine: memstore.New(),
		Brokers: map[int32]*testbroker.Broker{}}}
	_, err = migrate.Copy(s.Context(), plan.State.Tree, other.Engine.Client(), nil)
	s.Check(err)
	return &bucketSite{other, s.s3, s.store}
}

func (s *bucketSite) wantRecords(topic string, want ...string) {
	s.Helper()
	if got := s.committedRecords(topic); !slices.Equal(got, want) {
		s.Fatalf("%s has %v, want %v", topic, got, want)
	}
}

// writeTransactions leaves a new topic with a committed, an aborted and an open transaction, and deleted records.
// It returns what a reader sees once the open one is aborted.
func (s *bucketSite) writeTransactions(topic string) (want []string) {
	s.Helper()
	cl := s.First().Client(s, kgo.TransactionalID("x"), kgo.DefaultProduceTopic(topic), kgo.TransactionTimeout(10*time.Minute))
	for _, value := range []string{"committed", "aborted", "open"} {
		s.Check(cl.BeginTransaction())
		s.Check(cl.ProduceSync(s.Context(), kgo.StringRecord(value), kgo.StringRecord(value)).FirstErr())
		if value != "open" {
			s.Check(cl.EndTransaction(s.Context(), value == "committed"))
		}
	}
	s.Check(s.First().Client(s).ProduceSync(s.Context(), &kgo.Record{Topic: topic, Value: []byte("end")}).FirstErr())
	s.deleteRecords(topic, 4)
	s.commit(s.Admin(), topic, 5)
	return []string{"4committed", "11end"}
}

func TestAClusterIsRebuiltOnFewerBrokers(t *testing.T) {
	s := newBucketSite(t, 1, 2, 3)
	s.Create("t", []int32{3, 2, 1})
	want := s.writeTransactions("t")
	for _, topic := range []string{"emptied", "skipped", "trashed"} {
		s.Create(topic, []int32{3})
	}
	s.deleteRecords("emptied", 3)
	s.set("skipped", "bucket.copy=false")
	s.Delete("trashed")
	// The copy begins after the compaction, so that it has gaps.
	s.writeOld("table", "--config cleanup.policy=compact --config bucket.copy=false", 2)
	s.Await("the compaction", func() bool { return len(s.committedRecords("table")) == 3 })
	s.set("table", "bucket.copy=true")
	s.ToolPrints("acls --add --allow-principal User:anna --operation Read --topic t", "anna")
	s.ToolPrints("configs --alter --broker 1 --add-config log.cleaner.backoff.ms=21", "Completed")

	r := s.rebuilt(s.point(), coord.Rebuild{}, 1, 2)
	for range 2 { // the second start loads the files
		r.Start(1, 2)
		r.WantEnds("t", 13)
		r.wantRecords("t", want...)
		r.wantRecords("table", "77", "88", "9end")
		r.awaitStart("emptied", 3)
		r.awaitStart("skipped", 3)
		r.wantCommitted("t", 5)
		r.ToolPrints("acls --list", "anna")
		r.klamm("trash list", 0, "No deleted topic")
		if got := r.Tool("configs --describe --broker 1") + r.Tool("topics --list"); strings.Contains(got, "=21") ||
			strings.Contains(got, "trashed") || strings.Contains(r.First().Log.String(), "missing") {
			t.Errorf("%s\n%s", got, r.First().Log)
		}
		r.Stop(2, 1)
	}
	r.Start(1, 2)
	r.ToolPrints("producer-perf-test --topic t --num-records 3 --throughput -1 --record-size 1 --transactional-id x", "3 records")
	r.AwaitFinding("backup-not-adopted", true)
	r.klamm("backup prune --yes", 1, "only reads it")
	s.point() // the original still owns the bucket
}

func TestARebuiltClusterKeepsExpiredRecordsUntilItAdoptsTheBucket(t *testing.T) {
	s := newBucketSite(t)
	s.Settings["log.retention.ms"], s.Settings["offsets.topic.replication.factor"] = "-1", "1"
	s.Settings["transaction.state.log.replication.factor"] = "1"
	s.Start(1)
	s.writeOld("old", "", 10)
	s.Create("t", []int32{1})
	r := s.rebuilt(s.point(), coord.Rebuild{}, 1)
	s.point()
	s.Stop(1)
	s.Settings["log.retention.ms"], s.Settings["bucket.interval.ms"] = "3600000", "3600000"
	r.Start(1)
	r.klamm("backup adopt --yes", 1, "another cluster wrote a restore point")
	r.klamm("topic truncate t --purge --yes", 0, "backup prune t")
	r.klamm("topic set old retention.ms=1 --purge --yes", 0, "") // this runs a retention check
	r.awaitStart("old", 0)
	r.Stop(1)
	s.Settings["bucket.interval.ms"] = "100"
	r.Start(1)
	tools := r.Ops()
	r.Await("the adoption", func() bool { return backup.Adopt(t.Context(), tools) == nil })
	r.awaitStart("old", 10)
	r.Produce("t", 0)
	if got := r.point().Topics["t"].Partitions[0]; got.Start != 3 || got.End != 6 {
		t.Errorf("the copy is %+v", got)
	}
	s.Start(1)
	s.awaitStatus("the original stops", func(b *klammapi.Bucket) bool { return strings.Contains(b.Error, "has taken over") })
}

func TestNoGroupIsAheadAfterAPartialPoint(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("first", []int32{1})
	s.commit(s.Admin(), "first", 1)
	s.Start(2)
	s.Create("t", []int32{2})
	s.point()
	s.Stop(2)
	s.commit(s.Admin(), "t", 6)
	now := time.Now()
	b := s.awaitStatus("a partial point", func(b *klammapi.Bucket) bool { return b.Partial.After(now) && b.Behind == 1 })
	if b.FirstBehind != "t-0" {
		t.Errorf("the status is %+v", b)
	}
	r := s.rebuilt(s.load(b.Partial), coord.Rebuild{}, 1)
	r.Start(1)
	r.wantCommitted("t", 3)
	r.wantCommitted("first", 1)
}

func TestAPurgedTopicReturnsFromTheBucket(t *testing.T) {
	s := newBucketSite(t, 1, 2)
	s.Create("t", []int32{1, 2})
	s.set("t", "max.message.bytes=12345")
	early := s.point().Key.Time()
	want := s.writeTransactions("t")
	s.point()
	s.First().AwaitPage(t, "/metrics", "klamm_bucket_point_age_seconds")
	s.klamm("backup restore t --yes", 1, "--as NAME")
	s.klamm(fmt.Sprint("backup restore t --as early --wait --yes --at ", early.UnixMilli()), 0, "Restored early")
	s.WantEnds("early", 3)
	s.Delete("t")
	s.klamm("trash purge t --yes", 0, "The backup keeps t for another")
	s.point()

	// The controller stops while the downloads wait for the bucket.
	s.s3.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodGet && !strings.Contains(r.URL.String(), archive.Points) && r.Header.Get("Range") != "" {
			<-r.Context().Done()
		}
		server.ServeHTTP(w, r)
	})
	s.klamm("backup restore t retention.ms=forever --yes", 0, "Restoring t")
	s.klamm("backup restore t --yes", 1, "being restored already")
	s.Stop(1, 2)
	s.s3.Inject(nil)
	s.Start(2, 1)
	s.WantEnds("t", 13)
	s.wantRecords("t", want...)
	s.Await("the offsets", func() bool {
		got, _ := s.Admin().FetchOffsets(t.Context(), "g")
		return got["t"][0].At == 5
	})
	s.ToolPrints("configs --describe --topic t", "max.message.bytes=12345")
	s.ToolPrints("configs --describe --topic t", "retention.ms=-1")
	s.Produce("t", 0)
	s.Delete("t") // it is an ordinary topic now
	s.restore(ops.Restore{Topic: "t"})
	s.WantEnds("t", 16)

	s.point()
	s.klamm("topic delete t --purge --yes", 0, "backup prune")
	s.point()
	s.klamm("backup prune --yes", 0, "Removed all")
	s.klamm("backup restore t --yes", 3, "no restore point")
}

func TestDamageIsNamedAndCanBeSkipped(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	first := s.point().Topics["t"].Partitions[0].Extents
	s.Check(s.First().Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("end")}).FirstErr())
	p := s.point()
	for _, e := range first {
		s.Check(s.store.Put(t.Context(), string(e.Object), make([]byte, 1000)))
	}
	s.klamm("backup restore t --as broken --wait --yes", 1, "offsets 0 to")
	s.klamm("trash purge broken --yes", 0, "Removed")
	s.awaitStatus("the job ends", func(b *klammapi.Bucket) bool { return len(b.Downloads) == 0 })
	s.klamm("backup restore t --as rest --wait --yes", 1, "backup restore t --as rest --skip-damaged")
	s.klamm("backup restore t --as rest --skip-damaged --wait --yes", 0, "resumes the unfinished restore")
	s.wantRecords("rest", "3end")
	if left := s.dirs(1, "broken*"); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
	r := s.rebuilt(p, coord.Rebuild{SkipDamaged: true}, 1)
	r.Start(1)
	r.wantRecords("t", "3end")
}

func TestAnOutageOfTheBucketStopsNeitherClientsNorRetention(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	s.point()
	s.s3.Inject(tests3.Refuse(http.StatusForbidden, "SignatureDoesNotMatch"))
	s.AwaitFinding("backup-late", true)
	s.klamm("backup status", 1, "refuses the credentials")
	s.First().AwaitPage(t, "/api/v1/findings", "backup-late")

	back := make(chan struct{})
	s.s3.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		select {
		case <-back:
			server.ServeHTTP(w, r)
		case <-t.Context().Done():
		}
	})
	s.writeTransactions("t")
	s.writeOld("old", "--config retention.ms=1", 10)
	s.Await("retention deletes the files", func() bool { return len(s.dirs(1, "old-0/*000.log")) == 0 })
	close(back)
	if got := s.point().Topics["t"].Partitions[0]; got.Start != 4 || got.End != 12 {
		t.Errorf("the copy is %+v", got)
	}
	if all := s.First().Log.String() + s.Tool("configs --describe --broker 1 --all"); strings.Contains(all, tests3.Secret) {
		t.Errorf("a key is shown:\n%s", all)
	}
}

func TestADirectoryMustBeShared(t *testing.T) {
	s := &bucketSite{site: newSite(t)}
	for _, id := range []int32{1, 2} {
		s.Settings = map[string]string{"bucket.url": "file://" + t.TempDir(), "bucket.interval.ms": "100"}
		s.Start(id)
	}
	s.Create("t", []int32{2})
	s.awaitStatus("the cause", func(b *klammapi.Bucket) bool { return strings.Contains(b.Error, "file system that they share") })
	err := s.Ops().Conn.Ask(t.Context(), klammapi.RoundPrefix+"cut", &struct{}{})
	if !ops.NotFound.Is(err) {
		t.Errorf("a client pauses commits: %v", err)
	}
}

// proof returns the bytes by which the brokers recognize each other's connections.
func (s *bucketSite) proof() []byte {
	secret, err := coord.SharedSecret(s.Context(), s.Engine.Client(), nil)
	s.Check(err)
	h := hmac.New(sha256.New, secret)
	h.Write([]byte("connection between brokers"))
	return h.Sum(nil)
}

func TestACoordinatorOnlyVouchesForACutWithoutCommitMarkers(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Settings["bucket.interval.ms"] = "3600000"
	s.Stop(1)
	stopped := time.Now()
	s.Start(1)
	s.awaitStatus("a restore point", func(b *klammapi.Bucket) bool { return b.Point.After(stopped) })
	// That was the last round, so the test can take the cuts.
	cl := s.First().Client(t, kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"), kgo.TransactionTimeout(10*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	_, _, err := cl.ProducerID(t.Context())
	s.Check(err)
	s.Start(2)
	s.Create("t", []int32{1}, []int32{2})
	conn, err := wire.Dial(t.Context(), s.First().Addr, wire.ClientConfig{Proof: s.proof})
	s.Check(err)
	defer conn.Close()
	vouches := func(meanwhile func()) (is bool) {
		for step := range round.ResumeCommits + 1 {
			if step == round.NoteRecords {
				meanwhile()
			}
			resp, err := conn.Request(t.Context(),
				&wire.OwnRequest{Path: klammapi.RoundPrefix + "cut", Body: fmt.Appendf(nil, `{"Step":%d}`, step)})
			s.Check(err)
			is = bytes.Contains(resp.(*wire.OwnResponse).Body, []byte(cluster.TransactionStateTopic))
		}
		return is
	}
	begin := func() {
		s.Check(cl.BeginTransaction())
		s.Check(cl.ProduceSync(t.Context(), &kgo.Record{}, &kgo.Record{Partition: 1}).FirstErr())
	}
	commit := func() { s.Check(cl.EndTransaction(t.Context(), kgo.TryCommit)) }

	begin()
	s.Await("it vouches beside an open transaction", func() bool { return vouches(func() {}) })
	if vouches(func() { commit(); begin() }) {
		t.Error("it vouches although the pause has run out, and a transaction was committed")
	}
	s.Stop(2)
	commit()
	if vouches(func() {}) {
		t.Error("it vouches although a partition lacks its marker")
	}
}

func TestAPurgeDoesNotWaitForABucketThatHangs(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	s.point()
	s.Delete("t")
	s.Stop(1) // the next controller must read the newest point from the bucket
	s.s3.Inject(func(http.ResponseWriter, *http.Request, http.Handler) { <-t.Context().Done() })
	s.Start(1)
	s.klamm("trash purge t --yes", 0, "A backup may still have t")
	s.klamm("trash list", 0, "No deleted topic")
}

func TestAPurgePromisesOnlyRecordsThatTheBucketHas(t *testing.T) {
	s := newBucketSite(t, 1)
	s.klamm("topic create skipped bucket.copy=false", 0, "Created")
	s.Produce("skipped", 0)
	s.point()
	s.Delete("skipped")
	s.point()
	s.klamm("trash purge skipped --dry-run", 0, "has none of its records")
}

func TestThePrintedTimeOfAPointSelectsIt(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	printed := cli.PointTime(s.point().Key.Time())
	s.point()
	s.klamm("backup restore t --as copy --dry-run --at "+printed, 0, "restore point of "+printed)
}

func TestCompressionCanBeTurnedOff(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Settings["bucket.compression.enable"] = "false"
	s.Start(2)
	s.Create("t", []int32{1}, []int32{2})
	client := s.First().Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for n := range int32(2) {
		s.Check(client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: n, Value: make([]byte, 10_000)}).FirstErr())
	}
	for n, copied := range s.point().Topics["t"].Partitions {
		if e := copied.Extents[len(copied.Extents)-1]; (e.StoredSize() < e.Size) != (n == 0) {
			t.Errorf("partition %d has %+v", n, e)
		}
	}
}
