//go:build interop

package releases

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// hasWaysBack reports whether a release has undo entries, buckets and exports.
func hasWaysBack(release string) bool { return hasNewGroups(release) && release != "0.3.0" }

const (
	bucketDir  = "bucket"
	exportFile = "orders.jsonl"

	endlessHistory = "bucket.history.ms=3153600000000"
)

func (b *broker) bucketURL() string { return "file://" + filepath.Join(b.Dir, bucketDir) }

// bucketSettings turn the backup on. Its restore points do not expire.
func bucketSettings(url string) []string {
	return []string{"bucket.url=" + url, "bucket.interval.ms=1000", "bucket.without.encryption=true", endlessHistory}
}

func (b *broker) useBucket() {
	b.must(os.MkdirAll(filepath.Join(b.Dir, bucketDir), 0o755))
	b.Set(bucketSettings(b.bucketURL())...)
}

// awaitPoint waits for a restore point that has all changes so far.
func (b *broker) awaitPoint() {
	now := time.Now()
	b.eventually("the bucket has a new restore point", func() bool {
		var status struct{ Point time.Time }
		b.must(json.Unmarshal([]byte(b.mustRun("bucket status -o json")), &status))
		return status.Point.After(now)
	})
}

// fillWaysBack adds undo entries for records, settings, offsets, a group and an ACL, an export, and a restore point.
func (b *broker) fillWaysBack() {
	b.mustRun("topic export orders " + exportFile)
	for _, topic := range []string{"emptied", "shortened"} {
		b.mustRun("topic create " + topic + " -p 2")
		b.mustRun("topic import " + topic + " " + exportFile)
	}
	_, admin := b.client()
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 11, -1)
	for _, group := range []string{"rewound", "removed"} {
		b.must(admin.CommitAllOffsets(b.Context(), group, offsets))
	}
	rule := kadm.NewACLs().Allow("User:noor").AllowHosts("*").Topics("orders").Operations(kadm.OpRead).
		ResourcePatternType(kadm.ACLPatternLiteral)
	_, err := admin.CreateACLs(b.Context(), rule)
	b.must(err)
	_, err = admin.DeleteACLs(b.Context(), rule)
	b.must(err)
	b.mustRun("topic truncate emptied --yes")
	b.mustRun("topic alter shortened retention.ms=1 --yes")
	b.mustRun("group reset-offsets rewound --to oldest --yes")
	b.mustRun("group delete removed --yes")
	b.awaitPoint()
}

// wantUndoEntries undoes the changes of fillWaysBack.
func (b *broker) wantUndoEntries() {
	ids := strings.Fields(b.mustRun("undo list -o name"))
	if len(ids) != 5 {
		b.Fatalf("want 5 undo entries:\n%s", b.mustRun("undo list"))
	}
	for _, id := range ids {
		b.mustRun("undo apply " + id + " --yes")
	}
	b.wantOrdersIn("emptied")
	b.wantOrdersIn("shortened")
	b.wantIn("config show topic/shortened retention.ms -o json", `"value": "-1"`)
	b.wantOffset("rewound", "orders", 0, 11)
	b.wantOffset("removed", "orders", 0, 11)
	b.wantIn("acl list", "noor")
}

func (b *broker) wantExport() {
	b.mustRun("topic create imported -p 2")
	b.mustRun("topic import imported " + exportFile)
	b.wantOrdersIn("imported")
}

// wantOrdersIn checks that a topic has the same records as orders.
func (b *broker) wantOrdersIn(topic string) {
	b.Helper()
	got, want := b.read(topic, records), b.read("orders", records)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		b.Errorf("%s has %q, want %q", topic, got, want)
	}
}

func (b *broker) wantOffset(group, topic string, partition int32, want int64) {
	b.Helper()
	_, admin := b.client()
	b.eventually(group+" has its offset of "+topic, func() bool {
		offsets, err := admin.FetchOffsets(b.Context(), group)
		return err == nil && offsets[topic][partition].At == want
	})
}

func TestTheBucketOfEachReleaseOpensWhole(t *testing.T) {
	for _, release := range releases(t) {
		if !hasWaysBack(release) {
			continue
		}
		t.Run(release+" continues, and restores a topic", func(t *testing.T) {
			b := onDataOf(t, release)
			b.useBucket()
			b.Start()
			b.awaitPoint()
			b.mustRun("bucket restore orders --as back --wait --yes")
			b.wantOrdersIn("back")
			b.wantOffset("billing", "back", 1, 7)
		})
		t.Run(release+" restores the cluster", func(t *testing.T) {
			b := onDataOf(t, release)
			b.must(os.RemoveAll(filepath.Join(b.Dir, "data")))
			b.Set(endlessHistory) // a restore refuses to keep less than the lost cluster
			b.Config()
			b.mustRun("bucket verify " + b.bucketURL())
			b.mustRun("cluster restore " + b.bucketURL() + " --config server.properties")
			b.Start()
			b.wantExport()
			b.read("payments", records+2)
			b.read("events", events)
			b.wantOffset("billing", "orders", 1, 7)
			b.wantIn("config show topic/orders max.message.bytes -o json", "54321")
			b.wantIn("acl list", "mira", "orders")
			b.wantIn("user list", "mira")
		})
	}
}
