package tools_test

import (
	"bufio"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestThePageOfATopicDoesNotCountTransactionMarkers(t *testing.T) {
	t.Parallel()
	b, _ := testbroker.StartForTransactions(t)
	for _, id := range []string{"a", "b", "c"} {
		if err := b.BeginTransaction(t, id, id, time.Now()).EndTransaction(t.Context(), kgo.TryCommit); err != nil {
			t.Fatal(err)
		}
	}
	b.AwaitPage(t, "/topics/t?tab=partitions", `<td class="n">6</td>`) // the markers are written
	if _, page := b.AwaitPage(t, "/topics/t", ">3 records"); strings.Contains(page, "6 records") {
		t.Errorf("the chart counts markers: %s", testbroker.MainPart(page))
	}
}

func TestThePagesOfTopicsSayWhatAnOfflinePartitionHides(t *testing.T) {
	c := testbroker.NewQuickCluster(t, 1, 2)
	for _, name := range []string{"idle", "idle-and-offline"} {
		topic := ops.NewTopic{Name: name, Partitions: 2, Copies: 2}
		if name != "idle" {
			topic.Copies = 1 // each broker gets one partition
		}
		_, err := c.Ops().CreateTopic(t.Context(), topic, false)
		c.Check(err)
	}
	c.Create("busy", []int32{1}, []int32{2})
	b := c.First()
	tailSays := func(query string) func(text string) {
		resp, err := http.Get(b.Web + "/topics/busy/tail" + query)
		c.Check(err)
		t.Cleanup(func() { _ = resp.Body.Close() })
		lines := bufio.NewScanner(resp.Body)
		return func(text string) {
			t.Helper()
			defer time.AfterFunc(time.Minute, func() { _ = resp.Body.Close() }).Stop()
			for lines.Scan() {
				if strings.Contains(lines.Text(), text) {
					return
				}
			}
			t.Fatalf("the tail%s does not say %q", query, text)
		}
	}
	all := tailSays("")
	all("Shows new records.")
	c.Stop(2)

	b.AwaitPage(t, "/topics/busy?tab=partitions", "<dd>at least ", `<td class="n"><span class="dim">unknown`)
	status, page := b.AwaitPage(t, "/topics?only=unused", `id="t-idle"`,
		"Not known, because a partition does not answer: idle-and-offline.")
	if status != http.StatusOK || strings.Count(page, `id="t-`) != 1 {
		t.Errorf("status %d: %s", status, testbroker.MainPart(page))
	}
	b.AwaitPage(t, "/topics?filter=busy", `<td class="desk"><span class="dim">unknown`)
	all("New records are missing: no leader answers for 1 partition: 1.")
	tailSays("?partition=0")("Shows new records.")
	c.Start(2)
	all("Shows new records.")
}

func TestThePagesOfTopicsDoNotClaimAbsenceWithoutThePermission(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	for path, want := range map[string][]string{
		"/topics/orders":              {"<dt>Retention</dt><dd>unknown", "<dt>Size</dt><dd>unknown", "no group that you may see"},
		"/topics/orders?tab=access":   {"list ACLs"},
		"/topics/orders?tab=groups":   {"or none that you may see"},
		"/topics/orders?tab=settings": {"read the settings of"},
		"/topics?filter=hidden":       {"or none that you may see"},
		"/topics/orders?tab=timeline": nil,
	} {
		page := s.Shows(s.Get(path), want...)
		for _, claim := range []string{"There is no ACL", "no change of this topic.", "0 set", "<dd>no group<", "<dd>-<"} {
			if strings.Contains(page, claim) {
				t.Errorf("%s says %q", path, claim)
			}
		}
	}
}
