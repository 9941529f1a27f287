package round

import (
	"cmp"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// A copy follows its log, also after the log has lost records. Otherwise new records would have no backup. But the last
// point with the lost ones is kept until somebody releases it.

// losses has lost records by the last point that has them.
type losses map[archive.Key][]archive.Loss

func newLoss(tp cluster.TopicPartition, topicID string) archive.Loss {
	return archive.Loss{Topic: tp.Topic, TopicID: topicID, Partition: tp.Partition}
}

// add notes the lost records of a comparison, if there are any.
func (all losses) add(point archive.Key, l archive.Loss, c Comparison) {
	if !c.Lost.IsEmpty() {
		l.From, l.To = c.Lost.From, c.Lost.To
		all[point] = append(all[point], l)
	}
}

// addUnread notes the unknown records after a copy, if there may be any.
func (all losses) addUnread(p archive.Partition, l archive.Loss) {
	if p.Unread != "" {
		l.From, l.To, l.Doubt = p.End, p.End, cluster.UnreadablePoint
		all[p.Unread] = append(all[p.Unread], l)
	}
}

// addTo returns a list of kept points with these losses. Each point and each of its losses is there once.
func (all losses) addTo(kept []archive.Kept) (out []archive.Kept) {
	merged := losses{}
	maps.Copy(merged, all)
	for _, k := range kept {
		merged[k.Point] = slices.Concat(merged[k.Point], k.Losses)
	}
	for _, key := range slices.Sorted(maps.Keys(merged)) {
		sortLosses(merged[key])
		out = append(out, archive.Kept{Point: key, Losses: slices.Compact(merged[key])})
	}
	return out
}

// undeletable returns the points that neither expiry nor a prune may delete: those with lost records, and those that
// cannot be compared with a log yet.
func undeletable(p *archive.Point, node coord.Bucket) []archive.Key {
	keys := map[archive.Key]bool{p.Unread: true}
	for _, kept := range Unreleased(p.Kept, node) { // in a full bucket, the point still names the released ones
		keys[kept.Point] = true
	}
	for _, partition := range p.All() {
		keys[partition.Unread] = true
	}
	return keysOf(keys, isPoint)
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

// keptInNode returns the list of the newest point, which may be lost. known is that of any point, and has more losses.
func keptInNode(node coord.Bucket, known []archive.Kept) (out []archive.Kept) {
	for _, noted := range node.Kept {
		k := archive.Kept{Point: archive.Key(noted.Point)}
		for _, l := range noted.Losses {
			k.Losses = append(k.Losses, archive.Loss(l))
		}
		if i := slices.IndexFunc(known, func(o archive.Kept) bool { return o.Point == k.Point }); i >= 0 {
			k = known[i]
		}
		out = append(out, k)
	}
	return out
}

// sortLosses puts empty ones and those of internal topics last, because users look for their own records.
func sortLosses(losses []archive.Loss) {
	rank := func(l archive.Loss) int {
		switch {
		case cluster.IsInternalTopic(l.Topic):
			return 2
		case l.From == l.To:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(losses, func(a, b archive.Loss) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}
