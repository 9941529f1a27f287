package tools_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// statement has what a page must say, and what it cannot know.
type statement struct {
	path        string
	says, omits []string
}

func checkStatements(t *testing.T, b *testbroker.Browser, all []statement) {
	t.Helper()
	for _, s := range all {
		page := testbroker.SingleSpaced(testbroker.MainPart(b.Get(s.path)))
		var wrong []string
		for _, text := range s.says {
			if !strings.Contains(page, text) {
				wrong = append(wrong, "lacks "+text)
			}
		}
		for _, text := range s.omits {
			if strings.Contains(page, text) {
				wrong = append(wrong, "has "+text)
			}
		}
		if wrong != nil {
			t.Errorf("%s %q: %s", s.path, wrong, page)
		}
	}
}

func TestPagesSayWhatAUserWithoutPermissionsCannotKnow(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	steps, err := s.admin.PlanSeek(t.Context(), "billing", []string{"orders"}, ops.SeekTo{Oldest: true})
	s.check(err)
	s.check(s.admin.Seek(t.Context(), "billing", steps))
	s.check(s.admin.SetPassword(t.Context(), "nils", "secret", false))
	s.Post("/logout", nil)
	if !testcluster.Poll(t, func() bool {
		return strings.Contains(s.Post("/login", url.Values{"user": {"nils"}, "password": {"secret"}}), "Sign out")
	}) {
		t.Fatal("nils cannot sign in")
	}
	const (
		status     = "needs the permission describe on the cluster"
		settings   = "needs the permission describe-configs on the cluster"
		partitions = "You may describe no topic, or there is none."
		scope      = "only the topics that you may describe"
	)
	checkStatements(t, s.Browser, []statement{
		{"/", []string{"No problem is known", status, partitions, "none that you may see"},
			[]string{"All is well", "<small>of 0</small>", "The audit log has no changes.", "<dd>0</dd>"}},
		{"/brokers", []string{status, partitions},
			[]string{"<dd>0</dd>", `">0</td>`, "has no backup", "No broker reports", "have reported their status"}},
		{"/brokers/1", []string{status, settings, partitions, "<h2>Connections</h2>", "<h2>Log levels</h2>"},
			[]string{"It leads no partition", "All settings have their defaults", "No partition has records",
				"Leads 0 partitions", "0 topics"}},
		{"/brokers/2", []string{scope}, []string{"No partition has a replica on it"}},
		{"/controller", []string{partitions},
			[]string{"all can be read and written", "Each partition is led by its preferred replica"}},
		{"/transitions?topic=orders", []string{"do not allow you to describe"}, []string{"has no topic"}},
		{"/transitions", []string{scope}, []string{"The history has no transitions."}},
		{"/clients", []string{"of your own user"}, []string{"No application has reached a broker"}},
		{"/groups", []string{"none that you may see"}, []string{"0 groups."}},
		{"/groups/billing", []string{"permission"}, []string{"It has no offsets yet"}},
		{"/transactions", []string{"none that you may see"}, []string{"0 open transactions"}},
		{"/deletions", []string{scope, settings, status, "none that you may see"},
			[]string{"No patterns", "Deletions are final here", "The audit log has no refused deletion."}},
		{"/undo?name=orders", []string{"you can see nothing with this name"}, nil},
		{"/audit", []string{"none that you may see", "audit.topic.enable=true"}, nil},
		{"/more", []string{"nils", `action="/logout"`, "Sign out"}, nil},
	})
}

func TestPagesSayWhatABrokerThatIsDownHides(t *testing.T) {
	c := testbroker.NewCluster(t)
	c.Settings = map[string]string{"offsets.topic.num.partitions": "2", "offsets.topic.replication.factor": "1",
		"transaction.state.log.num.partitions": "2", "transaction.state.log.replication.factor": "1",
		"transaction.state.log.min.isr": "1"}
	c.Start(1)
	c.Start(2)
	c.Create("orders", []int32{1})
	admin := c.Admin()
	c.Await("both internal topics exist", func() bool {
		return admin.FindGroupCoordinators(t.Context(), "a", "b").Ok() && admin.FindTxnCoordinators(t.Context(), "a").Ok()
	})
	for _, group := range []string{"a", "b"} { // each broker coordinates one
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 1, -1)
		c.Check(admin.CommitAllOffsets(t.Context(), group, offsets))
	}
	c.Stop(2)
	c.First().AwaitPage(t, "/brokers", "Broker 2 is down", "<dt>Offline</dt><dd>2</dd>")
	checkStatements(t, c.First().Browser(t), []statement{
		{"/groups", []string{"Some groups are not known", "__consumer_offsets"}, nil},
		{"/transactions", []string{"Some transactions are not known", "__transaction_state"},
			[]string{"No transactional producers."}},
		{"/audit", []string{"The changes through broker 2 are not known"}, nil},
		{"/clients", []string{"The clients of broker 2 are not known"}, nil},
		{"/brokers", []string{"Broker 2 is down"}, []string{"No broker reports a certificate"}},
	})
}

// A broker that starts finds a controller, and has not seen its election.
func TestTheStartOfABrokerIsNoElection(t *testing.T) {
	c := testbroker.NewCluster(t, 1)
	c.Start(2)
	c.Stop(1)
	_, page := c.Brokers[2].AwaitPage(t, "/", "Broker 2 became the controller, epoch 2.")
	if strings.Contains(page, "Broker 1 became the controller") {
		t.Errorf("the overview has an election at the start of broker 2: %s", testbroker.MainPart(page))
	}
	c.Brokers[2].AwaitPage(t, "/controller", "1 change since the brokers started")
}
