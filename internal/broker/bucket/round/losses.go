package round

import (
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// A copy follows its log, also after the log has lost records. Otherwise new records would have no backup. But the last
// point with the lost ones is kept until somebody releases it.

// findLoss returns the offsets at which a copy has records that its log has lost.
func findLoss(p archive.Partition, m *Mark) (_ archive.Loss, found bool) {
	loss := archive.Loss{Topic: m.Topic, TopicID: m.TopicID, Partition: m.Partition, From: p.End, To: p.End}
	if len(p.Extents) == 0 {
		return loss, false
	}
	for _, e := range slices.Backward(p.Extents[countBelow(p.Extents, m.Start):]) {
		// A replica that has copied a compacted log may not know where a leader epoch began.
		epoch := m.epochAt(e.To - 1)
		if e.To <= m.End && (epoch == e.Epoch || epoch < e.Epoch && m.isCompacted()) {
			break
		}
		loss.From = e.From
		if end := m.endOfEpoch(e.Epoch); end > e.From && end < e.To {
			loss.From = end
		}
	}
	if m.HoleMs > p.HoleMs {
		loss.From = min(loss.From, m.Hole)
	}
	loss.From = max(loss.From, p.Start)
	return loss, loss.From < loss.To
}

// Unreleased returns the kept points that nobody has released.
func Unreleased(kept []archive.Kept, node coord.Bucket) []archive.Kept {
	return slices.DeleteFunc(slices.Clone(kept), func(k archive.Kept) bool { return node.IsReleased(string(k.Point)) })
}

// lossesNoted limits the node. The points have all losses.
const lossesNoted = 10

// describeKept returns the entries for the next node.
func describeKept(kept []archive.Kept, node coord.Bucket) (out []coord.KeptPoint) {
	for _, k := range kept {
		noted := coord.KeptPoint{Point: string(k.Point), Partitions: len(k.Losses), Released: node.IsReleased(string(k.Point))}
		for _, l := range k.Losses[:min(len(k.Losses), lossesNoted)] {
			noted.Losses = append(noted.Losses, coord.KeptLoss(l))
		}
		out = append(out, noted)
	}
	return out
}

// keptInNode replaces the list of a point that cannot be read.
func keptInNode(node coord.Bucket) (out []archive.Kept) {
	for _, noted := range node.Kept {
		k := archive.Kept{Point: archive.Key(noted.Point)}
		for _, l := range noted.Losses {
			k.Losses = append(k.Losses, archive.Loss(l))
		}
		out = append(out, k)
	}
	return out
}

// sortLosses puts those of internal topics last, because users look for their own.
func sortLosses(losses []archive.Loss) {
	rank := func(l archive.Loss) int {
		if cluster.IsInternalTopic(l.Topic) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(losses, func(a, b archive.Loss) int { return rank(a) - rank(b) })
}
