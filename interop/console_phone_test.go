//go:build interop

package interop

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// With names of usual length, a phone shows every table and button without scrolling sideways.
func consoleOnAPhone(t *testing.T) {
	b := startBroker(t, "web.access=full", "broker.id=1", "super.users=User:ANONYMOUS",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
		"log.trash.retention.ms=3600000", "log.trash.disk.percent=100",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1",
		"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1",
		"share.coordinator.state.topic.min.isr=1",
		"schema.registry.listen=127.0.0.1:0", "group.share.heartbeat.interval.ms=100", "group.share.min.heartbeat.interval.ms=100")
	for _, line := range []string{
		"topic create payments -p 3", "produce payments", "topic create sessions", "topic delete sessions --yes",
		"user create checkout --yes", "acl allow checkout describe-configs topic payments",
		"quota set user=checkout produce=1MB/s", "config set group/receipt-mailer share.auto.offset.reset=earliest",
	} {
		commandInput(t, "a-line-of-input\n", testcluster.Binary(), strings.Fields(line+" -b "+b.Addr)...).ok(t)
	}
	addSchemas(t, b, "money")
	const worker = `"worker_id":"worker-1.example.net:8083"}` + "\n"
	commandInput(t, "", testcluster.Binary(), "topic", "create", "connect-status", "-b", b.Addr).ok(t)
	commandInput(t, `status-connector-payments-sink={"state":"RUNNING",`+worker+`status-task-payments-sink-0={"state":"FAILED",`+
		`"trace":"org.apache.kafka.connect.errors.ConnectException: Exiting\nCaused by: java.sql.SQLException: no table",`+worker,
		testcluster.Binary(), "produce", "connect-status", "--key-separator", "=", "-b", b.Addr).ok(t)
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	for _, group := range [][]kgo.Opt{
		{kgo.ShareGroup("receipt-mailer")},
		{kgo.ConsumerGroup("fraud-detection"), kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer())},
	} {
		member, err := kgo.NewClient(append(group, kgo.SeedBrokers(b.Addr), kgo.ConsumeTopics("payments"))...)
		if err != nil {
			t.Fatal(err)
		}
		defer member.Close()
		if err := member.PollFetches(ctx).Err(); err != nil {
			t.Fatal(err)
		}
	}
	newVisitor(t).ask("a phone", map[string]any{"web": b.Web, "phone": true, "pages": says{
		"/":                               {"payments"},
		"/brokers":                        {"Decommission"},
		"/brokers/1":                      {"ANONYMOUS"},
		"/topics":                         {"payments"},
		"/topics/payments":                {"a-line"},
		"/topics/payments?tab=partitions": {"ISR"},
		"/topics/payments?tab=access":     {"checkout"},
		"/topics/payments/record":         {"Value", "payments-value"},
		"/topics/payments/delete":         {"Delete payments?"},
		"/trash/sessions":                 {"Restore"},
		"/trash/sessions/purge":           {"Type sessions to confirm"},
		"/moves/plan/manual":              {"preferred leader"},
		"/access/rules":                   {"Principal"},
		"/groups":                         {"receipt-mailer"},
		"/groups/fraud-detection":         {"consumer protocol", "Delete", "consumer.session.timeout.ms"},
		"/groups/fraud-detection/seek":    {"New offset"},
		"/groups/receipt-mailer":          {"share group", "Delete", "In flight", "share.delivery.count.limit"},
		"/schemas":                        {"payments-value"},
		"/schemas/payments-value":         {"Changes from version 1 to 2", "Compare"},
		"/clients":                        {"kgo", "payments"},
		"/connect":                        {"1 failed", "worker-1.example.net:8083"},
		"/connect?name=payments-sink":     {"Start a worker", "Caused by"},
		"/deletions":                      {"sessions"},
		"/undo?name=sessions":             {"the trash", "Restore"},
		"/controller":                     {"is the controller"},
		"/moves/plan":                     {"Replication factor"},
		"/moves/balance":                  {"Replicas"},
		"/access":                         {"ANONYMOUS", "New password"},
		"/audit":                          {"checkout"},
	}})
}
