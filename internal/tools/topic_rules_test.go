package tools_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/config/topicrule"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// wantOutput runs a command, and checks its exit code and some texts in all that it prints.
func wantOutput(t *testing.T, b *testbroker.Broker, line string, code int, texts ...string) {
	t.Helper()
	stdout, stderr := b.Command(t, "", line, code)
	for _, text := range texts {
		if !strings.Contains(testbroker.SingleSpaced(stdout+stderr), text) {
			t.Errorf("%s prints no %q:\n%s%s", line, text, stdout, stderr)
		}
	}
}

const refusedByPolicy = 5 // the exit code

func TestRulesHoldForEveryWayToCreateOrChangeATopic(t *testing.T) {
	c := testbroker.NewCluster(t)
	c.Settings = map[string]string{"num.partitions": "8", "default.replication.factor": "1", "log.retention.ms": "-1",
		"auto.create.topics.enable": "true"}
	c.Start(1, 2, 3)
	b, admin := c.Brokers[2], c.Admin()
	wantOutput(t, b, "rule set pay.* replicas.min=2 partitions.max=4 retention.max=30d", 0,
		"keep their records for 30d", "rule delete 'pay.*'")

	const replicas, partitions, retention = "the rule pay.* has replicas.min=2", "the rule pay.* has partitions.max=4",
		"the rule pay.* has retention.max=30d"
	for line, rule := range map[string]string{
		"--replication-factor 1": replicas, "--replica-assignment 1,2": replicas,
		"--partitions 5": partitions, "--replica-assignment 1:2,1:2,1:2,1:2,1:2": partitions,
		"--config retention.ms=-1": retention, "--config retention.ms=2592000001": retention,
		"--config cleanup.policy=compact,delete --config retention.ms=-1": retention,
	} {
		c.ToolPrints("topics --create --topic pay.bad "+line, rule)
	}
	wantOutput(t, b, "topic create pay.bad --replication-factor 1 --dry-run", refusedByPolicy, replicas)

	wantOutput(t, b, "topic create pay.in", 0, "4 partitions")
	wantOutput(t, b, "topic create pay.state cleanup.policy=compact --partitions 1", 0)
	auto := c.Brokers[3].Client(t, kgo.AllowAutoTopicCreation())
	c.Check(auto.ProduceSync(t.Context(), &kgo.Record{Topic: "pay.auto"}).FirstErr())
	for _, topic := range []string{"pay.in", "pay.auto"} {
		b.AwaitOutput(t, "topic describe -o json "+topic, `"retention.ms": *"2592000000"`)
		c.ToolPrints("topics --describe --topic "+topic, "PartitionCount: 4\tReplicationFactor: 2")
	}
	wantOutput(t, b, "topic create free", 0, "8 partitions")

	wantOutput(t, b, "topic alter pay.in retention.ms=31d", refusedByPolicy, retention)
	wantOutput(t, b, "topic alter pay.state cleanup.policy=delete --yes", refusedByPolicy, retention)
	c.ToolPrints("topics --alter --topic pay.in --partitions 5", partitions)
	replaced, err := admin.AlterTopicConfigsState(t.Context(), []kadm.AlterConfig{{Name: "segment.ms", Value: new("60000")}}, "pay.in")
	c.Check(errors.Join(err, replaced[0].Err))
	b.AwaitOutput(t, "topic describe -o json pay.in", `"retention.ms": *"2592000000",\s*"segment.ms"`)

	fewer := kadm.AlterPartitionAssignmentsReq{}
	fewer.Assign("pay.in", 0, []int32{1})
	moved, err := admin.AlterPartitionAssignments(t.Context(), fewer)
	if r := moved["pay.in"][0]; err != nil || !errors.Is(r.Err, kerr.PolicyViolation) || !strings.Contains(r.ErrMessage, replicas) {
		t.Errorf("a reassignment to one replica gets %+v, %v", r, err)
	}
	c.Move("pay.in", 3, 1)

	wantOutput(t, b, "rule set pay.audit retention.max=none replicas.min=4", 0, "Only 3 brokers are up")
	wantOutput(t, b, "topic create pay.audit", 1, "because the rule pay.audit has replicas.min=4")
	wantOutput(t, b, "rule delete pay.audit replicas.min", 0, "The rule pay.audit has retention.max=none.")
	wantOutput(t, b, "topic create pay.audit retention.ms=-1", 0, "4 partitions")
	wantOutput(t, b, "rule delete pay.*", 0, "rule set 'pay.*' replicas.min=2 partitions.max=4 retention.max=30d")
	wantOutput(t, b, "topic create pay.bad --replication-factor 1", 0)
}

func TestTopicsThatBreakARuleKeepWorking(t *testing.T) {
	c := testbroker.NewQuickCluster(t, 1, 2)
	b := c.First()
	c.Create("pay.old", []int32{1}, []int32{1})
	wantOutput(t, b, "topic alter pay.old retention.ms=-1", 0)
	wantOutput(t, b, "rule set * replicas.min=2 partitions.max=1 retention.max=30d", 0,
		"keep working (replicas.min: pay.old; partitions.max: pay.old; retention.max: pay.old)")
	c.WantFindings("rule-broken", "1 topic breaks replicas.min=2 of the rule *: pay.old.",
		"1 topic breaks partitions.max=1 of the rule *: pay.old.", "1 topic breaks retention.max=30d of the rule *: pay.old.")
	b.AwaitPage(t, "/rules", "Some topics break retention.max: pay.old")

	c.Produce("pay.old", 0)
	c.Move("pay.old", 2)
	wantOutput(t, b, "topic alter pay.old max.message.bytes=2MB", 0)
	b.AwaitOutput(t, "topic describe -o json pay.old", `"max.message.bytes": *"2000000",\s*"retention.ms": *"-1"`)
	wantOutput(t, b, "topic alter pay.old retention.ms=90d --yes", 0)
	wantOutput(t, b, "topic alter pay.old retention.ms=91d", refusedByPolicy, "retention.max=30d")
	c.Delete("pay.old")
	wantOutput(t, b, "trash restore pay.old --yes", 0)
	c.WantEnds("pay.old", 6, 3)
	wantOutput(t, b, "group reset-offsets readers --topic pay.old --to earliest --yes", 0) // it creates an internal topic
}

func TestABudgetOnlyRefusesTheProducersOfItsTopics(t *testing.T) {
	c := testbroker.NewQuickCluster(t, 1)
	b, producer := c.First(), c.First().Client(t, kgo.DisableIdempotentWrite(), kgo.RecordRetries(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	write := func(topic string) error {
		return producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 300_000)}).FirstErr()
	}
	for _, topic := range []string{"pay.a", "pay.b", "other"} {
		c.Create(topic, []int32{1})
	}
	wantOutput(t, b, "rule set pay.* bytes.max=1MB", 0, "It matches 2 topics.")
	c.Check(errors.Join(write("pay.a"), write("pay.a"), write("pay.b")))
	c.WantFindings("limit-near", "Broker 1 uses 90 % of bytes.max of the rule pay.* (901 kB of 1.0 MB).")
	c.Check(write("pay.a"))
	if err := write("pay.b"); !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatalf("a batch beyond the budget gets %v", err)
	}
	c.WantFindings("limit-reached", "Broker 1 uses 120 % of bytes.max of the rule pay.* (1.2 MB of 1.0 MB).")
	wantOutput(t, b, "rule list", 0, "pay.* bytes.max=1MB 2 1.2 MB on broker 1", "is used up")
	b.AwaitPage(t, "/rules", "used up")
	b.AwaitPage(t, "/rules?filter=shop", "1 rule.", "No pattern has this text.")
	c.Check(write("other"))
	if n := len(b.ReadValues(t, "pay.a", 6)); n != 6 {
		t.Errorf("a consumer gets %d records", n)
	}

	// Its records share a segment, which stays on the disk.
	var ends kadm.Offsets
	ends.AddOffset("pay.a", 0, -1, -1)
	deleted, err := c.Admin().DeleteRecords(t.Context(), ends)
	c.Check(errors.Join(err, deleted.Error()))
	c.Await("room in the budget", func() bool { return write("pay.b") == nil })

	wantOutput(t, b, "rule set pay.* bytes.max=500kB", 2, "refuse produce requests for them at once", "Add --yes")
	wantOutput(t, b, "rule set * bytes.max=500kB", 0)
	wantOutput(t, b, "rule delete pay.*", 2, "count toward the budget of *, and use it up")
	wantOutput(t, b, "rule set pay.* bytes.max=500kB --yes", 0, "refuse produce requests for them at once")
}

func TestABadRuleNamesItsKeyAndChangesNothing(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	for args, want := range map[string]string{
		"pay.* replica.min=3":                   "did you mean replicas.min?",
		"pay.* bytes.max=1GB replicas.min=lots": `replicas.min: "lots" is not a number`,
		"pay.* retention.max=30":                "retention.max=30 has no unit",
		"pay.* retention.max=soon":              `retention.max: "soon" is not a duration`,
		"pay.* retention.max=0":                 "retention.max must be above 0",
		"pay.* bytes.max=20XB":                  `bytes.max: "20XB" is not an amount`,
		"pay.* partitions.max=-5":               "partitions.max must be above 0",
		"pay.* partitions.max=":                 "partitions.max has no value",
		"pay.* bytes.max=1GB bytes.max=2GB":     "bytes.max is given twice",
		"pay.go pay.txt bytes.max=1GB":          "put the pattern in quotes",
		"*.dlq bytes.max=1GB":                   "has a * before its end",
		"__consumer_offsets bytes.max=1GB":      "is an internal topic",
	} {
		wantOutput(t, b, "rule set "+args, 2, want)
	}
	_, err := b.Ops(t).AlterRule(t.Context(), klammapi.Brokers{1}, "pay.*", topicrule.Change{Set: topicrule.Limits{"x": 1}}, nil)
	if err == nil || !strings.Contains(err.Error(), `"x" is not a limit`) {
		t.Errorf("the broker answers %v", err)
	}
	wantOutput(t, b, "rule set pay.* bytes.max=1GB --dry-run", 0, "Nothing has changed.")
	wantOutput(t, b, "rule delete pay.*", 3, "there is no rule pay.*")
	wantOutput(t, b, "rule list", 0, "There are no rules")
}

func TestRulesAreRefusedBesideKafka(t *testing.T) {
	t.Parallel()
	store := memstore.New().Client()
	b := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), store)
	wantOutput(t, b, "rule set a* replicas.min=1", 0)
	b.AddKafka(t, store)
	wantOutput(t, b, "rule set b* replicas.min=1", 1, "needs klamm on all brokers, and broker 2 runs Kafka")
	wantOutput(t, b, "rule delete a*", 0, "Deleted the rule a*.")
}

func TestATeamSeesItsRulesAndCannotChangeThem(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	set := func(c *ops.Client, pattern string) error {
		limits := topicrule.Limits{topicrule.PartitionsMax: 2, topicrule.BytesMax: 1e9}
		p, err := change.AlterRule(t.Context(), c, pattern, topicrule.Change{Set: limits})
		if err == nil {
			_, err = p.CarryOut(t.Context(), c)
		}
		return err
	}
	s.check(errors.Join(set(s.admin, "*"), set(s.admin, "pay.*"), set(s.admin, "secret.*")))
	s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: "all", Kind: "topic",
		Name: "pay.", Prefix: true}}))
	anna, err := ops.Open(t.Context(), s.brokers, kgo.SASL(scram.Auth{User: "anna", Pass: "first"}.AsSha512Mechanism()))
	s.check(err)
	defer anna.Close()
	rules, _, err := anna.TopicRules(t.Context())
	if err != nil || len(rules) != 2 || rules[0].Pattern != "*" || rules[1].Pattern != "pay.*" {
		t.Errorf("she sees %+v, %v", rules, err)
	}
	if err := set(anna, "pay.big"); !ops.Denied.Is(err) {
		t.Errorf("her preview gets %v", err)
	}
	all := topicrule.Change{Unset: topicrule.Keys()}
	if _, err := anna.AlterRule(t.Context(), klammapi.Brokers{1}, "pay.*", all, nil); !ops.Denied.Is(err) {
		t.Errorf("her deletion gets %v", err)
	}
	_, err = anna.CreateTopic(t.Context(), ops.NewTopic{Name: "pay.wide", Partitions: 3}, false)
	if !ops.Protected.Is(err) {
		t.Errorf("her topic gets %v", err)
	}
	testbroker.AwaitAudited(t, s.admin, "User:anna: create topic pay.wide")
	refused, err := auditlog.NewReader(s.admin).Select(t.Context(), klammapi.ChangeQuery{Last: 1, Text: "pay.wide"})
	if err != nil || refused[0].Refused != "a rule, a limit or a setting does not allow it" {
		t.Errorf("the audit log has %+v, %v", refused, err)
	}
	testbroker.AwaitAudited(t, s.admin, "User:anna: change the rule pay.*")
	testbroker.AwaitAudited(t, s.admin, "User:admin: set the rule pay.*: partitions.max=2 bytes.max=1GB")
}
