package config

import (
	"math"
	"strconv"
)

// By default, timestamps may be an hour ahead, as in Kafka 4. Kafka 3 and klamm before 0.7.0 have no such limit. Beside
// their brokers klamm has none either, or a record's fate would depend on its leader.

// FutureLimitKey is the setting of topics for that limit.
const FutureLimitKey = "message.timestamp.after.max.ms"

const (
	brokersFutureLimitKey = "log." + FutureLimitKey
	timestampDistanceKey  = "message.timestamp.difference.max.ms"
)

// NoFutureLimit is the value of FutureLimitKey that accepts all timestamps.
var NoFutureLimit = strconv.FormatInt(math.MaxInt64, 10)

// LiftFutureLimit sets whether the default of FutureLimitKey is NoFutureLimit.
func (d *Dynamic) LiftFutureLimit(lift bool) {
	d.applyBroker(func(s *brokerState) { s.liftsFutureLimit = lift })
}

// liftFutureLimit changes the default of a new Broker.
func (b *Broker) liftFutureLimit() {
	if !b.sets(FutureLimitKey, nil) {
		b.values[brokersFutureLimitKey], b.topic[FutureLimitKey] = int64(math.MaxInt64), int64(math.MaxInt64)
		b.setLogDefaults()
	}
}

// sets reports whether a topic with these settings, or the broker with the prefix "log.", has a value for a key.
func (b *Broker) sets(key string, overrides map[string]string) bool {
	_, ofTopic := overrides[key]
	_, ofBroker := b.explicit["log."+key]
	return ofTopic || ofBroker
}

// HasDefaultFutureLimit reports whether no setting says how far ahead the timestamps of a topic may be.
func (b *Broker) HasDefaultFutureLimit(overrides map[string]string) bool {
	return !b.sets(FutureLimitKey, overrides) && !b.sets(timestampDistanceKey, overrides)
}
