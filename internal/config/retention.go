package config

import (
	"maps"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// Retention has the settings of a topic that decide which records it keeps. Undo entries store it.
type Retention struct {
	Delete          bool  `json:"delete"`
	Compact         bool  `json:"compact"`
	Ms              int64 `json:"ms"` // negative for no limit, like Bytes
	Bytes           int64 `json:"bytes"`
	CompactionLagMs int64 `json:"compaction_lag_ms"`
}

var retentionKeys = []string{"cleanup.policy", "retention.ms", "retention.bytes", "min.compaction.lag.ms"}

// IsRetentionKey reports whether a setting of topics, or its default at brokers, is a part of Retention.
func IsRetentionKey(key string) bool {
	return slices.Contains(retentionKeys, strings.TrimPrefix(strings.TrimPrefix(key, "log."), "cleaner."))
}

// Retention returns the values in force.
func (c *LogConfig) Retention() Retention {
	ms := c.RetentionMs.Milliseconds()
	if c.RetentionMs < 0 {
		ms = -1
	}
	return Retention{c.Delete, c.Compact, ms, c.RetentionBytes, c.MinCompactionLag.Milliseconds()}
}

// IsRetentionUnknown reports whether the stored settings of the topic or of the brokers cannot be relied on.
func (c *LogConfig) IsRetentionUnknown() bool { return c.held || c.defaultsHeld }

// RetentionOf returns what the cluster keeps of a topic with these settings, even while the defaults are held.
func (b *Broker) RetentionOf(overrides map[string]string) Retention {
	c := buildLogConfig(effectiveTopic(b.topic, overrides), overrides)
	if b.kept == (keptByAll{}) {
		return c.Retention()
	}
	return b.kept.retention.AsDefaultOf(c)
}

// DefaultRetentionWith returns the default for topics if this broker, or all brokers, had these stored settings. It
// leaves out the settings of other single brokers, because a request may shorten them all at the same time.
func (d *Dynamic) DefaultRetentionWith(stored map[string]string, perBroker bool) Retention {
	next, values := *d.current.Load(), maps.Clone(stored)
	maps.DeleteFunc(values, func(key, _ string) bool { return !IsRetentionKey(key) })
	values, _ = usable(values, perBroker)
	next.mine, next.peers = nil, Peers{}
	if perBroker {
		next.mine = values
	} else {
		next.all = values
		for id, p := range d.Peers() {
			next.peers[id] = p.WithStored(nil)
		}
		maps.DeleteFunc(next.peers, func(_ cluster.BrokerID, p Peer) bool { return p.File == nil })
	}
	effective, faults := next.overlay()
	if faults != nil { // brokers do not apply such settings
		effective = next.effective
	}
	return effective.RetentionOf(nil)
}

// AsDefaultOf returns the retention of a topic under the default r.
func (r Retention) AsDefaultOf(c *LogConfig) Retention {
	own := c.Retention()
	for key := range c.Overrides {
		switch key {
		case "cleanup.policy":
			r.Delete, r.Compact = own.Delete, own.Compact
		case "retention.ms":
			r.Ms = own.Ms
		case "retention.bytes":
			r.Bytes = own.Bytes
		case "min.compaction.lag.ms":
			r.CompactionLagMs = own.CompactionLagMs
		}
	}
	return r
}

// DeletesMore reports whether r deletes segments that another retention keeps.
func (r Retention) DeletesMore(than Retention) bool {
	lower := func(limit, other int64) bool { return limit >= 0 && (!than.Delete || other < 0 || limit < other) }
	return r.Delete && (lower(r.Ms, than.Ms) || lower(r.Bytes, than.Bytes))
}

// CompactsMore reports whether r compacts records that another retention keeps.
func (r Retention) CompactsMore(than Retention) bool {
	return r.Compact && (!than.Compact || r.CompactionLagMs < than.CompactionLagMs)
}

// KeepsLess reports whether r removes records that another retention keeps.
func (r Retention) KeepsLess(than Retention) bool { return r.DeletesMore(than) || r.CompactsMore(than) }

// KeepsLessAsDefault is KeepsLess for defaults, whose limits also apply to topics with a cleanup policy of their own.
func (r Retention) KeepsLessAsDefault(than Retention) bool {
	if r.Delete && !than.Delete || r.Compact && !than.Compact {
		return true
	}
	r.Delete, r.Compact, than.Delete, than.Compact = true, true, true, true
	return r.KeepsLess(than)
}

// Union returns a retention that keeps what either of two keeps.
func (r Retention) Union(other Retention) Retention {
	higher := func(a, b int64) int64 {
		if a < 0 || b < 0 {
			return -1
		}
		return max(a, b)
	}
	return Retention{r.Delete && other.Delete, r.Compact && other.Compact, higher(r.Ms, other.Ms),
		higher(r.Bytes, other.Bytes), max(r.CompactionLagMs, other.CompactionLagMs)}
}
