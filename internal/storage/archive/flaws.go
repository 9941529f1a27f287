package archive

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// Flaws are what a restore of some topics from a partial point lacks.
type Flaws struct {
	Behind []Lag
	// Shorter has the partitions of which the last whole point has later records, as after the loss of a point.
	Shorter []cluster.TopicPartition
	// Torn has the partitions that may have committed a transaction which another one lacks.
	Torn []cluster.TopicPartition
}

// Lag is a partition that is behind.
type Lag struct {
	cluster.TopicPartition
	Span
}

// Flaws judges the topics of a point that a restore takes. whole is the last whole point before it, or an empty one.
//
// Nothing in a partition names the others of a transaction. But each transaction is whole in that point. So one can
// only be torn if a partition has got a marker since, while another one is behind or a coordinator has not paused.
func (p *Point) Flaws(whole *Point, takes func(topic string) bool) (f Flaws) {
	coordinators, hasTransactions := p.Topics[cluster.TransactionStateTopic]
	var withMarkers []cluster.TopicPartition
	taken := 0
	for tp, copied := range p.All() {
		if !takes(tp.Topic) || tp.Topic == cluster.TransactionStateTopic {
			continue
		}
		taken++
		before, _ := whole.Partition(tp, p.Topics[tp.Topic].ID)
		if copied.Behind {
			f.Behind = append(f.Behind, Lag{tp, copied.Span})
		}
		isShorter := copied.Behind && copied.End < before.End
		if isShorter {
			f.Shorter = append(f.Shorter, tp)
		}
		isNew := func(e Extent) bool { return e.Object.Number() > whole.Key.Number() && !e.NoMarkers }
		if hasTransactions && copied.End != before.End && slices.ContainsFunc(copied.Extents, isNew) {
			withMarkers = append(withMarkers, tp)
		}
	}
	if taken > 1 && (len(f.Behind) > 0 || coordinators.IsBehind()) {
		f.Torn = withMarkers
	}
	return f
}
