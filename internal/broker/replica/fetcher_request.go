package replica

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// nextFetch has the partitions of a fetcher's next request.
type nextFetch struct {
	// isAll is set if want has all partitions to fetch. Otherwise want and unwanted are changes of the session.
	isAll    bool
	want     []FetchPartition
	unwanted []cluster.TopicPartition
	pause    time.Duration // until another partition is due
}

// ready returns the partitions to fetch now. In a session it only looks at those that may have changed, so that the
// time until a record is replicated does not depend on the idle partitions.
func (f *fetcher) ready(now time.Time) nextFetch {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := nextFetch{isAll: !f.continuesSessionLocked(), pause: time.Minute}
	var parts []*followed
	if next.isAll {
		parts = slices.AppendSeq(make([]*followed, 0, len(f.mu.parts)), maps.Values(f.mu.parts))
	} else {
		parts, next.unwanted = f.dueLocked()
	}
	f.mu.due, next.want = map[cluster.TopicPartition]struct{}{}, make([]FetchPartition, 0, len(parts))
	for _, part := range inTurn(parts) {
		asked, pause := f.askFor(part, now)
		if pause > 0 || part.lag != 0 || asked.MaxBytes == 0 { // a throttle may begin, and a volume may get room
			f.mu.due[part.tp] = struct{}{}
		}
		if pause > 0 {
			next.pause, next.unwanted = min(next.pause, pause), append(next.unwanted, part.tp)
		} else {
			next.want = append(next.want, asked)
		}
	}
	f.mu.allDue = next.isAll && len(next.want) == 0 // no request follows, so the session does not learn of the changes
	return next
}

// continuesSessionLocked reports whether the next request only needs the due partitions. The session must keep at least
// one partition, and keep the way in which it names topics.
func (f *fetcher) continuesSessionLocked() bool {
	s := &f.session
	if f.mu.allDue || !s.started || len(f.mu.due) >= len(s.sent) || s.byID != (f.m.versions.Fetch >= firstFetchVersionByID) {
		return false
	}
	if f.m.logs.IsShort() { // the leader has to know of idle partitions that are full, too
		return false
	}
	for tp := range f.mu.due {
		part := f.mu.parts[tp]
		if s.byID && part != nil && (part.topicID.IsZero() || s.hasOtherName(part.topicID, tp.Topic)) {
			return false
		}
	}
	return true
}

// dueLocked returns the due partitions that the fetcher has, and the names of the others.
func (f *fetcher) dueLocked() (parts []*followed, removed []cluster.TopicPartition) {
	for tp := range f.mu.due {
		if part := f.mu.parts[tp]; part != nil {
			parts = append(parts, part)
		} else {
			removed = append(removed, tp)
		}
	}
	return parts, removed
}

// inTurn sorts partitions into the order of a request, and returns them.
func inTurn(parts []*followed) []*followed {
	slices.SortFunc(parts, func(a, b *followed) int { return cmp.Compare(a.turn, b.turn) })
	return parts
}

// askFor returns a partition's entry in the request, or a pause if it must not be fetched now.
func (f *fetcher) askFor(part *followed, now time.Time) (_ FetchPartition, pause time.Duration) {
	if d := part.notBefore.Sub(now); d > 0 {
		return FetchPartition{}, d
	}
	log, hasRoom := part.p.followerRoom(part.lag != 0)
	if part.asksFirst() || log == nil || f.throttled(part, now) {
		return FetchPartition{}, max(f.m.cfg.ReplicaFetchBackoff, time.Nanosecond)
	}
	if part.awaitsFlush(log) {
		return FetchPartition{}, flushPoll
	}
	asked := FetchPartition{
		TP: part.tp, TopicID: part.topicID, CurrentLeaderEpoch: part.epoch, FetchOffset: part.offset,
		LastFetchedEpoch: part.lastEpoch, LogStartOffset: log.LogStartOffset(),
	}
	if hasRoom {
		asked.MaxBytes = int32(f.sizeFor(part))
	}
	return asked, 0
}

// throttled reports whether a partition must not be fetched now, because its replica is throttled and behind, and
// throttled replicas have used up their quota (KIP-73, Kafka: ReplicaFetcherThread.shouldFollowerThrottle).
func (f *fetcher) throttled(part *followed, now time.Time) bool {
	t := f.m.throttle
	return t.Throttled(part.tp.Topic, part.tp.Partition) && part.lag != 0 && t.Exceeded(now)
}

// request builds the request for the partitions. Its poll ends when another partition is due.
func (f *fetcher) request(next *nextFetch) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = f.m.versions.Fetch
	wait := min(f.m.cfg.ReplicaFetchWaitMax, max(next.pause, time.Millisecond))
	if f.key.express {
		wait = min(wait, expressWait)
	}
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(wait.Milliseconds()), int32(f.m.cfg.ReplicaFetchMinBytes), int32(f.m.cfg.ReplicaFetchBytes())
	if next.isAll {
		f.session.fill(req, next.want)
	} else {
		f.session.change(req, next.want, next.unwanted)
	}
	if self := int32(f.m.cfg.ID); req.Version >= 15 {
		req.ReplicaState.ID, req.ReplicaState.Epoch = self, int64(f.m.brokerEpoch())
	} else {
		req.ReplicaID = self
	}
	return req
}
