package undo

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// Kafka's protocol has no request for an offset reset. Tools send a commit without membership, as Flink and consumers
// with assign() do all the time. So a connection's first commit for each partition is saved. If the connection then
// keeps moving forward, it is a consumer, and its entry becomes routine.

const (
	quietFor   = 10 * time.Minute // a connection without commits is forgotten after this time
	joinedFor  = 30 * time.Second // the longest pause between the connections that share a reset
	readsAfter = 3                // moves of one partition; a person may well correct a reset once
	rewindsMax = 10               // entries for the commits of one connection that move back

	committersMax = 50_000
	partitionsMax = 500_000 // of all committers

	// A job that connects for each commit must not flood the store. These limits hold for the time quietFor, and for
	// each direction by itself.
	resetsPerClient = 20
	resetsPerBroker = 1000
	resetCost       = 10 // a routine entry costs 1
)

// client is an application in a group. Its id has no digits, with which instances and threads are numbered.
type client struct{ group, user, id string }

func clientOf(r *Request, group string) client {
	return client{group, r.By, digest(strings.Join(strings.FieldsFunc(r.Client, unicode.IsDigit), ""))}
}

type committerKey struct {
	conn         uint64
	group, topic string
}

// committer is what a connection has committed for a topic.
type committer struct {
	last    time.Time
	moves   map[int32]int // by partition
	rewinds int
	reads   bool
	reset   *reset // the last one that it has joined, or nil
}

// reset has the commits that share an entry.
type reset struct {
	request *Request
	group   string
	id      string // of the entry; only saveResets uses it

	// committers.mu guards the fields below.
	partitions map[cluster.TopicPartition]bool
	unsaved    []group.FetchedOffset
	last       time.Time
	doubtful   int  // committers that are not known to read
	rewinds    bool // one of its commits has moved back
	movedOn    bool // one of its committers has moved a partition again
	queued     bool
	paid       []*int // the counters in committers.used that include it
}

func (x *reset) isRoutine() bool { return x.doubtful == 0 && !x.rewinds }

func (x *reset) lacks(offsets []group.FetchedOffset) bool {
	return !slices.ContainsFunc(offsets, func(o group.FetchedOffset) bool { return x.partitions[o.TopicPartition] })
}

// allowance names a limit. That of the broker has only the direction.
type allowance struct {
	client  client
	host    string
	rewinds bool
}

// committers tells offset resets from the commits of consumers. It is safe for concurrent use.
type committers struct {
	changed chan *reset // those whose entries have to be written

	mu         sync.Mutex
	seen       map[committerKey]*committer
	partitions int // in seen
	latest     map[client]*reset
	swept      time.Time
	since      time.Time // the beginning of used
	used       map[allowance]*int
}

func newCommitters() *committers {
	return &committers{changed: make(chan *reset, 4*resetsPerBroker), seen: map[committerKey]*committer{},
		latest: map[client]*reset{}}
}

// note looks at a commit without membership.
func (cs *committers) note(r *Request, commit group.Commit, result group.CommitResult, now time.Time) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.sweepLocked(now)
	for i, o := range commit.Offsets { // the consumer of an idle topic repeats its offsets
		if i > 0 && o.Topic == commit.Offsets[i-1].Topic {
			continue
		}
		if c := cs.seen[committerKey{r.Conn, commit.Group, o.Topic}]; c != nil && c.reads {
			c.last = now
		}
	}
	var offsets []group.FetchedOffset
	var owners []*committer
	var seen *committer // of the topic; nil if there is none
	for i := range result.Replaced {
		o := &result.Replaced[i]
		k := committerKey{r.Conn, commit.Group, o.Topic}
		if seen == nil || o.Topic != result.Replaced[i-1].Topic {
			seen = cs.seen[k]
		}
		c, isFirst := cs.moveLocked(k, seen, o.Partition, result.Rewinds, now)
		if isFirst || result.Rewinds {
			offsets, owners = append(offsets, *o), append(owners, c)
		}
	}
	if len(offsets) == 0 {
		return
	}
	x := cs.resetForLocked(r, commit.Group, owners[0], offsets, result.Rewinds, now)
	if x == nil {
		return
	}
	for i, c := range owners {
		if c.reset != x && !c.reads {
			x.doubtful++
		}
		c.reset, x.partitions[offsets[i].TopicPartition] = x, true
	}
	x.unsaved, x.last, x.rewinds = append(x.unsaved, offsets...), now, x.rewinds || result.Rewinds
	cs.queueLocked(x)
}

// moveLocked counts a changed offset, and reports whether it is the committer's first one for the partition. c is
// cs.seen[k].
func (cs *committers) moveLocked(k committerKey, c *committer, partition int32, rewinds bool,
	now time.Time) (*committer, bool) {
	known := c != nil
	if !known {
		c = &committer{moves: map[int32]int{}}
	}
	c.last = now
	if c.moves[partition] == 0 {
		if !known && len(cs.seen) >= committersMax || cs.partitions >= partitionsMax {
			return c, false
		}
		cs.seen[k], c.moves[partition] = c, 1
		cs.partitions++
		return c, true
	}
	if rewinds {
		return c, false
	}
	if c.reset != nil {
		c.reset.movedOn = true
	}
	if c.reads {
		return c, false
	}
	c.moves[partition]++
	if c.moves[partition] >= readsAfter {
		c.reads = true
		cs.foundReaderLocked(c.reset)
	}
	return c, false
}

func (cs *committers) foundReaderLocked(x *reset) {
	if x == nil {
		return
	}
	x.doubtful--
	if !x.isRoutine() {
		return
	}
	for _, used := range x.paid {
		*used -= resetCost - 1
	}
	x.paid = nil
	cs.queueLocked(x)
}

// resetForLocked returns the reset that offsets join, or nil beyond the limits. A reset has each partition once,
// because the group may have read in between.
func (cs *committers) resetForLocked(r *Request, name string, c *committer, offsets []group.FetchedOffset, rewinds bool,
	now time.Time) *reset {
	// An undo of a consumer's rewind must not take back what it has read in other partitions.
	if x := c.reset; x != nil && x.lacks(offsets) && (!x.movedOn || !x.rewinds && !rewinds) {
		return x
	}
	who := clientOf(r, name)
	if x := cs.latest[who]; x != nil && x.lacks(offsets) && !x.movedOn && !c.reads && now.Sub(x.last) < joinedFor {
		return x
	}
	own, all := allowance{who, r.From, rewinds}, allowance{rewinds: rewinds}
	isSpent := cs.isSpentLocked(own, resetsPerClient) || cs.isSpentLocked(all, resetsPerBroker)
	if isSpent || rewinds && c.rewinds >= rewindsMax {
		return nil
	}
	if rewinds {
		c.rewinds++
	}
	x := &reset{request: r, group: name, partitions: map[cluster.TopicPartition]bool{}, movedOn: c.reads && !rewinds}
	for _, a := range []allowance{own, all} {
		if cs.used[a] == nil {
			cs.used[a] = new(int)
		}
		*cs.used[a] += resetCost
		x.paid = append(x.paid, cs.used[a])
	}
	cs.latest[who] = x
	return x
}

func (cs *committers) isSpentLocked(a allowance, resets int) bool {
	return cs.used[a] != nil && *cs.used[a] >= resets*resetCost
}

func (cs *committers) queueLocked(x *reset) {
	if x.queued {
		return
	}
	select {
	case cs.changed <- x:
		x.queued = true
	default: // the store is down or slow, which saveResets logs
	}
}

// take returns what has to be written for a reset from the queue.
func (cs *committers) take(x *reset) (unsaved []group.FetchedOffset, rewinds, isRoutine bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	unsaved, x.unsaved, x.queued = x.unsaved, nil, false
	return unsaved, x.rewinds, x.isRoutine()
}

func (cs *committers) sweepLocked(now time.Time) {
	if now.Sub(cs.since) >= quietFor {
		cs.since, cs.used = now, map[allowance]*int{}
	}
	if now.Sub(cs.swept) >= time.Minute {
		cs.swept = now
		cs.dropLocked(func(_ string, last time.Time) bool { return now.Sub(last) >= quietFor })
	}
}

// forget makes the next commit of each connection count, since the same tool may repeat its mistake.
func (cs *committers) forget(name string) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.dropLocked(func(group string, _ time.Time) bool { return group == name })
}

func (cs *committers) dropLocked(drops func(group string, last time.Time) bool) {
	for k, c := range cs.seen {
		if drops(k.group, c.last) {
			cs.partitions -= len(c.moves)
			delete(cs.seen, k)
		}
	}
	maps.DeleteFunc(cs.latest, func(_ client, x *reset) bool { return drops(x.group, x.last) })
}
