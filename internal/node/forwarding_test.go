package node_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/ops"
)

func createAt(t *testing.T, cl *kgo.Client, topic string, partitions int32) cluster.ErrorCode {
	t.Helper()
	req := kmsg.CreateTopicsRequest{TimeoutMillis: 60_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: partitions, ReplicationFactor: 1}}}
	resp, err := req.RequestWith(t.Context(), cl.SeedBrokers()[0])
	if err != nil {
		t.Fatal(err)
	}
	return cluster.ErrorCode(resp.Topics[0].ErrorCode)
}

func TestAForwardedRequestHasTheACLsTheQuotaAndTheAuditEntryOfItsClient(t *testing.T) {
	s := testbroker.NewCluster(t)
	for _, id := range []int32{1, 2} { // the first becomes the controller
		s.Brokers[id] = testbroker.StartOn(t, testbroker.Config(t, s.Home(id), map[string]string{
			"broker.id": fmt.Sprint(id), "listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "PLAIN",
			"inter.broker.listener.name": "SASL_PLAINTEXT", "sasl.mechanism.inter.broker.protocol": "PLAIN",
			"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:admin",
			"listener.name.sasl_plaintext.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule " +
				`required username="admin" password="p" user_admin="p" user_anna="p";`,
		}), s.Engine.Client())
	}
	as := func(user string) kgo.Opt { return kgo.SASL(plain.Auth{User: user, Pass: "p"}.AsMechanism()) }
	admin, anna := kadm.NewClient(s.First().Client(t, as("admin"))), s.Brokers[2].Client(t, as("anna"), kgo.ClientID("shop"))
	if code := createAt(t, anna, "orders", 1); code != cluster.TopicAuthorizationFailed {
		t.Fatalf("without an ACL: %v", code)
	}
	_, err := admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:anna").AllowHosts("127.0.0.1").Topics("*").
		Operations(kadm.OpCreate).ResourcePatternType(kadm.ACLPatternLiteral))
	s.Check(err)
	s.Await("the ACL allows it", func() bool { return createAt(t, anna, "orders", 1) == cluster.None })
	tools, err := ops.Open(t.Context(), []string{s.First().Addr}, as("admin"))
	s.Check(err)
	defer tools.Close()
	var entries []klammapi.Change
	s.Await("the audit has the creation", func() bool {
		entries, _ = auditlog.NewReader(tools).Select(t.Context(), klammapi.ChangeQuery{Last: 100})
		entries = slices.DeleteFunc(entries, func(c klammapi.Change) bool { return c.Topic != "orders" || c.Refused != "" })
		return len(entries) > 0
	})
	if len(entries) != 1 || entries[0].By != "User:anna" || entries[0].Client != "shop" {
		t.Errorf("the audit has %+v", entries)
	}

	_, err = admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("anna")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "controller_mutation_rate", Value: 0.001}}}})
	s.Check(err)
	n := 0
	s.Await("the quota refuses it", func() bool { // a throttled connection would have to wait
		n++
		return createAt(t, s.Brokers[2].Client(t, as("anna")), fmt.Sprint("t", n), 1) == cluster.ThrottlingQuotaExceeded
	})
	if code := createAt(t, s.Brokers[2].Client(t, as("admin")), "other", 1); code != cluster.None {
		t.Errorf("another user: %v", code)
	}
}

func TestForwardingFollowsTheControllerAndOnlyBrokersMayForward(t *testing.T) {
	s := testbroker.NewCluster(t, 3, 1, 2)
	clients := []*kgo.Client{s.Brokers[1].Client(t), s.Brokers[2].Client(t)}
	for i, cl := range clients {
		if code := createAt(t, cl, fmt.Sprint("before", i), 1); code != cluster.None {
			t.Fatal(code)
		}
	}
	s.Stop(3)
	for i, cl := range clients {
		s.Await("the new controller serves it", func() bool { return createAt(t, cl, fmt.Sprint("after", i), 1) == cluster.None })
	}
	conn, err := wire.Dial(t.Context(), s.First().Addr, wire.ClientConfig{})
	s.Check(err)
	defer conn.Close()
	resp, err := conn.Request(t.Context(), &wire.OwnRequest{Path: "/act-for", Body: []byte(`{"principal":"User:admin"}`)})
	if err != nil || resp.(*wire.OwnResponse).Status != http.StatusForbidden {
		t.Errorf("a client names another one: %+v, %v", resp, err)
	}
}
