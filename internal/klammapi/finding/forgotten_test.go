package finding

import (
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

// Release 0.6.0 and Kafka's UnregisterBroker leave the etcd member of a forgotten broker.
func TestTheMemberOfAForgottenBrokerIsNotAwaited(t *testing.T) {
	s := State{Standings: []klammapi.Standing{{Broker: 2, Session: true,
		Voters: klammapi.Voters{Reached: klammapi.Brokers{2, 3}, Missing: klammapi.Brokers{1}}}}}
	if f := s.voterFindings()[0]; !strings.Contains(f.Ends, "Start broker 1") {
		t.Errorf("for a broker that may return: %+v", f)
	}
	s.Version.Forgotten = klammapi.Brokers{1}
	if f := s.voterFindings()[0]; f.Code != "store-at-risk" || strings.Contains(f.What+f.Ends, "Start") ||
		f.Next != "klamm broker forget 1" {
		t.Errorf("for a forgotten broker: %+v", f)
	}
}
