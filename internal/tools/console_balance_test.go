package tools_test

import (
	"cmp"
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

func TestTheConsoleRemovesABrokerAndBalancesTheCluster(t *testing.T) {
	t.Parallel()
	cluster, stop := testbroker.Dev(t, t.TempDir(), 3, map[string]string{"web.access": "full"})
	defer stop()
	c, err := ops.Open(t.Context(), cluster.Bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.CreateTopic(t.Context(), ops.NewTopic{Name: "orders", Partitions: 6, Copies: 2}, false); err != nil {
		t.Fatal(err)
	}
	b := &testbroker.Browser{T: t, URL: cluster.Web, Client: http.DefaultClient}
	var page string
	await := func(want string, load func() string) {
		t.Helper()
		if !testcluster.Poll(t, func() bool { page = html.UnescapeString(load()); return strings.Contains(page, want) }) {
			t.Fatalf("without %q: %s", want, cmp.Or(testbroker.MainPart(page), page))
		}
	}
	open := func(path string) func() string {
		return func() string { _, body, _ := testbroker.Get(t, cluster.Web+path); return body }
	}
	// press opens a preview and presses its button.
	press := func(path string) func() string {
		return func() string {
			preview := open(path)()
			if strings.Contains(preview, "data-preview") {
				return b.Confirm(preview)
			}
			return preview
		}
	}

	await("This reassigns 4 partitions", open("/brokers/3/remove"))
	outdated := b.Get("/brokers/3/remove")
	await("Started to reassign", press("/brokers/3/remove"))
	b.Shows(b.Confirm(outdated), "Not done: partition ", "was reassigned in the meantime")
	await(`href="/brokers/3/remove"`, open("/moves"))
	await("You can stop it for good.", press("/brokers/3/remove"))
	await("Broker 3 is decommissioned.", open("/moves"))
	if strings.Contains(page, "Finish decommissioning") {
		t.Errorf("the job has not ended: %s", testbroker.MainPart(page))
	}
	await("Broker 3 is decommissioned.", open("/brokers"))
	await("Broker 3 is decommissioned.", open("/brokers/3"))
	await("Broker 3 is decommissioned.", open("/brokers/3/remove"))
	onto3 := url.QueryEscape(`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,3]}]}`)
	await("puts replicas on the decommissioned broker 3", open("/moves/plan/manual?plan="+onto3))
	await("2 replicas need 2 brokers", open("/brokers/2/remove"))
	await("There is no broker 9", open("/brokers/9/remove"))

	await("Broker 3 gets new replicas again.", press("/brokers/3/keep"))
	await("Started to reassign", press("/moves/balance"))
	await("Finish balancing", open("/moves"))
	b.Shows(page, "Remove the throttle")
	await("The cluster is balanced.", press("/moves/balance"))
	if left, err := c.PlanBalance(t.Context(), 0); err != nil || left.Throttled || left.Shares[2].Copies != 4 {
		t.Errorf("after the balance: %+v, %v", left, err)
	}
}
