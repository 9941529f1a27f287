package node

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/tests3"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
)

// newWaysSite has one broker with a backup and a console that makes changes. Topic t is in a restore point.
func newWaysSite(t *testing.T, settings map[string]string) *bucketSite {
	s := newBucketSite(t)
	s.settings = with(with(s.settings, settings), map[string]string{"web.access": "full",
		"offsets.topic.replication.factor": "1", "transaction.state.log.replication.factor": "1"})
	s.start(1)
	s.create("t", []int32{1})
	s.point()
	return s
}

func TestUndoPrefersTheTrashAndFindsAPurgedTopicInTheBackup(t *testing.T) {
	s := newWaysSite(t, nil)
	s.delete("t")
	out, _ := s.first().piped(t, "", "undo t --dry-run -o json", 0)
	var got ops.WaysBack
	s.check(json.Unmarshal([]byte(out), &got))
	if len(got.Ways) != 2 || got.Ways[0].From != ops.FromTrash || got.Ways[1].From != ops.FromBackup {
		t.Errorf("the ways are %s", out)
	}
	s.purge("t")
	s.klamm("topic describe t", 3, "the backup has it. Bring it back: klamm")
	s.klamm("undo t", 2, "Add --yes")
	s.klamm("undo t --yes", 0, "Restored t from the restore point")
	s.wantEnds("t", 3)
	s.klamm("undo t --yes", 1, "topic t exists")
}

func TestUndoFindsTheLastRestorePointWithPurgedRecords(t *testing.T) {
	s := newWaysSite(t, nil)
	s.produce("t", 0)
	s.point()
	s.klamm("topic truncate t --purge --yes", 0, "")
	s.point()
	s.point()
	s.klamm("bucket restore t --as u --dry-run", 1, "is the last with records")
	s.klamm("bucket restore t --as u --dry-run --at "+cli.PointTime(time.Now()), 0, "Its records were deleted before this restore point")
	_, errs := s.first().piped(t, "", "undo t --yes", 1)
	options := regexp.MustCompile(`bucket restore (.*)`).FindStringSubmatch(errs)
	if options == nil {
		t.Fatalf("no command in %s", errs)
	}
	s.klamm("bucket restore --yes --wait "+options[1], 0, "Restored t-restored")
	s.wantEnds("t-restored", 6)
	s.awaitStart("t-restored", 0)

	s.s3.Inject(tests3.Refuse(http.StatusForbidden, "AccessDenied"))
	s.klamm("undo t", 1, "Could not look in the backup")
	v := s.first().visitor(t)
	v.shows(v.get("/undo?name=t"), "Could not look in the backup")
}

func TestUndoCancelsADeletionThatWaits(t *testing.T) {
	s := &bucketSite{site: newSite(t)}
	s.settings = map[string]string{"topic.deletion.offline.replicas": "wait"}
	s.start(1, 2)
	s.create("t", []int32{1, 2})
	s.stop(2)
	s.klamm("topic delete t --yes", 6, "")
	tools := s.tools()
	s.await("the deletion waits only for broker 2", func() bool {
		d, err := tools.Deletion(t.Context(), "t")
		return err == nil && d.Gone() == 1
	})
	s.klamm("consume t", 3, "Bring it back")
	s.klamm("undo t --dry-run", 0, "Broker 2 is down")
	s.klamm("undo t --yes", 0, "Restored t")
	s.start(2)
	s.wantEnds("t", 3)
}

func TestTheWaysBackFollowACLs(t *testing.T) {
	s := newWaysSite(t, map[string]string{"super.users": "User:root", "allow.everyone.if.no.acl.found": "true"})
	s.deleteRecords("t", 1)
	s.delete("t")
	allowOnly(t, s.admin(), kadm.NewACLs().Topics("t"), kadm.OpDescribeConfigs)
	s.klamm("undo t --yes", 3, "no way back")
	v := s.first().visitor(t)
	if page := v.get("/find?q=t") + v.get("/deletions"); strings.Contains(page, "name=t") || strings.Contains(page, "topic t<") {
		t.Errorf("the console shows the topic: %s", page)
	}
	allowOnly(t, s.admin(), kadm.NewACLs().Topics("t"), kadm.OpDescribe)
	s.klamm("undo t --yes", 0, "Restored t") // by CREATE on the cluster
	s.klamm("undo t --yes", 4, "this needs an ACL")
}

func TestTheConsoleLeadsToTheWaysBack(t *testing.T) {
	s := newWaysSite(t, nil)
	v := s.first().visitor(t)
	s.deleteRecords("t", 3)
	ways := v.shows(v.follow(v.get("/topics/t"), "Bring them back"), "3 records from the undo entries")
	v.shows(v.press(v.follow(ways, "Undo"), "Undo"), "Brought back 3 records")
	s.point()

	v.post("/topics/t/delete", url.Values{"name": {"t"}})
	// The response comes when clients no longer see the topic, and the console reuses its list of deletions for a moment.
	s.await("the console has seen the end of the deletion", func() bool {
		return !strings.Contains(v.get("/undo?name=t"), "from the pending deletions")
	})
	v.shows(v.get("/find?q=t"), `href="/undo?name=t"`)
	ways = v.shows(v.follow(v.get("/topics/t"), "Bring it back"), "from the trash", "from the backup")
	v.shows(v.follow(ways, "Restore"), "Restore it")

	v.post("/trash/t/purge", url.Values{"name": {"t"}})
	preview := v.shows(v.follow(v.get("/deletions"), "Restore"), "Restore t from the backup?", "new topic id")
	v.shows(v.press(preview, "Restore"), " t from the backup.")
	s.wantEnds("t", 3)
	s.awaitStart("t", 0)
	v.shows(v.get("/backup/t/restore"), "A topic has the name t now", `name="as"`)
	v.shows(v.get("/backup/t/restore?at=soon"), "not the time of a restore point")
	v.shows(v.get("/undo?name=%3Cb%3E"), "Bring back &lt;b&gt;", "no way back")
}

func TestTheConsoleShowsAPreviewBeforeItRestoresATakenName(t *testing.T) {
	s := newWaysSite(t, nil)
	v := s.first().visitor(t)
	deleted := v.post("/topics/t/delete", url.Values{"name": {"t"}})
	s.create("t", []int32{1})
	v.shows(v.press(deleted, "Undo"), "Swap the two")
}
