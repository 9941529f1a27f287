package wire

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestAPaceDelaysOnlyTheClientThatExceedsIt(t *testing.T) {
	p, now := &Pace{Burst: 2, PerSecond: 1}, time.Now()
	for i, seconds := range []time.Duration{0, 0, 1, 2, 3, 4, 5, 5} {
		if d := p.delay("flood", now); d != seconds*time.Second {
			t.Errorf("request %d waits for %v, want %d s", i, d, seconds)
		}
	}
	if d := p.delay("other", now); d != 0 {
		t.Errorf("another client waits for %v", d)
	}
	if d := p.delay("flood", now.Add(6*time.Second)); d != 0 {
		t.Errorf("after a quiet time the client waits for %v", d)
	}
}

func TestAPaceRemembersALimitedNumberOfClients(t *testing.T) {
	for name, c := range map[string]struct {
		later   time.Duration
		delayed bool
	}{"all are busy": {0, false}, "the others are quiet": {2 * time.Second, true}} {
		p, now := &Pace{Burst: 1, PerSecond: 1}, time.Now()
		for range 5 {
			p.delay("flood", now)
		}
		for i := range pacedMax - 1 {
			p.delay(strconv.Itoa(i), now)
		}
		p.delay("one more", now.Add(c.later))
		if d := p.delay("flood", now.Add(c.later)); len(p.due) != 2 || d > 0 != c.delayed {
			t.Errorf("%s: %d clients, and the flood waits for %v", name, len(p.due), d)
		}
	}
}

func TestLongSeriesAreDelayedUnlessTheyCarryRecords(t *testing.T) {
	for name, c := range map[string]struct {
		frame   func(int32) []byte
		delayed bool
	}{
		"Metadata": {metadataFrame, true},
		"Produce":  {func(id int32) []byte { return produceFrame(id, 1, []byte("records")) }, false},
		"Fetch":    {fetchFrameOf, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := start(t, answerNow)
			defer h.end()
			h.srv.series.Burst, h.srv.series.PerSecond = 0, 1
			h.dial().send(streak(c.frame(2)))
			synctest.Wait()
			h.srv.series.mu.Lock()
			defer h.srv.series.mu.Unlock()
			if delayed := len(h.srv.series.due) > 0; delayed != c.delayed {
				t.Errorf("%s is delayed: %v", name, delayed)
			}
		})
	}
}
