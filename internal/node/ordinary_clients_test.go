package node

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/klammapi"
)

func (s *site) commitAs(admin *kadm.Client, group string, partition int32, at int64) {
	s.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("t", partition, at, -1)
	s.check(admin.CommitAllOffsets(s.Context(), group, offsets))
}

func (s *site) wantFindingsAbout(code string, want ...string) {
	s.Helper()
	state, err := s.tools().Examine(s.Context())
	s.check(err)
	var got []string
	for _, f := range state.Findings() {
		if f.Code == code {
			got = append(got, f.What)
		}
	}
	if !slices.Equal(got, want) {
		s.Errorf("%s: got %q, want %q", code, got, want)
	}
}

func TestAScriptsResetIsUndoneWholeAfterAConsumerWithManyConnections(t *testing.T) {
	const partitions = 24
	s := newUndoSite(t, 1)
	script := s.admin()
	_, err := script.CreateTopic(t.Context(), partitions, 1, nil, "t")
	s.check(err)
	for p := range int32(partitions) {
		consumer := s.admin()
		for at := range int64(5) {
			s.commitAs(consumer, "g", p, at)
		}
	}
	for p := range int32(partitions) {
		s.commitAs(script, "g", p, 100)
	}
	s.undo(s.awaitEntries("reset offsets of group g: 24 offsets")[0])
	offsets, err := script.FetchOffsets(t.Context(), "g")
	s.check(err)
	for p := range int32(partitions) {
		if at := offsets["t"][p].At; at != 4 {
			t.Errorf("partition %d is at %d, want 4", p, at)
		}
	}
}

func TestResetsThatLookLikeAConsumerAreUndoneFromTheAuditLog(t *testing.T) {
	s := newUndoSite(t, 1)
	s.create("t", []int32{1})
	admin := s.admin()
	s.commit(admin, "t", 1)
	s.commit(admin, "t", 2)
	id := s.awaitEntries("reset offsets of group g: 1 offset")[0]
	s.commit(admin, "t", 3)
	s.commit(admin, "t", 4)
	s.awaitEntries()
	changes, err := s.tools().SelectChanges(t.Context(), klammapi.ChangeQuery{Last: 1000})
	s.check(err)
	if !slices.ContainsFunc(changes, func(c klammapi.Change) bool { return c.UndoID == id }) {
		t.Errorf("the audit log lacks %s: %v", id, changes)
	}
	s.undo(id)
	s.wantCommitted("t", 1)
}

func TestAFinalDeletionEndsTheEarlierEntries(t *testing.T) {
	s := newUndoSite(t, 1)
	s.create("t", []int32{1})
	s.deleteRecords("t", 1)
	id := s.awaitEntries("delete records of topic t: 1 record")[0]
	s.set("t", "trash.retention.ms=0")
	if text := s.tools().Outlook(t.Context(), "t").ForTruncation(); !strings.Contains(text, "earlier changes") {
		t.Errorf("the preview says %q", text)
	}
	s.deleteRecords("t", 3)
	s.refusesUndo(id, "was purged")
}

func TestAPersonsDeletionInARepartitionTopicIsUndone(t *testing.T) {
	const topic = "app-counts-repartition"
	s := newUndoSite(t, 1)
	s.create(topic, []int32{1})
	s.deleteRecords(topic, 1)
	s.deleteAsStreams(topic, 2)
	s.undo(s.lastChangeOf(topic).UndoID)
	s.awaitStart(topic, 0)
}

func (s *site) deleteAsStreams(topic string, before int64) {
	s.Helper()
	streams := kadm.NewClient(s.first().client(s, kgo.ClientID("app-0b9e1f0c-5d0a-4c57-9d0e-3f2a1b4c5d6e-admin")))
	got, err := streams.DeleteRecords(s.Context(), kadm.Offsets{topic: {0: {Topic: topic, At: before}}})
	s.check(err)
	s.check(got.Error())
}

func TestATransactionMarkerIsNoMissedRecord(t *testing.T) {
	s := newUndoSite(t, 1)
	s.create("t", []int32{1})
	cl := s.first().client(t, kgo.TransactionalID("x"))
	s.check(cl.BeginTransaction())
	s.check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("end")}).FirstErr())
	s.check(cl.EndTransaction(t.Context(), kgo.TryCommit))
	s.committedRecords("t") // it has the marker
	s.commitAs(s.admin(), "done", 0, 4)
	s.commitAs(s.admin(), "late", 0, 3)

	use, err := s.tools().TopicUse(t.Context(), "t")
	s.check(err)
	if use.Stored.String() != "4 records" || use.Readers[0].Behind != 1 || use.Readers[1].Behind != 0 {
		t.Errorf("the preview has %v, and the groups %+v", use.Stored, use.Readers)
	}

	onlyLateHasMissed := func() {
		t.Helper()
		s.wantFindingsAbout("group-missed-records", "Group late has missed up to 1 record.")
		g, err := s.tools().Group(t.Context(), "done")
		s.check(err)
		if g.Missed != 0 {
			t.Errorf("group done has missed %d", g.Missed)
		}
	}
	s.deleteRecords("t", -1)
	onlyLateHasMissed()
	s.awaitFinding("unread-records-hidden", true) // groups are noted in the order of their names
	list, err := s.tools().Undoable(t.Context())
	s.check(err)
	if got := list.Entries[0].Unread; !slices.Equal(got, []string{"late"}) {
		t.Errorf("the entry names the groups %v", got)
	}
	_, err = s.tools().PurgeUndo(t.Context(), klammapi.UndoRequest{Topic: "t"})
	s.check(err)
	s.await("the segment is gone", func() bool { return len(s.dirs(1, "t-0/*000.log")) == 0 })
	onlyLateHasMissed()
}

func TestAConsumerWithAssignIsNotReportedAsStopped(t *testing.T) {
	s := newUndoSite(t, 1)
	s.create("t", []int32{1})
	member := s.first().client(t, kgo.ConsumerGroup("left"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	s.check(member.CommitRecords(t.Context(), member.PollFetches(t.Context()).Records()...))
	member.Close()
	s.commitAs(s.admin(), "flink", 0, 3)
	records := make([]*kgo.Record, 12_000)
	for i := range records {
		records[i] = &kgo.Record{Topic: "t"}
	}
	s.check(s.first().client(t).ProduceSync(t.Context(), records...).FirstErr())
	s.wantFindingsAbout("group-without-members", "Group left has no members.")
}
