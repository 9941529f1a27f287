package settings

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/quota"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/security/users"
)

// newTestFollower returns the follower of broker 0 on a store that has the nodes which every cluster has.
func newTestFollower(t *testing.T, wrap func(coord.Store) coord.Store) (*Follower, coord.Store) {
	t.Helper()
	store := memstore.New().Client()
	if err := coord.EnsurePersistentPaths(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	static, _, err := config.FromProperties(map[string]string{"broker.id": "0", "listeners": "PLAINTEXT://b0:9092", "log.dirs": "/data"})
	if err != nil {
		t.Fatal(err)
	}
	return NewFollower(FollowerOptions{Log: slog.New(slog.DiscardHandler), Store: wrap(store), Config: config.NewDynamic(static), Users: users.New(),
		Quotas: quota.NewClients(quota.DefaultWindows, quota.DefaultWindows, time.Now()), Connections: quota.NewConnections(quota.DefaultWindows, time.Now())}), store
}

func put(t *testing.T, store coord.Store, ops ...coord.Op) {
	t.Helper()
	if _, err := store.Multi(t.Context(), ops...); err != nil {
		t.Fatal(err)
	}
}

func retention(ms string) []byte { return coord.EncodeConfig(map[string]string{"retention.ms": ms}) }

func wantRetention(t *testing.T, f *Follower, want time.Duration) {
	t.Helper()
	if got := f.o.Config.LogConfig("t").RetentionMs; got != want {
		t.Errorf("retention %v, want %v", got, want)
	}
}

func TestAnEarlierReadNeverReplacesALaterOne(t *testing.T) {
	f, store := newTestFollower(t, func(s coord.Store) coord.Store { return s })
	path := Topic("t").path()
	put(t, store, coord.Create(path, retention("1000")))
	var reads coord.Reads
	old := Topic("t").read(&reads)
	if err := reads.Do(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	put(t, store, coord.Set(path, retention("2000"), coord.AnyVersion))
	if err := f.follow(t.Context(), "topics/t"); err != nil {
		t.Fatal(err)
	}
	f.applyMu.Lock()
	f.applyLocked(Topic("t"), old, 0)
	f.applyMu.Unlock()
	wantRetention(t, f, 2*time.Second)
}

// The first read finds no settings, because the topic is being replaced. It is applied after a read of the new topic.
func TestAReadOfAbsentSettingsDoesNotReplaceLaterOnes(t *testing.T) {
	path := Topic("t").path()
	late := &lateStore{path: path, answered: make(chan struct{}), release: make(chan struct{})}
	f, store := newTestFollower(t, func(s coord.Store) coord.Store { late.Store = s; return late })
	ended := make(chan error, 1)
	go func() { ended <- f.follow(t.Context(), "topics/t") }()
	<-late.answered
	put(t, store, coord.Create(path, retention("1000")))
	if err := f.follow(t.Context(), "topics/t"); err != nil {
		t.Fatal(err)
	}
	close(late.release)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	wantRetention(t, f, time.Second)
	if len(f.applied) != 1 || len(f.absent) != 0 || f.reading != 0 {
		t.Errorf("left over: %v, %v", f.applied, f.absent)
	}
}

// lateStore holds back the answer to the first read of a path.
type lateStore struct {
	coord.Store
	path              string
	held              atomic.Bool
	answered, release chan struct{}
}

func (s *lateStore) GetMany(ctx context.Context, paths []string) ([]coord.ReadResult, error) {
	results, err := s.Store.GetMany(ctx, paths)
	if slices.Contains(paths, s.path) && s.held.CompareAndSwap(false, true) {
		close(s.answered)
		<-s.release
	}
	return results, err
}

// A store can be restored to an earlier state while brokers run. Its changes then have lower ids than those that the
// broker has applied. The broker kept the former settings until its restart: it could delete records that a later
// retention.ms keeps.
func TestTheSettingsOfARestoredStoreAreApplied(t *testing.T) {
	now := &replacedStore{}
	f, store := newTestFollower(t, func(s coord.Store) coord.Store { now.Store = s; return now })
	put(t, store, coord.Create(Topic("t").path(), retention("1000")), coord.Create(Topic("gone").path(), retention("1000")))
	for range 20 {
		put(t, store, coord.Set(Topic("t").path(), retention("2000"), coord.AnyVersion))
	}
	if err := f.LoadAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantRetention(t, f, 2*time.Second)
	_, restored := newTestFollower(t, func(s coord.Store) coord.Store { return s })
	put(t, restored, coord.Create(Topic("t").path(), retention("5000")))
	now.Store = restored
	if err := f.LoadAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantRetention(t, f, 5*time.Second)
	if got := f.o.Config.LogConfig("gone").RetentionMs; got == time.Second {
		t.Error("settings that the store does not have any more still apply")
	}
}

type replacedStore struct{ coord.Store }

// A broker that started while the settings of a topic could not be read used the defaults: a topic that keeps its
// records for ever, or a compacted one, was cleaned by age. No notification followed when the settings could be read
// again.
func TestRecordsStayWhileTheSettingsOfTheirTopicAreUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var client *memstore.Client
		f, store := newTestFollower(t, func(s coord.Store) coord.Store { client = s.(*memstore.Client); return s })
		put(t, store, coord.Create(Topic("t").path(), coord.EncodeConfig(map[string]string{"cleanup.policy": "compact"})),
			coord.Create(Topic("damaged").path(), []byte("{")))
		client.Deny(Topic("t").path())
		if err := f.LoadAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		f.o.Config.ApplyClusterDefault(map[string]string{"log.retention.ms": "1000"})
		for _, topic := range []string{"t", "damaged"} {
			if c := f.o.Config.LogConfig(topic); c.Delete || c.Compact {
				t.Errorf("%s: deletes %v, compacts %v", topic, c.Delete, c.Compact)
			}
		}
		if unknown, earlier := f.Held(); len(earlier) > 0 || !slices.Equal(unknown, []string{"damaged", "t"}) {
			t.Errorf("the settings of %q are unknown, those of %q are earlier ones", unknown, earlier)
		}
		if !f.o.Config.LogConfig("other").Delete {
			t.Error("a topic without settings keeps its records")
		}
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = f.Run(ctx) }()
		client.Deny()
		<-time.After(time.Minute)
		if c := f.o.Config.LogConfig("t"); c.Delete || !c.Compact {
			t.Errorf("after a minute: deletes %v, compacts %v", c.Delete, c.Compact)
		}
		cancel()
	})
}

// A broker that started without the stored defaults deleted records by the retention in its file.
func TestRecordsStayWhileTheSettingsOfBrokersAreUnknown(t *testing.T) {
	intact := coord.EncodeConfig(map[string]string{"log.retention.ms": "-1"})
	for fault, data := range map[string][]byte{"forbidden": intact, "damaged": []byte("{"),
		"contradictory": coord.EncodeConfig(map[string]string{"log.retention.ms": "-1", "log.cleaner.min.compaction.lag.ms": "2", "log.cleaner.max.compaction.lag.ms": "1"})} {
		for i, scope := range []string{"all brokers", "this broker"} {
			t.Run(fault+" for "+scope, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var client *memstore.Client
					f, store := newTestFollower(t, func(s coord.Store) coord.Store { client = s.(*memstore.Client); return s })
					node := []Entity{Broker(""), f.thisBroker()}[i].path()
					put(t, store, coord.Create(node, data), coord.Create(Topic("t").path(), coord.EncodeConfig(map[string]string{"cleanup.policy": "compact"})))
					if fault == "forbidden" {
						client.Deny(node)
					}
					expect := func(when string, keeps bool) {
						d := f.o.Config
						if d.LogConfig("t").Compact == keeps || d.LogConfig("other").Delete == keeps {
							t.Errorf("%s: compacts %v, deletes %v", when, d.LogConfig("t").Compact, d.LogConfig("other").Delete)
						}
					}
					if err := f.LoadAll(t.Context()); err != nil {
						t.Fatal(err)
					}
					go func() { _ = f.Run(t.Context()) }()
					<-time.After(time.Hour)
					expect("after the start", true)
					client.Deny()
					put(t, store, coord.Set(node, intact, coord.AnyVersion)) // without a notification
					<-time.After(time.Minute)
					expect("after the repair", false)
					put(t, store, coord.Set(node, data, coord.AnyVersion))
					if err := f.ReadBroker(t.Context()); err != nil {
						t.Fatal(err)
					}
					expect("with the last known settings", false)
				})
			})
		}
	}
}
