package console

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/console/fetcher"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/filter"
	"klamm/internal/tools/records"
)

const (
	tailEvery    = time.Second
	tailShown    = 10  // records a second that a person can follow
	tailMatches  = 100 // the same with a filter
	maxTails     = 50
	tailDuration = time.Hour
	tailOpened   = 8 << 10 // letters in an opened record
)

// tail collects the new records of a topic for one browser.
type tail struct {
	meter *memory.Meter
	mu    sync.Mutex
	limit int
	as    string // see recordChoice.As
	seen  int    // records since the last take
	kept  []*shownRecord
	heard map[int32]time.Time // when the leader of each partition has last answered; nil before the read
}

// tailFetcher tells a tail which partitions it follows, and which of them answer.
type tailFetcher struct {
	fetcher.Fetcher
	tail *tail
}

// Fetch implements records.Fetcher.
func (f tailFetcher) Fetch(ctx context.Context, s records.Span, yield func(*kgo.Record) bool) error {
	f.tail.begin(s.From)
	f.Answered = f.tail.hear
	return f.Fetcher.Fetch(ctx, s, yield)
}

func (t *tail) begin(from map[int32]int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.heard = make(map[int32]time.Time, len(from))
	for partition, offset := range from {
		if t.heard[partition] = time.Now(); offset == records.StartByTime { // no leader has reported its end
			t.heard[partition] = time.Time{}
		}
	}
}

func (t *tail) hear(partition int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.heard[partition] = time.Now()
}

// status says what the tail shows, given the numbers of shown and of new records in the last second.
func (t *tail) status(shown, seen int) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var silent []int32
	for partition, at := range t.heard {
		if time.Since(at) > records.Silence {
			silent = append(silent, partition)
		}
	}
	slices.Sort(silent)
	switch {
	case t.heard == nil:
		return "The live tail is starting."
	case len(silent) > 0:
		return "New records are missing: " + unreadText(silent) + ". The live tail retries by itself."
	case seen > shown:
		return fmt.Sprintf("Shows %d of %s new records a second.", shown, klammapi.Count(seen))
	}
	return "Shows new records."
}

// matches applies a filter. The lock lets the browser be told its doubts meanwhile.
func (t *tail) matches(filter *filter.Matcher, rec *kgo.Record) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return filter.Matches(rec)
}

func (t *tail) doubts(filter *filter.Matcher) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return filter.Doubts()
}

// add keeps the newest records, so a topic that is written fast needs little memory.
func (t *tail) add(ctx context.Context, rec *shownRecord) error {
	own, err := records.Keep(ctx, t.meter, rec.trimmed())
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen++
	if len(t.kept) == t.limit {
		t.release(t.kept[:1])
		t.kept = append(t.kept[:0], t.kept[1:]...)
	}
	t.kept = append(t.kept, &shownRecord{Record: *own, size: rec.size, schema: rec.schema})
	return nil
}

func (t *tail) release(shown []*shownRecord) {
	for _, rec := range shown {
		t.meter.Release(records.MemoryOf(&rec.Record))
	}
}

func (t *tail) take() (kept []*shownRecord, seen int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	kept, seen = t.kept, t.seen
	t.kept, t.seen = nil, 0
	return kept, seen
}

// serveTail sends the new records of a topic as they are written, with the permissions of the user.
func (s *Server) serveTail(w http.ResponseWriter, r *http.Request) {
	se := s.sessions.of(r)
	if se == nil {
		http.Error(w, "Sign in again.", http.StatusForbidden)
		return
	}
	choice := recordChoiceOf(r.URL.Query())
	filter, err := choice.filter()
	partition, partitionErr := choice.partition()
	if err := cmp.Or(err, partitionErr); err != nil {
		http.Error(w, sentence(err), http.StatusBadRequest)
		return
	}
	if s.tails.Add(1) > maxTails {
		s.tails.Add(-1)
		http.Error(w, "Too many live tails are open. Try again later.", http.StatusServiceUnavailable)
		return
	}
	defer s.tails.Add(-1)
	t := &tail{meter: se.newMeter(), limit: tailShown, as: choice.As}
	defer t.meter.Close()
	if choice.Filter != "" || choice.Key != "" {
		t.limit = tailMatches
	}
	ctx, cancel := context.WithTimeout(r.Context(), tailDuration)
	defer cancel()
	var failure error
	read := records.Read{Topic: r.PathValue("topic"), Partition: partition, Offset: -1, Follow: true, New: true,
		Committed: choice.Committed != ""}
	ended := background(func() { failure = s.follow(ctx, se, read, t, filter) })
	defer func() {
		if cancel(); ended != nil {
			<-ended
		}
	}()
	events := newEvents(w, r)
	defer events.close()
	tick := time.NewTicker(tailEvery)
	defer tick.Stop()
	for {
		select {
		case fault := <-ended:
			if ended = nil; fault != nil {
				panic(fault)
			}
			if failure != nil && ctx.Err() == nil { // in any case, the browser connects again
				_ = events.send("failed", sentence(failure))
			}
			return
		case <-s.sessions.done:
			return
		case <-tick.C:
		}
		if s.sessions.of(r) != se || s.sendTail(events, t, t.doubts(filter)) != nil { // the session may have ended
			return
		}
	}
}

// follow adds the new records of a topic to a tail, until ctx ends or a read fails.
func (s *Server) follow(ctx context.Context, se *session, read records.Read, t *tail, filter *filter.Matcher) error {
	hidden := s.hiddenFields(ctx, se, read.Topic)
	var refused error
	read.Meter, read.Fetcher = t.meter, tailFetcher{fetcher.Fetcher{Client: se.client, Meter: t.meter}, t}
	err := records.Consume(ctx, se.client, read, func(rec *kgo.Record) bool {
		shown := s.decode(ctx, se, t.meter, rec, hidden, t.as)
		defer t.meter.Release(shown.memory)
		if refused = t.meter.Err(); refused == nil && t.matches(filter, &shown.Record) {
			refused = t.add(ctx, shown)
		}
		return refused == nil
	})
	return cmp.Or(err, refused)
}

func (s *Server) sendTail(events *events, t *tail, doubts []string) error {
	kept, seen := t.take()
	defer t.release(kept)
	var rows bytes.Buffer
	for i := len(kept) - 1; i >= 0; i-- {
		if err := render(&rows, "topic", "message", messageOf(kept[i], tailOpened, t.as)); err != nil {
			return err
		}
	}
	if rows.Len() > 0 {
		if err := events.send("rows", string(s.site.links(rows.Bytes()))); err != nil {
			return err
		}
	}
	return events.send("share", strings.Join(append([]string{t.status(len(kept), seen)}, doubts...), " "))
}
