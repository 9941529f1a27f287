package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/commitlog"
)

// Conn is a connection to another broker. After an error the fetcher only closes it. wire.ClientConn implements it. The
// fetcher uses that type's Fetch method if there is one, because it avoids copying the records.
type Conn interface {
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	Close() error
}

// fencedPause is the pause of a partition whose leader has a newer epoch than this broker, in units of the fetch
// backoff. A LeaderAndIsr request normally arrives long before it ends.
const fencedPause = 10

// firstBackoff is the pause after a leader's first refusal of a partition. It doubles up to replica.fetch.backoff.ms.
// The leader of a new partition has often not received its LeaderAndIsr request yet.
const firstBackoff = 20 * time.Millisecond

// lossesPerWarning is the number of failed attempts per warning about an unreachable leader.
const lossesPerWarning = 30

// expressWait is the longest poll of an express fetcher, which only lives until the main fetcher's poll returns.
const expressWait = 20 * time.Millisecond

// fetcher copies partitions from one leader, with one request in flight (Kafka: ReplicaFetcherThread). Its goroutine
// owns the fields session to losses. mu guards the partitions and is never held during IO. Partition checks under
// its own lock whether an append is still valid, so the controller's requests need not wait for a fetcher when they
// remove partitions.
type fetcher struct {
	m       *Manager
	key     fetcherKey
	dial    func(ctx context.Context, broker cluster.BrokerID) (Conn, error)
	wake    wait.Signal
	polling atomic.Bool // a request is in flight, and partitions added now would have to wait for it
	// unanswered is when the first request since the leader's last response began, by clock.Nanos; 0 for none.
	unanswered atomic.Int64

	session followerSession
	conn    Conn
	size    fetchSize
	proven  []*followed      // doubted partitions that the present response has completed
	grown   []*commitlog.Log // those with records from the present response
	losses  int              // consecutive failures of the connection

	mu struct {
		sync.Mutex
		parts map[cluster.TopicPartition]*followed
		// due has the partitions that the next request looks at: those that were added, removed or answered since the
		// last one, and those that are not in step with the leader. The session has all others as they are.
		due    map[cluster.TopicPartition]struct{}
		allDue bool
		turns  uint64 // the last value of followed.turn
	}
}

// followed is a partition that a fetcher copies.
type followed struct {
	tp      cluster.TopicPartition
	p       *Partition
	topicID cluster.TopicID
	epoch   cluster.LeaderEpoch // of the leadership that this replica follows
	offset  int64               // next offset to fetch
	// lastEpoch is the leader epoch of the last record in the log. It is -1 if there is none, or if the protocol does
	// not detect divergence by fetching.
	lastEpoch  cluster.LeaderEpoch
	truncating bool // the log has to be truncated to match the leader's before the first fetch
	notBefore  time.Time
	fenced     bool
	refusals   int   // consecutive refusals
	lastBytes  int   // of records in the last response
	lag        int64 // messages behind the leader's high watermark; -1 unknown
	// turn is the place in a full request. A partition that returned records moves to the end, so that full responses
	// do not starve the others.
	turn uint64
	// doubted is set for a member of the ISR whose log may lack records. It is complete when it has reached
	// leaderEnd, which is -1 until the leader has reported the end of its log.
	doubted   bool
	leaderEnd int64
	isFlushed bool // see awaitsFlush
}

// asksFirst reports whether the fetcher has to ask for the end of a leader epoch before it fetches the partition.
func (part *followed) asksFirst() bool { return part.truncating || part.doubted && part.leaderEnd < 0 }

func newFetcher(m *Manager, key fetcherKey, dial func(context.Context, cluster.BrokerID) (Conn, error)) *fetcher {
	f := &fetcher{m: m, key: key, dial: dial, wake: wait.NewSignal(), size: firstFetchSize(m.cfg)}
	f.session.none = key.express // a session would outlive the fetcher on the leader, and take the place of a consumer's
	f.mu.parts, f.mu.due = map[cluster.TopicPartition]*followed{}, map[cluster.TopicPartition]struct{}{}
	return f
}

func (f *fetcher) nudge() {
	f.wake.Set()
}

func (f *fetcher) add(parts ...*followed) {
	for _, part := range parts {
		part.p.following.Lock()
		part.p.fetchedFor = part
		part.p.following.Unlock()
	}
	f.mu.Lock()
	for _, part := range parts {
		f.mu.parts[part.tp], f.mu.due[part.tp] = part, struct{}{}
		f.moveToEndLocked(part)
	}
	f.mu.Unlock()
	f.nudge()
}

// remove removes partitions from the fetcher.
func (f *fetcher) remove(tps []cluster.TopicPartition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, tp := range tps {
		if f.mu.parts[tp] != nil {
			delete(f.mu.parts, tp)
			f.mu.due[tp] = struct{}{}
		}
	}
}

func (f *fetcher) moveToEndLocked(part *followed) {
	f.mu.turns++
	part.turn = f.mu.turns
}

// takeAll removes all partitions and returns copies of them, because the fetcher may still write a response into the
// originals.
func (f *fetcher) takeAll() []*followed {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := inTurn(slices.Collect(maps.Values(f.mu.parts)))
	for i, part := range all {
		all[i] = new(*part)
	}
	f.mu.allDue = true
	clear(f.mu.parts)
	return all
}

func (f *fetcher) setTopicID(tp cluster.TopicPartition, id cluster.TopicID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if part := f.mu.parts[tp]; part != nil {
		part.topicID, f.mu.due[tp] = id, struct{}{}
	}
}

// run fetches until the context ends or no partition is left.
func (f *fetcher) run(ctx context.Context) {
	defer f.disconnect()
	for ctx.Err() == nil {
		f.m.fetchers.adoptExpress(f)
		if f.m.fetchers.retire(f) {
			return
		}
		if err := f.round(ctx); err != nil && ctx.Err() == nil {
			f.lost(err)
		}
	}
}

// lost closes the connection and pauses. The first pauses are short, because the leader may just have restarted.
func (f *fetcher) lost(err error) {
	f.m.counters.fetcherErrors.Add(1)
	level := slog.LevelDebug
	if f.losses == 0 || f.losses%lossesPerWarning == 0 {
		level = slog.LevelWarn
	}
	f.m.log.Log(context.Background(), level, "cannot fetch from a leader, retrying", "broker", f.key.leader, "failures", f.losses+1, "err", err)
	f.disconnect()
	f.delayAll(min(firstBackoff<<min(f.losses, 10), f.m.cfg.ReplicaFetchBackoff))
	f.noteNoProgress()
	f.losses++
}

// round truncates the logs that need it and fetches once. If there is nothing to fetch, it waits.
func (f *fetcher) round(ctx context.Context) error {
	if err := f.truncateDue(ctx); err != nil {
		return err
	}
	next := f.ready(time.Now())
	if next.isAll && len(next.want) == 0 {
		if c, ok := f.conn.(*wire.ClientConn); ok {
			c.Idle() // so that connect notices a restart of the leader
		}
		f.wake.Wait(ctx, next.pause)
		return nil
	}
	f.unanswered.CompareAndSwap(0, clock.Nanos())
	if !f.isConnected() {
		if err := f.connect(ctx); err != nil {
			return err
		}
		// A new connection has no session. And during its handshake, another fetcher may have taken partitions over and
		// advanced them. The leader would take their old offsets for lost records, and remove this broker from the ISRs.
		next = f.ready(time.Now())
		if len(next.want) == 0 {
			f.unanswered.Store(0)
			return nil
		}
	}
	f.polling.Store(true)
	defer f.polling.Store(false)
	reqCtx, cancel := context.WithTimeout(ctx, f.m.cfg.ReplicaSocketTimeout)
	defer cancel()
	req, began := f.request(&next), time.Now()
	isFull := req.SessionEpoch <= InitialFetchEpoch
	reply, release, err := f.fetch(reqCtx, req)
	if err != nil {
		return err
	}
	defer release()
	f.adaptSize(reply, time.Since(began))
	f.losses = 0
	f.unanswered.Store(0)
	if f.session.answered(reply) {
		f.process(ctx, reply)
	}
	// A leader that is stopping responds without waiting, and so does one that refuses the session. Pause in both
	// cases.
	if early := time.Duration(req.MaxWaitMillis)*time.Millisecond - time.Since(began); early > 0 && !hasNews(reply, isFull) {
		wait.Sleep(ctx, min(firstBackoff, early))
	}
	return nil
}

// hasNews reports whether the leader had a reason to respond before the end of the poll: records, or an error of a
// partition. An incremental response only contains partitions with changes, such as a new high watermark.
func hasNews(resp *kmsg.FetchResponse, isFull bool) bool {
	if !isFull && len(resp.Topics) > 0 {
		return true
	}
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			if len(p.RecordBatches) > 0 || p.ErrorCode != 0 || p.DivergingEpoch.EndOffset >= 0 {
				return true
			}
		}
	}
	return false
}

func (f *fetcher) isConnected() bool { return f.conn != nil && !dead(f.conn) }

func (f *fetcher) connect(ctx context.Context) error {
	if f.isConnected() {
		return nil
	}
	f.disconnect() // the leader may have restarted while there was nothing to fetch
	dialCtx, cancel := context.WithTimeout(ctx, f.m.cfg.ReplicaSocketTimeout)
	defer cancel()
	conn, err := f.dial(dialCtx, f.key.leader)
	if err != nil {
		return fmt.Errorf("connect to broker %d: %w", f.key.leader, err)
	}
	f.conn = conn
	return nil
}

// dead reports whether a connection is known to be broken.
func dead(c Conn) bool {
	d, ok := c.(interface{ Done() <-chan struct{} })
	if !ok {
		return false
	}
	select {
	case <-d.Done():
		return true
	default:
		return false
	}
}

func (f *fetcher) disconnect() {
	f.session.reset()
	f.session.id = NoFetchSession
	if f.conn != nil {
		_ = f.conn.Close() // the connection is not used again, so an error of Close does not matter
		f.conn = nil
	}
}

// fetch sends the request. release returns the memory of the records.
func (f *fetcher) fetch(ctx context.Context, req *kmsg.FetchRequest) (resp *kmsg.FetchResponse, release func(), err error) {
	if direct, ok := f.conn.(interface {
		Fetch(context.Context, *kmsg.FetchRequest) (*wire.FetchReply, error)
	}); ok {
		reply, err := direct.Fetch(ctx, req)
		if err != nil {
			return nil, nil, err
		}
		return reply.FetchResponse, reply.Release, nil
	}
	answer, err := f.conn.Request(ctx, req)
	if err != nil {
		return nil, nil, err
	}
	resp, ok := answer.(*kmsg.FetchResponse)
	if !ok {
		return nil, nil, fmt.Errorf("broker %d sent no fetch response", f.key.leader)
	}
	return resp, func() {}, nil
}

func (f *fetcher) delayAll(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	until := time.Now().Add(d)
	f.mu.allDue = true
	for _, part := range f.mu.parts {
		part.notBefore = until
	}
}

// noteNoProgress marks all partitions as possibly lacking records, because the leader is unreachable.
func (f *fetcher) noteNoProgress() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, part := range f.mu.parts {
		part.p.noteProgress(false)
		part.p.doubtStart()
	}
}

// doubtStart notes that a follower may miss an undo. If the entry then ends, its retention check would remove records
// that the leader shows again.
func (p *Partition) doubtStart() {
	if log := p.Log(); log != nil && p.env.undoes() {
		log.DoubtStart()
	}
}

// delay pauses a partition. Like refused it does nothing if the partition has a newer leadership.
func (f *fetcher) delay(part *followed, d time.Duration, fenced bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.parts[part.tp] == part {
		part.notBefore, part.fenced = time.Now().Add(d), fenced
		if fenced {
			part.p.doubtStart()
		}
	}
}

// refused pauses a partition that the leader refused, longer each time.
func (f *fetcher) refused(part *followed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.parts[part.tp] == part {
		part.notBefore = time.Now().Add(min(firstBackoff<<min(part.refusals, 10), f.m.cfg.ReplicaFetchBackoff))
		part.p.noteProgress(false)
		part.refusals++
	}
}

// process applies the response to each partition.
func (f *fetcher) process(ctx context.Context, resp *kmsg.FetchResponse) {
	var moved []*commitlog.Log
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			part, ok := f.session.asked(t, t.Partitions[j].Partition, resp.Version)
			if !ok {
				continue
			}
			got := &t.Partitions[j]
			// A log that begins again at its first batch saves that offset, and then returns to its former start.
			beginsAgain := beginsBelow(got.RecordBatches, part.FetchOffset)
			f.processPartition(ctx, &part, got)
			if got.LogStartOffset == part.LogStartOffset && !beginsAgain {
				continue
			}
			if log, ok := f.m.logs.Get(part.TP); ok && (beginsAgain || log.LogStartOffset() != part.LogStartOffset) {
				moved = append(moved, log)
			}
		}
	}
	commitlog.FlushDue(ctx, f.grown) // otherwise the next request would have to leave them out
	f.grown = slices.Delete(f.grown, 0, len(f.grown))
	f.saveStarts(moved)
	if len(f.proven) > 0 {
		f.completeProven()
	}
}

// beginsBelow reports whether the first batch has records below an offset.
func beginsBelow(batches []byte, offset int64) bool {
	h, err := record.ParseHeader(batches)
	return err == nil && h.BaseOffset < offset
}

// saveStarts writes changed log start offsets to disk before the next fetch reports them to the leader, which then
// completes a DeleteRecords request.
func (f *fetcher) saveStarts(logs []*commitlog.Log) {
	if len(logs) == 0 {
		return
	}
	if err := f.m.logs.SaveLogStarts(logs); err != nil {
		f.m.log.Error("cannot write log start offsets, deleted records may return after a crash", "partitions", len(logs), "err", err)
	}
}

// current returns the partition, or nil if its fetch state has changed since the request. The response may change
// the partition, so the next request looks at it.
func (f *fetcher) current(asked *FetchPartition) *followed {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.due[asked.TP] = struct{}{}
	part := f.mu.parts[asked.TP]
	if part == nil || part.epoch != asked.CurrentLeaderEpoch || part.offset != asked.FetchOffset || part.truncating {
		return nil
	}
	return part
}

func (f *fetcher) processPartition(ctx context.Context, asked *FetchPartition, got *kmsg.FetchResponseTopicPartition) {
	part := f.current(asked)
	if part == nil {
		return
	}
	switch code := cluster.ErrorCode(got.ErrorCode); code {
	case cluster.None:
		if got.DivergingEpoch.EndOffset >= 0 && f.m.versions.TruncationOnFetch {
			f.truncate(part, EpochEndOffset{LeaderEpoch: cluster.LeaderEpoch(got.DivergingEpoch.Epoch), EndOffset: got.DivergingEpoch.EndOffset})
			return
		}
		f.take(ctx, part, asked, got)
	case cluster.OffsetOutOfRange:
		f.m.log.Warn("the leader does not have the next offset of this replica, looking for an offset where both can continue", "topic", asked.TP.Topic, "partition", asked.TP.Partition, "leader", f.key.leader, "offset", asked.FetchOffset)
		f.restart(ctx, part)
	case cluster.FencedLeaderEpoch:
		f.delay(part, fencedPause*f.m.cfg.ReplicaFetchBackoff, true)
	default:
		f.m.counters.fetcherErrors.Add(1)
		f.m.log.Debug("the leader refused a fetch", "topic", asked.TP.Topic, "partition", asked.TP.Partition, "leader", f.key.leader, "err", code)
		f.report(part, fmt.Errorf("broker %d, the leader, responds with %v", f.key.leader, code))
		f.refused(part)
	}
}

// take appends fetched records and adopts the leader's high watermark and log start offset.
func (f *fetcher) take(ctx context.Context, part *followed, asked *FetchPartition, got *kmsg.FetchResponseTopicPartition) {
	if len(got.RecordBatches) > 0 && !part.p.admitFetched(asked, got) {
		got.RecordBatches = nil
		f.delay(part, f.m.cfg.ReplicaFetchBackoff, false)
	}
	info, err := f.appendFetched(ctx, part, asked, got)
	switch {
	case errors.Is(err, errNotFollowing):
		return // a request of the controller is removing the partition from this fetcher
	case errors.Is(err, errMissedCompaction):
		f.copyAgain(part, err, math.MaxInt64)
		return
	case errors.Is(err, errMovedOn):
		f.catchUp(part)
		return
	case err != nil:
		f.m.counters.fetcherErrors.Add(1)
		f.report(part, err)
		f.m.log.Error("cannot append fetched records, retrying", "topic", asked.TP.Topic, "partition", asked.TP.Partition, "offset", asked.FetchOffset, "err", err)
		f.delay(part, f.m.cfg.ReplicaFetchBackoff, false)
		return
	}
	f.report(part, nil)
	f.m.fetches.wake(asked.TP)
	if log := part.p.Log(); log != nil && info.LastOffset >= 0 {
		f.grown = append(f.grown, log)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	part.fenced, part.refusals, part.lastBytes = false, 0, len(got.RecordBatches)
	if info.LastOffset >= 0 {
		part.offset = info.LastOffset + 1
		f.moveToEndLocked(part)
		if f.m.versions.TruncationOnFetch && info.LastLeaderEpoch != cluster.NoLeaderEpoch {
			part.lastEpoch = info.LastLeaderEpoch
		}
		part.p.stats.replicationBytesIn.Add(int64(len(got.RecordBatches)))
		if f.m.throttle.Throttled(part.tp.Topic, part.tp.Partition) {
			f.m.throttle.Record(int64(len(got.RecordBatches)), time.Now())
		}
	}
	part.lag = max(0, got.HighWatermark-part.offset)
	part.p.noteProgress(part.lag == 0)
	if part.doubted && part.offset >= part.leaderEnd {
		part.doubted = false
		f.proven = append(f.proven, part)
	}
}

// catchUp sets the partition's fetch offset to the present end of its log.
func (f *fetcher) catchUp(part *followed) {
	var offset int64
	var last cluster.LeaderEpoch
	if part.p.asFollower(part, func(log *commitlog.Log) error {
		offset, last = log.LogEndOffset(), f.lastEpoch(log)
		return nil
	}) != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	part.offset, part.lastEpoch = offset, last
}

// Reasons to ignore the response to a fetch.
var (
	errNotFollowing = errors.New("the partition's leader or epoch has changed")
	errMovedOn      = errors.New("the log's end has moved since the fetch began")
)

// asFollower calls fn with the log if the partition still follows the leadership of part and belongs to its fetcher. No
// other fetcher uses the log during the call.
func (p *Partition) asFollower(part *followed, fn func(*commitlog.Log) error) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.mu.log == nil || p.isLeaderLocked() || p.mu.leader == cluster.NoBroker || p.mu.leaderEpoch != part.epoch {
		return errNotFollowing
	}
	p.following.Lock()
	defer p.following.Unlock()
	if p.fetchedFor != part {
		return errNotFollowing
	}
	return fn(p.mu.log)
}
