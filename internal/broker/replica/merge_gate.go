package replica

import (
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// A restored topic refuses producers until it has the records of its stand-in, because theirs are newer.

// errAwaitsMerge makes producers retry, and refresh their metadata, which still has the partitions of the stand-in.
var errAwaitsMerge = &commitlog.Error{Code: cluster.LeaderNotAvailable,
	Message: "The topic is being restored, and first gets the records that were written meanwhile. Try again."}

// awaitsMerge reports whether a client's batch must be refused with errAwaitsMerge.
func (p *Partition) awaitsMerge(log *commitlog.Log) bool {
	_, epoch := p.leadership()
	return epoch >= cluster.RestorationRise && p.env.awaitsMerge(p.tp.Topic, log.TopicID())
}
