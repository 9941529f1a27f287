package settings

import (
	"maps"

	"klamm/internal/base/shell"
)

// Retentions has, for topics with settings of their own, those settings that decide which records are deleted.
type Retentions map[string]map[string]string

// retentionOf selects these settings of one topic. It returns nil if there are none.
func retentionOf(settings map[string]string) map[string]string { return retentionUnder("", settings) }

// retentionUnder does the same for settings whose keys have a prefix, which it removes.
func retentionUnder(prefix string, settings map[string]string) (out map[string]string) {
	for _, key := range []string{"cleanup.policy", "retention.ms", "retention.bytes"} {
		if v, ok := settings[prefix+key]; ok {
			if out == nil {
				out = map[string]string{}
			}
			out[key] = v
		}
	}
	return out
}

// Retentions returns the settings in force. doubted has the topics whose records are kept because of Doubt, with the
// settings in the store.
func (f *Follower) Retentions() (inForce, doubted Retentions) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	inForce = Retentions{}
	for topic, c := range f.o.Config.TopicsWithSettings() {
		if r := retentionOf(c.Overrides); r != nil {
			inForce[topic] = r
		}
	}
	return inForce, maps.Clone(f.doubted)
}

// Held returns the topics whose records are neither deleted nor compacted. The settings of some are unknown. The store
// has an earlier retention of the others, see Doubt.
func (f *Follower) Held() (unknown, earlier []string) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	for _, topic := range f.o.Config.HeldTopics() {
		if _, doubted := f.doubted[topic]; doubted {
			earlier = append(earlier, topic)
		} else {
			unknown = append(unknown, topic)
		}
	}
	return unknown, earlier
}

// Doubt keeps all records of the topics whose settings in the store differ from the ones that were in force before. It
// is called if the store may be older than those. Deleted records do not return, so a person has to set the settings of
// such a topic again, whatever their values.
func (f *Follower) Doubt(before Retentions) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	now := f.o.Config.TopicsWithSettings()
	for topic, c := range now {
		if !c.Held() && !maps.Equal(retentionOf(c.Overrides), before[topic]) {
			f.doubtLocked(topic, c.Overrides)
		}
	}
	for topic := range before {
		if _, known := now[topic]; !known {
			f.doubtLocked(topic, nil)
		}
	}
}

// DefaultRetention returns the same settings for topics without their own, as far as they come from the store.
func (f *Follower) DefaultRetention() map[string]string {
	return retentionUnder("log.", f.o.Config.StoredBrokerSettings())
}

// DoubtDefaults is like Doubt for those of the topics that use a default which differs from the one before.
func (f *Follower) DoubtDefaults(before map[string]string, topics []string) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	now := f.DefaultRetention()
	for _, topic := range topics {
		c := f.o.Config.LogConfig(topic)
		differs := func(key string) bool {
			_, own := c.Overrides[key]
			return !own && before[key] != now[key]
		}
		deletes := c.Delete || f.o.Config.DefaultsHeld()
		if !c.Held() && (differs("cleanup.policy") || deletes && (differs("retention.ms") || differs("retention.bytes"))) {
			f.doubtLocked(topic, c.Overrides)
		}
	}
}

// DoubtAgain does the same as Doubt after a restart, for topics whose settings in the store have not changed since.
func (f *Follower) DoubtAgain(doubted Retentions) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	for topic, r := range doubted {
		if now := f.o.Config.TopicOverrides(topic); maps.Equal(r, retentionOf(now)) {
			f.doubtLocked(topic, now)
		}
	}
}

func (f *Follower) doubtLocked(topic string, inStore map[string]string) {
	f.doubted[topic] = retentionOf(inStore)
	if f.o.Config.HoldTopic(topic, inStore) {
		f.o.Log.Warn("the metadata store has an earlier retention of a topic than before, keeping all its records until you set the retention again",
			"topic", topic, "command", shell.Command("klamm topic alter", topic, "retention.ms=..."))
	}
}
