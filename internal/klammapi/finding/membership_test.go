package finding

import (
	"slices"
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

// stateWith returns what a client learns from five brokers with etcd members while some are dead. The metadata is still
// that from before, as it stays without a majority.
func stateWith(dead klammapi.Brokers, session bool) State {
	var s State
	voters := klammapi.Voters{Missing: dead}
	for id := int32(1); id <= 5; id++ {
		s.Brokers = append(s.Brokers, klammapi.Broker{ID: id, Controller: id == 1, Silent: slices.Contains(dead, id)})
		if !slices.Contains(dead, id) {
			voters.Reached = append(voters.Reached, id)
		}
	}
	for _, id := range voters.Reached {
		s.Standings = append(s.Standings, klammapi.Standing{Broker: id, Session: session, Controller: 1, Voters: voters})
	}
	return s
}

func TestEverySetOfDeadMembersHasItsFinding(t *testing.T) {
	for set := range 1<<5 - 1 {
		var dead klammapi.Brokers
		for id := range int32(5) {
			if set&(1<<id) != 0 {
				dead = append(dead, id+1)
			}
		}
		for _, session := range []bool{true, len(dead) < 3} { // a session ends some seconds after the majority
			found := stateWith(dead, session).Findings()
			want := []string{"", "store-member-down", "store-at-risk", "store-without-majority", "store-without-majority"}[len(dead)]
			at := slices.IndexFunc(found, func(f Finding) bool { return f.Code == want })
			switch {
			case len(dead) == 0 && len(found) == 0:
			case at < 0 || len(found) != len(dead)+1 || !strings.Contains(found[at].What, dead.Named()):
				t.Errorf("without %v: %+v, want %s", dead, found, want)
			case len(dead) >= 3 && (at != 0 || Worst(found) != Error):
				t.Errorf("without %v, the first finding is %+v", dead, found[0])
			}
		}
	}
}

func TestOldMetadataIsNotTakenForHealth(t *testing.T) {
	brokers := []klammapi.Broker{{ID: 1, Controller: true}, {ID: 2}}
	well := klammapi.Standing{Broker: 1, Session: true, Controller: 1}
	for want, standings := range map[string][]klammapi.Standing{
		"store-unreachable": {{Broker: 1, Controller: 1}, {Broker: 2, Controller: -1}},
		"broker-cut-off":    {well, {Broker: 2, Controller: 1}},
		"broker-not-ready":  {well, {Broker: 2, Session: true, Controller: 1, NotReady: "the controller has not announced this broker"}},
		"no-controller":     {{Broker: 2, Session: true, Controller: -1, NotReady: "no broker is the controller"}},
	} {
		if found := (State{Brokers: brokers, Standings: standings}).Findings(); len(found) != 1 || found[0].Code != want {
			t.Errorf("%+v, want %s", found, want)
		}
	}
}

// A client learns of brokers, partitions and members one after the other, while a broker starts.
func TestABrokerThatIsNotRegisteredIsNeverTakenForHealthy(t *testing.T) {
	inSync := &klammapi.PartitionCounts{}
	klammapi.AddPartition(inSync, 1, []int32{1, 2}, []int32{1, 2})
	one := klammapi.Broker{ID: 1, Controller: true}
	for want, s := range map[string]State{
		"broker-down": {Brokers: []klammapi.Broker{one, {ID: 2, Address: klammapi.AwayAddress}}, Partitions: inSync},
		"broker-not-ready": {Brokers: []klammapi.Broker{one}, Partitions: &klammapi.PartitionCounts{},
			Standings: []klammapi.Standing{{Broker: 1, Session: true, Controller: 1, Voters: klammapi.Voters{Reached: klammapi.Brokers{1, 2}}}}},
	} {
		if found := s.Findings(); len(found) != 1 || found[0].Code != want {
			t.Errorf("%+v, want %s", found, want)
		}
	}
}
