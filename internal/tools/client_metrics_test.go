package tools_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	push "klamm/internal/broker/telemetry/telemetrytest"
	"klamm/internal/compat/kafkatool"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/groups"
)

func TestKafkasToolsChangeSubscriptionsToClientMetrics(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	for _, c := range []struct{ line, want string }{
		{"client-metrics --alter --name tills --metrics a.,b. --interval 2000 --match client_id=till-.*",
			"Altered client metrics config for tills.\nexit 0"},
		{"client-metrics --alter --name tills --interval=", "exit 0"},
		{"client-metrics --describe",
			"Client metrics configs for tills are:\n  interval.ms=300000\n  match=client_id=till-.*\n  metrics=a.,b.\nexit 0"},
		{"configs --alter --client-metrics all --add-config metrics=*", "Completed updating config for client-metric all.\nexit 0"},
		{"configs --describe --entity-type client-metrics --entity-name all", "Dynamic configs for client-metric all are:\n" +
			"  metrics=* sensitive=false synonyms={DYNAMIC_CLIENT_METRICS_CONFIG:metrics=*}\nexit 0"},
		{"client-metrics --list", "all\ntills\nexit 0"},
		{"client-metrics --alter --name all --interval 5", "command : Invalid value 5 for interval.ms"},
		{"client-metrics --alter --metrics a", "One of --name or --generate-name must be specified with --alter.\nexit 1"},
		{"configs --alter --entity-type client-metrics --add-config metrics=*", "an entity name must be specified"},
		{"client-metrics --delete --name tills", "Deleted client metrics config for tills.\nexit 0"},
		{"configs --alter --client-metrics all --delete-config metrics,match", "exit 0"},
		{"client-metrics --describe --name all", "The client metric resource all doesn't exist"},
		{"client-metrics --alter --generate-name --metrics a", "Altered client metrics config for "},
	} {
		var out strings.Builder
		words := strings.Fields(c.line + " --bootstrap-server " + b.Addr)
		exit := kafkatool.Main(t.Context(), "kafka-"+words[0], words[1:], nil, &out, &out)
		if got := fmt.Sprint(out.String(), "exit ", exit); !strings.Contains(got, c.want) {
			t.Errorf("%s prints\n%s\nwant\n%s", c.line, got, c.want)
		}
	}
}

// pushMetrics pushes a payload as a new instance, as soon as a new connection is asked for one.
func pushMetrics(t *testing.T, payload []byte, opts ...kgo.Opt) {
	t.Helper()
	pushes := func() bool {
		client, err := kgo.NewClient(append(opts, kgo.DisableClientMetrics())...)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		plan, err := kmsg.NewPtrGetTelemetrySubscriptionsRequest().RequestWith(t.Context(), client)
		if err != nil || len(plan.RequestedMetrics) == 0 {
			return false
		}
		req := kmsg.PushTelemetryRequest{ClientInstanceID: plan.ClientInstanceID, SubscriptionID: plan.SubscriptionID, Metrics: payload}
		resp, err := req.RequestWith(t.Context(), client)
		return err == nil && resp.ErrorCode == 0
	}
	if !testcluster.Poll(t, pushes) {
		t.Fatal("no broker takes the push")
	}
}

func TestTheToolsShowWhatClientsReportWhileThatIsOn(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.listen": "127.0.0.1:0"}))
	isOffered := func() bool {
		_, err := kmsg.NewPtrGetTelemetrySubscriptionsRequest().RequestWith(t.Context(), b.Client(t, kgo.DisableClientMetrics()))
		return !groups.IsUnsupported(err)
	}
	b.Command(t, "", "client metrics on --dry-run", 0)
	b.Command(t, "", "client metrics maybe", 2)
	b.AwaitOutput(t, "client metrics -o json", `"on": false`)
	if isOffered() {
		t.Error("the requests are offered without a subscription")
	}

	b.Command(t, "", "client metrics on", 0)
	b.AwaitOutput(t, "client metrics", "klamm 30 ?s all")
	for n, latency := range []float64{1250, 4} {
		pushMetrics(t, push.Payload(push.Delta(klammapi.RecordsGivenUp, 6), push.Gauge("producer.request.latency.max", latency)),
			kgo.SeedBrokers(b.Addr), kgo.ClientID(fmt.Sprint(`<b>"till"-`, n)))
	}
	b.AwaitOutput(t, "client list --failing", "gives up records")
	b.AwaitOutput(t, "client describe 127.0.0.1",
		"reported by the client .* records given up: 12 request latency, longest: "+
			"1.2 s It reports that it failed to deliver 12 records")
	_, page := b.AwaitPage(t, "/clients", "Reported by the client", "<dt>records given up</dt><dd>12</dd>")
	if strings.Contains(page, `<b>"till`) {
		t.Error("the page has the id as HTML")
	}
	const labels = `{client_id="<b>\"till\"-*",user="ANONYMOUS"} `
	b.AwaitPage(t, "/metrics", "klamm_client_reported_producer_record_error_total"+labels+"12\n",
		"klamm_client_reported_producer_request_latency_max_seconds"+labels+"1.25\n", `klamm_client_problems{problem="gives-up"} 1`)

	b.Command(t, "", "client metrics off", 0)
	b.AwaitOutput(t, "client metrics -o json", `"on": false`)
	if !testcluster.Poll(t, func() bool { return !isOffered() }) {
		t.Error("the requests are still offered")
	}
}

func TestAUserOnlySeesWhatItsOwnClientsReport(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	s.check(s.admin.Subscribe(t.Context(), false, false))
	for records, login := range map[float64]kgo.Opt{
		1111: kgo.SASL(plain.Auth{User: "admin", Pass: "a"}.AsMechanism()),
		2222: kgo.SASL(scram.Auth{User: "anna", Pass: "first"}.AsSha512Mechanism()),
	} {
		pushMetrics(t, push.Payload(push.Delta(klammapi.RecordsGivenUp, records)), kgo.SeedBrokers(s.brokers...), kgo.ClientID("app"), login)
	}
	if page := s.Shows(s.Get("/clients"), "<dd>2222</dd>"); strings.Contains(page, "<dd>1111</dd>") {
		t.Errorf("anna sees what another user's client reports: %s", testbroker.MainPart(page))
	}
}
