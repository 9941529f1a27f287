package recovery_test

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/tests3"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
)

// newWaysSite has one broker with a backup and a console that makes changes. Topic t is in a restore point.
func newWaysSite(t *testing.T, settings map[string]string) *bucketSite {
	s := newBucketSite(t)
	s.Settings = testbroker.Settings(testbroker.Settings(s.Settings, settings), map[string]string{"web.access": "full",
		"offsets.topic.replication.factor": "1", "transaction.state.log.replication.factor": "1"})
	s.Start(1)
	s.Create("t", []int32{1})
	s.point()
	return s
}

func TestUndoPrefersTheTrashAndFindsAPurgedTopicInTheBackup(t *testing.T) {
	s := newWaysSite(t, nil)
	s.Delete("t")
	out, _ := s.First().Command(t, "", "undo t --dry-run -o json", 0)
	var got ops.WaysBack
	s.Check(json.Unmarshal([]byte(out), &got))
	if len(got.Ways) != 2 || got.Ways[0].From != ops.FromTrash || got.Ways[1].From != ops.FromBackup {
		t.Errorf("the ways are %s", out)
	}
	s.purge("t")
	s.klamm("topic describe t", 3, "the backup has it. Bring it back: klamm")
	s.klamm("undo t", 2, "Add --yes")
	s.klamm("undo t --yes", 0, "Restored t from the restore point")
	s.WantEnds("t", 3)
	s.klamm("undo t --yes", 1, "topic t exists")
}

func TestUndoFindsTheLastRestorePointWithPurgedRecords(t *testing.T) {
	s := newWaysSite(t, nil)
	s.Produce("t", 0)
	s.point()
	s.klamm("topic truncate t --purge --yes", 0, "")
	s.point()
	s.point()
	s.klamm("backup restore t --as u --dry-run", 1, "is the last with records")
	s.klamm("backup restore t --as u --dry-run --at "+cli.PointTime(time.Now()), 0, "Its records were deleted before this restore point")
	_, errs := s.First().Command(t, "", "undo t --yes", 1)
	options := regexp.MustCompile(`backup restore (.*)`).FindStringSubmatch(errs)
	if options == nil {
		t.Fatalf("no command in %s", errs)
	}
	s.klamm("backup restore --yes --wait "+options[1], 0, "Restored t-restored")
	s.WantEnds("t-restored", 6)
	s.awaitStart("t-restored", 0)

	s.s3.Inject(tests3.Refuse(http.StatusForbidden, "AccessDenied"))
	s.klamm("undo t", 1, "Could not look in the backup")
	v := s.First().Browser(t)
	v.Shows(v.Get("/undo?name=t"), "Could not look in the backup")
}

func TestUndoCancelsADeletionThatWaits(t *testing.T) {
	s := &bucketSite{site: newSite(t)}
	s.Settings = map[string]string{"topic.deletion.offline.replicas": "wait"}
	s.Start(1, 2)
	s.Create("t", []int32{1, 2})
	s.Stop(2)
	s.klamm("topic delete t --yes", 6, "")
	tools := s.Ops()
	s.Await("the deletion waits only for broker 2", func() bool {
		d, err := tools.Deletion(t.Context(), "t")
		return err == nil && d.Gone() == 1
	})
	s.klamm("consume t", 3, "Bring it back")
	s.klamm("undo t --dry-run", 0, "Broker 2 is down")
	s.klamm("undo t --yes", 0, "Restored t")
	s.Start(2)
	s.WantEnds("t", 3)
}

func TestTheWaysBackFollowACLs(t *testing.T) {
	s := newWaysSite(t, map[string]string{"super.users": "User:root", "allow.everyone.if.no.acl.found": "true"})
	s.deleteRecords("t", 1)
	s.Delete("t")
	allowOnly(t, s.Admin(), kadm.NewACLs().Topics("t"), kadm.OpDescribeConfigs)
	s.klamm("undo t --yes", 3, "nothing to undo")
	v := s.First().Browser(t)
	if page := v.Get("/find?q=t") + v.Get("/deletions"); strings.Contains(page, "name=t") || strings.Contains(page, "topic t<") {
		t.Errorf("the console shows the topic: %s", page)
	}
	allowOnly(t, s.Admin(), kadm.NewACLs().Topics("t"), kadm.OpDescribe)
	s.klamm("undo t --yes", 0, "Restored t") // by CREATE on the cluster
	s.klamm("undo t --yes", 4, "this needs an ACL")
}

func TestTheConsoleLeadsToTheWaysBack(t *testing.T) {
	s := newWaysSite(t, nil)
	v := s.First().Browser(t)
	s.deleteRecords("t", 3)
	ways := v.Shows(v.Follow(v.Get("/topics/t"), "Bring them back"), "3 records from the undo entries")
	v.Shows(v.Press(v.Follow(ways, "Undo"), "Undo"), "Brought back 3 records")
	s.point()

	v.Change("/topics/t/delete")
	// The response comes when clients no longer see the topic, and the console reuses its list of deletions for a moment.
	s.Await("the console has seen the end of the deletion", func() bool {
		return !strings.Contains(v.Get("/undo?name=t"), "from the pending deletions")
	})
	v.Shows(v.Get("/find?q=t"), `href="/undo?name=t"`)
	ways = v.Shows(v.Follow(v.Get("/topics/t"), "Bring it back"), "from the trash", "from the backup")
	v.Shows(v.Follow(ways, "Restore"), "Restore t from the trash?")

	v.Change("/trash/t/purge")
	preview := v.Shows(v.Follow(v.Get("/deletions"), "Restore"), "Restore t from the backup?", "new topic id")
	v.Shows(v.Press(preview, "Restore"), " t from the backup.")
	s.WantEnds("t", 3)
	s.awaitStart("t", 0)
	v.Shows(v.Get("/backup/t/restore"), "A topic has the name t now", `name="as"`)
	v.Shows(v.Get("/backup/t/restore?at=soon"), "is not a time")
	v.Shows(v.Get("/undo?name=%3Cb%3E"), "Bring back &lt;b&gt;", "nothing to undo")
}

func TestTheConsoleShowsAPreviewBeforeItRestoresATakenName(t *testing.T) {
	s := newWaysSite(t, nil)
	v := s.First().Browser(t)
	deleted := v.Change("/topics/t/delete")
	s.Create("t", []int32{1})
	v.Shows(v.Press(deleted, "Undo"), "Swap the two")
}
