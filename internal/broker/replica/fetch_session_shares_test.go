package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/cluster"
)

// startSessionOf returns the id of a new session with one partition.
func startSessionOf(c *FetchSessionCache, client string) int32 {
	req := FetchSessionRequest{Client: client, Partitions: []FetchPartition{{TP: cluster.TopicPartition{Topic: "t"}}}}
	return c.Begin(req).Finish(make([]FetchResult, 1)).SessionID
}

func TestOneClientCannotKeepAllSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewFetchSessionCache(300, time.Hour)
		for _, turn := range []struct {
			client string
			want   int
		}{{"mallory", 300}, {"alice", 100}, {"mallory", 0}} {
			got := 0
			for range 500 {
				if startSessionOf(c, turn.client) != NoFetchSession {
					got++
				}
			}
			if got != turn.want {
				t.Errorf("%s got %d sessions, want %d", turn.client, got, turn.want)
			}
		}
	})
}

func TestAbandonedSessionsReturnTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, memory := NewFetchSessionCache(10, time.Hour), budget.New(1<<30)
		c.CountIn(memory)
		startSessionOf(c, "alice")
		id := startSessionOf(c, "alice")
		for epoch := range int32(3) {
			if code := c.Begin(FetchSessionRequest{Client: "alice", SessionID: id, Epoch: epoch + 1}).Err(); code != cluster.None {
				t.Fatalf("a session in use has the error %v", code)
			}
			time.Sleep(idleSessionLife - time.Second) // advances synctest's clock
			if n := c.Stats().Sessions; n != 1 {
				t.Errorf("%d sessions, want only the one in use", n)
			}
		}
		time.Sleep(2 * time.Second) // advances synctest's clock
		if c.Stats() != (FetchSessionStats{}) || memory.Used() != 0 || len(c.mu.shares) != 0 {
			t.Errorf("%+v with %d bytes and the shares %v remain", c.Stats(), memory.Used(), c.mu.shares)
		}
	})
}
