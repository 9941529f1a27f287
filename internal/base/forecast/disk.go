package forecast

import (
	"slices"
	"time"
)

// Topic is the replicas of a topic on one disk. Disk sets their rates.
type Topic struct {
	Logs    []Log
	Written []Written // of each log
	// Asked is set if the question is about this topic. Even a rate of seconds then counts if there is no other.
	Asked bool
}

// Outlook is the future of a disk.
type Outlook struct {
	// FullIn is 0 if the disk does not fill within the Horizon. Over is the time for which the rates behind it have
	// lasted, and Firm is set if that is long enough to rely on them until then.
	FullIn, Over time.Duration
	Firm         bool
	Topics       []TopicOutlook
}

// TopicOutlook is the future of a topic on a disk.
type TopicOutlook struct {
	Over         time.Duration // for which Rates have lasted; 0 without a lasting rate
	Rates, Peaks []float64     // of each log
	Taken        float64       // its growth until the disk is full
}

// Disk returns the future of a disk with room for some more bytes. It is firm if the rates of one span fill the disk
// within that span's reach. Otherwise each topic counts with its most telling rate.
func Disk(topics []Topic, room int64) Outlook {
	o := Outlook{Topics: make([]TopicOutlook, len(topics))}
	telling := make([]int, len(topics))
	for i, t := range topics {
		telling[i] = t.tellingSpan()
	}
	logs := withRates(topics, func(topic int) int { return telling[topic] })
	p, at := Project(logs, room), 0
	for i, t := range topics {
		of := &o.Topics[i]
		if telling[i] != noSpan {
			of.Over = periods * spans[telling[i]].period
		}
		for range t.Logs {
			of.Rates, of.Peaks = append(of.Rates, logs[at].Rate), append(of.Peaks, p.Logs[at].Peak)
			at++
		}
	}
	for i, s := range slices.Backward(spans[:]) {
		soon := Project(withRates(topics, func(int) int { return i }), room)
		if soon.FullIn > 0 && soon.FullIn <= s.reach && (!o.Firm || soon.FullIn < p.FullIn/2) {
			p, o.Over, o.Firm = soon, periods*s.period, true
		}
	}
	o.FullIn, at = p.FullIn, 0
	most := 0.0
	for i, t := range topics {
		of := &o.Topics[i]
		for range t.Logs {
			of.Taken += p.Logs[at].Taken
			at++
		}
		if !o.Firm && of.Taken > most {
			most, o.Over = of.Taken, of.Over
		}
	}
	return o
}

const noSpan = -1

// withRates returns the logs of all topics, each with its share of the topic's rate in a span.
func withRates(topics []Topic, spanOf func(topic int) int) (logs []Log) {
	for i, t := range topics {
		span := spanOf(i)
		lowest, sum := t.rates(span)
		for j, l := range t.Logs {
			if l.Rate = 0; lowest > 0 {
				for _, rate := range t.Written[j][span] {
					l.Rate += float64(rate) * lowest / sum
				}
			}
			logs = append(logs, l)
		}
	}
	return logs
}

// rates returns the lowest of the topic's rates in the periods of a span, and their sum. Single partitions may pause.
func (t Topic) rates(span int) (lowest, sum float64) {
	if span == noSpan {
		return 0, 0
	}
	var all [periods]float64
	for _, w := range t.Written {
		for i, rate := range w[span] {
			all[i], sum = all[i]+float64(rate), sum+float64(rate)
		}
	}
	return slices.Min(all[:]), sum
}

// tellingSpan returns the longest span with a rate, which includes nights and pauses, unless a shorter one shows that
// the rate has doubled.
func (t Topic) tellingSpan() int {
	best, bestRate := noSpan, 0.0
	for i := range slices.Backward(spans[:]) {
		if rate, _ := t.rates(i); rate > 2*bestRate && (i > 0 || best == noSpan && t.Asked) {
			best, bestRate = i, rate
		}
	}
	return best
}
