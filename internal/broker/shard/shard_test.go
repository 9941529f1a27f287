package shard

import (
	"context"
	"iter"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

func TestPartitionsAreThoseOfKafka(t *testing.T) {
	// From Java: Utils.abs(s.hashCode()) % 50.
	for id, want := range map[string]int32{
		"": 0, "g1": 42, "test": 48, "polygenelubricants": 0, "console-consumer-12345": 6, "connect-sink": 22, "grüppe-😀": 14, "Aa": 12,
		"a-group-with-a-rather-long-name-0123456789": 48,
	} {
		if got := PartitionOf(id, 50); got != want {
			t.Errorf("%q is in partition %d, want %d", id, got, want)
		}
	}
}

// counting is a Machine that counts its events.
type counting struct {
	*Shard
	epochs []cluster.LeaderEpoch
	ended  int
}

func (*counting) Reset()                                               {}
func (*counting) Load(record.Batch, int64) error                       { return nil }
func (*counting) FinishLoad(context.Context, func(func()) error) error { return nil }
func (*counting) RunTimers() time.Duration                             { return time.Hour }
func (*counting) Tick()                                                {}
func (m *counting) Keys() iter.Seq[string]                             { return nil }
func (m *counting) Reelected(e cluster.LeaderEpoch)                    { m.epochs = append(m.epochs, e) }
func (m *counting) End()                                               { m.ended++ }

// newCounting returns a manager that never loads: there is no log.
func newCounting() *Manager[*counting] {
	m := New(Options{
		Log: slog.New(slog.DiscardHandler), Topic: cluster.TransactionStateTopic, Replicas: &replica.Manager{},
		Clock:          func() *clock.Compared { return clock.NewCompared(clock.Local{}, time.Time{}, nil) },
		LoadBufferSize: func() int { return 1 << 20 }, TickInterval: func() time.Duration { return time.Hour },
	}, func(s *Shard) *counting { return &counting{Shard: s} })
	m.HoldLoads()
	return m
}

func at(epoch cluster.LeaderEpoch) []replica.PartitionEpoch {
	return []replica.PartitionEpoch{{TP: cluster.TopicPartition{Topic: cluster.TransactionStateTopic}, LeaderEpoch: epoch}}
}

func TestAFullInboxRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCounting()
		m.LeadershipChanged(at(3), nil) // nobody works on the shard before Run
		s, code := m.Find(0)
		if code != cluster.None {
			t.Fatalf("not served: %v", code)
		}
		answers := map[cluster.ErrorCode]int{}
		ask := func(client string) {
			s.Ask(client, func() { answers[cluster.None]++ }, func(code cluster.ErrorCode) { answers[code]++ })
		}
		for range clientMax + 1 {
			ask("flood")
		}
		if answers[cluster.CoordinatorNotAvailable] != 1 || len(answers) != 1 {
			t.Errorf("answers to a client with half of the inbox: %v, want one COORDINATOR_NOT_AVAILABLE", answers)
		}
		for range clientMax {
			ask("other")
		}
		ask("third")
		if answers[cluster.CoordinatorNotAvailable] != 2 || len(answers) != 1 {
			t.Errorf("answers of a full inbox: %v, want another COORDINATOR_NOT_AVAILABLE", answers)
		}
		m.LeadershipChanged(nil, at(4))
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = m.Run(ctx) }()
		synctest.Wait()
		ask("third")
		if got := answers[cluster.NotCoordinator]; got != RequestsMax+1 || answers[cluster.None] != 0 || s.ended != 1 {
			t.Errorf("at the end: %v, want %d NOT_COORDINATOR; End called %d times", answers, RequestsMax+1, s.ended)
		}
		cancel()
	})
}

// A client with thousands of requests delays the request of another one by a few, and the events of the shard not at
// all.
func TestClientsOfAShardTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCounting()
		m.LeadershipChanged(at(3), nil)
		s, _ := m.Find(0)
		var order []string
		note := func(name string) func() { return func() { order = append(order, name) } }
		for range 5000 {
			s.Ask("flood", note("flood"), nil)
		}
		s.Ask("other", note("other"), nil)
		s.Post(note("event"))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = m.Run(ctx) }()
		synctest.Wait()
		if len(order) != 5002 || order[0] != "event" || order[2] != "other" {
			t.Errorf("%d items, first %v", len(order), order[:min(len(order), 5)])
		}
		s.Ask("flood", note("before"), nil)
		s.PostInOrder(note("in order"))
		s.Ask("flood", note("after"), nil)
		synctest.Wait()
		if got := strings.Join(order[5002:], ", "); got != "before, in order, after" {
			t.Errorf("an event in order comes as %s", got)
		}
	})
}

// A broker that is elected again without another leader in between keeps its state and learns the new epoch.
func TestAReelectedLeaderKeepsItsMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCounting()
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = m.Run(ctx) }()
		m.LeadershipChanged(at(3), nil)
		first, _ := m.Find(0)
		m.LeadershipChanged(at(5), nil)
		m.LeadershipChanged(nil, at(4)) // late
		synctest.Wait()
		if s, _ := m.Find(0); s != first || s.FirstEpoch() != 3 || len(s.epochs) != 1 || s.epochs[0] != 5 {
			t.Errorf("the machine of epoch 3 is %v after the election at 5, told of epochs %v", s, first.epochs)
		}
		m.LeadershipChanged(nil, at(6))
		m.LeadershipChanged(at(7), nil)
		synctest.Wait()
		if s, _ := m.Find(0); s == first || first.ended != 1 {
			t.Errorf("the machine of epoch 3 serves after another leader; End called %d times", first.ended)
		}
		cancel()
	})
}

// After a moment without free file descriptors, no broker coordinated the partition until the next election.
func TestALeaderThatCouldNotWriteStartsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCounting()
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = m.Run(ctx) }()
		m.LeadershipChanged(at(3), nil)
		m.LeadershipChanged(at(5), nil)
		first, _ := m.Find(0)
		first.Abandon()
		first.Abandon() // by another append
		synctest.Wait()
		second, code := m.Find(0)
		if code != cluster.None || second == first || first.ended != 1 || second.FirstEpoch() != 5 {
			t.Fatalf("after a failed append: %v, the same machine %v, End called %d times", code, second == first, first.ended)
		}
		m.LeadershipChanged(nil, at(6))
		second.Abandon()
		synctest.Wait()
		if _, code := m.Find(0); code != cluster.NotCoordinator || second.ended != 1 {
			t.Errorf("after the resignation: %v, End called %d times", code, second.ended)
		}
		cancel()
	})
}
