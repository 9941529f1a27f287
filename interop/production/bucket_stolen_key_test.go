//go:build interop

package production

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// startVersionedBucket starts MinIO on loopback, with the rule and the policy of the guide for accessKey. It returns
// the server's address.
func startVersionedBucket(t *testing.T) string {
	guide, err := os.ReadFile("../../docs/reference/stolen-key.md")
	blocks := regexp.MustCompile("(?s)```json\n(.*?)```").FindAllStringSubmatch(string(guide), -1)
	if len(blocks) != 2 {
		t.Fatalf("the guide has %d blocks of JSON: %v", len(blocks), err)
	}
	rule, policy := blocks[0][1], blocks[1][1]

	n, addr, bin := testcluster.NewNode(t, "minio"), testport.Address(t), testcluster.Installed(t, "INTEROP_MINIO")
	n.Env = []string{"MINIO_ROOT_USER=admin", "MINIO_ROOT_PASSWORD=admin-secret", "MINIO_UPDATE=off", "MINIO_BROWSER=off",
		"MINIO_SITE_REGION=far", "MC_HOST_own=http://admin:admin-secret@" + addr, "HOME=" + n.Dir}
	n.Exec(filepath.Join(bin, "minio"), "server", "--address", addr, filepath.Join(n.Dir, "data"))
	n.AwaitOutput("API: ")
	for _, line := range []string{"mb --with-lock own/backups", "version enable own/backups", "ilm rule import own/backups",
		"admin policy create own brokers " + n.Write("policy.json", policy),
		"admin user add own " + accessKey + " " + secretKey, "admin policy attach own brokers --user " + accessKey} {
		cmd := n.Command(append([]string{filepath.Join(bin, "mc")}, strings.Fields(line)...)...)
		cmd.Stdin = strings.NewReader(rule)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("mc %s: %v: %s", line, err, out)
		}
	}
	return addr
}

// destroyBackup overwrites and deletes all objects with the brokers' key, and checks that it can do nothing worse.
func (s *single) destroyBackup(addr string) {
	ctx := s.t.Context()
	client, err := minio.New(addr, &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: "far"})
	s.must(err)
	refused := func(what string, err error) {
		if code := minio.ToErrorResponse(err).StatusCode; code != http.StatusForbidden && code != http.StatusBadRequest {
			s.t.Fatalf("the key can %s: %v", what, err)
		}
	}
	refused("suspend versioning", client.SuspendVersioning(ctx, "backups"))
	refused("change the lifecycle", client.SetBucketLifecycle(ctx, "backups", lifecycle.NewConfiguration()))
	refused("change the bucket's policy", client.SetBucketPolicy(ctx, "backups", ""))
	refused("delete the bucket", client.RemoveBucket(ctx, "backups"))
	all := slices.Collect(client.ListObjectsIter(ctx, "backups", minio.ListObjectsOptions{Recursive: true, WithVersions: true}))
	overwrite := func(key string) {
		_, err := client.PutObject(ctx, "backups", key, strings.NewReader("gone"), 4, minio.PutObjectOptions{})
		s.must(err)
	}
	for i, o := range all {
		s.must(o.Err)
		refused("delete a version", client.RemoveObject(ctx, "backups", o.Key, minio.RemoveObjectOptions{VersionID: o.VersionID}))
		var inBatch error
		results, err := client.RemoveObjectsWithIter(ctx, "backups", slices.Values(all[i:i+1]), minio.RemoveObjectsOptions{})
		s.must(err)
		for r := range results {
			inBatch = r.Err
		}
		if inBatch == nil {
			s.t.Fatal("the key can delete a version in a batch")
		}
		refused("delete by force", client.RemoveObject(ctx, "backups", o.Key, minio.RemoveObjectOptions{ForceDelete: true}))
		if i%3 != 0 {
			overwrite(o.Key)
		}
		if i%3 != 1 {
			s.must(client.RemoveObject(ctx, "backups", o.Key, minio.RemoveObjectOptions{}))
		}
	}
	for n := range 1000 { // the sound points are then on the second page of a list
		overwrite(fmt.Sprint(oldPrefix, "/points/-", n))
	}
}

const oldPrefix = "prod+1" // which needs escaping

func TestAClusterReturnsAfterItsKeyHasDestroyedTheBackup(t *testing.T) {
	t.Parallel()
	addr := startVersionedBucket(t)
	urlOf := func(prefix string) string { return "s3://backups/" + prefix + "?endpoint=http://" + addr }
	newBroker := func() *single {
		b := testcluster.NewBroker(t, "bucket.url="+urlOf(oldPrefix), "bucket.interval.ms=200")
		b.Env = append(b.Env, "AWS_ACCESS_KEY_ID="+accessKey, "AWS_SECRET_ACCESS_KEY="+secretKey)
		return &single{t: t, Broker: b}
	}
	old, restored := newBroker(), newBroker()
	offline := func(succeeds bool, args ...string) {
		t.Helper()
		out, err := restored.Command(append([]string{testcluster.Binary()}, args...)...).CombinedOutput()
		if (err == nil) != succeeds {
			t.Fatalf("klamm %v: %v\n%s", args, err, out)
		}
	}
	old.Start()
	old.run("topic create keep")
	old.run("produce keep precious")
	awaitPoint(t, old.try)
	old.run("backup prune --yes") // the brokers' own deletions work, and leave delete markers
	past := urlOf(oldPrefix) + "&versions-at=" + time.Now().Format(time.RFC3339Nano)
	awaitPoint(t, old.try)
	old.run("topic delete keep --purge --yes")
	awaitPoint(t, old.try)
	old.Kill()
	old.destroyBackup(addr)

	offline(false, "bucket", "verify", urlOf(oldPrefix))
	offline(true, "bucket", "list", past, "keep")
	offline(true, "bucket", "verify", past)
	offline(true, "cluster", "restore", past, "--config", restored.Config())
	restored.Start()
	restored.awaitRecord("keep", "precious")
	if out, err := restored.try("backup adopt --yes"); err == nil || !strings.Contains(out, "new prefix") {
		t.Fatalf("the adoption of the destroyed backup: %v\n%s", err, out)
	}
	restored.Stop()
	restored.Set("bucket.url=" + urlOf("prod-2"))
	restored.Start()
	restored.awaitRecord("keep", "precious")
	restored.run("backup adopt --yes")
	awaitPoint(t, restored.try)
	offline(true, "bucket", "verify", urlOf("prod-2"))
	restored.run("backup restore keep --as again --wait --yes")
	restored.awaitRecord("again", "precious")
}
