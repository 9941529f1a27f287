package replica

import (
	"time"

	"klamm/internal/config"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A follower has one fetch in flight, so the link is idle for a round trip after each response. With Kafka's 1 MiB for
// each partition, one that is 20 ms away gets at most 50 MB/s. Unless replica.fetch.max.bytes is set, the size
// grows until a fetch takes several round trips. It grows no further, because other partitions wait for each fetch.
const growBelowRoundTrips, shrinkAboveRoundTrips = 4, 8

// fetchSize is the most bytes for one partition in a fetch.
type fetchSize struct{ now, least, most int }

// after returns the size after a fetch in which the largest partition had some bytes.
func (s fetchSize) after(largest int, took, roundTrip time.Duration) fetchSize {
	switch {
	case largest >= s.now && took < growBelowRoundTrips*roundTrip:
		s.now = min(2*s.now, s.most)
	case largest > s.least && took > shrinkAboveRoundTrips*roundTrip:
		s.now = max(s.now/2, s.least)
	}
	return s
}

func firstFetchSize(cfg *config.Broker) fetchSize {
	n := max(cfg.ReplicaFetchMaxBytes, 1)
	if _, isSet := cfg.Explicit()["replica.fetch.max.bytes"]; isSet {
		return fetchSize{n, n, n}
	}
	return fetchSize{n, n, max(n, cfg.ReplicaFetchBytes()/5*4)} // the rest is for other partitions
}

// adaptSize takes the time of a fetch into account.
func (f *fetcher) adaptSize(resp *kmsg.FetchResponse, took time.Duration) {
	largest := 0
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			largest = max(largest, len(t.Partitions[i].RecordBatches))
		}
	}
	if link, ok := f.conn.(interface{ RoundTrip() time.Duration }); ok && largest >= f.size.least {
		f.size = f.size.after(largest, took, link.RoundTrip())
	}
}

// sizeFor returns the size for a partition. Those without a backlog keep the least one, so that their entries in the
// session do not change. So do throttled ones, whose bursts must stay small.
func (f *fetcher) sizeFor(part *followed) int {
	if part.lastBytes < f.size.least/2 || f.m.throttle.Throttled(part.tp.Topic, part.tp.Partition) {
		return f.size.least
	}
	return f.size.now
}
