package version

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

// These tests run in synctest, so a sleep only advances simulated time.

// brokers registers brokers in a store.
type brokers struct {
	t     *testing.T
	store *memstore.Client
	open  map[cluster.BrokerID]coord.Session
}

func (b *brokers) join(id cluster.BrokerID, klamm *coord.KlammRegistration) {
	b.t.Helper()
	s, err := b.store.OpenSession(b.t.Context(), time.Hour)
	if err != nil {
		b.t.Fatal(err)
	}
	b.open[id] = s
	data := coord.EncodeBroker(coord.BrokerNode{JMXPort: -1, Klamm: klamm})
	if _, err := b.store.Multi(b.t.Context(), coord.CreateEphemeral(coord.BrokerPath(id), data, s)); err != nil {
		b.t.Fatal(err)
	}
}

func (b *brokers) leave(id cluster.BrokerID) {
	b.t.Helper()
	if err := b.open[id].Close(b.t.Context()); err != nil {
		b.t.Fatal(err)
	}
}

func ours() *coord.KlammRegistration { return &coord.KlammRegistration{Version: coord.KlammVersion} }

// Two finders represent two brokers. A client uses the features of the one with the highest epoch, and must never see
// version 2 while one of Kafka's brokers is registered.
func TestTheVersionIsTwoWhileAllBrokersKnowIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		engine := memstore.New()
		b := &brokers{t, engine.Client(), map[cluster.BrokerID]coord.Session{}}
		if err := coord.EnsurePath(t.Context(), b.store, coord.BrokerIDsPath, nil); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		changes := map[string]*[]string{}
		start := func(name string) *Finder {
			told := new([]string) // the finders run concurrently, so they must not write to the map
			changes[name] = told
			f := New(engine.Client(), func(_, now State) {
				*told = append(*told, fmt.Sprint(now.Level, map[bool]string{true: " mixed"}[now.Mixed]))
			}, slog.New(slog.DiscardHandler))
			go func() {
				if err := f.Run(ctx); err != nil {
					t.Error(err)
				}
			}()
			return f
		}
		believed := State{Epoch: -2}
		finders := map[string]*Finder{}
		step := func(what string, wait time.Duration, level int16) {
			t.Helper()
			time.Sleep(wait) // advances synctest's clock
			synctest.Wait()
			for name, f := range finders {
				s := f.Now()
				if s.Epoch > believed.Epoch {
					believed = s
				}
				if s.Level != level {
					t.Errorf("%s: %s says %d, want %d", what, name, s.Level, level)
				}
			}
			if believed.Level != level {
				t.Errorf("%s: a client believes in %d, want %d", what, believed.Level, level)
			}
		}
		b.join(1, ours())
		finders["a"] = start("a")
		step("just started", time.Second, 0)
		step("nobody else for a minute", time.Minute, 2)
		b.join(2, ours())
		step("a second klamm broker", time.Second, 2)
		b.join(3, nil)
		step("a broker of Kafka", time.Millisecond, 0)
		finders["b"] = start("b")
		step("a klamm broker that started beside it", time.Minute, 0)
		b.leave(3)
		step("it leaves", 59*time.Second, 0)
		b.join(3, nil)
		step("it returns within the minute", time.Hour, 0)
		b.leave(3)
		step("it leaves again", 59*time.Second, 0)
		step("a minute later", 2*time.Second, 2)
		b.join(3, nil)
		step("a broker of Kafka again", time.Millisecond, 0)
		// Requests of version 2 are offered except beside other brokers, also by a broker that has just started.
		if got, want := *changes["a"], []string{"2", "0 mixed", "0", "0 mixed", "0", "2", "0 mixed"}; !slices.Equal(got, want) {
			t.Errorf("changes told: %v, want %v", got, want)
		}
		stop()
		synctest.Wait()
	})
}

func TestAStoreThatDoesNotAnswerChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		engine := memstore.New()
		b := &brokers{t, engine.Client(), map[cluster.BrokerID]coord.Session{}}
		if err := coord.EnsurePath(t.Context(), b.store, coord.BrokerIDsPath, nil); err != nil {
			t.Fatal(err)
		}
		b.join(1, ours())
		ctx, stop := context.WithCancel(t.Context())
		client := engine.Client()
		f := New(client, func(_, _ State) {}, slog.New(slog.DiscardHandler))
		go func() { _ = f.Run(ctx) }()
		time.Sleep(2 * time.Minute) // advances synctest's clock
		client.Disconnect()
		time.Sleep(10 * time.Second) // advances synctest's clock
		if s := f.Now(); s.Level != 2 {
			t.Errorf("without a connection: %+v", s)
		}
		b.join(2, nil)
		client.Reconnect()
		time.Sleep(2 * time.Second) // advances synctest's clock
		if s := f.Now(); s.Level != 0 {
			t.Errorf("after a broker of Kafka came meanwhile: %+v", s)
		}
		stop()
		synctest.Wait()
	})
}
