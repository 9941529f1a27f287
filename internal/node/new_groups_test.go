package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi/finding"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestNewGroupsAreOfferedAtOnceOrTheDoctorSaysWhyNot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, step := range []struct{ key, value, want, why string }{
		{"klamm.cluster.version.max", "7", "true [group.version metadata.version share.version streams.version transaction.version]", ""},
		{"klamm.cluster.version.max", "0", "true [group.version metadata.version share.version streams.version transaction.version]", ""},
		{"group.coordinator.rebalance.protocols", "classic", "true [metadata.version share.version transaction.version]", "lacks consumer"},
	} {
		b := testbroker.Start(t, testbroker.Config(t, dir, map[string]string{step.key: step.value}))
		resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}).RequestWith(t.Context(), b.Client(t))
		if err != nil {
			t.Fatal(err)
		}
		var features []string
		for _, f := range resp.FinalizedFeatures {
			features = append(features, f.Name)
		}
		listed := slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.ListConfigResources.Int16() })
		hasStreams := slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.StreamsGroupHeartbeat.Int16() })
		if hasStreams != slices.Contains(features, "streams.version") {
			t.Errorf("%s=%s: StreamsGroupHeartbeat is offered: %v", step.key, step.value, hasStreams)
		}
		if got := fmt.Sprint(listed, features); got != step.want {
			t.Errorf("%s=%s: %s, want %s", step.key, step.value, got, step.want)
		}
		client, err := ops.Open(t.Context(), []string{b.Addr})
		if err != nil {
			t.Fatal(err)
		}
		state, err := client.Examine(t.Context())
		client.Close()
		found := slices.DeleteFunc(state.FindingsWithInfo(), func(f finding.Finding) bool { return f.Code != "new-groups-not-offered" })
		if err != nil || len(found) != min(len(step.why), 1) || len(found) == 1 && !strings.Contains(found[0].What, step.why) {
			t.Errorf("%s=%s: %+v, %v", step.key, step.value, found, err)
		}
		if err := b.Stop(); err != nil {
			t.Fatal(err)
		}
	}
}
