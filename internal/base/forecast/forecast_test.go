package forecast

import (
	"maps"
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

const mb, gb = 1_000_000, 1_000_000_000

func keeps(age time.Duration, bytes int64) Keeps {
	k := Keeps{Ms: age.Milliseconds(), Bytes: bytes, SegmentBytes: 10 * mb, SegmentAge: 7 * day}
	if age < 0 {
		k.Ms = -1
	}
	return k
}

func near(got, want float64) bool {
	return got == want || math.Abs(got-want) <= want/50 && !math.IsInf(want, 1)
}

func TestRateAndRetentionDecideAboutSizeAndTime(t *testing.T) {
	endless, compacted := keeps(-1, -1), keeps(-1, -1)
	compacted.Compacted = true
	for name, c := range map[string]struct {
		logs   []Log
		room   int64
		peak   float64 // of the first log
		fullIn time.Duration
	}{
		"a year":          {[]Log{{Keeps: keeps(365*day, -1), Rate: 1.5 * mb}}, 450 * mb, 47304 * gb, 5 * time.Minute},
		"a minute":        {[]Log{{Keeps: keeps(time.Minute, -1), Rate: 1.5 * mb}}, 450 * mb, 100 * mb, 0},
		"retention.bytes": {[]Log{{Keeps: keeps(365*day, 90*mb), Rate: 1.5 * mb}}, 450 * mb, 100 * mb, 0},
		"for each replica": {[]Log{{Keeps: keeps(-1, 290*mb), Rate: mb}, {Keeps: keeps(-1, 290*mb), Rate: mb}}, 400 * mb,
			300 * mb, 200 * time.Second},
		"no limit":           {[]Log{{Keeps: endless, Rate: 1000}}, 864 * mb, math.Inf(1), 10 * day},
		"beyond the horizon": {[]Log{{Keeps: endless, Rate: 1}}, gb, math.Inf(1), 0},
		"the longest limit":  {[]Log{{Keeps: Keeps{Ms: math.MaxInt64, Bytes: -1}, Rate: 1000}}, 864 * mb, math.MaxInt64, 10 * day},
		"idle":               {[]Log{{Keeps: endless, Size: gb}}, 0, gb, 0},
		"compacted":          {[]Log{{Keeps: compacted, Size: 90 * mb, Rate: mb}}, 20 * mb, 100 * mb, 0},
		"a slow segment":     {[]Log{{Keeps: keeps(day, -1), Rate: 1}}, mb, 8 * 86400, 0},
		"level already":      {[]Log{{Keeps: keeps(day, -1), Size: 86400 * mb, Age: day, Rate: mb}}, 20 * mb, 86410 * mb, 0},
		"another topic": {[]Log{{Keeps: keeps(time.Minute, -1), Rate: mb}, {Keeps: endless, Rate: 1000}}, 934 * mb,
			70 * mb, 10 * day},
		"space that expires": {[]Log{{Keeps: keeps(day, -1), Size: 864 * mb}, {Keeps: endless, Rate: 1000}}, 864 * mb,
			0, 20 * day},
		"space that expires late": {[]Log{{Keeps: keeps(11*day, -1), Size: 10 * gb}, {Keeps: keeps(20*day, -1), Rate: 1000}},
			864 * mb, 0, 10 * day},
	} {
		p := Project(c.logs, c.room)
		if !near(p.Logs[0].Peak, c.peak) || !near(p.FullIn.Seconds(), c.fullIn.Seconds()) {
			t.Errorf("%s: %.0f bytes, full in %v; want %.0f and %v", name, p.Logs[0].Peak, p.FullIn, c.peak, c.fullIn)
		}
	}
}

// The model against a log whose segments roll and expire one by one.
func TestThePeakIsThatOfALogWithSegments(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		rate := 1 + random.Int64N(100)
		k := Keeps{Ms: 1000 * (200 + random.Int64N(1000)), Bytes: rate * (200 + random.Int64N(2000)),
			SegmentBytes: rate * (10 + random.Int64N(500)), SegmentAge: time.Duration(10+random.Int64N(500)) * time.Second}
		type segment struct{ first, last, bytes int64 }
		log, size, peak := []segment{{}}, int64(0), int64(0)
		for now := range int64(10_000) {
			if s := log[len(log)-1]; s.bytes >= k.SegmentBytes || now-s.first >= int64(k.SegmentAge.Seconds()) {
				log = append(log, segment{first: now})
			}
			active := &log[len(log)-1]
			active.last, active.bytes, size = now, active.bytes+rate, size+rate
			for peak = max(peak, size); 1000*(now-log[0].last) > k.Ms || size-log[0].bytes >= k.Bytes; log = log[1:] {
				size -= log[0].bytes
			}
		}
		if got := Project([]Log{{Keeps: k, Rate: float64(rate)}}, 0).Logs[0].Peak; !near(got, float64(peak)) {
			t.Errorf("%+v at %d B/s: got %.0f, want %d", k, rate, got, peak)
		}
	}
}

// measure returns a topic without a limit, whose partitions are written in turn for some time.
func measure(length time.Duration, rate func(at time.Duration) int64) (Topic, time.Duration) {
	const partitions = 4
	var m Meter[int]
	totals := map[int]int64{0: gb} // of an unknown age
	for at := time.Duration(0); at <= length; at += SampleEvery {
		m.Sample(time.Unix(0, 0).Add(at), maps.All(totals))
		totals[int(at/SampleEvery)%partitions] += rate(at) * int64(SampleEvery.Seconds())
	}
	topic := Topic{Asked: true}
	for p := range partitions {
		topic.Logs, topic.Written = append(topic.Logs, Log{Keeps: keeps(-1, -1)}), append(topic.Written, m.Written(p))
	}
	return topic, m.Measured()
}

func during(from, until time.Duration, rate, otherwise int64) func(time.Duration) int64 {
	return func(at time.Duration) int64 {
		if from <= at && at < until {
			return rate
		}
		return otherwise
	}
}

func TestOnlyARateThatLastsIsReliedOn(t *testing.T) {
	const hour, minute = time.Hour, time.Minute
	const room = 2 * 86400 * mb // for two days at 1 MB/s
	steady := during(0, 0, 0, mb)
	nightly := func(at time.Duration) int64 { return during(hour, 2*hour, 24*mb, 0)(at % day) }
	for name, c := range map[string]struct {
		length       time.Duration
		rate         func(time.Duration) int64
		fullIn, over time.Duration
		firm         bool
	}{
		"too early":             {20 * time.Second, steady, 0, 0, false},
		"half a minute":         {30 * time.Second, steady, 2 * day, 30 * time.Second, false},
		"a quarter of an hour":  {15 * minute, steady, 2 * day, 15 * minute, false},
		"three hours":           {3 * hour, steady, 2 * day, 3 * hour, true},
		"three days":            {3 * day, steady, 2 * day, 3 * day, true},
		"an import":             {hour, during(40*minute, 52*minute, 100*mb, 0), 0, 0, false},
		"an import, days ago":   {3 * day, during(day-hour, day+hour, 100*mb, 0), 0, 0, false},
		"an import that runs":   {3 * hour, during(3*hour-2*minute, day, 100*mb, mb), 2 * day, 3 * hour, true},
		"one that fills it now": {3 * hour, during(3*hour-2*minute, day, 288*mb, mb), 10 * minute, 30 * time.Second, true},
		"an import each night":  {3*day + 12*hour, nightly, 2 * day, 3 * day, true},
		"a higher rate":         {3 * day, during(3*day-20*minute, 9*day, 48*mb, mb), hour, 15 * minute, true},
		"a producer has ended":  {5 * hour, during(0, 3*hour, mb, 0), 0, 0, false},
	} {
		topic, measured := measure(c.length, c.rate)
		o := Disk([]Topic{topic}, room)
		if !near(o.FullIn.Seconds(), c.fullIn.Seconds()) || o.Over != c.over || o.Firm != c.firm {
			t.Errorf("%s: full in %v by %v, firm: %v; want %v, %v, %v", name, o.FullIn, o.Over, o.Firm, c.fullIn, c.over, c.firm)
		}
		if isKnown := c.length >= 30*time.Second; (measured > 0) != isKnown {
			t.Errorf("%s: measured over %v", name, measured)
		}
	}
}

func TestTheBurstOfAnotherTopicDoesNotCount(t *testing.T) {
	asked, _ := measure(time.Hour, during(0, 0, 0, 1000))
	other, _ := measure(time.Hour, during(58*time.Minute, day, mb, 0))
	other.Asked = false
	if o := Disk([]Topic{asked, other}, 8640*mb); !near(o.FullIn.Seconds(), 100*86400) || o.Topics[1].Taken != 0 {
		t.Errorf("got %+v, want 100 days", o)
	}
}
