package lag

import (
	"math"
	"slices"
	"time"

	"klamm/internal/klammapi"
)

// Numbers of samples.
const (
	samplesKept = int(time.Hour / klammapi.TrendEvery)
	fallsAfter  = int(5 * time.Minute / klammapi.TrendEvery)
	commitsLate = int(2 * time.Minute / klammapi.TrendEvery) // consumers that keep up may commit this much later
	unstableFor = int(10 * time.Minute / klammapi.TrendEvery)
	runningFor  = int(klammapi.RunningFor / klammapi.TrendEvery)
	outlineStep = 4 // between the values of a small chart
)

// keepsUp is the least share of the new records that a group must read.
const keepsUp = 0.9

// progress is the last hour of one group.
type progress struct {
	topics    []string // that it has read in this time, sorted
	samples   []sample // oldest first
	last      totals
	members   int
	committed klammapi.Age      // see klammapi.Group
	missed    int               // samples since last
	falling   *klammapi.Falling // nil if it keeps up
	rests     rests
	// stopped counts the samples in a row without a consumer, and starting those that a consumer still gets to catch up
	// after a long stop.
	stopped, starting int
}

// totals are sums over the partitions whose end is known.
type totals struct {
	partitions        int
	next, end, behind int64
}

type sample struct {
	behind       float32
	read, arrive float32 // records since the sample before
	generation   int32
}

func (p *progress) add(g Group) {
	var now totals
	var topics []string
	for _, o := range g.watched() {
		topics = append(topics, o.Topic)
		if o.End >= 0 && o.Next != noCommit {
			now = totals{now.partitions + 1, now.next + o.Next, now.end + o.End, now.behind + max(o.End-o.Next, 0)}
		}
	}
	slices.Sort(topics)
	topics = slices.Compact(topics)
	if slices.ContainsFunc(p.topics, func(topic string) bool { _, found := slices.BinarySearch(topics, topic); return !found }) {
		p.samples = nil // they include a topic whose permission is no longer checked
	}
	s := sample{behind: float32(now.behind), generation: g.Generation}
	if n := len(p.samples); n > 0 && now.partitions == p.last.partitions {
		intervals := float32(p.missed + 1)
		s.read, s.arrive = float32(max(now.next-p.last.next, 0))/intervals, float32(max(now.end-p.last.end, 0))/intervals
	} else if n > 0 { // sums over different partitions cannot be compared
		s.read, s.arrive = p.samples[n-1].read, p.samples[n-1].arrive
	}
	for range p.missed + 1 { // the position of a sample is its time
		p.samples = append(lastOf(p.samples, samplesKept-1), s)
	}
	if len(g.Offsets) == 0 { // its lag is not measured
		p.samples = nil
	}
	p.topics, p.last, p.members, p.missed = slices.Clone(topics), now, g.Members, 0
	p.committed = g.Committed
	p.rests.add(g)
	p.noteRunning(g.isRunning())
	p.falling = p.judge()
}

// noteRunning keeps the pause of a job from counting as slow reading when it runs again.
func (p *progress) noteRunning(isRunning bool) {
	if !isRunning {
		p.stopped++
		p.starting = 0
		return
	}
	if p.stopped >= fallsAfter {
		p.starting = fallsAfter + 1
	}
	p.stopped, p.starting = 0, max(p.starting-1, 0)
}

func lastOf(samples []sample, n int) []sample { return samples[max(len(samples)-n, 0):] }

func sums(samples []sample) (read, arrive float64) {
	for _, s := range samples {
		read, arrive = read+float64(s.read), arrive+float64(s.arrive)
	}
	return read, arrive
}

// judge returns nil unless the group has read too little for five minutes, and is more than two minutes behind.
func (p *progress) judge() *klammapi.Falling {
	samples, window := p.judged()
	if len(samples) <= window || p.starting > 0 {
		return nil
	}
	read, arrive := sums(lastOf(samples, window))
	_, recent := sums(lastOf(samples, commitsLate))
	markers := float64(p.last.partitions) // a consumer does not commit the marker behind the last transaction
	if read >= keepsUp*arrive || float64(samples[len(samples)-1].behind) <= recent+markers {
		return nil
	}
	seconds := float64(window) * klammapi.TrendEvery.Seconds()
	return &klammapi.Falling{
		Read: read / seconds, Arrive: arrive / seconds, For: ageOf(p.risingFor()),
		Rebalances: int(max(p.samples[len(p.samples)-1].generation-lastOf(p.samples, unstableFor+1)[0].generation, 0)),
	}
}

// judged returns the samples that show the group's pace, and how many of the last ones count. Consumers without
// membership may commit rarely, and so do members with long rests. Their time begins and ends with a commit.
func (p *progress) judged() (samples []sample, window int) {
	sinceCommit := int(p.committed.Duration() / klammapi.TrendEvery)
	if p.committed == 0 {
		for sinceCommit < len(p.samples) && p.samples[len(p.samples)-1-sinceCommit].read == 0 {
			sinceCommit++
		}
		if sinceCommit >= 2*p.rests.usual {
			return p.samples, fallsAfter
		}
	}
	samples = p.samples[:max(len(p.samples)-sinceCommit, 0)]
	for n := fallsAfter; n <= max(runningFor, 2*p.rests.usual) && n < len(samples); n++ {
		if samples[len(samples)-1-n].read > 0 {
			return samples, n
		}
	}
	return samples, fallsAfter
}

// risingFor returns the number of samples since the lag was last near its lowest value.
func (p *progress) risingFor() (n int) {
	lowest := float32(math.MaxFloat32)
	for _, s := range p.samples {
		lowest = min(lowest, s.behind)
	}
	near := lowest + (float32(p.last.behind)-lowest)/20
	for p.samples[len(p.samples)-1-n].behind > near {
		n++
	}
	return max(n, fallsAfter)
}

// series returns the values for charts. Without rates it returns only an outline of the lag.
func (p *progress) series(rates bool) (behind, read, arrive []float64) {
	perSecond := func(n float32) float64 { return math.Round(float64(n)/klammapi.TrendEvery.Seconds()*100) / 100 }
	step := 1
	if !rates && len(p.samples) > samplesKept/outlineStep {
		step = outlineStep
	}
	for i := max(len(p.samples)-1, 0) % step; i < len(p.samples); i += step {
		s := p.samples[i]
		behind = append(behind, float64(s.behind))
		if rates && i > 0 {
			read, arrive = append(read, perSecond(s.read)), append(arrive, perSecond(s.arrive))
		}
	}
	return behind, read, arrive
}

// seenBy reports whether a client may see the figures, which add up all topics of the group.
func (p *progress) seenBy(seesTopic func(string) bool) bool {
	return !slices.ContainsFunc(p.topics, func(topic string) bool { return !seesTopic(topic) })
}
