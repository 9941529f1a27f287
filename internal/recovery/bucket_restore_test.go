package recovery_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/vfs"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/node"
	"klamm/internal/storage/archive"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/tests3"
	"klamm/internal/tools/backup"
)

// writeRandom fills a topic with records that no codec shrinks.
func writeRandom(t testing.TB, r *testbroker.Broker, topic string, megabytes int) {
	t.Helper()
	cl := r.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	for range 2 * megabytes {
		value := make([]byte, 500_000)
		_, _ = rand.Read(value) // it never fails
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

// failObject injects a fault for one object.
func (s *bucketSite) failObject(key archive.Key, fault tests3.Fault) {
	s.s3.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if strings.HasSuffix(r.URL.Path, string(key)) {
			fault(w, r, server)
		} else {
			server.ServeHTTP(w, r)
		}
	})
}

func TestADownloadWaitsForTheBucketAndContinuesAfterARestart(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	writeRandom(t, s.First(), "t", 10)
	p := s.point()
	extents := p.Topics["t"].Partitions[0].Extents
	before := klammapi.Bytes(archive.Bytes(extents[:len(extents)-1]))
	r := s.rebuilt(p, coord.Rebuild{SkipDamaged: true}, 1)

	s.failObject(extents[len(extents)-1].Object, tests3.Page(http.StatusNotFound, "404 page not found"))
	s.klamm("backup restore t --as copy --skip-damaged --yes", 0, "Restoring copy")
	starting := testbroker.Begin(t, node.Options{Config: testbroker.Config(t, r.Home(1), r.Settings), Coordination: testbroker.Coordination(r.Engine.Client())})
	s.awaitStatus("the cause", func(b *klammapi.Bucket) bool {
		d := b.Downloads[0]
		return d.Done == before && d.Left > 0 && strings.Contains(d.Problem, "404")
	})
	waits := regexp.MustCompile(fmt.Sprint(before, " of .* It waits: .*404"))
	s.Await("the cause in the log", func() bool { return waits.MatchString(starting.Log.String()) })
	s.Stop(1)
	_ = starting.Stop() // it reports the interruption

	s.failObject(extents[0].Object, tests3.Refuse(http.StatusServiceUnavailable, "SlowDown")) // they must have kept it
	for topic, site := range map[string]*bucketSite{"copy": s, "t": r} {
		site.Start(1)
		site.WantEnds(topic, 23)
		site.Check(site.First().Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("end")}).FirstErr())
		if got := len(site.committedRecords(topic)); got != 24 {
			t.Errorf("%s has %d records", topic, got)
		}
	}
}

func TestCompactedValuesStayGoneAfterARestore(t *testing.T) {
	s := newBucketSite(t, 1, 2)
	s.writeOld("table", "--replication-factor 2 --config cleanup.policy=compact --config min.compaction.lag.ms=9000000000 "+
		"--config trash.retention.ms=0", 2)
	early := s.point()
	s.set("table", "min.compaction.lag.ms=0")
	s.Await("the compaction", func() bool { return len(s.committedRecords("table")) == 3 })
	p := s.point()
	if p.Topics["table"].Bytes() != early.Topics["table"].Bytes() {
		t.Fatal("the copy has lost the old values, so this test shows nothing")
	}
	s.Stop(1, 2)
	s.Settings["log.cleaner.enable"] = "false"
	s.Start(1, 2)
	s.klamm(fmt.Sprint("backup restore table --as early --wait --yes --at ", early.Key.Time().UnixMilli()), 0, "Restored")
	if got := s.committedRecords("early"); len(got) != 10 {
		t.Errorf("a log that was not compacted returns as %v", got)
	}
	s.klamm(fmt.Sprint("backup restore table --as copy --wait --yes --at ", p.Key.Time().UnixMilli()), 0, "Restored")
	s.wantRecords("copy", "77", "88", "9end") // the last one replaces 7, but compaction had not reached it
	r := s.rebuilt(p, coord.Rebuild{}, 1, 2)
	r.Start(1, 2)
	r.wantRecords("table", "77", "88", "9end")
	logs := map[int32]string{}
	for id, broker := range r.Brokers {
		if strings.Contains(broker.Log.String(), "have not yet said") {
			t.Errorf("broker %d warns of ordinary elections", id)
		}
		for _, file := range r.dirs(id, "table-0/*.log*") {
			data, err := os.ReadFile(file)
			r.Check(err)
			logs[id] += string(data)
		}
	}
	if logs[1] == "" || logs[1] != logs[2] {
		t.Errorf("the replicas have %q", logs)
	}
}

// smallDisks have no room for records.
type smallDisks struct{ vfs.OSDisks }

func (smallDisks) Usage(string) (vfs.Usage, error) {
	return vfs.Usage{Total: 1 << 30, Usable: 1 << 20}, nil
}

func TestARestoreChecksFirst(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Stop(1)
	s.Settings["log.retention.hours"] = "720"
	s.Start(1)
	s.Create("t", []int32{1})
	s.klamm("topic create vault bucket.copy=false deletion.protection=true", 0, "Created")
	s.ToolPrints("configs --alter --user admin --add-config SCRAM-SHA-512=[password=former]", "Completed")
	s.AwaitFinding("backup-skips-topic", true)
	p := s.point()
	s.klamm("backup status", 0, "not backed up: vault")
	s.Stop(1)
	delete(s.Settings, "log.retention.hours")
	s.Settings["log.trash.disk.percent"], s.Settings["bucket.interval.ms"] = "100", "3600000"
	s.Start(1)
	restore := fmt.Sprint("backup restore t --as copy --dry-run --at ", p.Key.Time().UnixMilli())
	s.klamm(restore, 0, "It gets retention.ms=2592000000")
	s.Check(s.store.Delete(t.Context(), string(p.Topics["t"].Partitions[0].Extents[0].Object)))
	s.klamm(restore, 1, "of t-0")
	s.klamm(restore+" --skip-damaged", 0, "left out")

	wantAll := func(got any, want ...string) {
		t.Helper()
		for _, text := range want {
			if !strings.Contains(fmt.Sprint(got), text) {
				t.Errorf("want %q in %v", text, got)
			}
		}
	}
	r := s.rebuilding(p, coord.Rebuild{}, 1)
	r.Disks = smallDisks{}
	_, err := r.Plan(t.Context())
	wantAll(err, "of t-0", "room for 0 B", "\n  log.retention.ms=2592000000")
	r.Disks, r.SkipDamaged, r.Accept = vfs.OSDisks{}, true, []string{"log.retention.ms"}
	r.Config.InitialUsers = filepath.Join(t.TempDir(), "users")
	s.Check(os.WriteFile(r.Config.InitialUsers, []byte("admin=another"), 0o600))
	plan, err := r.Plan(t.Context())
	s.Check(err)
	wantAll(plan.Notes, "of t-0", "had log.retention.ms=2592000000", "without records: vault", "for admin will not work")
}

func TestMetadataFromBeforeTheFirstPointCanAdoptTheBucket(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	s.point()
	s.Stop(1)
	_, err := s.Engine.Client().Multi(t.Context(), coord.Delete(coord.BucketPath, coord.AnyVersion))
	s.Check(err)
	s.Start(1)
	s.awaitStatus("the advice", func(b *klammapi.Bucket) bool { return strings.Contains(b.Error, "klamm backup adopt") })
	tools := s.Ops()
	s.Await("the adoption", func() bool { return backup.Adopt(t.Context(), tools) == nil })
	if got := s.point().Topics["t"].Partitions[0]; got.End != 3 {
		t.Errorf("the copy is %+v", got)
	}
}
