package replica

import (
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// An idempotent producer has up to five batches in flight. If the first is refused, a log normally refuses the others
// for their sequence numbers. But it accepts any number from a producer that it does not know, or only from before a
// restore. A later batch would then overtake the refused one, which the producer reports as written, retries in vain,
// or writes again with the others in a new epoch.
//
// So a batch that the log cannot check is held back while an earlier one may be outstanding: it gets an error that all
// producers retry. After errors, a producer goes back to its oldest batch, and that one passes. So no producer waits
// for a batch that it has given up, or that another leader has taken.

// BatchOrder is what the connection of a batch knows about the earlier ones of its producer and partition.
type BatchOrder int8

// The orders of a batch.
const (
	Oldest       BatchOrder = iota // it is the first one, or the producer has gone back to it, or it has no order
	AfterRefused                   // the producer has gone on after a refused batch
	AfterUnknown                   // an earlier batch may be on its way to another broker
)

// formerLeaderTime is the time after an election in which producers may still wait for the former leader. It is twice
// the default request.timeout.ms of Java's producer, which meanwhile sends its next batches to the new one.
const formerLeaderTime = time.Minute

var errOvertakes = &commitlog.Error{Code: cluster.LeaderNotAvailable,
	Message: "An earlier batch of this producer may not be written yet. Send the batches again, the oldest first."}

// mayOvertakeLocked reports whether a batch must be held back.
func (p *Partition) mayOvertakeLocked(part *AppendPartition) bool {
	if part.Order == Oldest {
		return false
	}
	if part.Order == AfterUnknown && (p.mu.ledSince == 0 || time.Since(p.mu.electedAt) >= formerLeaderTime) {
		return false
	}
	h, err := record.ParseHeader(part.Records)
	return err == nil && !p.mu.log.ChecksSequence(h.ProducerID, p.mu.leaderEpoch)
}
