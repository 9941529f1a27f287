package web_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

// The brokers of a move have the throttle, and the controller need not be one of them.
func TestTheControllerReportsAThrottleThatWasLeftOnAnotherBroker(t *testing.T) {
	c, stop := testbroker.Dev(t, t.TempDir(), 2, nil)
	defer stop()
	client, err := ops.Open(t.Context(), c.Bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var web map[string]string
	if err := client.Conn.Ask(t.Context(), "/console", &web); err != nil {
		t.Fatal(err)
	}
	controller := &testbroker.Broker{Addr: c.Bootstrap[0], Web: "http://" + web["address"]}
	if _, body := controller.Get(t, "/api/v1/findings"); strings.Contains(body, "throttle-left") {
		t.Errorf("without a throttle: %s", body)
	}
	adm := kadm.NewClient(controller.Client(t, kgo.RequestRetries(5)))
	m, err := adm.BrokerMetadata(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	other := m.Brokers[0].NodeID + m.Brokers[1].NodeID - m.Controller
	set, err := adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: kadm.StringPtr("1000")}}, other)
	if err != nil || set[0].Err != nil {
		t.Fatal(set, err)
	}
	for path, want := range map[string]string{"/metrics": `klamm_findings{code="throttle-left",severity="warning"} 1`, "/api/v1/findings": `"throttle-left"`} {
		if _, body := controller.Get(t, path); !strings.Contains(body, want) {
			t.Errorf("%s lacks %s", path, want)
		}
	}
}
