package clients

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/broker/telemetry"
	"klamm/internal/klammapi"
)

// A row is one application. Its lists have limits in bytes, so that all rows together stay within 16 MiB whatever
// clients send.
type row struct {
	key       klammapi.ClientKey
	firstSeen moment
	lastSeen  atomic.Int64 // a moment

	mu sync.Mutex // guards the fields below
	// evicted is set when the row has left its table. Its connections then take a new one.
	evicted bool
	seen
}

// seen is the part of a row that its requests change.
type seen struct {
	ofBroker                           bool // it has turned out to be no application
	connections                        int
	connected, worked                  moment // as in klammapi.ClientReport
	hosts, listeners, software, groups names
	writes, reads                      names
	// topicsFull is the last time at which a topic has found no room.
	topicsFull moment
	in, out    rate
	lookups    lookups
	symptoms   symptoms
	streaks    streaks
	events     *telemetry.Counts // of all its pushes; nil before the first
}

// The limits of the lists.
var (
	hostsMax     = limit{names: 8, bytes: 160}
	listenersMax = limit{names: 2, bytes: 64}
	softwareMax  = limit{names: 4, bytes: 128}
	groupsMax    = limit{names: 8, bytes: 320}
	topicsMax    = limit{names: 32, bytes: 640}
)

const softwareBytesMax = 60 // of one name

// nameMax limits the bytes of a name that a client has chosen. Names of topics are shorter.
const nameMax = 255

func (r *row) isOlderThan(other *row) bool {
	a, b := r.lastSeen.Load(), other.lastSeen.Load()
	return a < b || a == b && r.key.SortKey() < other.key.SortKey()
}

func (r *row) hasExpired(now moment) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.connections == 0 && now.since(moment(r.lastSeen.Load())) > keptFor
}

// evict frees the lists, because idle connections may keep the row for long.
func (r *row) evict() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.evicted, r.seen = true, seen{}
}

// topicIdle is the time without a use after which a topic gives its place to another one.
const topicIdle = time.Minute

// noteTopic adds a topic to writes or reads.
func (s *seen) noteTopic(list *names, topic string, now moment) {
	if !list.add(topic, now, topicsMax, topicIdle) {
		s.topicsFull = now
	}
}

// takesTopics reports whether a request should pass its topics to noteTopic. For a client with more topics than fit,
// that would cost more than a request should, so it only happens once a second.
func (s *seen) takesTopics(now moment) bool {
	return s.topicsFull == 0 || now.since(s.topicsFull) > time.Second
}

// names has the names that were used last.
type names []usedName

type usedName struct {
	name string
	at   moment
}

type limit struct{ names, bytes int }

// add notes the use of a name, and reports whether the list has it. For that it removes the oldest names, as long as
// they have not been used for the time idle.
func (list *names) add(name string, now moment, most limit, idle time.Duration) bool {
	bytes := len(name)
	for i := range *list {
		n := &(*list)[i]
		if n.name == name {
			n.at = max(n.at, now)
			return true
		}
		bytes += len(n.name)
	}
	for len(*list) > 0 && (len(*list) >= most.names || bytes > most.bytes) {
		oldest := 0
		for i, n := range *list {
			if n.at < (*list)[oldest].at {
				oldest = i
			}
		}
		if idle > 0 && now.since((*list)[oldest].at) < idle {
			return false
		}
		bytes -= len((*list)[oldest].name)
		*list = slices.Delete(*list, oldest, oldest+1)
	}
	*list = append(*list, usedName{strings.Clone(name), now})
	return true
}

// sorted returns the names that pass a filter, which may be nil.
func (list names) sorted(passes func(string) bool) []string {
	out := []string{}
	for _, n := range list {
		if passes == nil || passes(n.name) {
			out = append(out, n.name)
		}
	}
	slices.Sort(out)
	return out
}

// rate counts the bytes of the last minute.
type rate struct {
	bytes [rateSlots]int64
	slot  int64 // the number of the latest slot
}

const (
	rateSlots    = 6
	rateSlotTime = 10 * time.Second
)

func (r *rate) add(bytes int64, now moment) {
	slot := int64(now) / int64(rateSlotTime)
	for r.slot = max(r.slot, slot-rateSlots); r.slot < slot; {
		r.slot++
		r.bytes[r.slot%rateSlots] = 0
	}
	r.bytes[r.slot%rateSlots] += bytes
}

// perSecond returns the mean, for a client that was first seen at some time.
func (r rate) perSecond(firstSeen, now moment) klammapi.Bytes {
	r.add(0, now)
	var sum int64
	for _, bytes := range r.bytes {
		sum += bytes
	}
	window := (rateSlots-1)*rateSlotTime + time.Duration(now)%rateSlotTime
	return klammapi.Bytes(float64(sum) / max(min(window, now.since(firstSeen)), time.Second).Seconds())
}

// lookups has the last times at which a client has learned where to connect, since it has last done anything else.
type lookups struct {
	times                []moment
	listener, advertised string
}

const (
	lookupsKept = 10
	// lookupGap makes a burst of requests count once.
	lookupGap = 2 * time.Second
	// lookupsFor is the age up to which they are reported.
	lookupsFor = 2 * time.Minute
)

// isDue reports whether a lookup would count now.
func (l *lookups) isDue(now moment) bool {
	return len(l.times) == 0 || now.since(l.times[len(l.times)-1]) >= lookupGap
}

func (l *lookups) add(listener, advertised string, now moment) {
	if len(l.times) == lookupsKept {
		l.times = slices.Delete(l.times, 0, 1)
	}
	l.times, l.listener, l.advertised = append(l.times, now), listener, advertised
}

// report returns nil if there are no recent ones.
func (l *lookups) report(now moment) *klammapi.Lookups {
	var ages []klammapi.Age
	for _, at := range l.times {
		if now.since(at) <= lookupsFor {
			ages = append(ages, now.ageOf(at))
		}
	}
	if ages == nil {
		return nil
	}
	return &klammapi.Lookups{Ages: ages, Listener: l.listener, Advertised: l.advertised}
}
