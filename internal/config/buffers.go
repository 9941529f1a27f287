package config

import "klamm/internal/base/memory"

// Kafka's defaults for the buffers of background work assume a heap of a gigabyte. They shrink in a smaller process. A
// value that somebody has set counts as it is.

func fitted[T int | int64](b *Broker, key string, value T) T {
	if _, isSet := b.explicit[key]; isSet {
		return value
	}
	return memory.Fit(value)
}

// CleanerKeyBytes returns log.cleaner.dedupe.buffer.size for this process.
func (b *Broker) CleanerKeyBytes() int64 {
	return fitted(b, "log.cleaner.dedupe.buffer.size", b.LogCleanerDedupeBufferSize)
}

// ReplicaFetchBytes returns replica.fetch.response.max.bytes for this process.
func (b *Broker) ReplicaFetchBytes() int {
	return fitted(b, "replica.fetch.response.max.bytes", b.ReplicaFetchResponseMaxBytes)
}

// OffsetsLoadBytes returns offsets.load.buffer.size for this process.
func (b *Broker) OffsetsLoadBytes() int {
	return fitted(b, "offsets.load.buffer.size", b.OffsetsLoadBufferSize)
}

// TransactionsLoadBytes returns transaction.state.log.load.buffer.size for this process.
func (b *Broker) TransactionsLoadBytes() int {
	return fitted(b, "transaction.state.log.load.buffer.size", b.TransactionStateLogLoadBufferSize)
}

// ShareStateLoadBytes returns share.coordinator.load.buffer.size for this process.
func (b *Broker) ShareStateLoadBytes() int {
	return fitted(b, "share.coordinator.load.buffer.size", b.ShareState.LoadBufferSize)
}
