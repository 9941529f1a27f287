package tools_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/compat/kafkatool"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

// Broker 2 never fetches, so the move runs until it is cancelled.
func TestTheToolsSeeARunningMove(t *testing.T) {
	t.Parallel()
	s := memstore.New().Client()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), s)
	adm := kadm.NewClient(r.Client(t))
	if err := testbroker.CreateTopic(t, adm, "orders", nil); err != nil {
		t.Fatal(err)
	}
	r.AddKafka(t, s)
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("orders", 0, []int32{2})
	if _, err := adm.AlterPartitionAssignments(t.Context(), move); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	kafkatool.Main(t.Context(), "kafka-reassign-partitions.sh", []string{"--bootstrap-server", r.Addr, "--list"}, strings.NewReader(""), &out, &out)
	if !strings.Contains(out.String(), "orders-0: replicas: 2,1. adding: 2. removing: 1.") {
		t.Errorf("--list prints %s", &out)
	}
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if rate := c.LeftThrottle(t.Context(), []klammapi.Broker{{ID: 1, Throttle: 5}}); rate != 0 {
		t.Error("the throttle of the move counts as left over")
	}
	if n, err := c.CancelReassignments(t.Context(), "orders"); n != 1 || err != nil {
		t.Errorf("cancelled %d moves, %v", n, err)
	}
}
