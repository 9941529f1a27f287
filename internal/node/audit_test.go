package node_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/ops"
)

// auditedCluster returns a cluster, not yet started, with the defaults of the audit log and of its replication.
func auditedCluster(t *testing.T) *testbroker.Cluster {
	c := testbroker.NewCluster(t)
	c.Settings = map[string]string{"audit.topic.enable": testbroker.Default,
		"offsets.topic.replication.factor": testbroker.Default, "controlled.shutdown.enable": testbroker.Default}
	return c
}

// audited returns the texts of the newest entries that have a text, newest first.
func audited(t *testing.T, c *ops.Client, last int, text string) (what []string) {
	t.Helper()
	changes, err := auditlog.NewReader(c).Select(t.Context(), klammapi.ChangeQuery{Last: last, Text: text})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range changes {
		what = append(what, c.What)
	}
	return what
}

func spoolOf(c *testbroker.Cluster, id int32) string {
	return filepath.Join(c.Home(id), "data", logfile.Audit)
}

// firstStored returns the value of the audit topic's first record.
func firstStored(c *testbroker.Cluster) string {
	return strings.TrimPrefix(c.First().ReadValues(c, cluster.AuditTopic, 1)[0], "0-0 ")
}

// awaitStored waits until no entry waits on a running broker.
func awaitStored(c *testbroker.Cluster) {
	c.Helper()
	tools := c.Ops()
	for id := range c.Brokers {
		c.Await("the audit topic has all entries", func() bool {
			var queued []klammapi.Change
			path := klammapi.ChangeQuery{Last: 1}.Path(klammapi.QueuedChangesPath)
			if tools.Conn.AskBroker(c.Context(), id, path, &queued) != nil || len(queued) > 0 {
				return false
			}
			_, err := os.Stat(spoolOf(c, id))
			return errors.Is(err, fs.ErrNotExist)
		})
	}
}

func TestTheAuditLogOutlivesTheBrokerOfAChange(t *testing.T) {
	c := auditedCluster(t)
	c.Start(2) // it is the controller, which makes the changes
	c.Start(1, 3)
	c.First().Command(t, "", "topic create orders", 0)
	c.Stop(2) // at once
	c.Check(os.RemoveAll(c.Home(2)))
	testbroker.AwaitAudited(t, c.Ops(), "User:ANONYMOUS: create topic orders")
	if out, notes := c.First().Command(t, "", "audit", 0); strings.Count(out, "create topic orders") != 1 || notes != "" {
		t.Errorf("klamm audit prints\n%s%s", out, notes)
	}
}

func TestTheAuditTopicGetsItsReplicasWhenBrokersJoin(t *testing.T) {
	c := auditedCluster(t)
	c.Settings["offsets.topic.replication.factor"] = "3" // with which other internal topics wait for three brokers
	c.Start(1)
	c.First().Command(t, "", "topic create orders", 0)
	awaitStored(c)
	c.Start(2, 3)
	adm := c.Admin()
	c.Await("three replicas in the ISR", func() bool {
		topics, err := adm.ListTopicsWithInternal(t.Context(), cluster.AuditTopic)
		return err == nil && len(topics[cluster.AuditTopic].Partitions[0].ISR) == 3
	})
}

func TestClientsReadTheAuditTopicAndCannotChangeIt(t *testing.T) {
	c := auditedCluster(t)
	// None of these defaults may apply to the topic.
	c.Settings = testbroker.Settings(c.Settings, map[string]string{"log.cleanup.policy": "compact", "message.max.bytes": "100"})
	c.Start(1)
	c.First().Command(t, "", "topic create orders", 0)
	awaitStored(c)
	var got klammapi.Change
	c.Check(json.Unmarshal([]byte(firstStored(c)), &got))
	if got.What != "create topic orders" || got.By != "User:ANONYMOUS" || got.Undo != "klamm topic delete orders" {
		t.Errorf("the first record is %+v", got)
	}
	forged := &kgo.Record{Topic: cluster.AuditTopic, Value: []byte(`{"what":"nothing"}`)}
	if err := c.First().Client(t).ProduceSync(t.Context(), forged).FirstErr(); !errors.Is(err, kerr.InvalidTopicException) {
		t.Errorf("a producer gets %v", err)
	}
	adm := c.Admin()
	if _, err := adm.DeleteTopic(t.Context(), cluster.AuditTopic); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a deletion gets %v", err)
	}
	var first kadm.Offsets
	first.AddOffset(cluster.AuditTopic, 0, 1, -1)
	if deleted, err := adm.DeleteRecords(t.Context(), first); err != nil || deleted.Error() == nil {
		t.Errorf("a deletion of records gets %v, %v", deleted, err)
	}
	if topics, err := adm.ListTopics(t.Context()); err != nil || !slices.Equal(topics.Names(), []string{"orders"}) {
		t.Errorf("the topics that are not internal are %v, %v", topics.Names(), err)
	}
}

// Earlier releases kept the last entries of each broker in the file, also those that the topic had.
func TestEntriesOfEarlierReleasesJoinTheAuditLogOnceAndInTheirOrder(t *testing.T) {
	c := auditedCluster(t)
	c.Start(1)
	c.First().Command(t, "", "topic create orders", 0)
	awaitStored(c)
	lines := []string{firstStored(c)}
	c.Stop(1)
	const old = 2500 // more than two pages
	for i := range old {
		at := time.Now().Add(-time.Duration(i+1) * time.Hour).Format(time.RFC3339Nano)
		lines = append(lines, fmt.Sprintf(`{"at":%q,"by":"User:mira","from":"::1","what":"delete topic t%d."}`, at, i))
	}
	slices.Reverse(lines)
	c.Check(os.WriteFile(spoolOf(c, 1), []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	c.Start(1)
	awaitStored(c)

	c.WantEnds(cluster.AuditTopic, 1+old)
	tools := c.Ops()
	if got := audited(t, tools, 2, ""); !slices.Equal(got, []string{"create topic orders", "delete topic t0."}) {
		t.Errorf("the newest entries are %q", got)
	}
	if got := audited(t, tools, 5, fmt.Sprintf("t%d.", old-1)); len(got) != 1 {
		t.Errorf("a search for the oldest entry finds %q", got)
	}
	if got := audited(t, tools, 2*old, ""); len(got) != 1+old {
		t.Errorf("the log has %d entries", len(got))
	}
}

func TestEntriesWaitWhileTheAuditTopicIsOffline(t *testing.T) {
	c := auditedCluster(t)
	c.Settings["offsets.topic.replication.factor"] = "1"
	c.Start(2)
	c.Brokers[2].Command(t, "", "topic create orders", 0)
	c.Start(1)
	awaitStored(c)
	c.Stop(2)
	c.First().Command(t, "", "topic create payments", 0)
	c.Stop(1)
	c.Start(1)
	out, notes := c.First().Command(t, "", "audit", 7)
	if !strings.Contains(out, "create topic payments") || !strings.Contains(notes, "the topic has no leader") {
		t.Errorf("klamm audit prints\n%s%s", out, notes)
	}
	browser := c.First().Browser(t)
	browser.Shows(browser.Get("/audit"), "create topic payments", "the topic has no leader")

	c.Start(2)
	awaitStored(c)
	if got := audited(t, c.Ops(), 5, "create"); !slices.Equal(got, []string{"create topic payments", "create topic orders"}) {
		t.Errorf("the log has %q", got)
	}
}

// Neither the brokers nor the reader have an ACL on the topic, and the reader gets only the entries that it may see.
func TestTheAuditLogFollowsTheACLsAfterARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	settings := map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
		"audit.topic.enable": testbroker.Default}
	b := testbroker.Start(t, testbroker.Config(t, dir, testbroker.Settings(settings,
		map[string]string{"super.users": "User:ANONYMOUS", "audit.topic.enable": "false"})))
	for _, line := range []string{"topic create orders", "topic create payments", "topic alter orders retention.ms=30d",
		"acl allow ANONYMOUS describe topic orders", "acl allow ANONYMOUS cluster-action cluster"} {
		b.Command(t, "", line, 0)
	}
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	b = testbroker.Start(t, testbroker.Config(t, dir, settings))
	if !testcluster.Poll(t, func() bool {
		_, err := os.Stat(filepath.Join(dir, "data", logfile.Audit))
		return errors.Is(err, fs.ErrNotExist)
	}) {
		t.Fatalf("the entries still wait\n%s", b.Log)
	}
	if got := audited(t, b.Ops(t), 10, ""); !slices.Equal(got, []string{"create topic orders"}) {
		t.Errorf("the user sees %q", got)
	}
}

func TestTheAuditTopicWaitsWhileKafkaIsInTheCluster(t *testing.T) {
	c := auditedCluster(t)
	c.Settings["zookeeper.connect"] = "127.0.0.1:1"
	c.Start(1)
	c.First().AddKafka(t, c.Engine.Client())
	c.Await("the topic is off", func() bool {
		log, err := auditlog.NewReader(c.Ops()).Read(t.Context(), klammapi.ChangeQuery{Last: 1})
		return err == nil && log.OnBrokers
	})
	c.First().Command(t, "", "quota set user=mira produce=1MB", 0)
	out, notes := c.First().Command(t, "", "audit", 0)
	if !strings.Contains(out, "mira") || !strings.Contains(notes, "the last 1000 changes of each running broker") {
		t.Errorf("klamm audit prints\n%s%s", out, notes)
	}
}
