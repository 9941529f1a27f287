package clients

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/registry"
	"klamm/internal/broker/registry/coordinator"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/security/sasl"
)

const fullDisk = "The disk of broker 1 is full. klamm doctor has the next step."

// lead gives the eight partitions of a topic, with three replicas each, a leader in an epoch.
func (r *rig) lead(topic string, leader, epoch int32, isr ...int32) {
	state := kmsg.UpdateMetadataRequestTopicState{Topic: topic}
	copy(state.TopicID[:], topic)
	for p := range int32(8) {
		state.PartitionStates = append(state.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{Partition: p,
			Leader: leader, LeaderEpoch: epoch, Replicas: []int32{1, 2, 3}, ISR: isr})
	}
	r.o.Topics.Apply(&kmsg.UpdateMetadataRequest{Version: 8, TopicStates: []kmsg.UpdateMetadataRequestTopicState{state}})
}

// write sends a batch to a partition, which gets a code with a message.
func (r *rig) write(conn *wire.ClientConn, topic string, partition int32, code cluster.ErrorCode, message string) {
	r.t.Helper()
	req := &kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: topic,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition}}}}}
	resp := &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Topic: topic,
		Partitions: []kmsg.ProduceResponseTopicPartition{{Partition: partition, ErrorCode: int16(code), ErrorMessage: &message}}}}}
	r.serve(conn, req, func(got *wire.Request) {
		NoteProduce(got, got.Msg.(*kmsg.ProduceRequest), resp)
		got.Respond(resp, 0)
	})
}

func TestARefusedBatchIsAProblemFromThirtySecondsUntilItsPartitionTakesOne(t *testing.T) {
	for _, c := range []struct {
		code          cluster.ErrorCode
		message, want string
		isr           []int32
	}{
		{cluster.KafkaStorageError, fullDisk, "KAFKA_STORAGE_ERROR: The disk of broker 1 is full. [Free or add disk space.",
			nil},
		{cluster.KafkaStorageError, "", "a log dir of orders-3 has failed", nil},
		{cluster.NotEnoughReplicas, "", "the ISR of orders-3 has 1 replica, and min.insync.replicas is 2", []int32{1}},
		{cluster.NotEnoughReplicas, "Try again.", "NOT_ENOUGH_REPLICAS: Try again.", []int32{1, 2}},
		{cluster.RequestTimedOut, "", "do not acknowledge them in time", nil},
		{cluster.ThrottlingQuotaExceeded, "A new limit is reached.", "THROTTLING_QUOTA_EXCEEDED: A new limit is reached.", nil},
	} {
		withRig(t, func(r *rig) {
			r.lead("orders", 1, 0, c.isr...)
			r.o.Config.ApplyTopic("orders", map[string]string{"min.insync.replicas": "2"})
			conn := r.connect("shop", "till")
			refuse := func(times int) { // in three seconds
				for range times {
					r.write(conn, "orders", 3, c.code, c.message)
					r.write(conn, "orders", 4, cluster.None, "")
					r.pass(time.Second)
				}
			}
			refuse(10)
			r.wantNoProblem("after 27 seconds")
			if recent := r.clients(Everyone())[0].Recent; len(recent) != 1 {
				t.Errorf("got the recent refusals %v", recent)
			}
			refuse(1)
			r.wantProblem("till of user shop: Its batches for topic orders are refused with", c.want)
			r.write(conn, "orders", 3, cluster.None, "")
			r.wantNoProblem("after a success")
		})
	}
}

func TestTheBatchesBehindARefusedOneDoNotHideItsCause(t *testing.T) {
	withRig(t, func(r *rig) {
		r.lead("orders", 1, 0)
		conn := r.connect("shop", "till")
		for range 11 {
			r.write(conn, "orders", 0, cluster.KafkaStorageError, fullDisk)
			r.write(conn, "orders", 0, cluster.OutOfOrderSequenceNumber, "")
			r.write(conn, "orders", 0, cluster.LeaderNotAvailable, "")
		}
		r.wantProblem("is full")
	})
}

func TestAProducerThatCrashesInALoopHasAProblem(t *testing.T) {
	withRig(t, func(r *rig) {
		topics := strings.Fields("a b c d e f g") // more than fit
		for _, topic := range topics {
			r.lead(topic, 1, 0)
		}
		start := func(n int32, code cluster.ErrorCode) { // each instance chooses another partition
			conn := r.connect("shop", fmt.Sprint("till-", n))
			for _, topic := range topics {
				r.write(conn, topic, n, code, fullDisk)
			}
			r.check(conn.Close())
		}
		for n, pause := range []time.Duration{10, 20, 320, 200} {
			start(int32(n), cluster.KafkaStorageError)
			r.pass(pause * time.Second)
		}
		if got := r.problems(Everyone()); len(got) == 0 || !strings.Contains(got[0], "is full") {
			t.Errorf("got %q", got)
		}
		start(7, cluster.None)
		r.wantNoProblem("after a start that works")
	})
}

func TestRefusalsInSeveralFailoversDoNotAddUp(t *testing.T) {
	withRig(t, func(r *rig) {
		conn := r.connect("shop", "till")
		for epoch := int32(0); epoch < 8; epoch += 2 {
			r.lead("orders", 1, epoch, 1)
			for range 5 {
				r.write(conn, "orders", 0, cluster.RequestTimedOut, "")
			}
			r.wantNoProblem("in a failover")
			r.lead("orders", 2, epoch+1, 2) // which takes its batches
			r.pass(20 * time.Second)
		}
		if c := r.clients(Everyone())[0]; len(c.Recent) > 0 {
			t.Errorf("got the recent refusals %v", c.Recent)
		}
	})
}

func TestOnlyAConnectionThatStaysWithTheWrongBrokerIsAProblem(t *testing.T) {
	withRig(t, func(r *rig) {
		r.lead("orders", 2, 1, 2)
		for n := range 60 { // each instance learns of the move when it next writes
			r.write(r.connect("shop", fmt.Sprint("till-", n)), "orders", 0, cluster.NotLeaderOrFollower, "")
			r.wantNoProblem("after a move")
		}
		conn := r.connect("shop", "till-0")
		for range 45 {
			r.write(conn, "orders", 0, cluster.NotLeaderOrFollower, "")
		}
		r.wantProblem("does not lead orders-0", "advertised.listeners")
		r.pass(klammapi.RetryGap)
		r.wantNoProblem("when it no longer tries")
	})
}

func TestAPartitionWithoutALeaderIsAProblemOfThoseWhoWaitForIt(t *testing.T) {
	withRig(t, func(r *rig) {
		r.lead("orders", -1, 1)
		conn := r.connect("shop", "till")
		for range 3 {
			r.lookUp(conn, "orders", cluster.None, -1)
			r.pass(20 * time.Second)
		}
		r.wantProblem("It waits for topic orders, whose partition 0 has no leader.")
		r.lead("orders", 2, 2, 2)
		r.wantNoProblem("with a leader")
	})
}

func TestRefusedFetchesAndCommitsAreAProblemUntilTheyWork(t *testing.T) {
	fetch := func(r *rig, conn *wire.ClientConn, code cluster.ErrorCode) {
		r.exchange(conn, &kmsg.FetchRequest{Version: 11, ReplicaID: -1}, &wire.FetchResponse{Topics: []wire.FetchTopic{
			{Topic: "orders", Partitions: []wire.FetchPartition{{ErrorCode: int16(code)}}}}})
	}
	commit := func(r *rig, conn *wire.ClientConn, code cluster.ErrorCode) {
		r.exchange(conn, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "billing"}, &kmsg.FindCoordinatorResponse{})
		r.exchange(conn, &kmsg.OffsetCommitRequest{Version: 8, Group: "billing"}, &kmsg.OffsetCommitResponse{
			Topics: []kmsg.OffsetCommitResponseTopic{{Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: int16(code)}}}}})
	}
	begin := func(r *rig, conn *wire.ClientConn, code cluster.ErrorCode) {
		r.exchange(conn, &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: new("tx")},
			&kmsg.InitProducerIDResponse{ErrorCode: int16(code)})
	}
	for _, c := range []struct {
		send func(*rig, *wire.ClientConn, cluster.ErrorCode)
		code cluster.ErrorCode
		want string
	}{
		{fetch, cluster.KafkaStorageError, "Its fetches for topic orders are refused with KAFKA_STORAGE_ERROR"},
		{commit, cluster.CoordinatorNotAvailable, "Its commits for group billing are refused with COORDINATOR_NOT_AVAILABLE"},
		{begin, cluster.ConcurrentTransactions, "for transactional id tx are refused with CONCURRENT_TRANSACTIONS"},
		{begin, cluster.InvalidTransactionTimeout, "INVALID_TRANSACTION_TIMEOUT"},
	} {
		withRig(t, func(r *rig) {
			r.lead("orders", 1, 0)
			conn := r.connect("shop", "till")
			for range 31 {
				c.send(r, conn, c.code)
			}
			r.wantProblem(c.want)
			c.send(r, conn, cluster.None)
			r.wantNoProblem("after a success")
		})
	}
}

var serializer = coordinator.Client{Principal: "User:shop", Host: "10.0.0.7", ID: "python/2.16", IsApplication: true}

// askRegistry notes a request such as "GET /subjects" as the leader does to which a client has connected.
func (r *rig) askRegistry(from coordinator.Client, request string, code registry.Code) {
	method, uri, _ := strings.Cut(request, " ")
	q, resp := klammapi.RegistryRequest{Method: method, URI: uri}, klammapi.RegistryResponse{Status: http.StatusOK}
	if code != http.StatusOK {
		resp = registry.ResponseOf(registry.Errorf(code, "That is the reason."))
	}
	r.NoteSchemaDecision(from, q, resp)
	r.NoteSchemaResponse(from, q, resp)
	r.pass(time.Millisecond)
}

func TestARefusalOfTheRegistryIsAProblemUntilTheRequestWorks(t *testing.T) {
	const register = "POST /subjects/orders-value/versions"
	for code, want := range map[registry.Code]string{
		409:   "status 409: That is the reason. [Deploy it with a schema that is compatible with: klamm schema show orders-value",
		42201: "for subject orders-value with status 422: That is the reason.",
		40301: "[klamm acl allow User:shop write topic orders]",
		503:   "status 503: That is the reason. [klamm doctor]",
	} {
		withRig(t, func(r *rig) {
			r.lead(cluster.SchemasTopic, 1, 0)
			for range 3 { // it crashes each time
				r.wantNoProblem("before it has lasted")
				r.askRegistry(serializer, "POST /subjects/orders-key/versions", 200)
				r.askRegistry(serializer, "POST /subjects/orders-value", 40403)
				r.askRegistry(serializer, register, code)
				r.pass(20 * time.Second)
			}
			r.wantProblem("a client of the schema registry with user shop", want)
			r.askRegistry(serializer, register, 200)
			if all := r.clients(Everyone()); len(all) > 0 {
				t.Errorf("after a success, got %+v", all)
			}
		})
	}
}

func TestAClientThatFailsAtTheRegistryIsNotUnreachable(t *testing.T) {
	withRig(t, func(r *rig) {
		r.lead(cluster.SchemasTopic, 1, 0)
		conn, from := r.connect("shop", "till"), serializer
		for range 12 {
			r.lookUp(conn, "orders", cluster.None, 1)
			from.Host = r.clients(Everyone())[0].Hosts[0]
			r.askRegistry(from, "POST /subjects/orders-value/versions", 409)
			r.pass(3 * time.Second)
		}
		r.wantProblem("status 409")
	})
}

func TestLookupsAndToolsAreNoProblemAtTheRegistry(t *testing.T) {
	withRig(t, func(r *rig) {
		r.lead(cluster.SchemasTopic, 1, 0)
		for range 10 {
			r.askRegistry(serializer, "GET /subjects/orders-value/versions/latest", 40401)
			r.askRegistry(coordinator.Client{Principal: "User:shop"}, "POST /subjects/orders-value/versions", 409)
			r.pass(5 * time.Second)
		}
		r.wantNoProblem("after lookups")
		if got := fmt.Sprint(r.SchemaRefusals()); got != "map[401:0 403:0 409:10 422:0 503:0]" {
			t.Errorf("got the counts %s", got)
		}
	})
}

func TestADenialOfTheRegistryIsOnlyShownWithItsTopicAndEndsWithItsACL(t *testing.T) {
	withRig(t, func(r *rig) {
		r.lead(cluster.SchemasTopic, 1, 0)
		for range 3 {
			r.askRegistry(serializer, "POST /subjects/orders-value/versions", 40301)
			r.pass(20 * time.Second)
		}
		other := Everyone()
		other.SeesTopic = func(topic string) bool { return topic != "orders" }
		page := fmt.Sprintf("%+v", r.All(klammapi.ClientsQuery{}, other))
		if len(r.problems(other)) != 1 || strings.Contains(page, "orders") || strings.Contains(page, "reason") {
			t.Errorf("got %s", page)
		}
		r.addRule(acl.Allow, acl.Write, "orders")
		r.wantNoProblem("with the ACL")
	})
}

func TestAFailedLoginAtTheRegistryOnlyNamesAUserThatExists(t *testing.T) {
	for _, c := range []struct {
		cause error
		want  string
	}{
		{&sasl.CredentialError{User: "shop", Exists: true}, "with user shop at 10.0.0.7: The schema registry refuses it " +
			"with status 401: it logs in as shop, with a wrong password."},
		{&sasl.CredentialError{User: "my-password"}, "registry at 10.0.0.7: The schema registry refuses it with status 401"},
		{errors.New("no login"), "basic.auth.user.info"},
	} {
		withRig(t, func(r *rig) {
			stranger := serializer
			stranger.Principal = ""
			for range 3 {
				r.NoteSchemaStranger(stranger, registry.ResponseOf(registry.Errorf(401, "Wrong.")), c.cause)
				r.pass(20 * time.Second)
			}
			r.wantProblem(c.want)
			r.askRegistry(serializer, "GET /schemas/ids/1", 200)
			r.wantNoProblem("after a login")
		})
	}
}
