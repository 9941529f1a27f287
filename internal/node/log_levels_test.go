package node_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/loglevel"
	"klamm/internal/node"
	"klamm/internal/testkit/testbroker"
)

// The state-change log can be switched on and off while the broker is running, without any other logger.
func TestTheStateChangeLogIsSwitchedOnWhileTheBrokerRuns(t *testing.T) {
	out := &testbroker.Buffer{}
	levels := loglevel.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: loglevel.Trace}), slog.LevelWarn)
	r := testbroker.StartWith(t, node.Options{Config: testbroker.Config(t, t.TempDir(), nil), LogLevels: levels})
	adm := kadm.NewClient(r.Client(t))
	create := func(topic string) {
		t.Helper()
		if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
		// The controller answers this when it has finished the step that made the topic known.
		if _, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(t.Context(), r.Client(t)); err != nil {
			t.Fatal(err)
		}
	}
	alter := func(op kmsg.IncrementalAlterConfigOp, level *string) {
		t.Helper()
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "1",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: loglevel.StateChange, Op: op, Value: level}}}}
		resp, err := req.RequestWith(t.Context(), r.Client(t))
		if err != nil || resp.Resources[0].ErrorCode != 0 {
			t.Fatalf("%v, %+v", err, resp)
		}
	}
	debug := "DEBUG"
	create("before")
	alter(kmsg.IncrementalAlterConfigOpSet, &debug)
	create("during")
	alter(kmsg.IncrementalAlterConfigOpDelete, nil)
	create("after")
	if err := r.Stop(); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(out.String()) {
		if strings.Contains(line, "level=DEBUG") != strings.Contains(line, `msg="state change" topic=during`) || strings.Contains(line, "level=INFO") {
			t.Errorf("written: %s", line)
		}
	}
	if !strings.Contains(out.String(), "topic=during partition=0 from=NewPartition to=OnlinePartition") {
		t.Errorf("the transitions are not written:\n%s", out)
	}
}
