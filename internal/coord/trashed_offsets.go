package coord

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"klamm/internal/protocol/cluster"
)

// trashOffsetsPrefix is the prefix of the nodes with the group offsets of a deleted topic, below the topic's node. The
// partition of __consumer_offsets and a growing number follow it.
const trashOffsetsPrefix = "offsets-"

// TrashOffsetsPrefix returns the path of a node with TrashedOffsets, without the number that the store appends.
func TrashOffsetsPrefix(id cluster.TopicID, partition int32) string {
	return TrashedTopicPath(id) + "/" + trashOffsetsPrefix + strconv.Itoa(int(partition)) + "-"
}

// ParseTrashOffsetsName returns the partition of __consumer_offsets in the name of a node with TrashedOffsets.
func ParseTrashOffsetsName(name string) (partition int32, ok bool) {
	rest, ok := strings.CutPrefix(name, trashOffsetsPrefix)
	number, _, found := strings.Cut(rest, "-")
	p, err := strconv.ParseInt(number, 10, 32)
	return int32(p), ok && found && err == nil
}

// TrashedOffset is an offset that a group had committed for a partition of a deleted topic.
type TrashedOffset struct {
	Group       string `json:"group"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"`
	Metadata    string `json:"metadata,omitempty"`
	CommittedMs int64  `json:"committed"`
	ExpiresMs   int64  `json:"expires"`
	// FromStart is set if the group is known to have read all records before the offset.
	FromStart bool `json:"from_start,omitempty"`
}

// MaxBytes returns an upper bound of the offset's size in a node.
func (o TrashedOffset) MaxBytes() int {
	const keysAndNumbers, perByte = 220, 8 // a byte can become an escape of six, and be repeated in base64
	return keysAndNumbers + perByte*(len(o.Group)+len(o.Metadata))
}

// trashedOffsetJSON repeats the texts that are not UTF-8, because JSON changes them.
type trashedOffsetJSON struct {
	TrashedOffset
	RawGroup    []byte `json:"raw_group,omitempty"`
	RawMetadata []byte `json:"raw_metadata,omitempty"`
}

type trashedOffsetsJSON struct {
	Version int32               `json:"version"`
	Offsets []trashedOffsetJSON `json:"offsets"`
}

// EncodeTrashedOffsets returns the data of a node with offsets.
func EncodeTrashedOffsets(offsets []TrashedOffset) []byte {
	raw := func(text string) []byte {
		if utf8.ValidString(text) {
			return nil
		}
		return []byte(text)
	}
	j := trashedOffsetsJSON{Version: 1}
	for _, o := range offsets {
		j.Offsets = append(j.Offsets, trashedOffsetJSON{o, raw(o.Group), raw(o.Metadata)})
	}
	return mustJSON(j)
}

// DecodeTrashedOffsets decodes a node with offsets.
func DecodeTrashedOffsets(data []byte) (offsets []TrashedOffset, err error) {
	var j trashedOffsetsJSON
	if err := decodeJSON("offsets of a deleted topic", data, &j); err != nil {
		return nil, err
	}
	offsets = slices.Grow(offsets, len(j.Offsets))
	for _, o := range j.Offsets {
		o.Group, o.Metadata = cmp.Or(string(o.RawGroup), o.Group), cmp.Or(string(o.RawMetadata), o.Metadata)
		offsets = append(offsets, o.TrashedOffset)
	}
	return offsets, nil
}

// offsetNodesAtOnce is the number of nodes that ScanTrashedOffsets keeps in memory.
const offsetNodesAtOnce = 16

// ScanTrashedOffsets visits the offsets that are saved with a topic, from some partitions of __consumer_offsets. It
// skips damaged nodes.
func ScanTrashedOffsets(ctx context.Context, s Store, id cluster.TopicID, from func(partition int32) bool,
	visit func(TrashedOffset)) error {
	names, err := List(ctx, s, TrashedTopicPath(id))
	if err != nil {
		return err
	}
	for some := range slices.Chunk(names, offsetNodesAtOnce) {
		var reads Reads
		var found []*Found[[]TrashedOffset]
		for _, name := range some {
			if partition, ok := ParseTrashOffsetsName(name); ok && from(partition) {
				found = append(found, Read(&reads, TrashedTopicPath(id)+"/"+name, DecodeTrashedOffsets))
			}
		}
		if err := reads.Do(ctx, s); err != nil {
			return err
		}
		for _, f := range found {
			for _, o := range f.Value {
				visit(o)
			}
		}
	}
	return nil
}

// ReadTrashedOffsets returns the offsets of ScanTrashedOffsets by group and partition. Of several, the last commit
// counts.
func ReadTrashedOffsets(ctx context.Context, s Store, id cluster.TopicID, from func(partition int32) bool) (
	map[string]map[int32]TrashedOffset, error) {
	byGroup := map[string]map[int32]TrashedOffset{}
	return byGroup, ScanTrashedOffsets(ctx, s, id, from, func(o TrashedOffset) {
		if byGroup[o.Group] == nil {
			byGroup[o.Group] = map[int32]TrashedOffset{}
		}
		if old, has := byGroup[o.Group][o.Partition]; !has || o.CommittedMs > old.CommittedMs {
			byGroup[o.Group][o.Partition] = o
		}
	})
}
