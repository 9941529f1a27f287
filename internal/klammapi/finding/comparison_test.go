package finding

import (
	"slices"
	"testing"

	"klamm/internal/klammapi"
)

func TestDifferencesAreReportedOnceAndNameTheBrokers(t *testing.T) {
	const hour = 3_600_000
	d := klammapi.Differences{AheadMs: map[int32]int64{1: 0, 2: -2 * hour, 3: -2*hour + 9}, Unreadable: klammapi.Brokers{5},
		Defaults: map[string]map[string]klammapi.Brokers{"bucket.url": {"": {1}, "s3://b": {2, 3}}}}
	s := State{Noted: []klammapi.NotedLogs{
		{Broker: 1, Comparison: klammapi.Comparison{Differences: d, JumpMs: 2 * hour}},
		{Broker: 2, Comparison: klammapi.Comparison{Differences: d, Awaited: klammapi.Brokers{4}}},
	}}
	var got []string
	for _, f := range s.comparisonFindings() {
		got = append(got, f.What)
	}
	want := []string{
		"Other brokers cannot read the settings of broker 5 in the metadata store.",
		"The brokers have different retention or backup settings. bucket.url is empty on broker 1, and s3://b on brokers 2,3.",
		"The clock of broker 1 is 2 h ahead of that of brokers 2,3.",
		"The clock of broker 1 has jumped 2 h forward.",
		"Broker 2 cannot compare its clock with that of broker 4.",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the findings are %q", got)
	}
}
