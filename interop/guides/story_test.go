//go:build interop

// Package guides runs the code blocks of docs/guide in the order in which a team would meet them, on one cluster.
package guides

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/tests3"
)

func TestMain(m *testing.M) { testcluster.MainProduction(m) }

// story is the life of a cluster. What a guide asks for in words, such as a new machine, is done here.
type story struct {
	*operator
	apps *applications
}

func newStory(t *testing.T) *story {
	s := &story{operator: newOperator(newSite(t))}
	s.apps = &applications{t: t, dir: s.laptop.Dir, read: map[string]bool{}}
	return s
}

func TestTheGuidesInARow(t *testing.T) {
	s := newStory(t)
	for _, chapter := range []func(){
		s.setUp, s.keepRecordsLonger, s.turnOnTheBackup, s.doEverydayWork, s.surviveACrash, s.loseADisk,
		s.addABroker, s.deleteAndUndo, s.renewCertificates, s.replaceTheCA, s.resetTheAdmin, s.decommission,
		s.loseAllHosts,
	} {
		chapter()
		s.takeSteps(s.later)
		s.later = nil
		s.apps.awaitProgress()
		s.runExample(manual.Example{Command: "klamm doctor", Shown: []string{"Nothing found"}})
	}
	s.wantAllOrders()
	s.wantInvoices()
}

func (s *story) wantAllOrders() {
	s.apps.stop()
	records, err := s.try(`klamm consume orders --format '%p/%o %s\n'`)
	if err != nil {
		s.t.Fatalf("%v, and the output ends with\n%s", err, records[max(len(records)-1000, 0):])
	}
	s.apps.wantAllIn(records)
}

func (s *story) setUp() {
	s.install("kafka1", "kafka2", "kafka3")
	s.follow("cluster.md", "A secure cluster")
	s.follow("cluster.md", "The first application")

	// The refusal has a command for the administrator, who is the current context.
	refusal, err := s.try("klamm consume orders --command-config shop/java.properties")
	if err == nil || len(nextSteps(refusal)) != 1 {
		s.t.Fatalf("a producer must be told how it may consume: %v\n%s", err, refusal)
	}
	s.run(nextSteps(refusal)[0])
	s.apps.start(kgo.NewOffset().AtStart())
}

const invoices = 400

// keepRecordsLonger also writes records that any broker with the default retention would delete.
func (s *story) keepRecordsLonger() {
	s.follow("maintenance.md", "Change a setting")
	s.follow("maintenance.md", "Which value counts")
	s.runExample(manual.Example{Command: "klamm doctor", Shown: []string{"setting-not-applied [brokers 1,2,3]"}})
	s.rollingRestart()
	s.stopAtAFaultyFile()
	s.run("klamm topic create invoices --partitions 4")
	client := s.apps.client("prod/admin.properties")
	defer client.Close()
	var records []*kgo.Record
	for n := range invoices {
		records = append(records, &kgo.Record{Topic: "invoices", Key: fmt.Append(nil, n), Value: []byte("invoice"),
			Timestamp: time.Now().AddDate(0, 0, -20)})
	}
	must(s.t, client.ProduceSync(s.t.Context(), records...).FirstErr())
}

func (s *story) wantInvoices() {
	if got := strings.TrimSpace(s.run("klamm consume invoices | wc -l")); got != fmt.Sprint(invoices) {
		s.t.Errorf("%s of %d old records are left", got, invoices)
	}
	if !strings.Contains(s.run("klamm topic describe invoices"), "30 days") {
		s.t.Error("the cluster has lost its retention")
	}
}

// stopAtAFaultyFile breaks the file of the broker that would restart last.
func (s *story) stopAtAFaultyFile() {
	s.run("echo num.partitions=six >> prod/kafka3" + domain + "/server.properties")
	s.wantFailure("klamm cluster init prod", "num.partitions")
	s.run("deploy")
	s.wantFailure("klamm doctor", "setting-invalid [broker 3]")
	restart := manual.Examples(s.t, "guide/maintenance.md", "Rolling restart")[0].Command
	if out := s.wantFailure(restart, "num.partitions"); strings.Contains(out, "can stop") {
		s.t.Fatalf("a broker has stopped before all files were checked:\n%s", out)
	}
	s.run("sed -i /=six/d prod/*/server.properties && deploy")
}

func (s *story) rollingRestart() {
	out := s.follow("maintenance.md", "Rolling restart")
	if n := strings.Count(out, "has restarted with"); n != len(s.hosts) {
		s.t.Fatalf("the command has restarted %d of %d brokers", n, len(s.hosts))
	}
}

func (s *story) turnOnTheBackup() {
	s.laptop.Write("bucket.credentials", tests3.Keys)
	s.follow("backup.md", "Turn it on")
	s.rollingRestart()
	s.follow("backup.md", "See that it works")
}

// doEverydayWork runs the first examples of the guides that no other chapter has.
func (s *story) doEverydayWork() {
	for _, section := range [][2]string{
		{"concepts.md", "Concepts"}, {"tools.md", "Records and the command line"},
		{"cluster.md", "Sizing and capacity planning"}, {"undo.md", "Deleted topics"}, {"groups.md", "Consumer lag"},
		{"monitoring.md", "klamm doctor"}, {"security.md", "Access for an application"},
		{"security.md", "Quotas and limits"}, {"runbook.md", "A limit is near"},
		{"integrations.md", "Topics and ACLs from git"}, {"cluster.md", "Disks"}, {"cluster.md", "etcd and its quorum"},
		{"../reference/s3.md", "S3 and directories"}, {"backup.md", "Monitor and verify it"},
		{"backup.md", "Restore a topic"},
	} {
		s.follow(section[0], section[1])
	}

	client := s.apps.client("prod/admin.properties", kgo.TransactionalID("billing-7"))
	defer client.Close()
	must(s.t, client.BeginTransaction())
	must(s.t, client.ProduceSync(s.t.Context(), &kgo.Record{Topic: "payments"}).FirstErr())
	s.follow("transactions.md", "Transactions and exactly-once semantics")
	must(s.t, client.EndTransaction(s.t.Context(), kgo.TryCommit))
}

func (s *story) surviveACrash() {
	h := s.hosts["kafka3"+domain]
	h.Kill()
	s.apps.awaitProgress()
	s.follow("runbook.md", "Runbook: troubleshooting and recovery")
	s.takeAdviceOfAllAlerts()
	s.start(h)
}

func (s *story) addABroker() {
	s.install("kafka4")
	s.follow("maintenance.md", "Add a broker")
	s.follow("maintenance.md", "Rebalance partitions")
}

func (s *story) deleteAndUndo() { s.follow("undo.md", "Undo") }

func (s *story) renewCertificates() {
	s.follow("certificates.md", "Renew the certificates")
	s.wantCertificatesOfFolder()
}

// wantCertificatesOfFolder checks that each broker presents the newest certificate.
func (s *story) wantCertificatesOfFolder() {
	for name := range s.hosts {
		s.run(fmt.Sprintf("diff <(openssl x509 -in prod/%s/server.pem) "+
			"<(openssl s_client -connect %[1]s:9092 </dev/null 2>/dev/null | openssl x509)", name))
	}
}

func (s *story) replaceTheCA() {
	s.run("rm prod/ca.key")
	s.follow("certificates.md", "Replace the CA")
	s.run("ssh kafka3" + domain + " sudo systemctl restart klamm") // new connections must work half way, too
	s.run("klamm cluster health --wait --timeout 2m")
	s.restartApplicationsWith("ssl.truststore.certificates")
	s.follow("certificates.md", "Switch to the new CA")
	s.wantCertificatesOfFolder()
	s.rollingRestart()
}

// restartApplicationsWith gives the applications a line of the admin's file. From now on, a group that lost its offsets
// would skip records.
func (s *story) restartApplicationsWith(key string) {
	s.apps.stop()
	s.run(fmt.Sprintf("sed -i '/^%s=/d' {shop,billing}/java.properties\n"+
		"grep '^%[1]s=' prod/admin.properties | tee -a {shop,billing}/java.properties >/dev/null", key))
	s.apps.start(kgo.NewOffset().AtEnd())
}

var generatedPassword = regexp.MustCompile(`\b[a-z2-7]{26}\b`)

// resetTheAdmin leaves a password that only the backup can bring to other hosts.
func (s *story) resetTheAdmin() {
	password := generatedPassword.FindString(s.follow("certificates.md", "A lost password of admin"))
	s.run(`sed -i 's/password="[^"]*"/password="` + password + `"/' prod/admin.properties`)
}

// decommission removes a broker that has an etcd member, and is the first address of every client.
func (s *story) decommission() {
	s.follow("maintenance.md", "Decommission a broker")
	s.lose("kafka1")
	s.rollingRestart()
}

var restoreForOthers = regexp.MustCompile(`klamm cluster restore .* --at (\S+) .*`)

func (s *story) loseAllHosts() {
	s.awaitRestorePoint()
	s.apps.awaitProgress()
	s.lose("kafka2", "kafka3", "kafka4")
	s.apps.stop()
	s.install("new2", "new3", "new4")
	s.follow("backup.md", "Prepare the hosts")
	printed := restoreForOthers.FindStringSubmatch(s.follow("backup.md", "Restore the metadata"))
	if printed == nil {
		s.t.Fatal("the restore has printed no command for the other hosts")
	}
	for _, name := range []string{"new3", "new4"} {
		s.run(fmt.Sprintf("ssh %s %q", name+domain, "sudo "+printed[0]))
	}
	s.follow("backup.md", "Start the brokers")

	point, err := time.Parse(time.RFC3339Nano, printed[1])
	must(s.t, err)
	s.apps.forgetSince(point)
	s.restartApplicationsWith("bootstrap.servers")
	s.run("klamm partition losses --dismiss")
}

// awaitRestorePoint waits until the backup has all chapters so far.
func (s *story) awaitRestorePoint() {
	now := time.Now()
	testcluster.Await(s.t, "the backup has a new restore point", func() (bool, string) {
		out, _ := s.try("klamm backup status -o json")
		var status klammapi.Bucket
		return json.Unmarshal([]byte(out), &status) == nil && status.Point.After(now), out
	})
}
