package config

import "time"

// KeepsOffsetsForRecords reports whether a committed offset outlasts offsets.retention.minutes while its group could
// continue there. An explicit value ends that, unless another broker keeps offsets for longer, as one without it does.
func (b *Broker) KeepsOffsetsForRecords() bool {
	const key = "offsets.retention.minutes"
	_, isSet := b.explicit[key]
	return !isSet || b.OffsetsRetention > scaled(b.values[key].(int64), time.Minute)
}
