package round

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// pruning is a prune whose batches are being uploaded again. The earlier points stay until that is done.
type pruning struct {
	request coord.Prune
	archive.Pruning
	isUploading bool // the next round can replace more
}

// newPruning returns nil if no prune needs a round.
func newPruning(node coord.Bucket, base *archive.Point) *pruning {
	if node.Prune == nil || base.PrunedBelow > node.Prune.After {
		return nil
	}
	p := &pruning{request: *node.Prune, Pruning: archive.Pruning{RequestMs: node.Prune.AtMs,
		From: base.Key.Number() + 1, Topics: node.Prune.Topics}}
	if base.Pruning.RequestMs == p.RequestMs && base.Pruning.From > node.Prune.After {
		p.From, p.Deletions = base.Pruning.From, base.Pruning.Deletions
	}
	return p
}

// precedes reports whether an object is from before the request. p may be nil.
func (p *pruning) precedes(object archive.Key) bool { return p != nil && object.Number() < p.From }

// erases reports whether an extent must be replaced. Any tail may have records of a deleted topic. p may be nil.
func (p *pruning) erases(topic string, e archive.Extent) bool {
	return p.precedes(e.Object) && (e.Object.In(archive.Tails) || p.names(topic))
}

func (p *pruning) names(topic string) bool {
	return p.request.All || slices.Contains(p.request.Topics, topic)
}

// count notes what is left to do for the copy of a partition.
func (p *pruning) count(tp cluster.TopicPartition, copied archive.Partition, hasLeader bool) {
	left := slices.DeleteFunc(slices.Clone(copied.Extents), func(e archive.Extent) bool { return !p.erases(tp.Topic, e) })
	if len(left) == 0 {
		return
	}
	p.Partitions, p.First = p.Partitions+1, cmp.Or(p.First, tp.String())
	p.Bytes += max(archive.Bytes(left)-archive.Bytes(copied.Recopy.Extents), 0)
	p.isUploading = p.isUploading || hasLeader
}

// allowsTails is false for the topics that the request lists. The points that explain the tails go with the prune, and
// `klamm topic remains` could not tell the records of these topics from others. p may be nil.
func (p *pruning) allowsTails(topic string) bool {
	return p == nil || !slices.Contains(p.Topics, topic)
}

// noteDeletions also counts a topic that has returned from the trash with another name.
func (p *pruning) noteDeletions(point, base *archive.Point) {
	for name, t := range base.Topics {
		p.Deletions = p.Deletions || point.Topics[name].ID != t.ID && !p.precedes(base.Key)
	}
}

// wholePatience is the time for which a prune waits for a whole point. It outlasts an election, but a partition that
// stays offline must not prevent the erasure of others.
const wholePatience = 30 * time.Second

var errPruneWaits = errors.New("the prune waits for the partitions without a leader, because a restore point that " +
	"cannot be read may have the only copy of their last records")

// endsWith reports whether all points before one can go.
func (p *pruning) endsWith(point, base *archive.Point) bool {
	if p.isUploading || len(undeletable(point, coord.Bucket{})) > 0 {
		return false
	}
	return point.Totals().Behind == 0 || base.Key.Time().Sub(base.Whole.Time()) > wholePatience
}

// confirmPrune notes in the node that a point ends a prune, unless that was cancelled meanwhile.
func confirmPrune(node *coord.Bucket, p *pruning) error {
	if node.Prune == nil || node.Prune.AtMs != p.RequestMs {
		return errors.New("the prune was cancelled during the round")
	}
	node.Prune.Final = true
	return nil
}
