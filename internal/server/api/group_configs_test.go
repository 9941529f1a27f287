package api

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

const groupResource = kmsg.ConfigResourceTypeGroupConfig

func (b *testBroker) configResources(types ...int8) (out []string) {
	resp := b.do(1, &kmsg.ListConfigResourcesRequest{ResourceTypes: types}).(*kmsg.ListConfigResourcesResponse)
	for _, r := range resp.ConfigResources {
		out = append(out, fmt.Sprint(r.Type, " ", r.Name))
	}
	return append(out, cluster.ErrorCode(resp.ErrorCode).String())
}

func TestGroupsHaveSettings(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		const key = "share.auto.offset.reset"
		b.topic("t", []cluster.BrokerID{0})
		ids := []string{"..", "<default>", "a/b ü"}
		for _, id := range ids {
			same(t, []string{"NONE"}, b.alter(1, changes(groupResource, id, set(key, "earliest"))))
			c := b.describe(4, groupResource, id, key).Configs[0]
			same(t, "earliest GROUP_CONFIG", fmt.Sprint(*c.Value, " ", c.Source))
		}
		same(t, []string{"INVALID_CONFIG Unknown group config name: nope", "INVALID_REQUEST Default group resources are not allowed."},
			b.alter(1, changes(groupResource, "g", set("nope", "1")), changes(groupResource, "", set(key, "earliest"))))
		same(t, []string{"32 ..", "32 <default>", "32 a/b ü", "2 t", "NONE"}, b.configResources(2, 32))
		same(t, []string{"UNSUPPORTED_VERSION"}, b.configResources(3))
		applied := func(want bool) {
			t.Helper()
			if err := b.h.d.Settings.LoadAll(b.ctx); err != nil {
				t.Fatal(err)
			}
			for _, id := range ids {
				same(t, want, b.config.Group(id).ShareAutoOffsetReset.Earliest)
			}
		}
		applied(true)
		for _, id := range ids {
			same(t, []string{"NONE"}, b.alter(1, changes(groupResource, id, unset(key))))
		}
		b.configChanges()
		for _, id := range ids {
			same(t, false, b.config.Group(id).ShareAutoOffsetReset.Earliest)
		}
		applied(false)
		if kinds, _ := coord.List(b.ctx, b.h.d.Store, coord.ConfigPath); slices.Contains(kinds, coord.GroupConfigs) {
			t.Error("the parent of the settings is left")
		}
	})
}
