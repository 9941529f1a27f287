package tools_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

// The file of one broker may be a copy of a cluster's.
func TestTheDoctorSaysWhyOneBrokerServesNoGroupsAndTransactions(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"offsets.topic.replication.factor": "3", "transaction.state.log.replication.factor": "3"}))
	tools, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer tools.Close()
	remedies := func() (all []string) {
		state, err := tools.Examine(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range state.Findings() {
			if f.Code == "too-few-brokers" {
				all = append(all, f.Ends)
			}
		}
		return all
	}
	if got := remedies(); got != nil {
		t.Errorf("before a client has asked: %q", got)
	}
	for kind, setting := range []string{"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1"} {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorType, req.CoordinatorKeys = int8(kind), []string{"a"}
		resp, err := r.Client(t).SeedBrokers()[0].Request(t.Context(), req)
		if err != nil || resp.(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode != kerr.CoordinatorNotAvailable.Code {
			t.Fatal(err, resp)
		}
		if got := remedies(); len(got) != kind+1 || !strings.Contains(got[kind], setting) {
			t.Errorf("%q, want one more with %s", got, setting)
		}
	}
	if _, findings := r.Get(t, "/api/v1/findings"); !strings.Contains(findings, "too-few-brokers") {
		t.Errorf("the broker's own findings: %s", findings)
	}
}
