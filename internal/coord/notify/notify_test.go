package notify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/coord/relay"
)

// harness runs a consumer in a synctest bubble and records the handled notifications.
type harness struct {
	*testing.T
	engine  *memstore.Engine
	writer  *memstore.Client
	reader  *memstore.Client
	unnamed bool // the reader's watches name no children, as in ZooKeeper
	log     strings.Builder

	fail error // guarded by mu; the result of every handler call

	mu struct {
		sync.Mutex
		handled []string
	}
}

func newHarness(t *testing.T) *harness {
	e := memstore.New()
	h := &harness{T: t, engine: e, writer: e.Client(), reader: e.Client()}
	if err := coord.EnsurePath(t.Context(), h.writer, coord.ConfigChangesPath, nil); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h *harness) handle(_ context.Context, data []byte) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fail != nil {
		return h.fail
	}
	if string(data) == "bad" {
		return errors.New("malformed")
	}
	h.mu.handled = append(h.mu.handled, string(data))
	return nil
}

func (h *harness) start(c *Consumer) (stop func()) {
	ctx, cancel := context.WithCancel(h.Context())
	c.Root, c.Handle, c.Log = coord.ConfigChangesPath, h.handle, slog.New(slog.NewTextHandler(&h.log, nil))
	ended := make(chan error, 1)
	var s coord.Store = h.reader
	if h.unnamed {
		s = unnamedStore{s}
	}
	go func() { ended <- c.Run(ctx, s) }()
	synctest.Wait()
	return func() {
		cancel()
		if err := <-ended; err != nil {
			h.Errorf("run: %v", err)
		}
	}
}

func (h *harness) notify(texts ...string) {
	h.Helper()
	for _, text := range texts {
		if _, err := h.writer.Multi(h.Context(), coord.CreateSequential(coord.ConfigChangePrefix, []byte(text))); err != nil {
			h.Fatal(err)
		}
	}
	synctest.Wait()
}

func (h *harness) want(handled ...string) {
	h.Helper()
	synctest.Wait() // a retry may be due at this very moment
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Equal(h.mu.handled, handled) {
		h.Errorf("handled %v, want %v", h.mu.handled, handled)
	}
}

func (h *harness) left() int {
	h.Helper()
	names, err := h.writer.Children(h.Context(), coord.ConfigChangesPath)
	if err != nil {
		h.Fatal(err)
	}
	return len(names)
}

func TestExistingNotificationsAreReplayedThenTheCurrentStateIsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.notify("a", "b")
		stop := h.start(&Consumer{OnStart: func(ctx context.Context) error { return h.handle(ctx, []byte("start")) }})
		h.notify("c")
		h.want("a", "b", "start", "c")
		stop()
	})
}

func TestNotificationsAreHandledOnceInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		stop := h.start(&Consumer{})
		var want []string
		for i := range 30 {
			want = append(want, fmt.Sprint(i))
		}
		h.notify(want...)
		h.want(want...)
		stop()
	})
}

func TestAMalformedNotificationIsSkippedWithAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.notify("a", "bad", "b")
		stop := h.start(&Consumer{})
		h.want("a", "b")
		stop()
		if !strings.Contains(h.log.String(), "change notification skipped") {
			t.Errorf("log is %q", h.log.String())
		}
	})
}

func TestNodesThatAreNoNotificationsAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		if err := coord.EnsurePath(t.Context(), h.writer, coord.ConfigChangesPath+"/other", []byte("x")); err != nil {
			t.Fatal(err)
		}
		stop := h.start(&Consumer{})
		h.notify("a")
		h.want("a")
		stop()
	})
}

func TestNotificationsOlderThanFifteenMinutesArePurgedByTheNextPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.notify("a")
		stop := h.start(&Consumer{})
		<-time.After(10 * time.Minute)
		h.notify("b")
		if n := h.left(); n != 2 {
			t.Errorf("%d notifications after 10 minutes, want 2", n)
		}
		<-time.After(6 * time.Minute)
		h.notify("c")
		if n := h.left(); n != 2 {
			t.Errorf("%d notifications after 16 minutes, want b and c", n)
		}
		h.want("a", "b", "c")
		stop()
	})
}

func TestManyChangesDuringAPassNeedOneMorePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.unnamed = true
		gate, passes := make(chan struct{}), 0
		h.reader.SetHook(func(c memstore.Call) memstore.Fault {
			if c.Method == "Children" {
				passes++
				return memstore.Fault{Wait: gate}
			}
			return memstore.Fault{}
		})
		stop := h.start(&Consumer{})
		h.notify("a", "b", "c")
		close(gate)
		synctest.Wait()
		h.want("a", "b", "c")
		stop()
		if passes != 2 {
			t.Errorf("%d passes, want the held one and one more", passes)
		}
	})
}

// Notifications are deleted after a while, even if some brokers have not seen them.
func TestAConsumerThatWasCutOffForLongAppliesTheCurrentState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		stop := h.start(&Consumer{OnStart: func(ctx context.Context) error { return h.handle(ctx, []byte("all")) }})
		<-time.After(time.Hour)
		h.want("all")
		h.reader.Disconnect()
		<-time.After(2 * PurgeAge)
		h.reader.Reconnect()
		<-time.After(2 * retryPause)
		h.want("all", "all")
		stop()
	})
}

func TestAnUnreadableChangeIsRetriedUntilItIsApplied(t *testing.T) {
	for _, reason := range []error{coord.ErrUnavailable, coord.ErrNoPermission} {
		synctest.Test(t, func(t *testing.T) {
			h := newHarness(t)
			h.fail = fmt.Errorf("read settings: %w", reason)
			stop := h.start(&Consumer{})
			h.notify("a", "b", "a")
			<-time.After(10 * time.Minute)
			h.want()
			if n := strings.Count(h.log.String(), "not applied yet"); n != 2 {
				t.Errorf("%d log lines about two changes", n)
			}
			h.mu.Lock()
			h.fail = nil
			h.mu.Unlock()
			<-time.After(retryPauseMax)
			h.want("a", "b")
			stop()
		})
	}
}

func TestAnUnreachableStoreIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.notify("a")
		h.reader.Disconnect()
		stop := h.start(&Consumer{})
		h.want()
		h.reader.Reconnect()
		<-time.After(2 * retryPause)
		h.want("a")
		stop()
	})
}

func TestAClosedStoreEndsTheConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		c := &Consumer{Root: coord.ConfigChangesPath, Handle: h.handle, Log: slog.New(slog.NewTextHandler(io.Discard, nil))}
		ended := make(chan error, 1)
		go func() { ended <- c.Run(t.Context(), h.reader) }()
		synctest.Wait()
		if err := h.reader.Close(); err != nil {
			t.Fatal(err)
		}
		if err := <-ended; !errors.Is(err, coord.ErrClosed) {
			t.Errorf("run: %v", err)
		}
	})
}

// When a store is restored to an earlier state, or somebody creates the root again, the numbers of notifications begin
// again. A running broker ignored all changes of settings until they passed the number that it had seen last.
func TestNotificationsWithEarlierNumbersAreHandled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		store := &numbering{Client: h.reader}
		store.change.Store(100)
		ctx, cancel := context.WithCancel(t.Context())
		c := &Consumer{Root: coord.ConfigChangesPath, Handle: h.handle, Log: slog.New(slog.DiscardHandler),
			OnStart: func(ctx context.Context) error { return h.handle(ctx, []byte("start")) }}
		ended := make(chan error, 1)
		go func() { ended <- c.Run(ctx, store) }()
		synctest.Wait()
		h.notify("a", "b", "c")
		if err := h.writer.DeleteTree(t.Context(), nil, coord.ConfigChangesPath); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if err := coord.EnsurePath(t.Context(), h.writer, coord.ConfigChangesPath, nil); err != nil {
			t.Fatal(err)
		}
		h.notify("d")
		h.want("start", "a", "b", "c", "d")
		store.change.Store(50)
		h.notify("e")
		h.want("start", "a", "b", "c", "d", "e", "start")
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// numbering is a store whose newest change the test sets.
type numbering struct {
	*memstore.Client
	change atomic.Int64
}

func (n *numbering) LastChange() int64 { return n.change.Load() }

func TestALongSeriesOfChangesIsReadInFewPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.unnamed = true
		h.notify(slices.Repeat([]string{"a"}, 2000)...)
		stop := h.start(&Consumer{})
		var calls atomic.Int32
		h.reader.SetHook(func(memstore.Call) memstore.Fault { calls.Add(1); return memstore.Fault{} })
		for range 100 {
			h.notify("a")
			time.Sleep(time.Millisecond) // advances synctest's clock
		}
		time.Sleep(time.Second) // advances synctest's clock
		h.want(slices.Repeat([]string{"a"}, 2100)...)
		if stop(); calls.Load() > 10 {
			t.Errorf("100 changes took %d store calls", calls.Load())
		}
	})
}

type unnamedStore struct{ coord.Store }

type unnamedWatcher struct{ coord.Watcher }

func (s unnamedStore) NewWatcher() coord.Watcher { return unnamedWatcher{s.Store.NewWatcher()} }

func (unnamedWatcher) TakeChildren(string) ([]string, bool) { return nil, false }

func TestAChangeReadsOnlyItsOwnNotificationAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		earlier := slices.Repeat([]string{"a"}, 2000)
		h.notify(earlier...)
		stop := h.start(&Consumer{})
		defer stop()
		h.notify("a") // the first pass has listed many, so this one pauses
		time.Sleep(time.Second)
		var paths atomic.Int32
		h.reader.SetHook(func(c memstore.Call) memstore.Fault {
			if paths.Add(int32(len(c.Paths))); c.Method == "Children" {
				t.Error("all notifications were listed")
			}
			return memstore.Fault{}
		})
		h.notify("b")
		if h.want(append(earlier, "a", "b")...); paths.Load() != 1 {
			t.Errorf("%d nodes were read", paths.Load())
		}
	})
}

func TestEverythingIsReadAgainAfterASwitchOfTheEngine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, next := newHarness(t), newHarness(t)
		h.notify("old")
		next.notify("new") // it has the same name
		open := func(context.Context, coord.Store) (*coord.Guard, bool, error) { return nil, true, nil }
		store := relay.New(h.reader, open)
		c := &Consumer{Root: coord.ConfigChangesPath, Handle: h.handle, Log: slog.New(slog.DiscardHandler),
			OnStart: func(ctx context.Context) error { return h.handle(ctx, []byte("all")) }}
		go func() { _ = c.Run(t.Context(), store) }()
		h.want("old", "all")
		store.Switch(next.reader, open)
		h.want("old", "all", "new", "all")
	})
}
