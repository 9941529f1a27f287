package replica

import (
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/cluster"
)

// Session ids and epochs with a special meaning in fetch requests (KIP-227).
const (
	NoFetchSession    = 0  // no session
	InitialFetchEpoch = 0  // requests a new session
	FinalFetchEpoch   = -1 // requests no session, and closes the one that the request names
)

// firstFetchVersionByID is the first Fetch version that names topics by id.
const firstFetchVersionByID = 13

// FetchSessionCache stores the partitions that each client fetches and the last response for them, so that requests and
// responses carry only differences (KIP-227, Kafka: FetchSessionCache).
//
// It holds a fixed number of sessions. A new session replaces one that was idle for the eviction time, or one of lower
// value. If there is none, the client works without a session. Sessions of followers are worth more than those of
// consumers, and large sessions more than small ones. The number of partitions in all sessions is limited, too. Safe
// for concurrent use.
type FetchSessionCache struct {
	slots         int
	maxPartitions int
	eviction      time.Duration
	memory        *budget.Account

	mu struct {
		sync.Mutex
		sessions   map[int32]*fetchSession
		shares     map[string]sessionShare // by client
		partitions int
		evictions  int64
	}
}

// NewFetchSessionCache returns a cache of max.incremental.fetch.session.cache.slots sessions (Kafka's default: 1000).
// Sessions are not evicted until minEviction after their creation (Kafka: 2 minutes). Zero slots disable sessions.
func NewFetchSessionCache(slots int, minEviction time.Duration) *FetchSessionCache {
	c := &FetchSessionCache{slots: slots, eviction: minEviction, maxPartitions: math.MaxInt, memory: budget.New(0).Sessions()}
	c.mu.sessions, c.mu.shares = map[int32]*fetchSession{}, map[string]sessionShare{}
	return c
}

const (
	// sessionPartitionMemory is the approximate memory of a session for each partition.
	sessionPartitionMemory = 400
	// fetchedPartitionMemory is the approximate memory for each partition while a request reads it or waits for
	// records. A request in a session has any number of partitions, but names only the changed ones.
	fetchedPartitionMemory = 500
	// fewFetchedPartitions need no memory of their own.
	fewFetchedPartitions = 16
	// sessionsShare is the divisor of the clients' memory that yields the limit for sessions.
	sessionsShare = 8
	// strangePartitionsMax limits the partitions in a consumer's session that do not exist or that it may not read. A
	// few are normal, because a topic was just deleted or is not known yet. With more the client works without a
	// session.
	strangePartitionsMax = 64
)

// CountIn counts the memory of sessions in the budget of all clients. Sessions may use an eighth of it. Call it before
// the first request.
func (c *FetchSessionCache) CountIn(b *budget.Budget) {
	c.maxPartitions = int(b.Max() / sessionsShare / sessionPartitionMemory)
	c.memory = b.Sessions()
}

// resizeLocked changes the number of partitions in all sessions.
func (c *FetchSessionCache) resizeLocked(by int) {
	c.mu.partitions += by
	c.memory.Add(int64(by) * sessionPartitionMemory)
}

// tooManyUnusable reports whether a consumer requests too many partitions that it cannot read, or one whose name is too
// long for a topic.
func tooManyUnusable(follower bool, parts []FetchPartition, results []FetchResult) bool {
	n := 0
	for i := range results {
		switch results[i].Err {
		case cluster.UnknownTopicID, cluster.UnknownTopicOrPartition, cluster.TopicAuthorizationFailed:
			n++
			if len(parts[i].TP.Topic) > cluster.MaxTopicNameLength {
				return true
			}
		}
	}
	return n > strangePartitionsMax && !follower
}

// fetchSession is one session. Its lock and that of the cache are never held together.
type fetchSession struct {
	id        int32
	client    string
	follower  bool
	byID      bool
	createdAt time.Time
	usedAt    time.Time // guarded by the cache's lock, like the next three
	size      int
	used      bool        // it has had a second request
	expiry    *time.Timer // nil for followers

	mu    sync.Mutex
	epoch int32 // of the next request
	parts map[sessionKey]*sessionPartition
	// first and last link the partitions in the order in which they are read. A partition that returned records moves
	// to the end, so that full responses do not starve the others.
	first, last *sessionPartition

	// The other fields let a follower's request skip partitions without news; see Changes.
	byName    map[cluster.TopicPartition]*sessionPartition // nil in sessions of consumers
	round     uint64                                       // number of the present request
	seen      uint64                                       // the position in Changes up to which the session knows them
	wholeAt   int64                                        // time of the last request that looked at all partitions
	busy      []*sessionPartition                          // the next request must look at these, if busyKnown is set
	busyKnown bool
}

// sessionKey names a partition within a session: by topic id, or by name before version 13.
type sessionKey struct {
	id        cluster.TopicID
	topic     string
	partition int32
}

type sessionPartition struct {
	FetchPartition
	highWatermark  int64 // as last sent
	logStartOffset int64
	round          uint64 // the last request that looked at the partition
	removed        bool
	mustRead       bool // only during notIdleLocked
	prev, next     *sessionPartition
}

// request returns the partition as part of the next read.
func (p *sessionPartition) request() FetchPartition {
	part := p.FetchPartition
	part.InSession, part.KnownHighWatermark = true, p.highWatermark
	return part
}

func keyOf(tp cluster.TopicPartition, id cluster.TopicID) sessionKey {
	if !id.IsZero() {
		return sessionKey{id: id, partition: tp.Partition}
	}
	return sessionKey{topic: tp.Topic, partition: tp.Partition}
}

func (s *fetchSession) addLocked(p *sessionPartition) {
	if p.prev, p.next = s.last, nil; s.last == nil {
		s.first = p
	} else {
		s.last.next = p
	}
	s.last = p
}

func (s *fetchSession) removeLocked(p *sessionPartition) {
	if p.prev == nil {
		s.first = p.next
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		s.last = p.prev
	} else {
		p.next.prev = p.prev
	}
}

// updateLocked applies the differences in a request.
func (s *fetchSession) updateLocked(req *FetchSessionRequest) {
	for _, part := range req.Partitions {
		key := keyOf(part.TP, part.TopicID)
		if p := s.parts[key]; p != nil {
			if part.TP.Topic == "" {
				part.TP.Topic = p.TP.Topic
			}
			if s.follower && part.CurrentLeaderEpoch != p.CurrentLeaderEpoch {
				p.highWatermark = -1 // its fetcher has begun again, and visits the partition until it knows its lag
			}
			p.FetchPartition = part
			s.noteLocked(p)
			continue
		}
		p := &sessionPartition{FetchPartition: part, highWatermark: -1, logStartOffset: -1}
		s.parts[key] = p
		s.addLocked(p)
		s.noteLocked(p)
	}
	for _, f := range req.Forgotten {
		key := keyOf(f.TP, f.TopicID)
		if p := s.parts[key]; p != nil {
			delete(s.parts, key)
			s.removeLocked(p)
			p.removed = true
			if s.byName[p.TP] == p {
				delete(s.byName, p.TP)
			}
		}
	}
}

// noteLocked makes the next request of a follower look at a partition that is new or was changed.
func (s *fetchSession) noteLocked(p *sessionPartition) {
	if s.byName != nil {
		s.byName[p.TP] = p
		s.busy = append(s.busy, p)
	}
}

// FetchSessionRequest holds the fields of a fetch request that concern its session.
type FetchSessionRequest struct {
	Client     string // only the client that created a session may use or close it
	Version    int16
	SessionID  int32
	Epoch      int32
	Follower   bool
	Partitions []FetchPartition // in request order; TP.Topic is empty if the id is unknown
	Forgotten  []ForgottenPartition
	// TopicName resolves ids that were unknown when they joined the session.
	TopicName func(cluster.TopicID) (string, bool)
	// Changes lets the request of a follower skip partitions without news. Nil: look at all.
	Changes *Changes
	Idle    IdleFollower
	// Memory reserves memory for the request; nil for none.
	Memory RequestMemory
}

// RequestMemory reserves memory until a request is answered. wire.Work implements it.
type RequestMemory interface {
	// Await waits for memory. If it returns false, the request is closed.
	Await(bytes int) bool
}

// ForgottenPartition names a partition that leaves the session.
type ForgottenPartition struct {
	TP      cluster.TopicPartition
	TopicID cluster.TopicID // zero before version 13
}

// FetchContext is one request in its session. It is used by one goroutine at a time.
type FetchContext struct {
	cache   *FetchSessionCache
	req     FetchSessionRequest
	err     cluster.ErrorCode
	session *fetchSession // nil for a full request, which may get a new session at the end
	create  bool
	parts   []FetchPartition
	cached  []*sessionPartition // parallel to parts; only set in a session
	skips   bool                // parts may lack partitions without news
}

// Begin finds or starts the request's session (Kafka: FetchManager.newContext). It returns nil if there is no memory
// for the session's partitions. Then the request is closed.
func (c *FetchSessionCache) Begin(req FetchSessionRequest) *FetchContext {
	ctx := &FetchContext{cache: c, req: req}
	if req.Epoch == InitialFetchEpoch || req.Epoch == FinalFetchEpoch {
		if req.SessionID != NoFetchSession {
			c.remove(req.SessionID, req.Client)
		}
		req.Partitions = withoutRepetitions(req.Partitions)
		ctx.req.Partitions = req.Partitions
		ctx.parts, ctx.create = req.Partitions, req.Epoch == InitialFetchEpoch && c.slots > 0
		return ctx
	}
	s, size := c.find(req.SessionID, req.Client)
	if s != nil && s.follower != req.Follower { // a Kafka broker has registered again, or has lost its registration
		c.remove(s.id, s.client)
		s = nil
	}
	if s == nil {
		ctx.err = cluster.FetchSessionIDNotFound
		return ctx
	}
	// Followers do not wait, because they would leave the ISR.
	if size > fewFetchedPartitions && !s.follower && req.Memory != nil && !req.Memory.Await(size*fetchedPartitionMemory) {
		return nil
	}
	s.mu.Lock()
	defer func() {
		size := len(s.parts)
		s.mu.Unlock()
		if ctx.err == cluster.None {
			c.touch(s, size)
		}
	}()
	if ctx.err = s.checkLocked(&req); ctx.err != cluster.None {
		return ctx
	}
	s.updateLocked(&req)
	if len(s.parts) > 0 {
		s.epoch = nextFetchEpoch(s.epoch)
		ctx.session = s
	}
	ctx.takePartitionsLocked(s)
	return ctx
}

// withoutRepetitions returns each partition once, at the place of its first entry and with the contents of its last
// (Kafka: FetchRequest.fetchData).
func withoutRepetitions(parts []FetchPartition) []FetchPartition {
	if len(parts) < 2 {
		return parts
	}
	at := make(map[sessionKey]int, len(parts))
	out := parts[:0:len(parts)]
	for _, p := range parts {
		key := keyOf(p.TP, p.TopicID)
		if i, again := at[key]; again {
			out[i] = p
			continue
		}
		at[key] = len(out)
		out = append(out, p)
	}
	return out
}

func (s *fetchSession) checkLocked(req *FetchSessionRequest) cluster.ErrorCode {
	switch {
	case s.epoch != req.Epoch:
		return cluster.InvalidFetchSessionEpoch
	case s.byID != (req.Version >= firstFetchVersionByID):
		return cluster.FetchSessionTopicIDError
	default:
		return cluster.None
	}
}

// takePartitionsLocked lists the partitions to read, in the session's order.
func (ctx *FetchContext) takePartitionsLocked(s *fetchSession) {
	s.round++
	ctx.skips = ctx.session != nil && s.byName != nil && ctx.req.Changes != nil
	if ctx.skips {
		if picked, ok := s.pickLocked(ctx.req.Changes, ctx.req.Idle); ok {
			ctx.parts, ctx.cached = slices.Grow(ctx.parts, len(picked)), slices.Grow(ctx.cached, len(picked))
			for _, p := range picked {
				ctx.takeLocked(p)
			}
			return
		}
	}
	ctx.parts = make([]FetchPartition, 0, len(s.parts))
	ctx.cached = make([]*sessionPartition, 0, len(s.parts))
	for p := s.first; p != nil; p = p.next {
		ctx.takeLocked(p)
	}
}

// takeLocked adds a partition to those to read, unless the request has it already.
func (ctx *FetchContext) takeLocked(p *sessionPartition) {
	if s := ctx.session; p.removed || s != nil && p.round == s.round {
		return
	} else if s != nil {
		p.round = s.round
	}
	if p.TP.Topic == "" && ctx.req.TopicName != nil {
		p.TP.Topic, _ = ctx.req.TopicName(p.TopicID)
		if s := ctx.session; s != nil && s.byName != nil {
			s.byName[p.TP] = p
		}
	}
	ctx.parts = append(ctx.parts, p.request())
	ctx.cached = append(ctx.cached, p)
}

// isCurrentLocked reports whether the session has had no later request.
func (ctx *FetchContext) isCurrentLocked() bool {
	return ctx.session.epoch == nextFetchEpoch(ctx.req.Epoch)
}

// Err returns the session's error. The response has it at the top level, with session id 0 and no partitions.
func (ctx *FetchContext) Err() cluster.ErrorCode { return ctx.err }

// Partitions lists the partitions to read, in order. If Skips is true, the fetch changes the list while it waits.
func (ctx *FetchContext) Partitions() []FetchPartition { return ctx.parts }

// Skips reports whether the request may skip partitions of its session that have no news. The FetchRequest then needs
// the context as its Session.
func (ctx *FetchContext) Skips() bool { return ctx.skips }

// FetchSessionAnswer holds the fields of a fetch response that concern its session.
type FetchSessionAnswer struct {
	Err       cluster.ErrorCode
	SessionID int32
	Include   []int // indexes of the results to send, in order; the others have no records
}

// Finish stores the results, which are parallel to Partitions, in the session and returns the ones to send. It releases
// the records of the others.
func (ctx *FetchContext) Finish(results []FetchResult) FetchSessionAnswer {
	switch {
	case ctx.err != cluster.None:
		return FetchSessionAnswer{Err: ctx.err}
	case ctx.session != nil:
		ctx.closeIfUnusable(results)
		return ctx.finishIncremental(results)
	}
	a := FetchSessionAnswer{Include: make([]int, len(results))}
	for i := range results {
		a.Include[i] = i
	}
	if ctx.create {
		if !tooManyUnusable(ctx.req.Follower, ctx.parts, results) {
			a.SessionID = ctx.cache.create(&ctx.req, results)
		}
	}
	return a
}

// closeIfUnusable closes a session with too many partitions that its client cannot read. The client's next request
// fails, and it starts a new session.
func (ctx *FetchContext) closeIfUnusable(results []FetchResult) {
	if s := ctx.session; tooManyUnusable(s.follower, ctx.parts, results) {
		ctx.cache.remove(s.id, s.client)
	}
}

// Throttled ends a request that gets no partitions in its response, because the client is over its quota. The session
// does not change, so the next response has everything. The first request of a session does not get one (Kafka:
// getThrottledResponse).
func (ctx *FetchContext) Throttled(results []FetchResult) FetchSessionAnswer {
	releaseAll(results)
	s := ctx.session
	if ctx.err != cluster.None || s == nil {
		return FetchSessionAnswer{Err: ctx.err}
	}
	ctx.closeIfUnusable(results)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !ctx.isCurrentLocked() {
		return FetchSessionAnswer{Err: cluster.InvalidFetchSessionEpoch, SessionID: s.id}
	}
	return FetchSessionAnswer{SessionID: s.id}
}

func (ctx *FetchContext) finishIncremental(results []FetchResult) FetchSessionAnswer {
	s := ctx.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if !ctx.isCurrentLocked() {
		releaseAll(results)
		return FetchSessionAnswer{Err: cluster.InvalidFetchSessionEpoch, SessionID: s.id}
	}
	a := FetchSessionAnswer{SessionID: s.id, Include: make([]int, 0, len(results))}
	s.noteBusyLocked(ctx.cached, results)
	for i := range results {
		p, r := ctx.cached[i], &results[i]
		if !p.told(r) {
			continue
		}
		a.Include = append(a.Include, i)
		if r.Records != nil && s.last != p {
			s.removeLocked(p)
			s.addLocked(p)
		}
	}
	return a
}

// noteBusyLocked notes which partitions the next request must look at. Those that returned records come last, so that
// full responses do not starve the others.
func (s *fetchSession) noteBusyLocked(parts []*sessionPartition, results []FetchResult) {
	s.busy, s.busyKnown = nil, true
	for _, served := range []bool{false, true} {
		for i := range results {
			if r := &results[i]; r.isUnfinished() && (r.Records != nil) == served {
				s.busy = append(s.busy, parts[i])
			}
		}
	}
}

// told stores the contents of the next response and reports whether the partition has to be part of it: because of
// records, a moved watermark or log start offset, an error, a divergence or another replica to read from. After an
// error the watermark counts as not sent.
func (p *sessionPartition) told(r *FetchResult) bool {
	news := r.Records != nil || r.Diverging != nil || r.Err != cluster.None || r.PreferredReadReplica != cluster.NoBroker ||
		p.highWatermark != r.HighWatermark || p.logStartOffset != r.LogStartOffset
	p.highWatermark, p.logStartOffset = r.HighWatermark, r.LogStartOffset
	if r.Err != cluster.None {
		p.highWatermark = -1
	}
	return news
}

func nextFetchEpoch(epoch int32) int32 {
	switch {
	case epoch < 0:
		return FinalFetchEpoch
	case epoch == math.MaxInt32:
		return 1
	default:
		return epoch + 1
	}
}

// find returns a session of the client with its number of partitions, or nil. Session ids are random, but a client can
// try many.
func (c *FetchSessionCache) find(id int32, client string) (s *fetchSession, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s = c.findLocked(id, client); s != nil {
		size = s.size
	}
	return s, size
}

func (c *FetchSessionCache) findLocked(id int32, client string) *fetchSession {
	if s := c.mu.sessions[id]; s != nil && s.client == client {
		return s
	}
	return nil
}

func (c *FetchSessionCache) remove(id int32, client string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(c.findLocked(id, client))
}

func (c *FetchSessionCache) removeLocked(s *fetchSession) {
	if s != nil {
		delete(c.mu.sessions, s.id)
		c.countLocked(s, -1)
		if s.expiry != nil {
			s.expiry.Stop()
		}
	}
}

// touch marks the session as used now and stores its number of partitions. It closes an empty session.
func (c *FetchSessionCache) touch(s *fetchSession, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.sessions[s.id] != s {
		return // evicted in the meantime: this request still succeeds, the next one starts a new session
	}
	if size == 0 || c.mu.partitions+size-s.size > c.maxPartitions {
		c.removeLocked(s)
		return
	}
	if s.usedAt = time.Now(); size != s.size || !s.used {
		c.countLocked(s, -1)
		s.size, s.used = size, true
		c.countLocked(s, 1)
	}
}

// create starts a session with the results of the full request. It returns NoFetchSession if there is no room.
func (c *FetchSessionCache) create(req *FetchSessionRequest, results []FetchResult) int32 {
	now := time.Now()
	s := &fetchSession{
		client: req.Client, follower: req.Follower, byID: req.Version >= firstFetchVersionByID, createdAt: now, usedAt: now,
		epoch: nextFetchEpoch(InitialFetchEpoch), parts: make(map[sessionKey]*sessionPartition, len(results)),
	}
	if s.follower && req.Changes != nil {
		s.byName = make(map[cluster.TopicPartition]*sessionPartition, len(results))
	}
	if !c.makeRoom(s, len(req.Partitions), now) {
		return NoFetchSession
	}
	for i, part := range req.Partitions {
		key := keyOf(part.TP, part.TopicID)
		if s.parts[key] != nil {
			continue
		}
		p := &sessionPartition{FetchPartition: part}
		p.told(&results[i])
		s.parts[key] = p
		s.addLocked(p)
		s.noteLocked(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.mu.sessions) >= c.slots || c.mu.partitions+len(s.parts) > c.maxPartitions {
		return NoFetchSession // another request took the slot
	}
	for s.id == NoFetchSession || c.mu.sessions[s.id] != nil {
		s.id = rand.Int32()
	}
	s.size = len(s.parts)
	c.mu.sessions[s.id] = s
	c.countLocked(s, 1)
	if !s.follower {
		s.expiry = time.AfterFunc(unusedSessionLife, func() { c.expire(s) })
	}
	return s.id
}

// makeRoom evicts sessions for the new one if all slots are in use, or the sessions hold too many partitions.
func (c *FetchSessionCache) makeRoom(s *fetchSession, size int, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if size > c.maxPartitions {
		return false
	}
	for len(c.mu.sessions) >= c.slots || c.mu.partitions+size > c.maxPartitions {
		if !c.evictLocked(s, size, now) {
			return false
		}
	}
	return true
}

// evictLocked removes one session to make room for a new one (Kafka: FetchSessionCacheShard.tryEvict). It chooses the
// least recently used one if that was idle for the eviction time, otherwise the least valuable one that may be evicted.
// A follower's session may replace any consumer's session. Others may only replace sessions older than the eviction
// time, or those of a client with a much larger share.
func (c *FetchSessionCache) evictLocked(s *fetchSession, size int, now time.Time) bool {
	var idlest, cheapest *fetchSession
	for _, o := range c.mu.sessions {
		if idlest == nil || o.usedAt.Before(idlest.usedAt) {
			idlest = o
		}
		old := now.Sub(o.createdAt) > c.eviction
		if evictable := old || s.follower && !o.follower; evictable && (cheapest == nil || o.cheaperThan(cheapest.follower, cheapest.size)) {
			cheapest = o
		}
	}
	victim := cheapest
	if idlest != nil && now.Sub(idlest.usedAt) > c.eviction {
		victim = idlest
	} else if cheapest == nil || !cheapest.cheaperThan(s.follower, size) {
		victim = c.ofGreediestLocked(s.client, size)
	}
	if victim == nil {
		return false
	}
	c.removeLocked(victim)
	c.mu.evictions++
	return true
}

func (s *fetchSession) cheaperThan(follower bool, size int) bool {
	if s.follower != follower {
		return !s.follower
	}
	return s.size < size
}

// FetchSessionStats holds the statistics of a cache: present sessions and partitions, and evictions since the start.
type FetchSessionStats struct {
	Sessions, Partitions int
	Evictions            int64
}

// Stats returns the statistics of the cache.
func (c *FetchSessionCache) Stats() FetchSessionStats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return FetchSessionStats{len(c.mu.sessions), c.mu.partitions, c.mu.evictions}
}
