package recovery_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord/memstore"
	"klamm/internal/coord/migrate"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

// site is a cluster with the steps that the tests of recovery share.
type site struct{ *testbroker.Cluster }

func newSite(t *testing.T, ids ...int32) *site { return &site{testbroker.NewCluster(t, ids...)} }

// restore restores a topic, and checks that the preview and the answer name the same incomplete partitions.
func (s *site) restore(r ops.Restore, incomplete ...int32) {
	s.Helper()
	for _, dry := range []bool{true, false} {
		t, err := s.Ops().RestoreTopic(s.Context(), r, dry)
		if s.Check(err); !slices.Equal(t.Incomplete, incomplete) {
			s.Errorf("with dry=%v the incomplete partitions are %v, want %v", dry, t.Incomplete, incomplete)
		}
	}
}

func (s *site) purge(name string) {
	s.Helper()
	_, err := s.Ops().PurgeTopic(s.Context(), name, false)
	s.Check(err)
}

// dirs returns the directories of a broker that match a pattern.
func (s *site) dirs(id int32, pattern string) []string {
	s.Helper()
	found, err := filepath.Glob(filepath.Join(s.Home(id), "data", pattern))
	s.Check(err)
	return found
}

func (s *site) backUp() migrate.Backup {
	s.Helper()
	b, err := migrate.TakeBackup(s.Context(), s.Engine.Client(), "memory")
	s.Check(err)
	return b
}

// putBack stops the brokers, and starts them again on a new store with the backup.
func (s *site) putBack(b migrate.Backup, ids ...int32) {
	s.Helper()
	s.Stop(ids...)
	state, err := b.Restorable()
	s.Check(err)
	s.Engine = memstore.New()
	_, err = migrate.Copy(s.Context(), state, s.Engine.Client(), nil)
	s.Check(err)
	s.Start(ids...)
}

// The empty replica led because it was the last one in the ISR, and the other one truncated its log.
func TestARestorationKeepsTheLastCopyOfAPartition(t *testing.T) {
	s := newSite(t, 1, 2, 3)
	s.Create("t", []int32{2, 3}, []int32{1, 3})
	s.Stop(3)
	s.Delete("t")
	s.Stop(2)
	s.Check(os.RemoveAll(s.Home(2)))
	s.Start(2)
	if _, err := s.Ops().RestoreTopic(s.Context(), ops.Restore{Topic: "t"}, true); err == nil {
		t.Fatal("the topic can be restored while the only copy of a partition is away")
	}
	s.Start(3)
	s.restore(ops.Restore{Topic: "t"}, 0)
	s.WantEnds("t", 3, 3)
}

// The partition had a leader epoch below those in its logs, and a leader that had given up its replica.
func TestATopicInTheTrashOfABackupReturnsWithItsLaterRecords(t *testing.T) {
	for _, as := range []string{"t", "other"} {
		t.Run(as, func(t *testing.T) {
			s := newSite(t, 1, 2, 3)
			s.Create("t", []int32{1, 2, 3})
			s.Delete("t")
			backup := s.backUp()
			s.restore(ops.Restore{Topic: "t", As: as})
			s.Move(as, 2, 3)
			s.Produce(as, 0)
			s.putBack(backup, 1, 2, 3)
			s.restore(ops.Restore{Topic: "t"})
			s.Produce("t", 0)
			s.WantEnds("t", 9)
			if aside := slices.Concat(s.dirs(2, "*-stray"), s.dirs(3, "*-stray")); len(aside) > 0 {
				t.Errorf("complete logs were set aside: %v", aside)
			}
		})
	}
}

func TestATopicOfABackupFindsItsLogsUnderALaterName(t *testing.T) {
	s := newSite(t, 1)
	s.Create("a", []int32{1})
	backup := s.backUp()
	s.Delete("a")
	s.restore(ops.Restore{Topic: "a", As: "b"})
	s.Produce("b", 0)
	s.putBack(backup, 1)
	s.WantEnds("a", 6)
}

func TestDeletedTopicsAreRestoredWithoutAForgottenBroker(t *testing.T) {
	s := newSite(t, 1, 2, 4)
	s.Create("single", []int32{4}, []int32{1}, []int32{2})
	s.Create("double", []int32{4, 1})
	s.Delete("single")
	s.Delete("double")
	s.Stop(4)
	plan, err := s.Ops().PlanBrokerRemoval(t.Context(), 4, "")
	s.Check(err)
	lost := map[string][]int32{}
	for _, d := range plan.Trash {
		lost[d.Topic] = d.Lost
	}
	if got := fmt.Sprint(lost); got != "map[double:[] single:[0]]" {
		t.Errorf("the preview names the losses %s", got)
	}
	s.Check(s.Ops().Forget(t.Context(), plan))
	s.restore(ops.Restore{Topic: "single"}, 0)
	s.restore(ops.Restore{Topic: "double"})
	s.Produce("single", 0)
	s.WantEnds("single", 3, 3, 3)
	s.WantEnds("double", 3)
	if topics, err := s.Admin().ListTopics(t.Context(), "double"); err != nil || !slices.Equal(topics["double"].Partitions[0].Replicas, []int32{1, 2}) {
		t.Errorf("the replicas are %v, %v", topics["double"].Partitions[0].Replicas, err)
	}
}

func TestABrokerRemovesItsCopyOfARestoredTopicThatWasMovedAway(t *testing.T) {
	s := newSite(t, 1, 3)
	s.Create("a", []int32{1, 3})
	s.Delete("a")
	s.Stop(3)
	s.restore(ops.Restore{Topic: "a"})
	s.Move("a", 1)
	s.Start(3)
	s.Await("broker 3 removes its replica", func() bool { return len(s.dirs(3, "a-0*")) == 0 })
	s.WantEnds("a", 3)
}

func TestARestoredBackupRemovesOnlyWhatItKnows(t *testing.T) {
	s := newSite(t, 1)
	s.Create("known", []int32{1})
	s.Delete("known")
	backup := s.backUp()
	s.Create("later", []int32{1})
	s.Delete("later")
	s.putBack(backup, 1)
	s.Await("the log of the later topic is set aside", func() bool { return len(s.dirs(1, "later-0.*-stray/*.log")) == 1 })
	s.Create("new", []int32{1})
	s.Delete("new")
	s.purge("new")
	s.purge("known")
	s.Await("purged topics are removed", func() bool { return len(s.dirs(1, "known-0*"))+len(s.dirs(1, "new-0*")) == 0 })
}

func TestAnIdempotentProducerContinuesAfterASwap(t *testing.T) {
	s := newSite(t, 1)
	s.Create("t", []int32{1})
	cl := s.First().Client(t, kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(), kgo.StopProducerOnDataLossDetected(), kgo.UnknownTopicRetries(-1))
	write := func() {
		t.Helper()
		err := cl.ProduceSync(t.Context(), &kgo.Record{}).FirstErr()
		if errors.Is(err, kerr.UnknownTopicID) { // franz-go leaves it to the application to accept another topic
			cl.PurgeTopicsFromClient("t")
			err = cl.ProduceSync(t.Context(), &kgo.Record{}).FirstErr()
		}
		s.Check(err)
	}
	write()
	s.Delete("t")
	write() // creates the topic again
	swapped, err := s.Ops().RestoreTopic(t.Context(), ops.Restore{Topic: "t", Swap: true}, false)
	if s.Check(err); len(swapped.Swapped) != 1 {
		t.Errorf("the swap has deleted %v", swapped.Swapped)
	}
	write()
	s.WantEnds("t", 5)
}

// A producer created the topic again between the two steps of a swap, which then had to delete that one, too.
func TestNobodyTakesTheNameDuringASwap(t *testing.T) {
	s := newSite(t, 1)
	s.Create("t", []int32{1})
	s.Delete("t")
	deleted, err := s.Ops().DeletedTopics(t.Context())
	s.Check(err)
	s.Create("t", []int32{1})
	begin, request := "begin", restoreWith(deleted[0].TopicID)
	request["trash.restore.swap"] = &begin
	checked, err := s.Admin().ValidateCreateTopics(t.Context(), -1, -1, request, "t")
	s.Check(errors.Join(err, checked.Error()))
	s.Delete("t")
	if err := testbroker.CreateTopic(t, s.Admin(), "t", nil); err == nil {
		t.Fatal("another topic has taken the name")
	}
	s.restore(ops.Restore{Topic: deleted[0].TopicID})
	s.Delete("t")
	s.Check(testbroker.CreateTopic(t, s.Admin(), "t", nil))
}
