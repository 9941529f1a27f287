package tools_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func TestTheSearchKnowsKafkasWords(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"transaction.state.log.num.partitions": "1",
		"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1"}))
	r.FillTopic(t, "oracle-flags", []string{"a"}) // it contains "acl" and "lag"
	r.FillTopic(t, "queue", []string{"a"})
	producer := r.Client(t, kgo.TransactionalID("checkout-1"), kgo.DefaultProduceTopic("queue"),
		kgo.RecordDeliveryTimeout(testcluster.Patience))
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := producer.ProduceSync(t.Context(), kgo.StringRecord("b")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	firstHit := regexp.MustCompile(`^<li><a href="([^"#]+)#?([^"]*)">.*?<small>(.*?)</small>`)
	for text, want := range map[string]struct{ path, note, shows string }{
		"ACL":               {"/access", "page", "<h2>ACLs</h2>"},
		"consumer lag":      {"/groups", "page", "Highest lag"},
		"lag":               {"/groups", "page", "Highest lag"},
		"ISR":               {"/brokers", "page", "<dt>Under-replicated</dt><dd>0</dd>"},
		"under replicated":  {"/brokers", "page", "outside its ISR"},
		"mTLS":              {"/brokers", "page", "No broker reports a certificate."},
		"exactly-once":      {"/transactions", "page", "checkout-1"},
		"Exactly once ":     {"/transactions", "page", "1 open transaction"},
		"decommission":      {"/brokers", "page", `/remove">Decommission`},
		"rolling upgrade":   {"/brokers", "page", "as a rolling upgrade needs"},
		"disaster recovery": {"/brokers", "page", "has no backup"},
		"backup":            {"/brokers", "page", "has no backup"},
		"replica":           {"/topics", "page", "Replicas"},
		"reassignment":      {"/moves", "page", "Reassignments"},
		"audit log":         {"/audit", "page", "Audit log"},
		"rack awareness":    {"/docs/guide/cluster.md", "cluster.md", "Rack awareness"},
		"queue":             {"/topics/queue", "topic", "queue"},
	} {
		_, hits := r.Get(t, "/find?q="+url.QueryEscape(text))
		hit := firstHit.FindStringSubmatch(hits)
		if hit == nil || hit[1] != want.path || !strings.HasSuffix(hit[3], want.note) {
			t.Errorf("%q finds %s", text, hits)
			continue
		}
		r.AwaitPage(t, want.path, want.shows)
		if hit[2] != "" {
			r.AwaitPage(t, want.path, `id="`+hit[2]+`"`)
		}
	}
}
