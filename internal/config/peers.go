package config

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/protocol/cluster"
)

// sharedKeys are the settings of brokers that decide what a cluster keeps, so all brokers should have the same values.
var sharedKeys = []sharedKey{
	{name: "log.cleanup.policy", ofTopics: "cleanup.policy"},
	{name: "log.retention.ms", ofTopics: "retention.ms"},
	{name: "log.retention.bytes", ofTopics: "retention.bytes"},
	{name: "log.cleaner.min.compaction.lag.ms", ofTopics: "min.compaction.lag.ms"},
	{name: "log.cleaner.delete.retention.ms", ofTopics: "delete.retention.ms"},

	{name: "offsets.retention.minutes", field: func(b *Broker) *time.Duration { return &b.OffsetsRetention }},
	{name: "producer.id.expiration.ms", field: func(b *Broker) *time.Duration { return &b.ProducerIDExpiration }},
	{name: "transactional.id.expiration.ms", field: func(b *Broker) *time.Duration { return &b.TransactionalIDExpiration }},
	{name: "bucket.history.ms", field: func(b *Broker) *time.Duration { return &b.Bucket.History }},
	{name: trashTimeKey, field: func(b *Broker) *time.Duration { return &b.TrashRetention }},

	// No value of these is always the safer one, so they are only compared.
	{name: "log.cleaner.enable"},
	{name: "log.message.timestamp.type"},
	{name: "log.trash.disk.percent"},
	{name: trashLockKey},
	{name: "bucket.url"},
}

const trashTimeKey, trashLockKey = "log.trash.retention.ms", "log.trash.locked"

type sharedKey struct {
	name     string
	ofTopics string                       // the key whose default it is
	field    func(*Broker) *time.Duration // it gets the longest time of all brokers
}

// Shared has a broker's values of the settings that decide what a cluster keeps, each in one spelling.
type Shared map[string]string

// Shared returns this broker's own values.
func (b *Broker) Shared() Shared {
	out := Shared{}
	for _, k := range sharedKeys {
		if k.ofTopics != "" {
			out[k.name] = spell(b.topic[k.ofTopics])
		} else {
			out[k.name] = spell(b.values[k.name])
		}
	}
	return out
}

// spell gives values with the same meaning the same text.
func spell(value any) string {
	switch v := value.(type) {
	case int64:
		value = max(v, Unlimited)
	case []string:
		value = slices.Compact(slices.Sorted(slices.Values(v)))
	}
	return render(value)
}

// sharedIn returns the values that a broker takes from stored settings.
func sharedIn(stored map[string]string) Shared {
	out := Shared{}
	for _, k := range sharedKeys {
		if text, ok := stored[k.name]; ok && validateDynamic(map[string]string{k.name: text}, true) == nil {
			out[k.name] = spell(brokerIndex[k.name].mustParse(text))
		}
	}
	return out
}

// duration returns 0 for a missing value.
func (s Shared) duration(key string) time.Duration {
	n, _ := strconv.ParseInt(s[key], 10, 64)
	if strings.HasSuffix(key, ".minutes") {
		return scaled(n, time.Minute)
	}
	return millis(n)
}

func (s Shared) ofTopics() map[string]string {
	out := map[string]string{}
	for _, k := range sharedKeys {
		if value, ok := s[k.name]; ok && k.ofTopics != "" {
			out[k.ofTopics] = value
		}
	}
	return out
}

// Peer has the settings of another broker. Those for all brokers are not a part of it: this broker applies its own copy
// to each peer, so their changes never look like a difference.
type Peer struct {
	File   Shared `json:"file"`   // nil if unknown
	Stored Shared `json:"stored"` // its own dynamic settings; nil if unknown
}

// Peers are the other brokers that have a say in what is deleted.
type Peers map[cluster.BrokerID]Peer

// WithStored returns the peer with the content of its node in the metadata store.
func (p Peer) WithStored(stored map[string]string) Peer { return Peer{p.File, sharedIn(stored)} }

// inForce returns nil if the values are unknown.
func (p Peer) inForce(all Shared) Shared {
	if p.File == nil || p.Stored == nil {
		return nil
	}
	out := maps.Clone(p.File)
	maps.Copy(out, all)
	maps.Copy(out, p.Stored)
	return out
}

// Peers returns the last value of ApplyPeers. The caller must not change it.
func (d *Dynamic) Peers() Peers { return d.current.Load().peers }

// ApplyPeers replaces the settings of the other brokers. The fields of Broker then have the longest times of all, and
// LogConfig.Others has what their defaults keep. Get and the descriptions still return this broker's own values.
func (d *Dynamic) ApplyPeers(peers Peers) { d.applyBroker(func(s *brokerState) { s.peers = peers }) }

// SharedByBroker returns the values in force on this broker and its peers. They are nil where they are unknown.
func (d *Dynamic) SharedByBroker() map[cluster.BrokerID]Shared {
	s := d.current.Load()
	out, all := map[cluster.BrokerID]Shared{d.id: s.effective.Shared()}, sharedIn(s.all)
	for id, p := range s.peers {
		out[id] = p.inForce(all)
	}
	return out
}

// keptByAll has the defaults for topics that keep what any broker keeps. It is zero without peers.
type keptByAll struct {
	retention  Retention
	tombstones time.Duration
}

// keepFor makes a new Broker keep what its peers keep.
func (b *Broker) keepFor(peers Peers, all Shared) {
	if len(peers) == 0 {
		return
	}
	b.kept.retention = b.LogDefaults.Retention()
	for _, p := range peers {
		values := p.inForce(all)
		if values == nil {
			b.keepForUnknown()
			continue
		}
		theirs := buildLogConfig(effectiveTopic(b.topic, values.ofTopics()), nil)
		b.kept = keptByAll{b.kept.retention.Union(theirs.Retention()), max(b.kept.tombstones, theirs.DeleteRetention)}
		for _, k := range sharedKeys {
			if k.field != nil {
				*k.field(b) = max(*k.field(b), values.duration(k.name))
			}
		}
		if p.File[trashLockKey] == "true" {
			b.TrashRetention = max(b.TrashRetention, p.File.duration(trashTimeKey))
		}
	}
	b.setLogDefaults()
}

// keepForUnknown keeps everything. The ends of tombstones and of deleted topics are stored, so "forever" would outlast
// the doubt there.
func (b *Broker) keepForUnknown() {
	b.kept.retention = Retention{Ms: Unlimited, Bytes: Unlimited, CompactionLagMs: Forever.Milliseconds()}
	for _, k := range sharedKeys {
		if k.field != nil && k.name != trashTimeKey {
			*k.field(b) = Forever
		}
	}
}

// applyTo completes a new LogConfig.
func (k keptByAll) applyTo(c *LogConfig) {
	if k == (keptByAll{}) {
		return
	}
	if r := k.retention.AsDefaultOf(c); c.Retention().KeepsLess(r) {
		c.Others = &r
	}
	if _, own := c.Overrides["delete.retention.ms"]; !own {
		c.DeleteRetention = max(c.DeleteRetention, k.tombstones)
	}
}

// keptDifferences returns the keys whose effect may differ because of peers.
func keptDifferences(a, b *Broker) (keys []string) {
	for _, k := range sharedKeys {
		if k.ofTopics != "" && a.kept != b.kept || k.field != nil && *k.field(a) != *k.field(b) {
			keys = append(keys, k.name)
		}
	}
	return keys
}
