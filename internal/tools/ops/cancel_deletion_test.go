package ops

import (
	"testing"

	"klamm/internal/klammapi"
)

func TestOnlyADeletionWhoseTopicCanComeBackIsCancelled(t *testing.T) {
	away, silent := &klammapi.DeletionReason{WaitsFor: "broker is offline"}, &klammapi.DeletionReason{WaitsFor: "waiting for the broker's answer"}
	for name, c := range map[string]struct {
		replicas []klammapi.ReplicaDeletion
		inTrash  string
		want     bool
	}{
		"another copy":     {[]klammapi.ReplicaDeletion{{Broker: 1}, {Broker: 2, WaitsFor: away}}, "id", true},
		"not in the trash": {[]klammapi.ReplicaDeletion{{Broker: 1}, {Broker: 2, WaitsFor: away}}, "earlier", false},
		"the only copy":    {[]klammapi.ReplicaDeletion{{Broker: 1}, {Partition: 1, Broker: 2, WaitsFor: away}}, "id", false},
		"a silent broker":  {[]klammapi.ReplicaDeletion{{Broker: 1}, {Broker: 2, WaitsFor: away}, {Broker: 3, WaitsFor: silent}}, "id", false},
	} {
		if got := CanCancel(klammapi.Deletion{Topic: "t", TopicID: "id", Replicas: c.replicas}, []klammapi.DeletedTopic{{Topic: "t", TopicID: c.inTrash}}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
