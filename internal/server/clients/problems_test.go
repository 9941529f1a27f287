package clients

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/quota"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/security/sasl"
	"klamm/internal/security/scram"
)

// produce sends a batch of some bytes to orders, which gets a code.
func (r *rig) produce(conn *wire.ClientConn, bytes int, code cluster.ErrorCode, throttle time.Duration) {
	r.t.Helper()
	req := &kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: "orders",
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, bytes)}}}}}
	resp := &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Topic: "orders",
		Partitions: []kmsg.ProduceResponseTopicPartition{{ErrorCode: int16(code)}}}}}
	r.serve(conn, req, func(got *wire.Request) {
		NoteProduce(got, got.Msg.(*kmsg.ProduceRequest), resp)
		got.Respond(resp, throttle)
	})
}

// lookUp asks for the metadata of a topic, which gets a code, or else a leader.
func (r *rig) lookUp(conn *wire.ClientConn, topic string, code cluster.ErrorCode, leader int32) {
	r.t.Helper()
	r.exchange(conn, &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}},
		&kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "kafka", Port: 9092}},
			Topics: []kmsg.MetadataResponseTopic{{Topic: &topic, ErrorCode: int16(code),
				Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: leader}}}}})
}

func (r *rig) deny(conn *wire.ClientConn, req kmsg.Request, op acl.Operation, topic string) {
	r.t.Helper()
	r.serve(conn, req, func(got *wire.Request) {
		NoteDenial(got, op, acl.Topic, topic)
		got.Respond(got.Msg.ResponseKind(), 0)
	})
}

func (r *rig) addRule(permission acl.Permission, op acl.Operation, topic string) {
	r.t.Helper()
	r.check(r.o.Rules.Create(r.t.Context(),
		[]acl.Binding{{Pattern: acl.Pattern{Type: acl.Topic, Kind: acl.Literal, Name: topic},
			Entry: acl.Entry{Principal: "User:shop", Host: "*", Operation: op, Permission: permission}}})[0])
}

func TestInstancesShareARowAndFailoversAreNoProblem(t *testing.T) {
	withRig(t, func(r *rig) {
		first, second := r.connect("shop", "till-1"), r.connect("shop", "till-2")
		for _, code := range []cluster.ErrorCode{cluster.NotLeaderOrFollower, cluster.NotEnoughReplicas,
			cluster.RequestTimedOut,
			cluster.UnknownTopicOrPartition, cluster.KafkaStorageError, cluster.OutOfOrderSequenceNumber, cluster.None} {
			r.produce(first, 14_000, code, 0)
			r.produce(second, 14_000, code, 0)
		}
		r.check(first.Close())
		r.pass(0)
		all := r.clients(Everyone())
		got := fmt.Sprint(len(all), all[0].Name(), all[0].Writes, all[0].Connections, int64(all[0].In))
		if got != "1'till-*' of user shop[orders] 1 2000" {
			t.Errorf("got %s", got)
		}
		r.wantNoProblem("after a failover")
	})
}

func TestSoftwareWithoutAVersionOnlyHasItsName(t *testing.T) {
	withRig(t, func(r *rig) {
		conn := r.connect("", "till")
		_, err := conn.Request(r.t.Context(),
			&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "kgo", ClientSoftwareVersion: "unknown"})
		r.check(err)
		r.produce(conn, 1, cluster.None, 0)
		if got := r.clients(Everyone())[0].Software; len(got) != 1 || got[0] != "franz-go" {
			t.Errorf("got %q", got)
		}
	})
}

func TestBrokersAndKlammsToolsAreLeftOut(t *testing.T) {
	withRig(t, func(r *rig) {
		tool, follower := r.connect("", "klamm"), r.connect("", "broker-2-fetcher")
		_, err := tool.NegotiateVersions(r.t.Context())
		r.check(err)
		r.produce(tool, 1, cluster.MessageTooLarge, 0)
		r.lookUp(follower, "orders", cluster.None, 1)
		r.exchange(follower, &kmsg.FetchRequest{Version: 11, ReplicaID: 2}, &wire.FetchResponse{})
		if all := r.clients(Everyone()); len(all) > 0 {
			t.Errorf("got %+v", all)
		}
	})
}

func TestARejectedBatchIsAProblemUntilTheSettingChangesOrForFiveMinutes(t *testing.T) {
	withRig(t, func(r *rig) {
		conn := r.connect("shop", "till")
		r.produce(conn, 1_500_000, cluster.MessageTooLarge, 0)
		r.produce(conn, 100, cluster.None, 0) // its other records do not bring that one back
		r.wantProblem("1500000 bytes, and max.message.bytes is 1048588",
			"klamm config set topic/orders max.message.bytes=2097152")
		r.o.Config.ApplyTopic("orders", map[string]string{"max.message.bytes": "2097152"})
		r.wantNoProblem("with the new setting")
		r.produce(conn, 100, cluster.InvalidTimestamp, 0)
		r.pass(symptomLasts - 2*time.Second)
		r.wantProblem("INVALID_TIMESTAMP", "clock")
		r.pass(2 * time.Second)
		r.wantNoProblem("five minutes later")
	})
}

func TestADenialNamesTheACLAndEndsWithIt(t *testing.T) {
	withRig(t, func(r *rig) {
		conn := r.connect("shop", "till")
		r.deny(conn, &kmsg.MetadataRequest{Version: 9}, acl.Describe, "orders")
		r.wantProblem("DESCRIBE on topic orders", "For a producer: klamm acl allow User:shop write topic orders")
		r.addRule(acl.Allow, acl.Write, "orders")
		r.wantNoProblem("with the ACL")
		r.addRule(acl.Deny, acl.Read, "*")
		r.deny(conn, &kmsg.ListOffsetsRequest{Version: 4}, acl.Read, "orders")
		r.wantProblem("User:shop may not read every topic", "klamm acl remove User:shop read topic '*' --only deny")
	})
}

func TestAViewerSeesNoMoreThanItsACLsAllow(t *testing.T) {
	withRig(t, func(r *rig) {
		conn := r.connect("shop", "till")
		r.addRule(acl.Deny, acl.All, "named")
		r.produce(conn, 1, cluster.None, 0)
		r.deny(conn, &kmsg.MetadataRequest{Version: 9}, acl.Describe, "named")
		r.deny(conn, &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{TopicID: [16]byte{7}}}},
			acl.Describe, "secret")
		r.produce(r.connect("", "anonymous"), 1, cluster.None, 0)
		none := func(string) bool { return false }
		for name, c := range map[string]struct {
			viewer         Viewer
			rows           int
			shown, missing string
		}{
			"its own user":    {Viewer{Principal: "User:shop"}, 1, "topic named", "secret|orders|may not do everything"},
			"another user":    {Viewer{Principal: "User:billing"}, 0, "", "till"},
			"another address": {Viewer{Principal: cluster.AnonymousPrincipal, Host: "192.0.2.7"}, 0, "", "anonymous"},
			"a cluster's viewer": {Viewer{Principal: "User:mira", SeesCluster: true}, 2, "you may not describe",
				"named|secret|orders"},
		} {
			c.viewer.SeesTopic, c.viewer.SeesGroup, c.viewer.SeesTransaction = none, none, none
			all := r.clients(c.viewer)
			text := fmt.Sprintf("%+v %+v", all, r.All(klammapi.ClientsQuery{}, c.viewer))
			if len(all) != c.rows || !strings.Contains(text, c.shown) {
				t.Errorf("%s gets %s", name, text)
			}
			for hidden := range strings.SplitSeq(c.missing, "|") {
				if strings.Contains(text, hidden) {
					t.Errorf("%s sees %q in %s", name, hidden, text)
				}
			}
		}
	})
}

func TestAFailedLoginOnlyNamesAUserThatExists(t *testing.T) {
	for name, c := range map[string]struct {
		listener string
		login    wire.LoginFunc
		want     []string
	}{
		"wrong password": {"sasl", sasl.Login(scram.SHA512.Name, "shop", "wrong"),
			[]string{"of user shop", "klamm user password shop"}},
		"unknown user": {"sasl", sasl.Login(scram.SHA512.Name, "hunter2", "shop"), []string{"a user that does not exist"}},
		"another SCRAM": {"sasl", sasl.Login(scram.SHA256.Name, "shop", "secret"),
			[]string{"one of these: SCRAM-SHA-512."}},
		"mechanism missing": {"sasl", sasl.Login(sasl.Plain, "hunter2", "x"), []string{"SCRAM-SHA-256, SCRAM-SHA-512"}},
		"no SASL":           {"sasl", nil, []string{"security.protocol=SASL_PLAINTEXT", "SCRAM-SHA-512"}},
		"needless SASL":     {"plain", sasl.Login(sasl.Plain, "hunter2", "x"), []string{"security.protocol=PLAINTEXT"}},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				conn, err := r.dial(c.listener, "till-1", c.login)
				if err == nil {
					_, err = conn.Request(r.t.Context(), &kmsg.MetadataRequest{Version: 9})
				}
				r.pass(time.Second)
				r.wantProblem(c.want...)
				report := fmt.Sprintf("%+v", r.All(klammapi.ClientsQuery{}, Everyone()))
				if err == nil || strings.Contains(report, "hunter2") {
					t.Errorf("the login ends with %v, and the broker reports %s", err, report)
				}
				r.produce(r.connect("shop", "till-2"), 1, cluster.None, 0)
				r.pass(35 * time.Second)
				r.wantNoProblem("after its login")
			})
		})
	}
}

func TestATopicIsOnlyMissingForAClientThatWaitsForIt(t *testing.T) {
	withRig(t, func(r *rig) {
		looks, waits := r.connect("shop", "script"), r.connect("shop", "till")
		r.lookUp(looks, "other", cluster.UnknownTopicOrPartition, -1)
		r.check(looks.Close())
		r.lookUp(waits, "orders", cluster.UnknownTopicOrPartition, -1)
		r.wantNoProblem("at first")
		r.pass(30 * time.Second)
		r.wantProblem("till", "klamm topic create orders")
		r.createTopic("orders")
		r.wantNoProblem("with the topic")
	})
}

func TestAClientThatOnlyAsksForLeadersMayNotReachThem(t *testing.T) {
	withRig(t, func(r *rig) {
		conn := r.connect("", "app")
		for range 30 {
			r.lookUp(conn, "orders", cluster.None, -1)
		}
		r.wantNoProblem("while the partition has no leader")
		for range 20 {
			r.lookUp(conn, "orders", cluster.None, 1)
		}
		r.wantProblem("kafka:9092", "advertised.listeners")
		r.produce(conn, 1, cluster.None, 0)
		for range 30 {
			r.lookUp(conn, "orders", cluster.None, 1)
		}
		r.wantNoProblem("while its leader is dead, and still in the metadata")
	})
}

func TestOnlyAMemberThatReturnsAgainAndAgainIsAProblem(t *testing.T) {
	join := &kmsg.JoinGroupRequest{Version: 8, Group: "g"}
	leave := &kmsg.LeaveGroupRequest{Version: 5, Group: "g",
		Members: []kmsg.LeaveGroupRequestMember{{Reason: kmsg.StringPtr("consumer poll timeout has expired.")}}}
	withRig(t, func(r *rig) {
		for range 5 { // deployments, in which the coordinator also forgets three members at once
			conn := r.connect("shop", "reader")
			r.exchange(conn, join, &kmsg.JoinGroupResponse{})
			r.pass(time.Minute)
			r.exchange(conn, leave, &kmsg.LeaveGroupResponse{})
		}
		conn := r.connect("shop", "reader")
		beat := &kmsg.HeartbeatRequest{Version: 4, Group: "g"}
		for range 3 {
			r.exchange(conn, beat, &kmsg.HeartbeatResponse{ErrorCode: int16(cluster.UnknownMemberID)})
		}
		r.wantNoProblem("after deployments and a failover")
		for range 3 {
			r.wantNoProblem("before the third time")
			r.pass(4 * time.Minute)
			r.exchange(conn, leave, &kmsg.LeaveGroupResponse{})
			r.exchange(conn, join, &kmsg.JoinGroupResponse{})
		}
		r.wantProblem("keep leaving and rejoining group g", "poll timeout has expired", "max.poll.interval.ms")
	})
}

// A member that stops during a rebalance leaves on another connection. Its waiting request then gets UNKNOWN_MEMBER_ID.
func TestARefusedRebalanceIsOnlyARemovalIfItsMemberJoinsAgain(t *testing.T) {
	sync := &kmsg.SyncGroupRequest{Version: 5, Group: "g", MemberID: "m"}
	refuse := func(r *rig) *wire.ClientConn {
		r.pass(4 * time.Minute)
		conn := r.connect("shop", "reader")
		r.exchange(conn, sync, &kmsg.SyncGroupResponse{})
		r.exchange(conn, sync, &kmsg.SyncGroupResponse{ErrorCode: int16(cluster.UnknownMemberID)})
		return conn
	}
	withRig(t, func(r *rig) {
		for range 3 {
			refuse(r)
		}
		r.wantNoProblem("after members have stopped")
		for range 3 {
			r.exchange(refuse(r), &kmsg.JoinGroupRequest{Version: 8, Group: "g"}, &kmsg.JoinGroupResponse{})
		}
		r.wantProblem("removed from group g")
	})
}

func TestInstancesThatFenceEachOtherAreAProblem(t *testing.T) {
	for want, exchange := range map[string]func(*rig, *wire.ClientConn){
		"transactional id tx": func(r *rig, conn *wire.ClientConn) {
			r.exchange(conn, &kmsg.EndTxnRequest{Version: 3, TransactionalID: "tx"},
				&kmsg.EndTxnResponse{ErrorCode: int16(cluster.ProducerFenced)})
		},
		"group.instance.id one": func(r *rig, conn *wire.ClientConn) {
			r.exchange(conn, &kmsg.HeartbeatRequest{Version: 4, Group: "g", InstanceID: kmsg.StringPtr("one")},
				&kmsg.HeartbeatResponse{ErrorCode: int16(cluster.FencedInstanceID)})
		},
	} {
		withRig(t, func(r *rig) {
			for range 3 {
				r.wantNoProblem("before the third time")
				exchange(r, r.connect("shop", "app"))
				r.pass(episodeGap)
			}
			r.wantProblem(want)
		})
	}
}

func TestADeploymentFencesEachStaticMemberOnce(t *testing.T) {
	withRig(t, func(r *rig) {
		fenceAll := func() {
			for n := range 20 {
				beat := &kmsg.HeartbeatRequest{Version: 4, Group: "g", InstanceID: kmsg.StringPtr(fmt.Sprint("pod-", n))}
				r.exchange(r.connect("shop", "app"), beat, &kmsg.HeartbeatResponse{ErrorCode: int16(cluster.FencedInstanceID)})
			}
		}
		fenceAll()
		r.wantNoProblem("after a deployment")
		fenceAll()
		fenceAll()
		r.wantProblem("group.instance.id pod-0")
	})
}

// librdkafka notices the end of its session itself, and joins as a new member without a word.
func TestAMemberThatGivesUpItsSessionHasBeenRemoved(t *testing.T) {
	withRig(t, func(r *rig) {
		join := func(conn *wire.ClientConn) {
			r.exchange(conn, &kmsg.JoinGroupRequest{Version: 5, Group: "g"},
				&kmsg.JoinGroupResponse{ErrorCode: int16(cluster.MemberIDRequired)})
			r.exchange(conn, &kmsg.JoinGroupRequest{Version: 5, Group: "g", MemberID: "m"}, &kmsg.JoinGroupResponse{})
			r.exchange(conn, &kmsg.SyncGroupRequest{Version: 3, Group: "g", MemberID: "m"}, &kmsg.SyncGroupResponse{})
			time.Sleep(time.Minute)
		}
		for range 5 {
			join(r.connect("shop", "app"))
		}
		r.wantNoProblem("after new instances have joined")
		conn := r.connect("shop", "app")
		for range 4 {
			join(conn)
		}
		r.wantProblem("keep being removed from group g", "session.timeout.ms")
	})
}

// A consumer finds its coordinator again and again while it waits for a topic or an ACL.
func TestAClientThatHadAReasonToAskIsNotUnreachable(t *testing.T) {
	for name, fail := range map[string]func(*rig, *wire.ClientConn){
		"missing": func(r *rig, conn *wire.ClientConn) { r.lookUp(conn, "orders", cluster.UnknownTopicOrPartition, -1) },
		"denied": func(r *rig, conn *wire.ClientConn) {
			r.deny(conn, &kmsg.MetadataRequest{Version: 9}, acl.Describe, "orders")
		},
	} {
		withRig(t, func(r *rig) {
			conn := r.connect("shop", "app")
			for range 20 {
				r.exchange(conn, &kmsg.FindCoordinatorRequest{Version: 3}, &kmsg.FindCoordinatorResponse{Host: "kafka", Port: 9092})
				fail(r, conn)
			}
			r.createTopic("orders")
			r.addRule(acl.Allow, acl.Read, "orders")
			r.wantNoProblem("when the topic is no longer " + name)
		})
	}
}

func TestAThrottleNamesItsQuotaAndEndsWithIt(t *testing.T) {
	withRig(t, func(r *rig) {
		shop := quota.Entity{User: quota.NamedPart("shop")}
		r.o.Quotas.SetEntity(shop, map[quota.Kind]float64{quota.Produce: 1 << 20})
		r.produce(r.connect("shop", "till"), 1, cluster.None, time.Second)
		r.wantProblem("producer_byte_rate", "klamm quota set user=shop produce=2097152")
		r.o.Quotas.SetEntity(shop, map[quota.Kind]float64{quota.Produce: 2 << 20})
		r.wantNoProblem("with the new quota")
	})
}

func TestPagesHaveEachClientOnce(t *testing.T) {
	withRig(t, func(r *rig) {
		const n = 2*pageRows + 1
		for i := range n {
			r.admitted.get(klammapi.ClientKey{Principal: "User:shop", ID: fmt.Sprint(i)}, second).seen = seen{connected: second}
		}
		if first := r.Page(klammapi.ClientsQuery{}, Everyone()); len(first.Clients) != pageRows {
			t.Errorf("the first page has %d clients", len(first.Clients))
		}
		all, joined := r.All(klammapi.ClientsQuery{}, Everyone()), r.clients(Everyone())
		if len(all.Clients) != n || len(joined) != n {
			t.Errorf("the pages have %d rows for %d clients, want %d", len(all.Clients), len(joined), n)
		}
	})
}
