package recovery_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/tools/auditlog"
)

func (s *site) commit(admin *kadm.Client, topic string, at int64) {
	s.Helper()
	s.Check(admin.CommitAllOffsets(s.Context(), "g",
		kadm.Offsets{topic: {0: {Topic: topic, At: at, LeaderEpoch: -1, Metadata: "m"}}}))
}

func (s *site) wantCommitted(topic string, want int64) {
	s.Helper()
	got, err := s.Admin().FetchOffsets(s.Context(), "g")
	if o := got[topic][0]; err != nil || o.At != want || o.Metadata != "m" {
		s.Fatalf("the group has %+v in %s, want %d: %v", o, topic, want, err)
	}
}

func TestOffsetsReturnThatExceedOneBatch(t *testing.T) {
	s := newUndoSite(t, 1)
	admin := s.Admin()
	const partitions = 300
	s.Create("a", slices.Repeat([][]int32{{1}}, partitions)...)
	for p := range int32(partitions) {
		offset := kadm.Offset{Topic: "a", Partition: p, LeaderEpoch: -1, Metadata: strings.Repeat("m", 4000)}
		s.Check(admin.CommitAllOffsets(t.Context(), "g", kadm.Offsets{"a": {p: offset}}))
	}
	s.ToolPrints("consumer-groups --delete --group g", "successful")
	s.undo(s.awaitEntries("delete group g: 300 offsets")[0])
	if got, err := admin.FetchOffsets(t.Context(), "g"); err != nil || len(got["a"]) != partitions {
		t.Errorf("the group has %d offsets: %v", len(got["a"]), err)
	}
}

func TestOffsetsReturn(t *testing.T) {
	s := newUndoSite(t, 1)
	admin := s.Admin()
	for _, topic := range []string{"a", "b"} {
		s.Create(topic, []int32{1})
		s.commit(admin, topic, 2)
	}
	member := s.First().Client(t, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("a"), kgo.DisableAutoCommit())
	s.Check(member.PollFetches(t.Context()).Err())
	s.ToolPrints("consumer-groups --delete --group g", "not empty")
	_, err := admin.DeleteOffsets(t.Context(), "g", kadm.TopicsSet{"a": {0: {}}, "b": {0: {}}})
	s.Check(err)
	id := s.awaitEntries("delete offsets of group g: 1 offset")[0]
	s.refusesUndo(id, "has members")
	member.Close()
	s.undo(id)
	s.wantCommitted("b", 2)

	s.ToolPrints("consumer-groups --delete --group g", "successful")
	s.Delete("b")
	s.purge("b")
	s.Create("b", []int32{1})
	if r := s.undo(s.awaitEntries("delete group g: 2 offsets")[0]); r.Count != 1 || len(r.Notes) != 1 {
		t.Errorf("another topic with the name must get no offset: %+v", r)
	}
	s.wantCommitted("a", 2)
}

func TestAResetIsUndoneAndSoIsItsUndo(t *testing.T) {
	const reset = "reset offsets of group g: 1 offset"
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	consumer := s.Admin()
	for at := range int64(100) { // as with assign()
		s.commit(consumer, "t", at)
	}
	s.commit(s.Admin(), "t", 500)
	s.Await("both commits are in the audit log", func() bool { // the consumer's entry is in the list for a moment
		changes, _ := auditlog.NewReader(s.Ops()).Select(t.Context(), klammapi.ChangeQuery{Last: 1000})
		return len(slices.DeleteFunc(changes, func(c klammapi.Change) bool { return c.UndoID == "" })) == 2
	})
	id := s.awaitEntries(reset)[0]
	s.undo(id)
	s.wantCommitted("t", 99)
	s.undo(s.awaitEntries(reset)[0])
	s.undo(id) // changes nothing
	s.wantCommitted("t", 500)
}

func TestTheOffsetsOfAShareGroupReturn(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	const tool = "share-groups --group g "
	has := func(start string) bool {
		return regexp.MustCompile(`g +t +0 +` + start).MatchString(s.Tool(tool + "--describe --offsets"))
	}
	s.Await("the group has an offset", func() bool {
		s.Tool(tool + "--reset-offsets --topic t --to-latest --execute")
		return has("3")
	})
	for _, c := range [][2]string{{"--delete", "delete"}, {"--delete-offsets --topic t", "delete offsets of"},
		{"--reset-offsets --topic t --to-earliest --execute", "reset offsets of"}} {
		if out := s.Tool(tool + c[0]); has("3") {
			t.Fatalf("%s has no effect: %s", c[0], out)
		}
		if s.undo(s.awaitEntries(c[1] + " group g: 1 offset")[0]); !has("3") {
			t.Fatalf("%s is not undone", c[0])
		}
	}
}

func TestAGroupThatMissesHiddenRecordsIsAFinding(t *testing.T) {
	s := newUndoSite(t, 1)
	s.Create("t", []int32{1})
	s.commit(s.Admin(), "t", 1)
	s.deleteRecords("t", 3)
	id := s.awaitEntries("delete records of topic t: 3 records")[0]
	s.AwaitFinding("unread-records-hidden", true)
	s.commit(s.Admin(), "t", 3)
	if r := s.undo(id); len(r.Seeks) != 1 || r.Seeks[0] != klammapi.SeekCommand("g", klammapi.Offsets{"t": {0: 1}}.String()) {
		t.Errorf("the way back for the group is %q", r.Seeks)
	}
	s.AwaitFinding("unread-records-hidden", false)
}

func TestThousandsOfACLsReturn(t *testing.T) {
	s := newUndoSite(t, 1)
	var topics, users []string
	for i := range 50 {
		topics, users = append(topics, fmt.Sprint("topic-", i)), append(users, fmt.Sprint("User:", i))
	}
	admin := s.Admin()
	_, err := admin.CreateACLs(t.Context(), kadm.NewACLs().Topics(topics...).Allow(users[1:]...).Deny(users[0]).
		Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternPrefixed))
	s.Check(err)
	lines := func() []string {
		return slices.Sorted(strings.Lines(strings.ReplaceAll(s.Tool("acls --list"), " ", "")))
	}
	before := lines()
	s.Create("t", []int32{1})
	all := kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 1, ResourcePatternType: 1,
		Operation: 1, PermissionType: 1}}}
	_, err = all.RequestWith(t.Context(), s.First().Client(t))
	s.Check(err)
	list, err := s.Ops().Undoable(t.Context())
	if s.Check(err); len(list.Entries) != 1 || list.Entries[0].Count != 2500 || len(lines()) > 0 {
		t.Fatalf("the entries are %v", list.Entries)
	}
	if s.undo(list.Entries[0].ID); !slices.Equal(lines(), before) {
		t.Error("the ACLs differ")
	}
	if s.lastChangeOf("t").What == "" {
		t.Error("the deletion has pushed the topic out of the audit log")
	}
}
