package restore

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
)

// offsets finds the committed offsets in a partition of __consumer_offsets. Open transactions count as aborted.
type offsets struct {
	topic     string // "" for all
	committed map[offsetKey]commit
	open      map[int64]map[offsetKey]commit // by producer id
}

type offsetKey struct {
	group string
	cluster.TopicPartition
}

// commit is a record of an offset.
type commit struct {
	offsetKey
	at      int64                   // its own offset
	value   *kmsg.OffsetCommitValue // nil for a tombstone
	topicID cluster.TopicID         // zero if Kafka has written it
}

// idHeader is the header that the group coordinator adds to an offset. Its value begins with the id of the topic.
const idHeader = "klamm"

func newOffsets(topic string) *offsets {
	return &offsets{topic, map[offsetKey]commit{}, map[int64]map[offsetKey]commit{}}
}

func (o *offsets) replay(batches []byte) error {
	return archive.EachBatch(batches, func(b record.Batch) error {
		if b.IsControl() {
			return o.endTransaction(b)
		}
		into := o.committed
		if b.IsTransactional() {
			if o.open[b.ProducerID] == nil {
				o.open[b.ProducerID] = map[offsetKey]commit{}
			}
			into = o.open[b.ProducerID]
		}
		return b.ForEach(0, func(r *record.Record) error {
			c, ok := parseCommit(r)
			switch {
			case !ok || o.topic != "" && c.Topic != o.topic:
			case c.value == nil && b.IsTransactional():
				delete(into, c.offsetKey)
			default:
				into[c.offsetKey] = c
			}
			return nil
		})
	})
}

func (o *offsets) endTransaction(b record.Batch) error {
	if b.NumRecords == 0 { // emptied by compaction
		return nil
	}
	m, err := record.ParseEndTxnMarker(b)
	for key, c := range o.open[b.ProducerID] {
		if m.Type == record.Commit && c.at >= o.committed[key].at {
			o.committed[key] = c
		}
	}
	delete(o.open, b.ProducerID)
	return err
}

// AbortsIn implements target. The markers are never stored, so they need no offsets.
func (o *offsets) AbortsIn(cluster.OffsetRange, cluster.LeaderEpoch) (batches []byte) {
	for id := range o.open {
		batches = append(batches, record.EndTxnMarker{ProducerID: id, Type: record.Abort}.Batch()...)
	}
	return batches
}

// parseCommit skips the same records as a coordinator: those of other types, and those that it cannot read.
func parseCommit(r *record.Record) (c commit, ok bool) {
	k := kmsg.NewOffsetCommitKey()
	if k.ReadFrom(r.Key) != nil || k.Version != 0 && k.Version != 1 {
		return c, false
	}
	c = commit{offsetKey: offsetKey{k.Group, cluster.TopicPartition{Topic: k.Topic, Partition: k.Partition}}, at: r.Offset}
	if r.Value == nil {
		return c, true
	}
	headers, _ := r.Headers() // the record is valid without them
	for _, h := range headers {
		if h.Key == idHeader && len(h.Value) >= len(c.topicID) {
			c.topicID = cluster.TopicID(h.Value)
		}
	}
	c.value = new(kmsg.NewOffsetCommitValue())
	return c, c.value.ReadFrom(r.Value) == nil
}

// each visits the offsets of a point's partitions, in the order of the log. One that is beyond the end of its copy is
// lowered to that. That is possible in a partial point, and after an unclean election.
func (o *offsets) each(p *archive.Point, visit func(c commit, lowered bool)) {
	for _, c := range slices.SortedFunc(maps.Values(o.committed), func(a, b commit) int { return cmp.Compare(a.at, b.at) }) {
		c.topicID = cmp.Or(c.topicID, p.Topics[c.Topic].ID)
		saved, ok := p.Partition(c.TopicPartition, c.topicID)
		if !ok || c.value == nil {
			continue
		}
		isAhead := c.value.Offset > saved.End
		if c.value.Version < 3 {
			c.value.LeaderEpoch = -1
		}
		c.value.Offset, c.value.LeaderEpoch = cluster.WithinLog(c.value.Offset, c.value.LeaderEpoch, saved.End)
		visit(c, isAhead)
	}
}

// lowerings returns a batch for each offset that has to be lowered.
func (o *offsets) lowerings(p *archive.Point) (batches [][]byte, first error) {
	o.each(p, func(c commit, lowered bool) {
		if !lowered {
			return
		}
		key := kmsg.OffsetCommitKey{Version: 1, Group: c.group, Topic: c.Topic, Partition: c.Partition}
		c.value.UnknownTags = kmsg.Tags{} // they point into a buffer that is in use again
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(p.Key.Time().UnixMilli(), key.AppendTo(nil), c.value.AppendTo(nil),
			record.Header{Key: idHeader, Value: c.topicID[:]})
		batch, err := b.Build()
		batches, first = append(batches, batch), cmp.Or(first, err)
	})
	return batches, first
}

// forTrash returns the offsets in the form in which they wait for the restoration of their topic.
func (o *offsets) forTrash(p *archive.Point) (out []coord.TrashedOffset) {
	o.each(p, func(c commit, _ bool) {
		out = append(out, coord.TrashedOffset{Group: c.group, Partition: c.Partition, Offset: c.value.Offset,
			LeaderEpoch: c.value.LeaderEpoch, Metadata: c.value.Metadata,
			CommittedMs: c.value.CommitTimestamp, ExpiresMs: -1})
	})
	return out
}
