package finding

import (
	"fmt"
	"testing"

	"klamm/internal/klammapi"
)

func TestAFullStoreIsReportedOnce(t *testing.T) {
	full := func(place string) klammapi.StoreStatus { return klammapi.StoreStatus{Place: place, Full: true} }
	for want, stores := range map[string][]klammapi.StoreStatus{
		"[]":                 {{Place: klammapi.StoreExternal}, {}},
		"[error cluster]":    {full(klammapi.StoreExternal), full(klammapi.StoreExternal)},
		"[error broker 1]":   {full(klammapi.StoreHere), full(klammapi.StoreAtOthers)},
		"[warning broker 1]": {{Place: klammapi.StoreHere, Full: true, SteppedAside: true}},
	} {
		var s State
		for i, store := range stores {
			b := klammapi.Broker{ID: int32(i + 1)}
			b.SetStatus(klammapi.BrokerStatus{Store: store})
			s.Brokers = append(s.Brokers, b)
		}
		var got []string
		for _, f := range s.storeFindings() {
			got = append(got, string(f.Severity), f.Subject)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%+v: %v, want %s", stores, got, want)
		}
	}
}
