package peers

import (
	"testing"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

func at(d time.Duration) clock.Reading {
	return clock.Reading{At: 1 + d.Milliseconds(), Wall: d.Milliseconds()}
}

func newClocks(peers int, doubt time.Duration) *clocks {
	c, all := &clocks{began: at(0).At, doubt: doubt}, map[cluster.BrokerID]coord.Peer{}
	for id := range cluster.BrokerID(peers) {
		all[id] = coord.Peer{Registration: 1}
	}
	c.setPeers(all)
	return c
}

func TestTheWaitForClocks(t *testing.T) {
	for _, tc := range []struct {
		doubt  time.Duration
		heard  cluster.BrokerID
		waited time.Duration
		ends   bool
	}{
		{clock.Unknown, 2, 0, true},
		{clock.Unknown, 1, awaitAll - time.Second, false},
		{clock.Unknown, 1, awaitAll, true},
		{clock.Unknown, 0, awaitAny - time.Second, false},
		{clock.Unknown, 0, awaitAny, true},
		{time.Hour, 0, awaitAny, false}, // it was ahead in its last run
	} {
		c, now := newClocks(2, tc.doubt), at(tc.waited)
		for id := range tc.heard {
			c.answered(id, new(at(0)))
		}
		_, doubt := c.judge(now)
		if (doubt == 0) != tc.ends || (c.awaited(now) == nil) != tc.ends || c.ahead(now) != doubt {
			t.Errorf("%+v: the doubt is %v, and it awaits %v", tc, doubt, c.awaited(now))
		}
	}
}

func TestAClockCountsWhileItsBrokerIsDown(t *testing.T) {
	c, now := newClocks(1, 0), at(100*time.Hour)
	c.answered(0, &clock.Reading{At: 1, Wall: -time.Hour.Milliseconds()})
	c.setPeers(map[cluster.BrokerID]coord.Peer{0: {}})
	if due, _ := c.takeDue(now); len(due) > 0 || c.ahead(now) != time.Hour || c.differences(9, now) == nil {
		t.Errorf("it asks %v, and is %v ahead", due, c.ahead(now))
	}
	c.setPeers(nil)
	if c.ahead(now) != 0 || c.differences(9, now) != nil {
		t.Error("a forgotten broker counts")
	}
}

func TestEachOfThirtyBrokersIsAskedOnceAMinute(t *testing.T) {
	c, requests := newClocks(29, 0), 0
	for now := time.Duration(0); now < time.Hour; {
		due, next := c.takeDue(at(now))
		for id := range due {
			c.answered(id, new(at(now)))
		}
		now, requests = now+next, requests+len(due)
	}
	if requests != 29*60 {
		t.Errorf("%d requests in an hour", requests)
	}
}
