package ops

import (
	"net"
	"slices"
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/testkit/stubbroker"
)

func TestABrokerCanStopIfEnoughOtherCopiesAreInSyncAndAnswer(t *testing.T) {
	all := klammapi.Brokers{1, 2, 3}
	for name, c := range map[string]struct {
		copies, inSync, answering klammapi.Brokers
		minimum                   int
		want                      []bool // whether each obstacle is unavoidable
	}{
		"all are in sync":             {all, all, all, 2, nil},
		"one is behind":               {all, klammapi.Brokers{1, 2}, all, 2, []bool{false}},
		"one is behind, one suffices": {all, klammapi.Brokers{1, 2}, all, 1, nil},
		"one has just died":           {all, all, klammapi.Brokers{1, 2}, 2, []bool{false}},
		"the only copy":               {klammapi.Brokers{1}, klammapi.Brokers{1}, all, 1, []bool{true}},
		"every copy is needed":        {all, all, all, 3, []bool{true}},
		"the same, and one is behind": {all, klammapi.Brokers{1, 2}, all, 3, []bool{false}},
	} {
		var got []bool
		for _, o := range partitionObstacles([]PartitionState{partitionState("t", 0, 1, c.copies, c.inSync)}, map[string]int{"t": c.minimum}, c.answering, 1) {
			got = append(got, o.Unavoidable)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestABrokerCanStopIfEtcdKeepsItsMajority(t *testing.T) {
	for name, c := range map[string]struct {
		voters klammapi.Voters
		want   []bool
	}{
		"three of three":    {klammapi.Voters{Reached: klammapi.Brokers{1, 2, 3}}, nil},
		"two of three":      {klammapi.Voters{Reached: klammapi.Brokers{1, 2}, Missing: klammapi.Brokers{3}}, []bool{false}},
		"it is the missing": {klammapi.Voters{Reached: klammapi.Brokers{2, 3}, Missing: klammapi.Brokers{1}}, nil},
		"no majority":       {klammapi.Voters{Reached: klammapi.Brokers{2}, Missing: klammapi.Brokers{1, 3}}, []bool{false}},
		"the only member":   {klammapi.Voters{Reached: klammapi.Brokers{1}}, []bool{true}},
		"another store":     {klammapi.Voters{}, nil},
	} {
		var got []bool
		s := finding.State{Brokers: []klammapi.Broker{{ID: 2, Controller: true}}, Standings: []klammapi.Standing{{Broker: 2, Session: true, Controller: 2, Voters: c.voters}}}
		for _, o := range storeObstacles(s, 1) {
			got = append(got, o.Unavoidable)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestTheFindingsOfHealthExist(t *testing.T) {
	for _, code := range unhealthy {
		if !strings.Contains(finding.Reference(), "| [`"+code+"`]") {
			t.Errorf("there is no finding %s", code)
		}
	}
}

func TestADecisionFailsIfNoBrokerHasToldItsStanding(t *testing.T) {
	c, err := Open(t.Context(), []string{stubbroker.Start(t, func(conn net.Conn) { _ = conn.Close() })})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if health, err := c.Health(t.Context()); err == nil {
		t.Errorf("the health is %+v", health)
	}
	if check, err := c.CanStop(t.Context(), 4, true); err == nil {
		t.Errorf("the check says %+v", check)
	}
}
