package api

import (
	"strings"
	"testing"

	"klamm/internal/coord"
)

// As the controller, a broker of the first release would delete the topic for good.
func TestProtectionIsNotPromisedWhileABrokerWouldIgnoreIt(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.do(7, createRequest(1000, newTopic("t", 1, 1)))
		old := coord.BrokerNode{JMXPort: -1, Klamm: &coord.KlammRegistration{Version: 1}}
		b.put(coord.Create(coord.BrokerPath(9), coord.EncodeBroker(old)))
		got := b.alter(1, changes(topicResource, "t", set(protection, "true")))[0]
		if !strings.Contains(got, "POLICY_VIOLATION") || !strings.Contains(got, "upgrade the brokers [9]") {
			t.Errorf("answer %q", got)
		}
		b.do(7, createRequest(1000, newTopic("u", 1, 1, withConfig(protection, ptr("true")))))
		if _, exists := b.inStore("u"); exists {
			t.Error("a topic was created as protected")
		}
		b.put(coord.Delete(coord.BrokerPath(9), coord.AnyVersion))
		b.alter(1, changes(topicResource, "t", set(protection, "true")))
		wantProtected(t, b.deletes(6, "t"), protection)
	})
}
