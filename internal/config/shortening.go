package config

import (
	"maps"
	"slices"
	"strconv"

	"klamm/internal/protocol/cluster"
)

// HistoryKey is the time for which the backup keeps restore points.
const HistoryKey = "bucket.history.ms"

// Shortening is a loss of retention that no request has asked for: a broker starts with another file, or one is
// forgotten whose defaults have kept records on all.
type Shortening struct {
	Changes []Changed // those that keep less; none if nothing is lost
	Former  Retention // the default of topics before
}

// ShortenedSince compares this broker's defaults with those that its former file would give it now. It does not matter
// that other brokers still keep more, because they may be starting with such a file, too.
func (d *Dynamic) ShortenedSince(formerFile Shared) Shortening {
	s := d.current.Load()
	return s.shortening(Peer{formerFile, sharedIn(s.mine)}.inForce(sharedIn(s.all)), s.effective.Shared())
}

// ShortenedWithout compares the defaults of a broker with those of each other one, for the same reason.
func (d *Dynamic) ShortenedWithout(id cluster.BrokerID) Shortening {
	others := d.SharedByBroker()
	was, hasSay := others[id]
	delete(others, id)
	if hasSay && was == nil { // its unreadable settings have kept everything
		was = Shared{"log.retention.ms": strconv.Itoa(Unlimited), "log.retention.bytes": strconv.Itoa(Unlimited)}
	}
	var all []Shared
	for _, other := range slices.Sorted(maps.Keys(others)) {
		all = append(all, others[other])
	}
	return d.current.Load().shortening(was, all...)
}

func (s *brokerState) shortening(was Shared, now ...Shared) (out Shortening) {
	out.Former = buildLogConfig(effectiveTopic(s.effective.topic, was.ofTopics()), nil).Retention()
	for _, k := range sharedKeys {
		former, isKnown := was[k.name]
		at := slices.IndexFunc(now, func(values Shared) bool {
			value, has := values[k.name]
			return isKnown && has && k.keepsLess(value, former)
		})
		if at >= 0 && (IsRetentionKey(k.name) || k.name == HistoryKey && was["bucket.url"] != "" && now[at]["bucket.url"] != "") {
			out.Changes = append(out.Changes, Changed{k.name, k.ofTopics, former, now[at][k.name], true})
		}
	}
	return out
}
