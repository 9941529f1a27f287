package tools_test

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/kafkatool"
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
