package recovery_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// liveSite is a broker with the topic t, whose records are a to e.
type liveSite struct {
	*testbroker.Broker
	t *testing.T
}

func newLiveSite(t *testing.T) liveSite {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"log.trash.disk.percent": "100", "web.access": "full",
		"group.consumer.heartbeat.interval.ms": "50", "group.consumer.min.heartbeat.interval.ms": "50"}))
	r.FillTopic(t, "t", []string{"a", "b", "c", "d", "e"})
	return liveSite{r, t}
}

// member joins the group t, reads all records, and commits an offset.
func (s liveSite) member(committed int, opts ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	cl := s.Client(s.t, append(opts, kgo.ConsumerGroup("t"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(50*time.Millisecond), kgo.FetchMaxWait(50*time.Millisecond), kgo.ClientID("shop"))...)
	if err := cl.CommitRecords(s.t.Context(), testbroker.PollRecords(s.t, cl, 5)[:committed]...); err != nil {
		s.t.Fatal(err)
	}
	return cl
}

func (s liveSite) wantNext(cl *kgo.Client, want string) {
	s.t.Helper()
	var got string
	for _, r := range testbroker.PollRecords(s.t, cl, len(want)) {
		got += string(r.Value)
	}
	if got != want {
		s.t.Fatalf("the member gets %q, want %q", got, want)
	}
}

// run runs a command, and checks its exit code and parts of its output.
func (s liveSite) run(line string, code int, texts ...string) {
	s.t.Helper()
	stdout, stderr := s.Command(s.t, "", line, code)
	for _, text := range texts {
		if !strings.Contains(testbroker.SingleSpaced(stdout+stderr), text) {
			s.t.Fatalf("%s does not print %q:\n%s%s", line, text, stdout, stderr)
		}
	}
}

// silentMember joins the group t and gets partition 0. It then sends no heartbeat, like a blocked application.
func (s liveSite) silentMember(protocolType, assignor string, userData []byte) (cl *kgo.Client, id string) {
	s.t.Helper()
	s.run("group reset-offsets t --topic t --to 2 --yes", 0)
	cl = s.Client(s.t, kgo.ClientID("blocked"))
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}
	join := kmsg.JoinGroupRequest{Group: "t", SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000,
		ProtocolType: protocolType,
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: assignor, Metadata: subscription.AppendTo(nil)}}}
	joined, err := join.RequestWith(s.t.Context(), cl)
	if err == nil { // the first response only has the member id
		join.MemberID = joined.MemberID
		joined, err = join.RequestWith(s.t.Context(), cl)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	assignment := kmsg.ConsumerMemberAssignment{UserData: userData,
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0}}}}
	sync := kmsg.SyncGroupRequest{Group: "t", Generation: joined.Generation, MemberID: join.MemberID,
		ProtocolType: &protocolType, Protocol: &assignor,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: join.MemberID, MemberAssignment: assignment.AppendTo(nil)}}}
	synced, err := sync.RequestWith(s.t.Context(), cl)
	if err != nil || synced.ErrorCode != 0 {
		s.t.Fatal(synced, err)
	}
	return cl, join.MemberID
}

func TestALiveResetAndItsUndoReachTheMembers(t *testing.T) {
	for name, protocol := range map[string]kgo.Opt{"eager": kgo.Balancers(kgo.RangeBalancer()),
		"cooperative": kgo.Balancers(kgo.CooperativeStickyBalancer()), "consumer": kgo.ServerSideBalancer()} {
		t.Run(name, func(t *testing.T) {
			s := newLiveSite(t)
			member := s.member(3, protocol)
			s.run("group reset-offsets t --to 1", 6, "has 1 member", "--live") // before it needs a confirmation
			s.run("group reset-offsets t --to 1 --live --dry-run", 0, "reads 2 again")
			s.run("group reset-offsets t --to 1 --live --wait", 2)
			s.run("group reset-offsets t --shift-by -2 --live --yes", 0, "Its members continue at the new offsets.",
				`group reset-offsets t --live --to '{"t":{"0":3}}'`)
			s.wantNext(member, "bcde")
			s.AwaitOutput(t, "audit", "reset the offsets of group t in topic t, live")
			s.run("undo t --yes", 0, "Its members continue at the new offsets.")
			s.wantNext(member, "de")
			s.run("undo t --yes", 0) // the undo of the undo is live, too
			s.wantNext(member, "bcde")

			member.Close()
			s.run("group reset-offsets t --to 4 --live --yes", 0, `group reset-offsets t --to '{"t":{"0":1}}'`)
			s.run("group reset-offsets t --to 5 --live --yes", 0) // a reset is no sign of a consumer
		})
	}
}

func TestALiveResetLeavesOutPartitionsWithUnknownPositions(t *testing.T) {
	s := newLiveSite(t)
	s.run("topic alter t --partitions 2 --yes", 0)
	s.member(3)
	s.run("group reset-offsets t --shift-by 1 --live --yes", 0, "in 1 partition.", `--to '{"t":{"0":3}}'`)
	s.run(`group reset-offsets t --to {"t":{"0":-1}} --live --yes`, 0, "Nothing has changed.")
	if got := s.CommittedOffset(t, "t"); got != 4 {
		t.Errorf("the offset is %d, want 4", got)
	}
}

func TestALiveResetNamesAMemberThatDoesNotFollow(t *testing.T) {
	s := newLiveSite(t)
	cl, id := s.silentMember("consumer", "range", nil)
	s.Client(t, kgo.ConsumerGroup("t"), kgo.ConsumeTopics("t"), kgo.Balancers(kgo.RangeBalancer()),
		kgo.HeartbeatInterval(50*time.Millisecond))
	s.AwaitOutput(t, "group describe t", "2 members") // the second one only waits for the first
	const waits = "waits for blocked (127.0.0.1) to give up its partitions"
	s.run("group reset-offsets t --to 4 --live --yes --timeout 3s", 7, waits, `--live --to '{"t":{"0":2}}'`)
	s.run("group describe t", 0, waits)
	s.AwaitPage(t, "/groups/t", waits)

	leave := kmsg.LeaveGroupRequest{Group: "t", MemberID: id, Members: []kmsg.LeaveGroupRequestMember{{MemberID: id}}}
	if _, err := leave.RequestWith(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	tools, err := ops.Open(t.Context(), []string{s.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer tools.Close()
	progress, err := tools.AwaitReset(t.Context(), "t", func(ops.ResetProgress) {})
	if notes := progress.Notes(); err != nil || len(notes) != 1 || !strings.Contains(notes[0], "blocked (127.0.0.1)") {
		t.Errorf("after the member has left: %q, %v", notes, err)
	}
}

func TestALiveResetIsRefusedWhereItCannotWork(t *testing.T) {
	for reason, begin := range map[string]func(liveSite){
		"Kafka Streams":        func(s liveSite) { s.silentMember("consumer", "stream", []byte("tasks")) },
		"not a consumer group": func(s liveSite) { s.silentMember("connect", "sessioned", nil) },
		"its assignor":         func(s liveSite) { s.silentMember("consumer", "own", []byte("tasks")) },
		"assigns its partitions itself": func(s liveSite) {
			offsets := kadm.Offsets{"t": {0: {Topic: "t", At: 2, LeaderEpoch: -1}}}
			if err := kadm.NewClient(s.Client(s.t)).CommitAllOffsets(s.t.Context(), "t", offsets); err != nil {
				s.t.Fatal(err)
			}
		},
	} {
		t.Run(reason, func(t *testing.T) {
			s := newLiveSite(t)
			begin(s)
			s.run("group reset-offsets t --to 4 --live --yes", 1, reason, "without --live")
			if got := s.CommittedOffset(t, "t"); got != 2 {
				t.Errorf("the offset is %d, want 2", got)
			}
		})
	}
	t.Run("share group", func(t *testing.T) {
		s := newLiveSite(t)
		member := s.Client(t, kgo.ShareGroup("t"), kgo.ConsumeTopics("t"))
		go member.PollFetches(t.Context())
		s.AwaitOutput(t, "group describe t", "1 member")
		s.run("group reset-offsets t --topic t --to 4 --live --yes", 1, "it is a share group")
	})
}

func TestTheConsoleResetsARunningGroup(t *testing.T) {
	s := newLiveSite(t)
	member, v := s.member(3), s.Browser(t)
	preview := v.Shows(v.Get("/groups/t/seek?to=-2"), "continue at the new offsets", "--live")
	if err := member.CommitRecords(t.Context(), &kgo.Record{Topic: "t", Offset: 3, LeaderEpoch: -1}); err != nil {
		t.Fatal(err)
	}
	done := v.Shows(v.Press(preview, "Reset while running"), "Reset the offsets of t in 1 partition.")
	s.wantNext(member, "bcde") // the offset of the preview
	v.Confirm(v.Shows(v.Press(done, "Undo"), "would never read 3 records"))
	s.wantNext(member, "e")
}

func TestALiveSkipDoesNotRewindAGroupThatHasPassedIt(t *testing.T) {
	s := newLiveSite(t)
	member, v := s.member(3), s.Browser(t)
	preview := v.Shows(v.Get("/groups/t/seek?to=%2B1"), "skips 1")
	if err := member.CommitRecords(t.Context(), &kgo.Record{Topic: "t", Offset: 4, LeaderEpoch: -1}); err != nil {
		t.Fatal(err)
	}
	v.Shows(v.Confirm(preview), "has already passed these offsets")
	if got := s.CommittedOffset(t, "t"); got != 5 {
		t.Errorf("the group is at offset %d", got)
	}
}

// Any client can send the commit of a live reset.
func TestALiveResetNeedsTheRightsOfAResetAndIsAudited(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"allow.everyone.if.no.acl.found": "true",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "log.trash.disk.percent": "100"}))
	r.FillTopic(t, "t", []string{"a", "b", "c", "d", "e"})
	s := liveSite{r, t}
	s.silentMember("consumer", "range", nil)
	cl := s.Client(t, testcluster.OffsetsByName())
	commit := func(offset int64) error {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Offset = offset
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group, req.MemberID = "t", klammapi.LiveResetMember
		req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
		resp, err := req.RequestWith(t.Context(), cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	if err := commit(4); err != nil {
		t.Fatal(err)
	}
	s.AwaitOutput(t, "audit", "reset the offsets of group t in topic t, live")
	s.run("undo list -o json", 0, `"live": true`)

	s.run("acl allow User:ANONYMOUS describe group t", 0)
	testcluster.Await(t, "the commit is denied", func() (bool, string) {
		return commit(4) == kerr.GroupAuthorizationFailed, ""
	})
	s.run("group reset-offsets t --to 1 --live --yes", 4)
	s.run("undo t --yes", 4)
}

func TestALiveResetWaitsUntilKafkaHasLeft(t *testing.T) {
	c := testbroker.NewCluster(t)
	c.Settings = map[string]string{"zookeeper.connect": "127.0.0.1:1", "offsets.topic.replication.factor": "1"}
	c.Start(1)
	r := c.First()
	r.FillTopic(t, "t", []string{"a", "b", "c", "d", "e"})
	s := liveSite{r, t}
	s.member(5)
	r.AddKafka(t, c.Engine.Client())
	c.Await("broker 1 limits itself to what Kafka has", func() bool {
		v, err := c.Ops().ClusterVersion(t.Context())
		return err == nil && len(v.NewGroups.KafkaBrokers) > 0
	})
	s.run("group reset-offsets t --topic t --to 2 --live --yes", 1, "on all brokers")
}
