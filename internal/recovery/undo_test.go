package recovery_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/ops"
)

func newUndoSite(t *testing.T, ids ...int32) *site {
	return &site{testbroker.NewQuickCluster(t, ids...)}
}

// awaitEntries waits until the list has exactly these changes, the newest first, and returns their ids.
func (s *site) awaitEntries(want ...string) (ids []string) {
	s.Helper()
	tools := s.Ops()
	testcluster.Await(s, fmt.Sprint("the undo entries are ", want), func() (bool, string) {
		list, err := tools.Undoable(s.Context())
		var got []string
		ids = nil
		for _, e := range list.Entries {
			got, ids = append(got, e.What+": "+e.Returns), append(ids, e.ID)
		}
		return err == nil && slices.Equal(got, want), fmt.Sprint(got, err)
	})
	return ids
}

func (s *site) undo(id string) *klammapi.UndoResult {
	s.Helper()
	r, err := s.Ops().Undo(s.Context(), id, false)
	s.Check(err)
	return r
}

func (s *site) refusesUndo(id, reason string) {
	s.Helper()
	if _, err := s.Ops().Undo(s.Context(), id, false); err == nil || !strings.Contains(err.Error(), reason) {
		s.Fatalf("the undo returns %v, want %q", err, reason)
	}
}

func (s *site) lastChangeOf(topic string) (none klammapi.Change) {
	changes, err := auditlog.NewReader(s.Ops()).Select(s.Context(), klammapi.ChangeQuery{Last: 1000})
	s.Check(err)
	if at := slices.IndexFunc(changes, func(c klammapi.Change) bool { return c.Topic == topic }); at >= 0 {
		return changes[at]
	}
	return none
}

func (s *site) set(topic, settings string) {
	s.Helper()
	s.ToolPrints("configs --alter --topic "+topic+" --add-config "+settings, "Completed")
}

func (s *site) deleteRecords(topic string, before int64) {
	s.Helper()
	got, err := s.Admin().DeleteRecords(s.Context(), kadm.Offsets{topic: {0: {Topic: topic, At: before}}})
	s.Check(errors.Join(err, got.Error()))
}

func (s *site) awaitStart(topic string, want int64) {
	s.Helper()
	admin := s.Admin()
	testcluster.Await(s, fmt.Sprint(topic, " starts at ", want), func() (bool, string) {
		got, err := admin.ListStartOffsets(s.Context(), topic)
		start, found := got.Lookup(topic, 0)
		return err == nil && found && start.Err == nil && start.Offset == want, fmt.Sprint(start, err)
	})
}

// awaitChecks returns after retention checks that began later than the call, on the brokers that run.
func (s *site) awaitChecks() {
	s.Helper()
	name := "clock-" + cluster.NewTopicID().String()
	s.Create(name, slices.Collect(maps.Keys(s.Brokers)))
	s.set(name, "retention.ms=1,trash.retention.ms=0")
	for _, base := range []int64{0, 3} {
		for id := range s.Brokers {
			s.Await("a retention check", func() bool { return len(s.dirs(id, name+"-0/"+logfile.Name(base, ".log"))) == 0 })
		}
		s.Produce(name, 0)
	}
}

// committedRecords reads a topic with read_committed, up to a record with the value "end".
func (s *site) committedRecords(topic string) (values []string) {
	s.Helper()
	cl := s.First().Client(s, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(s.Context(), testcluster.Patience)
	defer cancel()
	for last := ""; last != "end"; s.Check(ctx.Err()) {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			last, values = string(r.Value), append(values, fmt.Sprint(r.Offset, string(r.Value)))
		}
	}
	return values
}

func TestAfterAnUndoEachReplicaEqualsATwin(t *testing.T) {
	for change, hide := range map[string]func(*site){
		"delete records of topic t":     func(s *site) { s.deleteRecords("t", -1) },
		"set retention.ms=1 of topic t": func(s *site) { s.set("t", "retention.ms=1") },
		"set log.retention.ms=1 of all brokers": func(s *site) {
			s.ToolPrints("configs --alter --broker-defaults --add-config log.retention.ms=1", "Completed")
		},
	} {
		t.Run(change, func(t *testing.T) {
			s := newUndoSite(t, 1, 2, 3)
			s.Create("t", []int32{2, 3})
			s.Create("twin", []int32{1})
			s.set("twin", "retention.ms=-1")
			s.set("t", "segment.ms=1")
			cl := s.First().Client(t, kgo.TransactionalID("x"))
			for _, value := range []string{"a", "aborted", "b", "aborted", "end"} {
				s.Check(cl.BeginTransaction())
				s.Check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)},
					&kgo.Record{Topic: "twin", Value: []byte(value)}).FirstErr())
				s.Check(cl.EndTransaction(t.Context(), value != "aborted"))
			}
			want := s.committedRecords("twin")
			s.committedRecords("t") // it has the last marker
			hide(s)
			id := s.awaitEntries(change + ": 13 records")[0]

			s.Stop(2)
			s.Check(os.RemoveAll(s.Home(2)))
			s.Start(2)
			s.Move("t", 1, 2, 3)
			s.Delete("t")
			s.restore(ops.Restore{Topic: "t"})
			s.Await("the records are still hidden", func() bool { // a new coordinator may repeat the last marker
				return regexp.MustCompile(`t:0:1\d`).MatchString(s.Tool("get-offsets --topic t --time earliest"))
			})
			s.awaitISR("t", 3)
			s.Stop(3)
			if r := s.undo(id); len(r.Notes) > 0 {
				t.Error(r.Notes)
			}
			s.Start(3)
			s.awaitISR("t", 3)
			s.awaitChecks()
			for _, replicas := range [][]int32{{1, 2, 3}, {2, 3}, {3}} {
				s.Move("t", replicas...)
				if got := s.committedRecords("t"); !slices.Equal(got, want) {
					t.Errorf("brokers %v have %v, want %v", replicas, got, want)
				}
			}
			s.awaitEntries()
		})
	}
}

func (s *site) awaitISR(topic string, size int) {
	s.Helper()
	s.Await("the ISR of "+topic, func() bool {
		var reads coord.Reads
		state := reads.PartitionState(cluster.TopicPartition{Topic: topic})
		return reads.Do(s.Context(), s.Engine.Client()) == nil && len(state.Value.ISR) == size
	})
}

func TestClientsSeeNoHiddenRecords(t *testing.T) {
	s := newUndoSite(t, 1, 2)
	s.Create("t", []int32{1, 2})
	s.set("t", "retention.ms=1")
	s.awaitStart("t", 3)
	s.Await("both replicas report no bytes", func() bool {
		return strings.Count(s.Tool("log-dirs --describe --topic-list t"), `"size":0`) == 2
	})
	s.ToolPrints("configs --alter --topic t --delete-config retention.ms", "Completed")
	s.Stop(2, 1)
	s.Start(1, 2)
	s.awaitChecks()
	s.awaitStart("t", 3)
	for _, at := range []string{"0", "max-timestamp"} {
		if got := s.Tool("get-offsets --topic t --time " + at); got != "" {
			t.Errorf("the offset for %s is %s", at, got)
		}
	}
	careless := kmsg.ListOffsetsRequest{ReplicaID: 2, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t",
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -2}}}}}
	resp, err := careless.RequestWith(t.Context(), s.First().Client(t))
	if s.Check(err); resp.Topics[0].Partitions[0].Offset != 3 {
		t.Errorf("a client with a replica id gets %+v", resp.Topics)
	}
	s.undo(s.awaitEntries("set retention.ms=1 of topic t: 3 records")[0])
	s.awaitStart("t", 0)
}

// writeOld creates a topic with ten segments of old records, which have some keys.
func (s *site) writeOld(topic, settings string, keys int) {
	s.Helper()
	s.ToolPrints("topics --create --topic "+topic+" --config segment.ms=1000 --config min.cleanable.dirty.ratio=0 "+settings,
		"Created")
	cl := s.First().Client(s)
	for i, value := range strings.Fields("0 1 2 3 4 5 6 7 8 end") {
		s.Check(cl.ProduceSync(s.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, i%keys), Value: []byte(value),
			Timestamp: time.Now().AddDate(0, -1, i)}).FirstErr())
	}
}

func TestAPolicyThatAToolHasResetIsUndone(t *testing.T) {
	s := newUndoSite(t, 1)
	s.First().Command(t, "", "config set brokers log.retention.ms=1 --purge --yes", 0)
	s.writeOld("t", "--config cleanup.policy=compact", 10)
	_, err := s.Admin().AlterTopicConfigsState(t.Context(),
		[]kadm.AlterConfig{{Name: "max.message.bytes", Value: kadm.StringPtr("2000000")}}, "t")
	s.Check(err)
	id := s.awaitEntries("remove cleanup.policy of topic t: 10 records")[0]
	s.undo(id)
	s.awaitChecks()
	for _, setting := range []string{"cleanup.policy=compact", "segment.ms=1000", "max.message.bytes=2000000"} {
		s.ToolPrints("configs --describe --topic t", setting)
	}
	if got := s.committedRecords("t"); len(got) != 10 {
		t.Errorf("the topic has %v", got)
	}
}

func TestCompactionWaitsForItsEntry(t *testing.T) {
	s := newUndoSite(t, 1)
	for _, topic := range []string{"kept", "purged"} {
		s.writeOld(topic, "--config retention.ms=-1", 1)
		s.set(topic, "cleanup.policy=compact")
	}
	ids := s.awaitEntries("set cleanup.policy=compact of topic purged: the settings",
		"set cleanup.policy=compact of topic kept: the settings")
	_, err := s.Ops().PurgeUndo(t.Context(), klammapi.UndoRequest{ID: ids[0]})
	s.Check(err)
	s.Await("the compaction", func() bool { return len(s.committedRecords("purged")) == 1 })
	s.refusesUndo(ids[0], "was purged")
	s.undo(ids[1])
	if got := s.committedRecords("kept"); len(got) != 10 {
		t.Errorf("the topic has %v", got)
	}
}

func TestAnExpiredEntryFreesItsSpaceUnlessTheTopicIsProtected(t *testing.T) {
	s := newUndoSite(t, 1)
	for topic, protected := range map[string]string{"t": "false", "protected": "true"} {
		s.Create(topic, []int32{1})
		s.set(topic, "trash.retention.ms=1,deletion.protection="+protected)
		s.deleteRecords(topic, 3)
	}
	s.Await("the file is gone", func() bool { return len(s.dirs(1, "t-0/*000.log")) == 0 })
	s.refusesUndo(s.lastChangeOf("t").UndoID, "expired at")
	s.undo(s.awaitEntries("delete records of topic protected: 3 records")[0])
	s.awaitStart("protected", 0)
	s.awaitStart("t", 3)
}

func TestAPurgeSaysWhatIsStillOnADisk(t *testing.T) {
	s := newUndoSite(t, 1, 2)
	s.Create("t", []int32{1, 2})
	s.deleteRecords("t", 2)
	s.Stop(2)
	r, err := s.Ops().PurgeUndo(t.Context(), klammapi.UndoRequest{Topic: "t"})
	s.Check(err)
	if len(r.Notes) != 2 || !strings.Contains(r.Notes[0], "broker 2") || !strings.Contains(r.Notes[1], "topic remains t") {
		t.Errorf("the notes are %q", r.Notes)
	}
	s.deleteRecords("t", 3)
	s.undo(s.awaitEntries("delete records of topic t: 1 record")[0])
	s.awaitStart("t", 2)
}

func TestRoutineRequestsMakeNoEntriesAndLeaveTheAuditLog(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	s.Create("app-join-subscription-response-topic", []int32{1})
	s.deleteAsStreams("app-join-subscription-response-topic", 3)
	s.deleteRecords("t", 0)
	s.set("t", "retention.ms=-1")
	admin := s.Admin()
	for i := range 501 {
		rate := kadm.StringPtr(fmt.Sprint(1000 + i))
		_, err := admin.AlterBrokerConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "leader.replication.throttled.rate", Value: rate},
				{Name: "follower.replication.throttled.rate", Value: rate}}, 1)
		s.Check(err)
	}
	s.awaitEntries()
	changes, err := auditlog.NewReader(s.Ops()).Select(t.Context(), klammapi.ChangeQuery{Last: 1000})
	changes = slices.DeleteFunc(changes, func(c klammapi.Change) bool { return c.Routine })
	if s.Check(err); len(changes) != 3 {
		t.Errorf("the audit log has %v, want two creations and a setting", changes)
	}
}

func TestABackupHasItsEntries(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	s.deleteRecords("t", 3)
	s.putBack(s.backUp(), 1)
	s.awaitChecks()
	s.undo(s.awaitEntries("delete records of topic t: 3 records")[0])
	s.awaitStart("t", 0)
}
