package replica

import (
	"context"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

// fetcherKey identifies a fetcher. The partitions of one leader are spread over NumFetchers ids. An express fetcher
// takes partitions that are added while the main one waits for a response, so that their first records need not wait
// for the end of its poll. The main fetcher adopts them before its next request.
type fetcherKey struct {
	leader  cluster.BrokerID
	id      int
	express bool
	// adding is set for the fetchers of replicas that a reassignment adds. Their responses are large and come from the
	// leader's disk. In a shared fetch, each record with acks=all would wait for that.
	adding bool
}

// fetcherManager owns the fetchers (Kafka: ReplicaFetcherManager). run starts their goroutines and waits for them.
type fetcherManager struct {
	m     *Manager
	dial  func(ctx context.Context, broker cluster.BrokerID) (Conn, error)
	start wait.Signal

	mu struct { // taken before a fetcher's lock
		sync.Mutex
		n        int
		fetchers map[fetcherKey]*fetcher
		unborn   []*fetcher // without a goroutine so far
	}
}

// followStart describes a partition that starts to follow a leader.
type followStart struct {
	tp     cluster.TopicPartition
	leader cluster.BrokerID
	epoch  cluster.LeaderEpoch
	id     cluster.TopicID
	p      *Partition
	inSync bool // this broker is in the ISR
}

func newFetcherManager(m *Manager, dial func(context.Context, cluster.BrokerID) (Conn, error)) *fetcherManager {
	fm := &fetcherManager{m: m, dial: dial, start: wait.NewSignal()}
	fm.mu.n = m.cfg.NumReplicaFetchers
	fm.mu.fetchers = map[fetcherKey]*fetcher{}
	return fm
}

// run starts the goroutines of new fetchers until the context ends, and waits for all of them.
func (fm *fetcherManager) run(ctx context.Context) {
	var fetchers sync.WaitGroup
	defer fetchers.Wait()
	for {
		fm.mu.Lock()
		unborn := fm.mu.unborn
		fm.mu.unborn = nil
		fm.mu.Unlock()
		for _, f := range unborn {
			fetchers.Go(func() { f.run(ctx) })
		}
		select {
		case <-ctx.Done():
			return
		case <-fm.start:
		}
	}
}

// fetcherID assigns a partition to one of n fetchers (Kafka: getFetcherId).
func fetcherID(tp cluster.TopicPartition, n int) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(tp.Topic))
	return int((h.Sum32()*31 + uint32(tp.Partition)) % uint32(n))
}

// add starts following. The caller has removed the partitions before.
func (fm *fetcherManager) add(starts []followStart) {
	fm.mu.Lock()
	defer fm.mu.Unlock()
	byKey := map[fetcherKey][]*followed{}
	for _, s := range starts {
		if part := fm.followed(s); part != nil {
			key := fetcherKey{leader: s.leader, id: fetcherID(s.tp, fm.mu.n), adding: !s.inSync && s.p.isAdded()}
			if main := fm.mu.fetchers[key]; main != nil && main.polling.Load() {
				key.express = true
			}
			byKey[key] = append(byKey[key], part)
		}
	}
	for key, parts := range byKey {
		fm.getLocked(key).add(parts...)
	}
}

// followed determines where to start. That is the end of the log if the leader can detect a divergence from the epoch
// of the last record. Otherwise the log is truncated first, by epochs or to its high watermark.
func (fm *fetcherManager) followed(s followStart) *followed {
	log := s.p.Log()
	if log == nil {
		return nil
	}
	id := s.id
	if id.IsZero() {
		id = log.TopicID()
	}
	part := &followed{tp: s.tp, p: s.p, topicID: id, epoch: s.epoch, offset: log.LogEndOffset(), lastEpoch: cluster.NoLeaderEpoch, lag: -1}
	part.doubted, part.leaderEnd = s.inSync && log.Missing() > cluster.EndUnproven, -1
	switch epoch, known := log.LatestEpoch(); {
	case log.HasLostSegments():
		// The log is truncated when the leader has answered. The leader may refuse to lead, and then this log may be
		// the best one.
		part.truncating = true
	case known && fm.m.versions.TruncationOnFetch:
		part.lastEpoch = epoch
	case known:
		part.truncating = log.LogEndOffset() > log.Floor()
	default:
		part.truncating = log.LogEndOffset() > log.HighWatermark()
	}
	return part
}

func (fm *fetcherManager) getLocked(key fetcherKey) *fetcher {
	f := fm.mu.fetchers[key]
	if f == nil {
		f = newFetcher(fm.m, key, fm.dial)
		fm.mu.fetchers[key] = f
		fm.mu.unborn = append(fm.mu.unborn, f)
		fm.start.Set()
	}
	return f
}

// remove stops following the partitions. A fetcher that is processing a response may still try to append to them. The
// partition's own check of the leadership then decides.
func (fm *fetcherManager) remove(tps []cluster.TopicPartition) {
	if len(tps) == 0 {
		return
	}
	fm.mu.Lock()
	defer fm.mu.Unlock()
	if len(fm.mu.fetchers) == 0 {
		return
	}
	for _, f := range fm.mu.fetchers {
		f.remove(tps)
	}
}

func (fm *fetcherManager) setTopicID(tp cluster.TopicPartition, id cluster.TopicID) {
	fm.mu.Lock()
	defer fm.mu.Unlock()
	for _, f := range fm.mu.fetchers {
		f.setTopicID(tp, id)
	}
}

// retire removes the fetcher if it has no partitions. Its goroutine then ends.
func (fm *fetcherManager) retire(f *fetcher) bool {
	fm.mu.Lock()
	defer fm.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.mu.parts) > 0 {
		return false
	}
	delete(fm.mu.fetchers, f.key)
	return true
}

// adoptExpress moves the partitions of the express fetcher to the main one. The express fetcher ignores a response that
// arrives for them later.
func (fm *fetcherManager) adoptExpress(main *fetcher) {
	if main.key.express {
		return
	}
	key := main.key
	key.express = true
	fm.mu.Lock()
	defer fm.mu.Unlock()
	if express := fm.mu.fetchers[key]; express != nil {
		if parts := express.takeAll(); len(parts) > 0 {
			main.add(parts...)
		}
		express.nudge()
	}
}

// resize changes the number of fetchers per leader and moves the partitions to their new fetchers.
func (fm *fetcherManager) resize(n int) {
	fm.mu.Lock()
	defer fm.mu.Unlock()
	if n == fm.mu.n {
		return
	}
	fm.mu.n = n
	moving := map[fetcherKey][]*followed{}
	for key, f := range fm.mu.fetchers {
		for _, part := range f.takeAll() {
			to := fetcherKey{leader: key.leader, id: fetcherID(part.tp, n), adding: key.adding}
			moving[to] = append(moving[to], part)
		}
		f.nudge()
	}
	for key, parts := range moving {
		fm.getLocked(key).add(parts...)
	}
}

// gauges returns the number of fetchers, the number of partitions fenced by their leaders, and the largest lag.
func (fm *fetcherManager) gauges() (fetchers, fenced int, maxLag int64) {
	fm.mu.Lock()
	defer fm.mu.Unlock()
	for _, f := range fm.mu.fetchers {
		f.mu.Lock()
		for _, part := range f.mu.parts {
			maxLag = max(maxLag, part.lag)
			if part.fenced {
				fenced++
			}
		}
		f.mu.Unlock()
	}
	return len(fm.mu.fetchers), fenced, maxLag
}

// SilentLeaders returns the brokers that leave a fetch of this one unanswered.
func (m *Manager) SilentLeaders() []cluster.BrokerID { return m.fetchers.silentLeaders() }

// silentLeaders returns the leaders that have not answered a fetch for longer than its poll may last, in ascending
// order.
func (fm *fetcherManager) silentLeaders() []cluster.BrokerID {
	fm.mu.Lock()
	defer fm.mu.Unlock()
	var ids []cluster.BrokerID
	for key, f := range fm.mu.fetchers {
		since := f.unanswered.Load()
		if since != 0 && time.Duration(clock.Nanos()-since) > silenceFactor*fm.m.cfg.ReplicaFetchWaitMax {
			ids = append(ids, key.leader)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
