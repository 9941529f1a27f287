package recovery_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// deletedWithRecords returns a broker with a deleted topic t that has a record.
func deletedWithRecords(t *testing.T, settings map[string]string) (*ops.Client, coord.Store) {
	t.Helper()
	return deletedWithRecordsIn(t, t.TempDir(), settings)
}

func deletedWithRecordsIn(t *testing.T, dir string, settings map[string]string) (*ops.Client, coord.Store) {
	t.Helper()
	settings["log.trash.retention.ms"] = "3600000"
	engine := memstore.New()
	r := testbroker.StartOn(t, testbroker.Config(t, dir, settings), engine.Client())
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if err := r.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	testbroker.DeleteTopic(t, adm, "t")
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, engine.Client()
}

func awaitEmptyTrash(t *testing.T, store coord.Store) {
	t.Helper()
	w := store.NewWatcher()
	defer w.Close()
	for {
		w.Add(coord.TrashPath, coord.WatchChildren)
		names, err := store.Children(t.Context(), coord.TrashPath)
		if err != nil {
			t.Fatal(err)
		}
		if len(names) == 0 {
			return
		}
		if _, err := w.Next(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// dirOnDisk returns a directory on a disk. Every disk is more than one percent full, but the memory that other tests
// use may be empty.
func dirOnDisk(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/var/tmp", "klamm-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func TestDeletedTopicsGiveWayOnAFullDisk(t *testing.T) {
	c, store := deletedWithRecordsIn(t, dirOnDisk(t), map[string]string{"log.trash.disk.percent": "1"})
	awaitEmptyTrash(t, store)
	testbroker.AwaitAudited(t, c, "broker 1: remove deleted topic t for good, because a disk is full")
}

func TestNoRestorationIsPromisedOnAFullDisk(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, dirOnDisk(t), map[string]string{"log.trash.disk.percent": "100", "web.access": "full"}))
	adm := kadm.NewClient(r.Client(t))
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err := errors.Join(err, testbroker.CreateTopic(t, adm, "t", nil)); err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	testbroker.DeleteTopic(t, adm, "t") // it stays in the trash, because it has no files
	if err := errors.Join(testbroker.CreateTopic(t, adm, "t", nil), r.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	const warning = "has no room to keep the records for an undo"
	browser, earlier := r.Browser(t), []string{}
	for _, path := range []string{"/topics/t/delete", "/selected/delete?topic=t", "/topics/t/truncate?before=all",
		"/settings?of=topic/t&key=retention.ms&value=0"} {
		earlier = append(earlier, browser.Get(path))
	}
	r.Command(t, "", "config set brokers log.trash.disk.percent=1", 0)
	r.AwaitPage(t, "/topics/t/delete", warning)
	for _, preview := range earlier { // they have promised an undo
		browser.Shows(browser.Confirm(preview), "Not done: nothing was deleted, because a disk of broker 1 "+warning)
	}
	for _, line := range []string{"topic delete t", "topic truncate t", "topic set t retention.ms=0", "config set brokers log.retention.ms=1"} {
		if _, said := r.Command(t, "", line+" --yes", 1); !strings.Contains(said, warning) || !strings.Contains(said, "--purge") {
			t.Errorf("%s says %s", line, said)
		}
	}
	r.Command(t, "", "topic set t retention.ms=30d --yes", 0)
	browser.Shows(browser.Get("/topics/t/delete"), warning, "to confirm", "Delete permanently")
	browser.Shows(browser.Get("/topics/t/truncate?before=all"), warning, "Delete records permanently")
	browser.Shows(browser.Get("/settings?of=topic/t&key=retention.ms&value=0"), warning, "Change permanently")
	r.ReadValues(t, "t", 1)

	r.Command(t, "", "topic protect t", 0) // nobody can purge its records, but the disk needs a way out
	r.Command(t, "", "topic truncate t --purge --yes", 0)
	r.Command(t, "", "topic unprotect t --yes", 0)
	browser.Shows(browser.Change("/topics/t/delete"), "Deleted t")
}

func (s *site) setBrokers(key, value string) {
	s.Helper()
	_, err := s.Ops().ChangeBrokerSettings(s.Context(), -1, map[string]string{key: value}, nil, false)
	s.Check(err)
}

// The floor is above the size of any disk, so the disk is full.
func TestAFullDiskRefusesAMergeAndSparesTheRecordsThatASwapLeaves(t *testing.T) {
	a := newAccident(t, 1)
	a.Create("other", []int32{1})
	large := func(topic string) {
		r := &kgo.Record{Topic: topic, Value: make([]byte, 900_000)}
		a.Check(a.producer().ProduceSync(t.Context(), r).FirstErr())
	}
	large("other")
	a.Delete("t")
	large("t")
	a.setBrokers("log.disk.floor.bytes", "1000000000000000")
	a.AwaitFinding("disk-full", true)

	err := testbroker.CreateTopic(t, a.Admin(), "t", map[string]*string{"trash.restore": new("latest"), "trash.restore.merge": new("true")})
	_, explained := a.Ops().RestoreTopic(t.Context(), ops.Restore{Topic: "t"}, true)
	if !errors.Is(err, kerr.PolicyViolation) || explained == nil || !strings.Contains(explained.Error(), "do not fit") {
		t.Fatalf("a merge on a full disk: %v; its preview: %v", err, explained)
	}
	asked := false
	swapped := a.bringBack(ops.Restore{Swap: true, ConfirmSwap: func(*ops.Restored) error { asked = true; return nil }})
	if !asked {
		t.Error("the swap has not asked")
	}
	a.Delete("other") // it is younger than the stand-in, which would give way first
	testbroker.AwaitAudited(t, a.Ops(), "broker 1: remove deleted topic other for good, because a disk is full")
	a.restore(ops.Restore{Topic: swapped.Swapped[0], As: "newer"})
	ends, err := a.Admin().ListEndOffsets(t.Context(), "newer")
	if err != nil || ends["newer"][0].Offset+ends["newer"][1].Offset+ends["newer"][2].Offset != 1 {
		t.Errorf("the stand-in ends at %v, %v", ends, err)
	}
}

func TestAFullDiskSparesTheRecordsThatAStoppedMergeLeaves(t *testing.T) {
	a := newAccident(t, 1)
	a.Create("other", []int32{1})
	a.Check(a.producer().ProduceSync(t.Context(), &kgo.Record{Topic: "other", Value: make([]byte, 900_000)}).FirstErr())
	a.Delete("t")
	a.begin("hangs", &kgo.Record{Value: make([]byte, 900_000)})
	a.holdAborts()
	a.beginMerge()
	a.awaitWaiting("still open")
	a.setBrokers("log.disk.floor.bytes", "1000000000000000")
	swapped := a.bringBack(ops.Restore{Swap: true})
	a.Delete("other")
	testbroker.AwaitAudited(t, a.Ops(), "broker 1: remove deleted topic other for good, because a disk is full")
	a.restore(ops.Restore{Topic: swapped.Swapped[0], As: "newer"})
}

func TestTheTrashKnowsTheAgeOfItsRecords(t *testing.T) {
	began := time.Now().Truncate(time.Millisecond)
	c, _ := deletedWithRecords(t, map[string]string{"log.trash.disk.percent": "100"})
	testcluster.Await(t, "the broker reports the age", func() (bool, string) {
		deleted, err := c.DeletedTopics(t.Context())
		return err == nil && !deleted[0].OldestAt.Before(began) && !deleted[0].OldestAt.After(time.Now()), fmt.Sprint(deleted, err)
	})
}

// JSON has no time beyond the year 9999.
func TestTimestampsInMicrosecondsDoNotHideTheTrash(t *testing.T) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(),
		map[string]string{"log.trash.disk.percent": "100", "log.trash.retention.ms": "3600000"}))
	const never = "=9223372036854775807"
	r.Command(t, "", "topic create t -p 1 message.timestamp.after.max.ms"+never+" trash.retention.ms"+never, 0)
	r.Command(t, `{"partition":0,"timestamp":1700000000123456,"value":"v"}`, "topic import t -", 0)
	r.Command(t, "", "topic delete t --yes", 0)
	testcluster.Await(t, "the broker reports its replica", func() (bool, string) {
		list, _ := r.Command(t, "", "trash list -o json", 0)
		return strings.Contains(list, `"on"`), list
	})
	r.Command(t, "", "undo t --yes", 0)
	if got, _ := r.Command(t, "", "consume t", 0); got != "v\n" {
		t.Errorf("the restored topic has %q", got)
	}
}

func TestADeletedTopicIsPurgedByRequest(t *testing.T) {
	c, store := deletedWithRecords(t, map[string]string{"log.trash.disk.percent": "100"})
	if d, err := c.PurgeTopic(t.Context(), "t", false); err != nil || d.Topic != "t" || d.Until.Before(time.Now()) {
		t.Fatalf("purged %+v, %v", d, err)
	}
	awaitEmptyTrash(t, store)
	var e *ops.Error
	if _, err := c.PurgeTopic(t.Context(), "t", false); !errors.As(err, &e) || e.Kind != ops.NotFound {
		t.Errorf("purged twice: %v", err)
	}
	if _, err := c.RestoreTopic(t.Context(), ops.Restore{Topic: "t"}, false); err == nil {
		t.Error("restored after it was purged")
	}
}

func TestNobodyPurgesALockedTrash(t *testing.T) {
	c, _ := deletedWithRecords(t, map[string]string{"log.trash.locked": "true", "log.trash.disk.percent": "100"})
	var e *ops.Error
	if _, err := c.PurgeTopic(t.Context(), "t", false); !errors.As(err, &e) || e.Kind != ops.Denied {
		t.Errorf("purged: %v", err)
	}
	if _, err := c.RestoreTopic(t.Context(), ops.Restore{Topic: "t"}, false); err != nil {
		t.Error(err)
	}
}

// The topic that loses its name goes to the trash, so the two can be swapped back.
func TestADeletedTopicIsSwappedWithTheOneThatTookItsName(t *testing.T) {
	t.Parallel()
	c, _ := deletedWithRecords(t, map[string]string{"log.trash.disk.percent": "100"})
	second, err := c.CreateTopic(t.Context(), ops.NewTopic{Name: "t"}, false)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.CreateTopic(t.Context(), ops.NewTopic{Name: "t-restored"}, false); err != nil { // as klamm suggests it
		t.Fatal(err)
	}
	first, err := c.RestoreTopic(t.Context(), ops.Restore{Topic: "t", Swap: true}, false)
	if err != nil {
		t.Fatal(err)
	}
	now, err := c.Topic(t.Context(), "t")
	if err != nil || now.ID != first.ID || now.ID == second.ID {
		t.Errorf("topic %v has the name, %v", now, err)
	}
	back, err := c.RestoreTopic(t.Context(), ops.Restore{Topic: "t", Swap: true}, false)
	if err != nil || back.ID != second.ID {
		t.Errorf("swapped back: %v, %v", back, err)
	}
}

// The coordinators would take the records for their own state.
func TestATopicIsNotRestoredAsAnInternalOne(t *testing.T) {
	t.Parallel()
	c, _ := deletedWithRecords(t, map[string]string{"log.trash.disk.percent": "100"})
	_, err := c.RestoreTopic(t.Context(), ops.Restore{Topic: "t", As: "__transaction_state"}, false)
	if err == nil || !strings.Contains(err.Error(), "only brokers write") {
		t.Errorf("restored: %v", err)
	}
}
