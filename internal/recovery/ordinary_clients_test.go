package recovery_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/auditlog"
)

func (s *site) commitAs(admin *kadm.Client, group string, partition int32, at int64) {
	s.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("t", partition, at, -1)
	s.Check(admin.CommitAllOffsets(s.Context(), group, offsets))
}

func TestAScriptsResetIsUndoneWholeAfterAConsumerWithManyConnections(t *testing.T) {
	const partitions = 24
	s := newUndoSite(t, 1)
	script := s.Admin()
	_, err := script.CreateTopic(t.Context(), partitions, 1, nil, "t")
	s.Check(err)
	for p := range int32(partitions) {
		consumer := s.Admin()
		for at := range int64(5) {
			s.commitAs(consumer, "g", p, at)
		}
	}
	for p := range int32(partitions) {
		s.commitAs(script, "g", p, 100)
	}
	s.undo(s.awaitEntries("reset offsets of group g: 24 offsets")[0])
	offsets, err := script.FetchOffsets(t.Context(), "g")
	s.Check(err)
	for p := range int32(partitions) {
		if at := offsets["t"][p].At; at != 4 {
			t.Errorf("partition %d is at %d, want 4", p, at)
		}
	}
}

func TestResetsThatLookLikeAConsumerAreUndoneFromTheAuditLog(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	admin := s.Admin()
	s.commit(admin, "t", 1)
	s.commit(admin, "t", 2)
	id := s.awaitEntries("reset offsets of group g: 1 offset")[0]
	s.commit(admin, "t", 3)
	s.commit(admin, "t", 4)
	s.awaitEntries()
	changes, err := auditlog.NewReader(s.Ops()).Select(t.Context(), klammapi.ChangeQuery{Last: 1000})
	s.Check(err)
	if !slices.ContainsFunc(changes, func(c klammapi.Change) bool { return c.UndoID == id }) {
		t.Errorf("the audit log lacks %s: %v", id, changes)
	}
	s.undo(id)
	s.wantCommitted("t", 1)
}

func TestAFinalDeletionEndsTheEarlierEntries(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	s.deleteRecords("t", 1)
	id := s.awaitEntries("delete records of topic t: 1 record")[0]
	s.set("t", "trash.retention.ms=0")
	if text := s.Ops().Outlook(t.Context(), "t").ForTruncation(); !strings.Contains(text, "earlier changes") {
		t.Errorf("the preview says %q", text)
	}
	s.deleteRecords("t", 3)
	s.refusesUndo(id, "was purged")
}

func TestAPersonsDeletionInARepartitionTopicIsUndone(t *testing.T) {
	const topic = "app-counts-repartition"
	s := newUndoSite(t, 1)
	s.Create(topic, []int32{1})
	s.deleteRecords(topic, 1)
	s.deleteAsStreams(topic, 2)
	s.undo(s.lastChangeOf(topic).UndoID)
	s.awaitStart(topic, 0)
}

func (s *site) deleteAsStreams(topic string, before int64) {
	s.Helper()
	streams := kadm.NewClient(s.First().Client(s, kgo.ClientID("app-0b9e1f0c-5d0a-4c57-9d0e-3f2a1b4c5d6e-admin")))
	got, err := streams.DeleteRecords(s.Context(), kadm.Offsets{topic: {0: {Topic: topic, At: before}}})
	s.Check(err)
	s.Check(got.Error())
}

func TestATransactionMarkerIsNoMissedRecord(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	cl := s.First().Client(t, kgo.TransactionalID("x"))
	s.Check(cl.BeginTransaction())
	s.Check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("end")}).FirstErr())
	s.Check(cl.EndTransaction(t.Context(), kgo.TryCommit))
	s.committedRecords("t") // it has the marker
	s.commitAs(s.Admin(), "done", 0, 4)
	s.commitAs(s.Admin(), "late", 0, 3)

	use, err := s.Ops().TopicUse(t.Context(), "t")
	s.Check(err)
	if use.Stored.String() != "4 records" || use.Readers[0].Behind != 1 || use.Readers[1].Behind != 0 {
		t.Errorf("the preview has %v, and the groups %+v", use.Stored, use.Readers)
	}

	onlyLateHasMissed := func() {
		t.Helper()
		s.WantFindings("group-missed-records", "Group late has missed up to 1 record.")
		g, err := s.Ops().Group(t.Context(), "done")
		s.Check(err)
		if g.Missed != 0 {
			t.Errorf("group done has missed %d", g.Missed)
		}
	}
	s.deleteRecords("t", -1)
	onlyLateHasMissed()
	s.AwaitFinding("unread-records-hidden", true) // groups are noted in the order of their names
	list, err := s.Ops().Undoable(t.Context())
	s.Check(err)
	if got := list.Entries[0].Unread; !slices.Equal(got, []string{"late"}) {
		t.Errorf("the entry names the groups %v", got)
	}
	_, err = s.Ops().PurgeUndo(t.Context(), klammapi.UndoRequest{Topic: "t"})
	s.Check(err)
	s.Await("the segment is gone", func() bool { return len(s.dirs(1, "t-0/*000.log")) == 0 })
	onlyLateHasMissed()
}

func TestAConsumerWithAssignIsNotReportedAsStopped(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	member := s.First().Client(t, kgo.ConsumerGroup("left"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	s.Check(member.CommitRecords(t.Context(), member.PollFetches(t.Context()).Records()...))
	member.Close()
	s.commitAs(s.Admin(), "flink", 0, 3)
	records := make([]*kgo.Record, 12_000)
	for i := range records {
		records[i] = &kgo.Record{Topic: "t"}
	}
	s.Check(s.First().Client(t).ProduceSync(t.Context(), records...).FirstErr())
	s.WantFindings("group-without-members", "Group left has no members.")
}
