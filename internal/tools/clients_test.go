package tools_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func TestTheToolsSayWhyAClientFailsUntilItsNextStepHasRun(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.listen": "127.0.0.1:0"}))
	b.FillTopic(t, "orders", []string{"first"})
	b.Command(t, "", "config set topic/orders max.message.bytes=1000", 0)
	till := b.Client(t, kgo.ClientID("till-7"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	write := func() error {
		return till.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, 1500)}).FirstErr()
	}
	if !testcluster.Poll(t, func() bool { return errors.Is(write(), kerr.MessageTooLarge) }) {
		t.Fatal("the broker takes the large record")
	}

	const step = "config set topic/orders max.message.bytes=2048"
	b.AwaitOutput(t, "client list --failing", `till-\* .* batch too large`)
	b.AwaitOutput(t, "client list --topic orders", `till-\*`)
	b.AwaitOutput(t, "client describe till-7", "max.message.bytes is 1000.* "+step)
	state, err := b.Ops(t).Examine(t.Context())
	namesIt := func(f finding.Finding) bool { return f.Next == "klamm client describe 'till-*'" }
	if err != nil || !slices.ContainsFunc(state.FindingsWithInfo(), namesIt) {
		t.Errorf("the doctor finds %+v, %v", state.FindingsWithInfo(), err)
	}
	b.AwaitPage(t, "/clients", "till-*", "klamm "+step)
	b.AwaitPage(t, "/clients?topic=orders", "Clients of orders", "till-*")
	if _, stderr := b.Command(t, "", "client describe tikl-*", 3); !strings.Contains(stderr, "client describe 'till-*'") {
		t.Errorf("a mistyped name gives %q", stderr)
	}

	if _, err := kadm.NewClient(b.Client(t, kgo.ClientID("idle"))).Metadata(t.Context(), "orders"); err != nil {
		t.Fatal(err)
	}
	b.AwaitOutput(t, "client describe idle", "advertised listeners")
	b.AwaitPage(t, "/clients?name=idle", "advertised listeners")

	b.Command(t, "", step, 0)
	if !testcluster.Poll(t, func() bool { return write() == nil }) {
		t.Fatal("the next step does not help")
	}
	var failing klammapi.Clients
	stdout, _ := b.Command(t, "", "client list --failing -o json", 0)
	if err := json.Unmarshal([]byte(stdout), &failing); err != nil || len(failing.Clients) > 0 {
		t.Errorf("after the next step: %v, %s", err, stdout)
	}
}

func TestAUserSeesOnlyItsOwnClientsInTheConsole(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	const id = `<b>mailer</b> & "co"`
	write := func(id string, login kgo.Opt) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(s.brokers...), kgo.ClientID(id), login, kgo.DisableIdempotentWrite())
		s.check(err)
		t.Cleanup(client.Close)
		ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
		defer cancel()
		return client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr()
	}
	s.check(write("billing", kgo.SASL(plain.Auth{User: "admin", Pass: "a"}.AsMechanism())))
	err := write(id, kgo.SASL(scram.Auth{User: "anna", Pass: "first"}.AsSha512Mechanism()))
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Fatalf("anna writes with %v", err)
	}

	page := s.Shows(s.Get("/clients"), "denied WRITE on topic orders", "&lt;b&gt;mailer&lt;/b&gt;")
	if strings.Contains(page, "<b>mailer") || strings.Contains(page, "billing") {
		t.Errorf("the page has the id as HTML, or another user's client: %s", testbroker.MainPart(page))
	}
	s.Shows(s.Get("/clients?"+url.Values{"name": {id}}.Encode()), "klamm acl allow User:anna write topic orders")

	s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: "all", Kind: "cluster",
		Name: "kafka-cluster"}}))
	preview := "/access/users/delete?" + url.Values{"name": {"anna"}}.Encode()
	if !testcluster.Poll(t, func() bool { return strings.Contains(s.Get(preview), "It is connected now") }) {
		t.Errorf("the deletion does not say where anna is connected: %s", testbroker.MainPart(s.Get(preview)))
	}
	s.Shows(s.Get("/clients"), "billing")
}

func TestAProducerToAMisspeltTopicHasAProblemUntilSomebodyReadsIt(t *testing.T) {
	c := testbroker.NewCluster(t)
	c.Settings = map[string]string{"auto.create.topics.enable": "true"}
	c.Start(1, 2)
	c.Create("orders", []int32{1})
	c.Create("shard-1", []int32{1})
	b := c.First()
	for id, topic := range map[string]string{"till": "oders", "numbered": "shard-2", "other": "invoices"} {
		producer := b.Client(t, kgo.ClientID(id), kgo.AllowAutoTopicCreation())
		c.Check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr())
	}
	const what = "It writes to topic oders, which is new and auto-created, and which nobody reads. " +
		"Its name differs from orders by one letter."
	if out, _ := b.Command(t, "", "client describe till", 0); !strings.Contains(testbroker.SingleSpaced(out), what) {
		t.Errorf("the command prints %s", out)
	}
	b.Browser(t).Shows(b.Browser(t).Get("/clients"), what, "klamm topic copy oders orders")
	failing, err := c.Ops().FailingClients(t.Context())
	if err != nil || len(failing.Clients) != 1 || failing.Clients[0].ID != "till" {
		t.Errorf("the clients with a problem are %+v, %v", failing.Clients, err)
	}

	testbroker.PollRecords(t, b.Client(t, kgo.ClientID("reader"), kgo.ConsumeTopics("oders")), 1)
	b.AwaitOutput(t, "client list --failing", "no client with a problem")
}
