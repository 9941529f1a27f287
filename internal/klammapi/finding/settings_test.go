package finding

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/klammapi"
)

func TestBrokersShareTheFindingsOfEqualFilesAndOnlyMistakesWarn(t *testing.T) {
	noted := func(id int32, faults ...string) klammapi.NotedLogs {
		line := fmt.Sprint("server.properties:", id)
		return klammapi.NotedLogs{Broker: id, Settings: klammapi.SettingsReport{
			Overridden: []klammapi.OverriddenSetting{{
				PlacedSetting: klammapi.PlacedSetting{Key: "log.retention.hours", Value: "720", Place: line},
				By:            klammapi.PlacedSetting{Key: "log.retention.ms", Value: "5", Place: klammapi.ForAllBrokers}}},
			Unknown: []klammapi.UnknownSetting{{Key: "acme.size", Place: line}, {Key: "num.partitons", Place: line, Meant: "num.partitions"}},
			Pending: []string{"num.io.threads"}, Faults: faults}}
	}
	var got []string
	for _, f := range (State{Noted: []klammapi.NotedLogs{noted(1), noted(2, "a fault"), {Broker: 3}}}).settingFindings() {
		got = append(got, fmt.Sprintf("%s %s [%s]", f.Severity, f.Code, f.Subject))
	}
	want := []string{"warning setting-invalid [broker 2]", "info setting-overridden [log.retention.hours on brokers 1,2]",
		"info setting-not-applied [broker 1]", "warning setting-ignored [num.partitons on brokers 1,2]", "info setting-ignored [brokers 1,2]"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
