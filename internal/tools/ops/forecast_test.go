package ops

import (
	"testing"

	"klamm/internal/klammapi"
)

func TestAForecastClaimsOnlyWhatTheBrokersKnow(t *testing.T) {
	const mb, day = 1_000_000, 86400
	const at = "At 2.0 MB/s (the rate of the last 15 min), it "
	// Each of two brokers leads one of two partitions, and follows the other.
	both := func(led klammapi.Growth, disk klammapi.DiskForecast) map[int32]klammapi.BrokerForecast {
		answers := map[int32]klammapi.BrokerForecast{}
		led.Over = 900_000
		disk.Add(led)
		disk.Add(led)
		for disk.Broker = 1; disk.Broker <= 2; disk.Broker++ {
			answers[disk.Broker] = klammapi.BrokerForecast{Growth: led, Disks: []klammapi.DiskForecast{disk}}
		}
		return answers
	}
	level, endless := klammapi.Growth{Rate: mb, Peak: 400 * mb}, klammapi.Growth{Rate: mb, Endless: true}
	roomy, soon := klammapi.DiskForecast{Room: 900 * mb}, &klammapi.Filling{InSeconds: 240}
	for want, c := range map[string]struct {
		answers map[int32]klammapi.BrokerForecast
		fits    bool
	}{
		at + "levels off at about 800 MB. That fits on the disks.": {both(level, roomy), true},
		at + "levels off at about 800 MB. That does not fit. The disk of broker 1 will be full in 4 min. " +
			"The replicas there need 800 MB, but can only grow to 480 MB. 1 more disk fills, too.": {
			both(level, klammapi.DiskForecast{Room: 480 * mb, Filling: soon}), false},
		at + "grows by 173 GB a day, without a limit. That does not fit. The disk of broker 1 is full. 1 more disk fills, too.": {
			both(endless, klammapi.DiskForecast{Full: true}), false},
		at + "grows by 173 GB a day, without a limit. No disk fills in the next two years.": {both(endless, roomy), true},
		at + "levels off at about 800 MB. That fits for now. The disk of broker 1 will be full in 90 days, mostly " +
			"because of other topics.": {
			both(level, klammapi.DiskForecast{Room: -1, ByOthers: true, Filling: &klammapi.Filling{InSeconds: 90 * day}}), true},
		at + "levels off at about 800 MB. The size of a disk is not known.": {
			both(level, klammapi.DiskForecast{Room: -1, Unsized: true}), true},
		"The rate is 2.0 MB/s. With compaction, the size depends on the keys.": {
			both(klammapi.Growth{Rate: mb, Endless: true, Compacted: true}, roomy), true},
		"There is no steady write rate for a forecast.": {both(klammapi.Growth{}, klammapi.DiskForecast{Filling: soon}),
			true},
		"The rate is not known. This leaves out the partitions on broker 1 (rates are known half a minute after a start) " +
			"and broker 2 (no forecast in time, or an older release).": {
			map[int32]klammapi.BrokerForecast{1: {Measuring: true}}, true},
		"At 1.0 MB/s (the rate of the last 15 min), it levels off at about 400 MB. That fits on the disks that are " +
			"known. This leaves out the partitions on broker 2 (no forecast in time, or an older release).": {
			map[int32]klammapi.BrokerForecast{1: both(level, roomy)[1]}, true},
	} {
		if f := joinForecasts(1, []int32{1, 2}, c.answers); f.String() != want || f.Fits() != c.fits {
			t.Errorf("got  %s (fits: %v)\nwant %s", f, f.Fits(), want)
		}
	}
}
