package archive

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// Point is a restore point. It is immutable, so later points share its parts.
type Point struct {
	Key Key
	Head
	Topics map[string]Topic
	// Gone has the topics that only earlier points have, by id.
	Gone map[string]Gone
	// Fallback is only set in the substitute for a lost point, which is never stored. It is the point whose copies
	// it has.
	Fallback Key
}

// IsSubstitute reports whether the point takes the place of a lost one.
func (p *Point) IsSubstitute() bool { return p.State == "" && len(p.Before) == 0 }

// Restorable returns the point from which a restore gets the copies of this one. It is empty for a claim.
func (p *Point) Restorable() Key {
	if p.State == "" {
		return p.Fallback
	}
	return p.Key
}

// Head is the part of a point that does not grow with the cluster.
type Head struct {
	ClusterID string `json:"cluster_id"`
	// State is empty in a point that only claims the bucket for a cluster. Such a point cannot be restored.
	State    Key    `json:"state,omitempty"`
	StateSum string `json:"state_sum,omitempty"`
	// Before has the point before this one, and those whose writes have failed since, which may exist.
	Before []Key `json:"before,omitempty"`
	// Chain has the points that a reader needs first: a full one, and those with the changes since.
	Chain []Key `json:"chain,omitempty"`
	Whole Key   `json:"whole,omitempty"` // the newest whole point up to this one
	// PrunedBelow is the number of the point that has ended the last prune. All points with lower numbers go.
	PrunedBelow int64 `json:"floor,omitempty"`
	// Kept has the points that stay beyond the history until somebody releases them.
	Kept    []Kept  `json:"kept,omitempty"`
	Pruning Pruning `json:"pruning,omitzero"`
	// Unread is Span.Unread for all partitions, also for those that the point lacks. It is only set without State.
	Unread Key `json:"unread,omitempty"`
}

// Pruning is the progress of the last prune.
type Pruning struct {
	RequestMs int64    `json:"request"`
	From      int64    `json:"from"`             // the number of the first objects whose batches were read after the request
	Topics    []string `json:"topics,omitempty"` // no tail of the prune has their records
	// Deletions is set if a topic was deleted after that, so that later tails may have its records.
	Deletions bool `json:"deletions,omitempty"`
	Unpruned
}

// Unpruned describes the copies that still name earlier objects.
type Unpruned struct {
	Partitions int    `json:"partitions,omitempty"`
	First      string `json:"first,omitempty"`
	Bytes      int64  `json:"bytes,omitempty"`
}

// Kept is the last point with records that logs have lost.
type Kept struct {
	Point  Key    `json:"point"`
	Losses []Loss `json:"losses"`
}

// Loss is a range of offsets in which a copy has records that its log has lost. It is empty for a lost topic without
// records, and in a point that cannot be read.
type Loss struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"id"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"` // exclusive

	Doubt cluster.LossDoubt `json:"doubt,omitempty"`
}

// Topic is a topic in a point.
type Topic struct {
	ID         cluster.TopicID
	Partitions []Partition
}

// Gone is a deleted topic.
type Gone struct {
	Name  string `json:"name"`
	Last  Key    `json:"last"`            // the last point that has it
	Empty bool   `json:"empty,omitempty"` // the topic has no records in that restore point
}

// Partition is the copy of a partition.
type Partition struct {
	Span
	// Extents cover the offsets from Start to End, in order and without overlaps. The first may begin earlier.
	Extents []Extent `json:"extents,omitempty"`
	Recopy  Recopy   `json:"recopy,omitzero"`
}

// Recopy is an unfinished upload that will replace extents of a copy. A restore does not need it.
type Recopy struct {
	Cause RecopyCause `json:"cause,omitempty"`
	// Epoch and Compacted are those of the leader when it began.
	Epoch     cluster.LeaderEpoch `json:"epoch,omitempty"`
	Compacted int64               `json:"compacted,omitempty"`
	Extents   []Extent            `json:"extents,omitempty"`
}

// RecopyCause is why all extents are replaced. It is empty if each round can see which ones must be.
type RecopyCause string

// The causes.
const (
	// Outdated is for a copy with many records that compaction has removed.
	Outdated RecopyCause = "outdated"
	// MissesTombstones is for a copy that cannot be continued, because the log may have lost tombstones for it.
	MissesTombstones RecopyCause = "tombstones"
)

func (p Partition) equal(o Partition) bool {
	a, b := p.Recopy, o.Recopy
	return p.Span == o.Span && slices.Equal(p.Extents, o.Extents) &&
		a.Cause == b.Cause && a.Epoch == b.Epoch && a.Compacted == b.Compacted && slices.Equal(a.Extents, b.Extents)
}

// AllExtents also returns those of the recopy.
func (p Partition) AllExtents() []Extent { return append(slices.Clip(p.Extents), p.Recopy.Extents...) }

// Span is a Partition without its batches.
type Span struct {
	Start int64               `json:"start,omitempty"` // the log start offset
	End   int64               `json:"end,omitempty"`
	Epoch cluster.LeaderEpoch `json:"epoch,omitempty"` // of the leader; no batch has a later one
	// Behind is set if the copy does not belong to the point's cut, for example because there was no leader.
	Behind bool `json:"behind,omitempty"`
	// AsOfMs is only set with Behind. It is the time of the last cut whose end the copy reaches, or 0 if none is known.
	AsOfMs int64 `json:"as_of,omitempty"`
	// Compacted is the offset below which the leader had compacted its log. The copy may still have the removed records.
	Compacted int64 `json:"compacted,omitempty"`
	// LogBytes is only set with Compacted. It is the size of the leader's log, which is what a restore needs on a disk.
	LogBytes int64 `json:"log_bytes,omitempty"`
	// HoleMs identifies the last loss of segments that a leader has reported, so that only one point is kept for it.
	HoleMs int64 `json:"hole,omitempty"`
	// Unread is a point that cannot be read, and may have later records. It is set until the partition has a leader.
	Unread Key `json:"unread,omitempty"`
}

// Extent is a part of an object with the batches of a range of offsets.
type Extent struct {
	Object   Key    `json:"object"`
	Position int32  `json:"position"`
	Size     int32  `json:"size"` // of the batches, as in a log
	From     int64  `json:"from"`
	To       int64  `json:"to"`  // exclusive
	CRC      uint32 `json:"crc"` // that of a batch does not cover its offset and leader epoch

	Stored int32 `json:"stored,omitempty"` // the size of its frames; 0 in an object of version 1
	Key    KeyID `json:"key,omitzero"`

	Epoch    cluster.LeaderEpoch `json:"epoch"` // of the last offset
	CopiedMs int64               `json:"copied"`
	Gaps     bool                `json:"gaps,omitempty"` // compaction had removed records
	// SinceMs is a time before the commit of all its records. Only compacted logs need it.
	SinceMs int64 `json:"since,omitempty"`
	// NoMarkers is set if it is known to have no transaction marker.
	NoMarkers bool `json:"no_markers,omitempty"`
}

// Bytes returns the size that the batches of extents have in a log.
func Bytes(extents []Extent) (sum int64) {
	for _, e := range extents {
		sum += int64(e.Size)
	}
	return sum
}

// Bytes returns the size of one replica of each partition.
func (t Topic) Bytes() (sum int64) {
	for _, p := range t.Partitions {
		sum += Bytes(p.Extents)
	}
	return sum
}

// IsBehind reports whether a partition is behind.
func (t Topic) IsBehind() bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.Behind })
}

// Partition returns the copy of a partition of the topic with an id.
func (p *Point) Partition(tp cluster.TopicPartition, id cluster.TopicID) (_ Partition, ok bool) {
	t := p.Topics[tp.Topic]
	if t.ID != id || tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions) {
		return Partition{}, false
	}
	return t.Partitions[tp.Partition], true
}

// Copy is like Partition, and adds what the point knows about all its copies: AsOfMs and Unread.
func (p *Point) Copy(tp cluster.TopicPartition, id cluster.TopicID) Partition {
	c, exists := p.Partition(tp, id)
	if exists && !c.Behind {
		c.AsOfMs = p.CutMs()
	}
	if tp.Topic != cluster.TransactionStateTopic { // no point has its records
		c.Unread = cmp.Or(c.Unread, p.Unread)
	}
	return c
}

// All returns the partitions in order.
func (p *Point) All() iter.Seq2[cluster.TopicPartition, Partition] {
	return func(yield func(cluster.TopicPartition, Partition) bool) {
		for _, name := range slices.Sorted(maps.Keys(p.Topics)) {
			for n, partition := range p.Topics[name].Partitions {
				if !yield(cluster.TopicPartition{Topic: name, Partition: int32(n)}, partition) {
					return
				}
			}
		}
	}
}

// Totals describe a point for people.
type Totals struct {
	Partitions, Behind int
	FirstBehind        cluster.TopicPartition
	Bytes              int64
}

// Totals counts the partitions and their bytes.
func (p *Point) Totals() (t Totals) {
	for tp, partition := range p.All() {
		t.Partitions++
		t.Bytes += Bytes(partition.Extents)
		if partition.Behind {
			if t.Behind == 0 {
				t.FirstBehind = tp
			}
			t.Behind++
		}
	}
	return t
}

// Find returns the name of the topic that has this name or id.
func (p *Point) Find(topic string) (name string, ok bool) {
	if _, ok := p.Topics[topic]; ok {
		return topic, true
	}
	for name, t := range p.Topics {
		if t.ID.String() == topic {
			return name, true
		}
	}
	return "", false
}

// TopicNames returns the names of the topics by id.
func (p *Point) TopicNames() map[cluster.TopicID]string {
	names := make(map[cluster.TopicID]string, len(p.Topics))
	for name, t := range p.Topics {
		names[t.ID] = name
	}
	return names
}

// CutMs returns the time up to which the copies that are not behind have all records, or 0 if that is unknown.
func (p *Point) CutMs() int64 {
	return max(cmp.Or(p.Restorable(), p.Whole).Time().UnixMilli(), 0) // a claim has the copies of an earlier point
}

// FindGone returns the last deleted topic with this name or id. Its id is empty if there is none.
func (p *Point) FindGone(topic string) (id string, last Gone) {
	for goneID, g := range p.Gone {
		if (g.Name == topic || goneID == topic) && g.Last > last.Last {
			id, last = goneID, g
		}
	}
	return id, last
}
