package finding

import (
	"testing"

	"klamm/internal/klammapi"
)

func TestAMoveOfTheStateIsOnlyAProblemIfItIsStuck(t *testing.T) {
	for _, c := range []struct {
		store    klammapi.StoreStatus
		code     string
		severity Severity
	}{
		{klammapi.StoreStatus{Move: &klammapi.RunningMove{State: "leaving"}}, "store-moves", Info},
		{klammapi.StoreStatus{Move: &klammapi.RunningMove{State: "preparing", Stuck: true}}, "store-move-stuck", Warning},
		{klammapi.StoreStatus{Move: &klammapi.RunningMove{State: "leaving", Stuck: true}}, "store-move-stuck", Error},
		{klammapi.StoreStatus{Move: &klammapi.RunningMove{State: "gone", Stuck: true}}, "store-move-stuck", Error},
		{klammapi.StoreStatus{Setting: "etcd.endpoints=e:2379"}, "store-setting-outdated", Info},
	} {
		s := State{Brokers: []klammapi.Broker{{ID: 1}, {ID: 2}}}
		s.Brokers[1].SetStatus(klammapi.BrokerStatus{Store: c.store})
		if found := s.engineFindings(); len(found) != 1 || found[0].Code != c.code || found[0].Severity != c.severity {
			t.Errorf("want %s as %s, got %+v", c.code, c.severity, found)
		}
	}
}
