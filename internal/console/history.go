package console

import (
	"context"
	"slices"
	"sync"
	"time"

	"klamm/internal/ops"
)

const (
	groupSampleEvery = 30 * time.Second
	groupSamplesKept = 120 // an hour
	groupsKept       = 500
	sleepAfter       = 10 * time.Minute
)

// groupSample is the progress of a group at one moment, summed over its partitions.
type groupSample struct {
	at        time.Time
	next, end int64
}

// history records the lag of groups while a page is open. The brokers record their own metrics.
type history struct {
	client *ops.Client
	now    func() time.Time
	mu     struct {
		sync.Mutex
		groups map[string][]groupSample
		seen   time.Time
		cancel context.CancelFunc // nil while no page is open
	}
}

func newHistory(client *ops.Client, now func() time.Time) *history {
	h := &history{client: client, now: now}
	h.mu.groups = map[string][]groupSample{}
	return h
}

// wake starts the collection, or keeps it running.
func (h *history) wake() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.seen = time.Now()
	if h.mu.cancel == nil {
		ctx, cancel := context.WithCancel(context.Background())
		h.mu.cancel = cancel
		go h.run(ctx)
	}
}

// stop ends the collection.
func (h *history) stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.cancel != nil {
		h.mu.cancel()
		h.mu.cancel = nil
	}
}

func (h *history) run(ctx context.Context) {
	tick := time.NewTicker(groupSampleEvery)
	defer tick.Stop()
	for {
		asked, cancel := context.WithTimeout(ctx, groupSampleEvery)
		if all, err := h.client.Groups(asked, ""); err == nil {
			h.add(all)
		}
		cancel()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		h.mu.Lock()
		idle := time.Since(h.mu.seen) > sleepAfter
		h.mu.Unlock()
		if idle {
			h.stop()
			return
		}
	}
}

// add records the present state of all groups, and removes deleted groups.
func (h *history) add(all []ops.Group) {
	now := h.now()
	h.mu.Lock()
	defer h.mu.Unlock()
	next := make(map[string][]groupSample, len(all))
	for _, g := range all[:min(len(all), groupsKept)] {
		list := append(h.mu.groups[g.Name], groupSample{now, int64(g.Next), int64(g.End)})
		next[g.Name] = slices.Delete(list, 0, max(len(list)-groupSamplesKept, 0))
	}
	h.mu.groups = next
}

func (h *history) of(group string) []groupSample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.mu.groups[group])
}

// groupTrend is the recent history of a group.
type groupTrend struct {
	Behind       []float64 // records, oldest first
	Arrive, Read []float64 // records a second
	Since        time.Time
}

func trendOf(samples []groupSample) groupTrend {
	t := groupTrend{}
	if len(samples) == 0 {
		return t
	}
	t.Since = samples[0].at
	for i, s := range samples {
		t.Behind = append(t.Behind, float64(max(s.end-s.next, 0)))
		if i > 0 {
			before := samples[i-1]
			seconds := max(s.at.Sub(before.at).Seconds(), 0.001)
			t.Arrive = append(t.Arrive, float64(max(s.end-before.end, 0))/seconds)
			t.Read = append(t.Read, float64(max(s.next-before.next, 0))/seconds)
		}
	}
	return t
}
