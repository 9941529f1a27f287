package undo

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/coord"
	"klamm/internal/protocol/klammapi"
)

// Kafka's protocol has no request for an offset reset. Tools send a commit without membership, as Flink and consumers
// with assign() do all the time. Those move forward again and again on one connection.

const (
	quietFor      = 10 * time.Minute // after this time without one, a connection's commit counts as a reset
	rewindsMax    = 10               // until then, so many commits count that move back
	committersMax = 50_000
	resetsQueued  = 1000
	// A job that connects for each commit must not flood the store. These limits hold for the time quietFor, and for
	// each direction by itself.
	resetsPerGroup  = 20
	resetsPerBroker = 1000
)

type committer struct {
	conn         uint64
	group, topic string
}

type commits struct {
	last    time.Time
	rewinds int
}

type reset struct {
	request  *Request
	commit   group.Commit
	replaced []group.FetchedOffset
	rewinds  bool
	saved    func() // nil if nobody waits
}

type resets struct {
	queue chan reset
	mu    sync.Mutex
	seen  map[committer]commits
	swept time.Time

	since time.Time // the beginning of used
	used  map[allowance]int
}

// counts reports whether a commit that has changed offsets is a reset.
func (r *resets) counts(c committer, rewinds bool, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.seen == nil {
		r.seen = map[committer]commits{}
	}
	if now.Sub(r.swept) >= time.Minute {
		r.swept = now
		maps.DeleteFunc(r.seen, func(_ committer, x commits) bool { return now.Sub(x.last) >= quietFor })
	}
	x, known := r.seen[c]
	if x.last = now; rewinds {
		x.rewinds++
	}
	if !known && len(r.seen) >= committersMax {
		return rewinds && r.allowsLocked(c.group, rewinds, now)
	}
	r.seen[c] = x
	return (!known || rewinds && x.rewinds <= rewindsMax) && r.allowsLocked(c.group, rewinds, now)
}

type allowance struct {
	group             string
	ofBroker, rewinds bool
}

func (r *resets) allowsLocked(group string, rewinds bool, now time.Time) bool {
	if now.Sub(r.since) >= quietFor {
		r.since, r.used = now, map[allowance]int{}
	}
	own, all := allowance{group: group, rewinds: rewinds}, allowance{ofBroker: true, rewinds: rewinds}
	if r.used[own] >= resetsPerGroup || r.used[all] >= resetsPerBroker {
		return false
	}
	r.used[own]++
	r.used[all]++
	return true
}

// forget makes the next commit of each connection count, since the same tool may repeat its mistake.
func (r *resets) forget(group string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.seen, func(c committer, _ commits) bool { return c.group == group })
}

// Committed looks at a commit without membership that has replaced offsets. It does not block. It calls respond at
// once, unless the commit is from one of klamm's tools, which wait for their entry.
func (s *Service) Committed(r *Request, c group.Commit, result group.CommitResult, isTool bool, respond func()) {
	x := reset{request: r, commit: c, replaced: result.Replaced, rewinds: result.Rewinds}
	if isTool {
		x.saved = respond
	} else {
		respond()
		first := slices.MinFunc(x.replaced, func(a, b group.FetchedOffset) int { return cmp.Compare(a.Topic, b.Topic) })
		if !s.resets.counts(committer{r.Conn, c.Group, first.Topic}, x.rewinds, time.Now()) {
			return
		}
	}
	select {
	case s.resets.queue <- x:
	default: // the store is down or slow, which saveResets logs
		if isTool {
			respond()
		}
	}
}

func (s *Service) saveResets(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case x := <-s.resets.queue:
			s.saveReset(ctx, x)
		}
	}
}

func (s *Service) saveReset(ctx context.Context, x reset) {
	ctx, cancel := context.WithTimeout(WithRequest(ctx, x.request), storeTimeout)
	defer cancel()
	items, former := make([]coord.UndoItem, len(x.replaced)), klammapi.Offsets{}
	for i, o := range x.replaced {
		items[i] = s.itemOf(o)
		former.Add(o.Topic, o.Partition, o.Offset)
	}
	name := x.commit.Group
	line := klammapi.Change{At: time.Now(), By: x.request.By, From: x.request.From, Client: x.request.Client,
		What: "reset offsets of group " + name, Undo: klammapi.SeekCommand(name, former.String()), Routine: !x.rewinds}
	if c := s.offsetsChange(ctx, x.commit, false, items); c != nil {
		if s.save(ctx, c); c.err != nil {
			s.o.Log.Warn("an offset reset has no undo entry; the audit log has the former offsets", "group", name, "err", c.err)
		} else {
			line.UndoID, line.Undo = c.entry.ID, Command(c.entry.ID)
		}
	}
	if x.saved != nil { // its response makes the line in the audit log
		x.saved()
		return
	}
	s.o.Audit(line)
}
