package console

import (
	"testing"

	"klamm/internal/tools/ops"
)

func TestOnlyADeletionWhoseTopicCanComeBackIsCancelled(t *testing.T) {
	away, silent := &ops.DeletionReason{WaitsFor: "broker is offline"}, &ops.DeletionReason{WaitsFor: "waiting for the broker's answer"}
	for name, c := range map[string]struct {
		replicas []ops.ReplicaDeletion
		inTrash  string
		want     bool
	}{
		"another copy":     {[]ops.ReplicaDeletion{{Broker: 1}, {Broker: 2, WaitsFor: away}}, "id", true},
		"not in the trash": {[]ops.ReplicaDeletion{{Broker: 1}, {Broker: 2, WaitsFor: away}}, "earlier", false},
		"the only copy":    {[]ops.ReplicaDeletion{{Broker: 1}, {Partition: 1, Broker: 2, WaitsFor: away}}, "id", false},
		"a silent broker":  {[]ops.ReplicaDeletion{{Broker: 1}, {Broker: 2, WaitsFor: away}, {Broker: 3, WaitsFor: silent}}, "id", false},
	} {
		if got := canCancel(ops.Deletion{Topic: "t", TopicID: "id", Replicas: c.replicas}, []ops.DeletedTopic{{Topic: "t", TopicID: c.inTrash}}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
