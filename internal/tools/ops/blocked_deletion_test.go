package ops

import (
	"testing"

	"klamm/internal/klammapi"
)

func TestADeletionThatEndsWithoutAnOfflineBrokerIsNotBlocked(t *testing.T) {
	for detail, want := range map[string]bool{"": false, "topic.deletion.offline.replicas=wait": true} {
		offline := klammapi.DeletionReason{WaitsFor: "broker is offline", Broker: new(int32(1)), Detail: detail}
		slow := klammapi.DeletionReason{WaitsFor: "waiting for the broker's answer", Broker: new(int32(2))}
		d := &klammapi.Deletion{Topic: "t", TopicID: "id", Reasons: []klammapi.DeletionReason{offline, slow},
			Replicas: []klammapi.ReplicaDeletion{{Broker: 1, WaitsFor: &offline}, {Broker: 2, WaitsFor: &slow}}}
		if isBlocked(d) != want {
			t.Errorf("with the detail %q: want blocked: %t", detail, want)
		}
	}
}
