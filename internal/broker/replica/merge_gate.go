package replica

import (
	"sync"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// A restored topic refuses producers until it has the records of its stand-in, because theirs are newer.

// errAwaitsMerge makes producers retry, and refresh their metadata, which still has the partitions of the stand-in.
var errAwaitsMerge = &commitlog.Error{Code: cluster.LeaderNotAvailable,
	Message: "The topic is being restored, and first gets the records that were written meanwhile. Try again."}

const (
	// refusalLife is the time within which a producer repeats a refused batch, unless it has given it up.
	refusalLife = 5 * time.Second
	// refusalsMax limits the producers of a mergeGate.
	refusalsMax = 10_000
)

// mergeGate has the first refused batch of each idempotent producer. A producer has several batches in flight, and its
// first one after a restore may have any sequence number. So a later batch could overtake the refused one when the
// merge ends.
type mergeGate struct {
	mu      sync.Mutex
	refused map[int64]refusedBatch // by producer id
}

type refusedBatch struct {
	epoch    int16
	sequence int32
	at       time.Time
}

// refuses reports whether a batch must be refused.
func (g *mergeGate) refuses(records []byte, isMerging bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !isMerging && len(g.refused) == 0 {
		return false
	}
	h, err := record.ParseHeader(records)
	if err != nil || !h.HasProducerID() {
		return isMerging
	}
	first, known := g.refused[h.ProducerID]
	if known && h.ProducerEpoch == first.epoch && h.BaseSequence > first.sequence && time.Since(first.at) < refusalLife {
		return true
	}
	delete(g.refused, h.ProducerID)
	if isMerging && len(g.refused) < refusalsMax {
		if g.refused == nil {
			g.refused = map[int64]refusedBatch{}
		}
		g.refused[h.ProducerID] = refusedBatch{h.ProducerEpoch, h.BaseSequence, time.Now()}
	}
	return isMerging
}

// awaitsMerge reports whether a client's batch must be refused with errAwaitsMerge.
func (p *Partition) awaitsMerge(log *commitlog.Log, records []byte) bool {
	_, epoch := p.leadership()
	return epoch >= cluster.RestorationRise && p.env.awaitsMerge != nil &&
		p.mergeGate.refuses(records, p.env.awaitsMerge(p.tp.Topic, log.TopicID()))
}
