package settings

import (
	"slices"
	"testing"

	"klamm/internal/coord"
)

func stored(kv ...string) []byte {
	settings := map[string]string{}
	for i := 0; i < len(kv); i += 2 {
		settings[kv[i]] = kv[i+1]
	}
	return coord.EncodeConfig(settings)
}

// A backup of the store was restored. Brokers deleted records whose retention a person had extended since the backup,
// and cleaned topics by age that were compacted since.
func TestRecordsStayIfTheStoreHasAnEarlierRetention(t *testing.T) {
	start := func(topics map[string][]byte) (*Follower, coord.Store) {
		t.Helper()
		f, store := newTestFollower(t, func(s coord.Store) coord.Store { return s })
		for name, data := range topics {
			put(t, store, coord.Create(Topic(name).path(), data))
		}
		if err := f.LoadAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		return f, store
	}
	keeps := func(when string, f *Follower, want map[string]bool) {
		t.Helper()
		for topic, want := range want {
			if c := f.o.Config.LogConfig(topic); want == (c.Delete || c.Compact) {
				t.Errorf("%s: topic %s deletes %v, compacts %v", when, topic, c.Delete, c.Compact)
			}
		}
	}
	before, _ := start(map[string][]byte{"compacted": stored("cleanup.policy", "compact"), "longer": stored("retention.ms", "-1"), "same": stored("retention.ms", "5"),
		"later": stored("retention.ms", "-1"), "other": stored()})
	inForce, _ := before.Retentions()
	backup := map[string][]byte{"compacted": stored(), "longer": stored("retention.ms", "1000", "min.insync.replicas", "2"), "same": stored("retention.ms", "5"), "other": stored()}
	want := map[string]bool{"compacted": true, "longer": true, "same": false, "other": false}

	f, _ := start(backup)
	f.Doubt(inForce)
	keeps("after the restoration", f, want)
	if n := f.o.Config.LogConfig("longer").MinInSyncReplicas; n != 2 {
		t.Errorf("min.insync.replicas is %d", n)
	}
	if unknown, earlier := f.Held(); len(unknown) > 0 || !slices.Equal(earlier, []string{"compacted", "later", "longer"}) {
		t.Errorf("the settings of %q are unknown, those of %q are earlier ones", unknown, earlier)
	}
	_, doubted := f.Retentions()

	f, store := start(backup)
	f.DoubtAgain(doubted)
	keeps("after another start", f, want)
	put(t, store, coord.Set(Topic("longer").path(), stored("retention.ms", "1000"), coord.AnyVersion))
	if err := f.follow(t.Context(), "topics/longer"); err != nil {
		t.Fatal(err)
	}
	want["longer"] = false
	keeps("after a person set the retention", f, want)
	_, doubted = f.Retentions()
	if _, still := doubted["longer"]; still || len(doubted) != 2 {
		t.Errorf("%v are in doubt", doubted)
	}

	backup["compacted"] = stored("retention.ms", "7")
	f, _ = start(backup)
	f.DoubtAgain(doubted)
	keeps("after a change while the broker was off", f, map[string]bool{"compacted": false})
}
