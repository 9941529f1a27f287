package admin

import (
	"net/http"
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

func TestDeliveriesNeedDescribeOnTheGroupAndTheTopic(t *testing.T) {
	s := New(Options{Deliveries: func(_, topic string) []klammapi.PartitionDeliveries {
		return []klammapi.PartitionDeliveries{{Topic: topic}}
	}})
	sees := func(name string) bool { return name != "secret" }
	for body, want := range map[string]struct{ status, partitions int }{
		`{"group":"g","topics":["t","secret","t"]}`: {http.StatusOK, 1},
		`{"group":"secret","topics":["t"]}`:         {http.StatusForbidden, 0},
		`[]`:                                        {http.StatusBadRequest, 0},
	} {
		call := klammapi.Call{Path: "/deliveries", Body: []byte(body), Sees: sees, SeesGroup: sees}
		status, answer := s.Answer(t.Context(), call)
		if status != want.status || strings.Count(string(answer), "inFlight") != want.partitions {
			t.Errorf("%s: %d %s", body, status, answer)
		}
	}
}
