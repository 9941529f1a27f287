//go:build interop

package releases

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	recordedRelease = flag.String("release", "", "the number of the release that TestRecord records")
	recordedBinary  = flag.String("binary", "", "the binary of that release")
)

// first is the release without transactions, a trash, backups and contexts.
const first = "0.1.0"

// hasNewGroups reports whether a release has consumer groups and share groups.
func hasNewGroups(release string) bool { return release != first && release != "0.2.0" }

const records = 100

func TestRecord(t *testing.T) {
	if *recordedRelease == "" {
		t.Skip("it needs -release and -binary")
	}
	folder, err := filepath.Abs(filepath.Join("testdata", *recordedRelease))
	b := newBroker(t, testcluster.Program(*recordedBinary), 1)
	b.must(errors.Join(err, os.MkdirAll(folder, 0o755)))
	stored := []string{"data"}
	if hasWaysBack(*recordedRelease) {
		b.useBucket()
		stored = append(stored, bucketDir, exportFile)
	}
	b.Start()
	b.fill(*recordedRelease)
	if *recordedRelease != first {
		b.mustRun("context add prod --careful -b " + b.Addr)
		b.mustRun("cluster backup backup --config server.properties")
		stored = append(stored, "backup", "config")
	}
	b.must(os.WriteFile(filepath.Join(folder, "offered.txt"), []byte(strings.Join(b.offered(), "\n")+"\n"), 0o644))
	b.Stop()
	b.tar(append([]string{"-czSf", filepath.Join(folder, "stored.tar.gz"), "--owner=0", "--group=0", "--numeric-owner"}, stored...)...)
}

func (b *broker) tar(args ...string) {
	cmd := exec.Command("tar", args...)
	cmd.Dir = b.Dir
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("tar: %v\n%s", err, out)
	}
}

// fill gives a broker one of everything.
func (b *broker) fill(release string) {
	ctx := b.Context()
	c, admin := b.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	write := func(c *kgo.Client, topic string, n int) {
		for i := range n {
			b.must(c.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: int32(i % 2), Value: fmt.Append(nil, "record ", i)}).FirstErr())
		}
	}
	for _, topic := range []string{"orders", "deleted", "payments"} {
		_, err := admin.CreateTopic(ctx, 2, -1, map[string]*string{"max.message.bytes": kadm.StringPtr("54321")}, topic)
		b.must(err)
		write(c, topic, records)
	}
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 1, 7, -1)
	offsets.AddOffset("deleted", 0, 9, -1)
	b.must(admin.CommitAllOffsets(ctx, "billing", offsets))
	_, ofRule := admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:mira").Topics("orders").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	_, ofUser := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "mira", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
	_, ofQuota := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: kadm.StringPtr("mira")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 12345}},
	}})
	b.must(errors.Join(ofRule, ofUser, ofQuota))
	if release == first {
		return
	}
	txn, _ := b.client(kgo.TransactionalID("payer"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		b.must(txn.BeginTransaction())
		write(txn, "payments", 2)
		b.must(txn.EndTransaction(ctx, end))
	}
	if hasNewGroups(release) {
		b.fillNewGroups()
		b.fillZstd()
	}
	b.mustRun("topic protect orders")
	b.mustRun("topic delete deleted --yes")
	b.eventually("the trash has the offsets", func() bool {
		offsets, err := admin.FetchOffsets(ctx, "billing")
		return err == nil && len(offsets["deleted"]) == 0 && strings.Contains(b.mustRun("trash list"), "deleted")
	})
	if hasWaysBack(release) {
		b.fillWaysBack()
	}
}

// releases returns the numbers of the recorded releases.
func releases(t *testing.T) (numbers []string) {
	entries, err := os.ReadDir("testdata")
	if err != nil || len(entries) < len(testcluster.Releases) {
		t.Fatalf("%d releases: %v", len(entries), err)
	}
	for _, e := range entries {
		numbers = append(numbers, e.Name())
	}
	return numbers
}

// onDataOf returns a broker of this tree with what a release has stored.
func onDataOf(t *testing.T, release string) *broker {
	b := newBroker(t, testcluster.Klamm, 1)
	archive, err := filepath.Abs(filepath.Join("testdata", release, "stored.tar.gz"))
	b.must(err)
	b.tar("-xzf", archive)
	return b
}

func TestWhatEachReleaseHasStoredOpensWhole(t *testing.T) {
	for _, release := range releases(t) {
		t.Run(release, func(t *testing.T) {
			b := onDataOf(t, release)
			b.Start()
			b.wantAll(release)
			if out := b.mustRun("doctor -o json"); strings.Contains(out, `"severity": "error"`) || strings.Contains(out, `"severity": "warning"`) {
				t.Errorf("the doctor finds:\n%s", out)
			}
			if release != first {
				b.wantIn("context show prod -o json", `"brokers": "127.0.0.1:`, `"careful": true`)
			}
		})
		if release == first {
			continue
		}
		t.Run(release+" from its backup", func(t *testing.T) {
			b := onDataOf(t, release)
			b.must(os.RemoveAll(filepath.Join(b.Dir, "data", "etcd")))
			b.mustRun("cluster restore backup --config server.properties")
			b.Start()
			b.wantAll(release)
		})
	}
}

// The addresses of a cluster are in its data, so each release writes a new one. The last two brokers stop without a
// quorum, and leave their registrations behind.
func TestAStoppedClusterOfEachReleaseOpensWhole(t *testing.T) {
	for _, release := range releases(t) {
		t.Run(release, func(t *testing.T) {
			old := testcluster.Releases[release].Build(t)
			var settings []string
			bucket := t.TempDir()
			if hasWaysBack(release) {
				settings = bucketSettings("file://" + bucket)
			}
			brokers := threeBrokers(t, [3]testcluster.Program{old, old, old}, settings...)
			one, two, three := brokers[0], brokers[1], brokers[2]
			one.fill(release)
			for _, b := range brokers {
				b.Stop()
				b.Program = testcluster.Klamm
			}

			startTogether(brokers[:2])
			one.wantIn("cluster version", fmt.Sprint("has version ", coord.MinVersion))
			three.Start()
			one.wantIn("cluster version", fmt.Sprint("has version ", coord.KlammVersion))
			one.mustRun("cluster health --wait --timeout 1m")
			one.wantAll(release)
			if hasWaysBack(release) {
				one.awaitPoint()
				one.wantIn("bucket verify file://"+bucket, "No damage")
			}
			one.wantIn("topic describe deleted -o json", `"copies": 3`)

			one.mustRun("cluster health --wait --timeout 1m")
			one.Stop()
			two.read("orders", records+1)
			two.read("deleted", records)
			two.wantOffset("billing", "deleted", 0, 9)
		})
	}
}

func (b *broker) wantIn(line string, texts ...string) {
	b.Helper()
	out, err := b.run(line)
	if err != nil && line != "doctor" { // its findings set the exit code
		b.Fatal(err)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			b.Errorf("klamm %s lacks %q:\n%s", line, text, out)
		}
	}
}

// wantAll checks everything that fill has made.
func (b *broker) wantAll(release string) {
	payments := records
	if release != first {
		payments += 2 // of the committed transaction
		b.mustRun("trash restore deleted --yes")
		b.wantIn("txn list -o json", "payer")
		if _, err := b.run("topic delete orders --yes"); err == nil {
			b.Error("a protected topic was deleted")
		}
	}
	for topic, n := range map[string]int{"orders": records, "deleted": records, "payments": payments} {
		got := b.read(topic, n)
		for i := range records {
			if !slices.Contains(got, fmt.Sprint("record ", i)) {
				b.Errorf("%s lacks record %d", topic, i)
			}
		}
		b.wantIn("config show topic/"+topic+" max.message.bytes -o json", "54321")
	}
	_, admin := b.client()
	b.eventually("the group has its offsets", func() bool {
		offsets, err := admin.FetchOffsets(b.Context(), "billing")
		return err == nil && offsets["orders"][1].At == 7 && offsets["deleted"][0].At == 9
	})
	if hasNewGroups(release) {
		b.wantNewGroups()
		b.read("events", events)
	}
	if hasWaysBack(release) {
		b.wantUndoEntries()
		b.wantExport()
	}
	b.wantIn("acl list", "mira", "orders")
	b.wantIn("user list", "mira")
	b.wantIn("quota list -o json", "12345")
	b.mustRun("produce orders more")
}

// read returns the values of the committed records of a topic, which must be n.
func (b *broker) read(topic string, n int) (values []string) {
	b.Helper()
	c, _ := b.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer c.Close()
	for _, r := range b.poll(c, n) {
		values = append(values, string(r.Value))
	}
	if len(values) != n {
		b.Fatalf("%s has %d records, want %d", topic, len(values), n)
	}
	return values
}

// A broker that was retired before the upgrade is only known by its node in the store.
func TestTheVersionRisesWhenARetiredBrokerIsForgotten(t *testing.T) {
	b := onDataOf(t, "0.2.0")
	b.must(os.RemoveAll(filepath.Join(b.Dir, "data", "log")))
	b.Set("broker.id=2")
	b.Start()
	b.wantIn("cluster version", fmt.Sprint("has version ", coord.MinVersion))
	b.wantIn("broker forget 1 --yes", "broker 1 will no longer block the cluster version")
	b.eventually("the version rises", func() bool {
		return strings.Contains(b.mustRun("cluster version"), fmt.Sprint("has version ", coord.KlammVersion))
	})
}
