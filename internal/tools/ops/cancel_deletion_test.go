package ops

import "testing"

func TestOnlyADeletionWhoseTopicCanComeBackIsCancelled(t *testing.T) {
	away, silent := &DeletionReason{WaitsFor: "broker is offline"}, &DeletionReason{WaitsFor: "waiting for the broker's answer"}
	for name, c := range map[string]struct {
		replicas []ReplicaDeletion
		inTrash  string
		want     bool
	}{
		"another copy":     {[]ReplicaDeletion{{Broker: 1}, {Broker: 2, WaitsFor: away}}, "id", true},
		"not in the trash": {[]ReplicaDeletion{{Broker: 1}, {Broker: 2, WaitsFor: away}}, "earlier", false},
		"the only copy":    {[]ReplicaDeletion{{Broker: 1}, {Partition: 1, Broker: 2, WaitsFor: away}}, "id", false},
		"a silent broker":  {[]ReplicaDeletion{{Broker: 1}, {Broker: 2, WaitsFor: away}, {Broker: 3, WaitsFor: silent}}, "id", false},
	} {
		if got := CanCancel(Deletion{Topic: "t", TopicID: "id", Replicas: c.replicas}, []DeletedTopic{{Topic: "t", TopicID: c.inTrash}}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
