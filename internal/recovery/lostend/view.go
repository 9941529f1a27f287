package lostend

import (
	"cmp"
	"math"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// loss is a child of coord.LossesPath.
type loss struct {
	coord.Loss
	name    string
	version int32 // of its node
	ends    []cluster.LostEnd
	topics  map[string]bool // of the ends
}

func (l *loss) awaits(coordinator cluster.TopicPartition) bool {
	return slices.Contains(l.Pending[coordinator.Topic], coordinator.Partition)
}

// causeOf returns one of its ends as the cause of a reset. Its reach begins with the coordinators' work, because AtMs
// may be that of an old restore point.
func (l *loss) causeOf(e cluster.LostEnd) group.Cause {
	cause := group.Cause{At: group.Time(l.AtMs), Until: math.MaxInt64, Stale: group.StaleBeyond(e)}
	if l.Dismissed && e.Cause == cluster.FromBackup {
		cause.Until = 0
	} else if len(l.Pending[cluster.GroupOffsetsTopic]) == 0 {
		cause.Until = group.Time(max(l.AtMs, l.ProgressMs) + group.ReachMs)
	}
	return cause
}

// partitionKey identifies a partition under any name of its topic, if that has an id.
type partitionKey struct {
	id        cluster.TopicID
	name      string
	partition int32
}

func keyOf(tp cluster.TopicPartition, id cluster.TopicID) partitionKey {
	if id.IsZero() {
		return partitionKey{name: tp.Topic, partition: tp.Partition}
	}
	return partitionKey{id: id, partition: tp.Partition}
}

// end is one partition of a loss.
type end struct {
	*cluster.LostEnd
	loss *loss
}

// view has the losses in the store at one time. It never changes.
type view struct {
	losses  []*loss                            // the oldest first
	ends    map[partitionKey][]end             // without those that are only reported
	pending map[cluster.TopicPartition][]*loss // by the partition of a coordinator
	inDoubt map[int32]bool                     // partitions of __transaction_state with a pending loss of their own
	// ofTransactions is the latest loss in __transaction_state, after which any partition may have a transaction that no
	// coordinator ends. It may be nil.
	ofTransactions *loss
	lastCause      group.Cause // has the highest times
}

func newView(losses []*loss) *view {
	slices.SortFunc(losses, func(a, b *loss) int { return cmp.Or(cmp.Compare(a.AtMs, b.AtMs), cmp.Compare(a.name, b.name)) })
	v := &view{losses: losses, ends: map[partitionKey][]end{}, pending: map[cluster.TopicPartition][]*loss{},
		inDoubt: map[int32]bool{}}
	for _, l := range losses {
		if !l.ReportOnly {
			v.add(l)
		}
	}
	return v
}

func (v *view) add(l *loss) {
	l.topics = map[string]bool{}
	for i, e := range l.ends {
		key := keyOf(e.TopicPartition, e.TopicID)
		v.ends[key], l.topics[e.Topic] = append(v.ends[key], end{&l.ends[i], l}), true
		cause := l.causeOf(e)
		v.lastCause.At, v.lastCause.Until = max(v.lastCause.At, cause.At), max(v.lastCause.Until, cause.Until)
		if e.Topic == cluster.TransactionStateTopic {
			v.ofTransactions = l
			v.inDoubt[e.Partition] = v.inDoubt[e.Partition] || l.awaits(e.TopicPartition)
		}
	}
	for topic, partitions := range l.Pending {
		for _, n := range partitions {
			tp := cluster.TopicPartition{Topic: topic, Partition: n}
			v.pending[tp] = append(v.pending[tp], l)
		}
	}
}

// latest returns the last loss of a partition.
func (v *view) latest(tp cluster.TopicPartition, id cluster.TopicID) (_ end, ok bool) {
	all := v.ends[keyOf(tp, id)]
	if len(all) == 0 {
		return end{}, false
	}
	return slices.MaxFunc(all, func(a, b end) int { return cmp.Compare(a.Epoch, b.Epoch) }), true
}

// lowestEnds returns the lowest end of each partition of some losses, which are in the order of their times.
func lowestEnds(losses []*loss) map[cluster.TopicPartition]cluster.LostEnd {
	ends := map[cluster.TopicPartition]cluster.LostEnd{}
	for _, l := range losses {
		for _, e := range l.ends {
			if old, ok := ends[e.TopicPartition]; !ok || old.TopicID != e.TopicID || e.End < old.End {
				ends[e.TopicPartition] = e
			}
		}
	}
	return ends
}

// Latest returns the last lost end of a partition, or nil.
func (r *Register) Latest(tp cluster.TopicPartition, id cluster.TopicID) *cluster.LostEnd {
	e, _ := r.view.Load().latest(tp, id)
	return e.LostEnd
}

// LastCause implements coordinator.CauseSource.
func (r *Register) LastCause() (at, until group.Time) {
	last := &r.view.Load().lastCause
	return last.At, last.Until
}

// Causes implements coordinator.CauseSource.
func (r *Register) Causes(tp cluster.TopicPartition, id cluster.TopicID) (all []group.Cause) {
	for _, e := range r.view.Load().ends[keyOf(tp, id)] {
		all = append(all, e.loss.causeOf(*e.LostEnd))
	}
	return all
}

// InDoubt reports whether a partition of __transaction_state has lost its end, and has not been reconciled.
func (r *Register) InDoubt(partition int32) bool { return r.view.Load().inDoubt[partition] }

// AwaitsReset reports whether the groups of a partition of __consumer_offsets still need a reset of their positions in
// a topic, or in any topic if that is "".
func (r *Register) AwaitsReset(partition int32, topic string) bool {
	pending := r.view.Load().pending[cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: partition}]
	return slices.ContainsFunc(pending, func(l *loss) bool { return topic == "" || l.topics[topic] })
}

// EndSince returns the lowest end at which a partition has continued since a time of day, if it has lost its end.
func (r *Register) EndSince(id cluster.TopicID, partition int32, ms int64) (lowest int64, lost bool) {
	for _, e := range r.view.Load().ends[partitionKey{id: id, partition: partition}] {
		if e.loss.AtMs >= ms && (!lost || e.End < lowest) {
			lowest, lost = e.End, true
		}
	}
	return lowest, lost
}
