package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/coord"
)

// Some nodes have numbers of their engine in their data or their name, or have a meaning by the order of their changes.
// The functions here convert them for another engine. They copy a node that cannot be decoded as it is.

// markers returns the creation ids of the deletion markers, by topic. It leaves out a marker that is older than its
// topic. The controller would remove it, and in a copy it would delete the topic.
func (t Tree) markers() map[string]int64 {
	markers := map[string]int64{}
	for _, n := range t.Nodes { // sorted, so the markers are before the topics
		if isMarker(n.Path) {
			markers[coord.BaseName(n.Path)] = n.Stat.Czxid
		} else if name, isTopic := coord.ParseTopicPath(n.Path); isTopic && n.Stat.Czxid > markers[name] {
			delete(markers, name)
		}
	}
	return markers
}

func isMarker(path string) bool { return isBelow(path, coord.DeleteTopicsPath) }

func isInTrash(path string) bool { return isBelow(path, coord.TrashPath) }

// raiser adds one to the leader epochs of partition states. Their partition epochs begin again in another engine, and
// a running broker only accepts that with a new leader epoch. It remembers results, because most states are equal.
type raiser map[string][]byte

func (r raiser) raise(data []byte) []byte {
	raised, known := r[string(data)]
	if !known {
		raised = data
		if state, err := coord.DecodePartitionState(data, 0); err == nil {
			state.LeaderEpoch++
			raised = coord.EncodePartitionState(state)
		}
		r[string(data)] = raised
	}
	return raised
}

// formerRegistration replaces the broker epochs in reports. No registration has it, so each running broker reports
// again.
const formerRegistration = 1

// renumberTrash converts the nodes below coord.TrashPath, which are sorted by path. before and now have the creation
// ids of the markers of waiting deletions in the two engines, by topic.
func renumberTrash(nodes []coord.Node, before, now map[string]int64) (out []coord.Node) {
	for _, topic := range trashByTopic(nodes) {
		out = append(out, renumberTrashed(topic[0], topic[1:], before, now)...)
	}
	slices.SortFunc(out, func(a, b coord.Node) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// trashByTopic returns the record of each deleted topic, followed by its children.
func trashByTopic(nodes []coord.Node) map[string][]coord.Node {
	byTopic := map[string][]coord.Node{}
	for _, n := range nodes {
		id, _, _ := strings.Cut(strings.TrimPrefix(n.Path, coord.TrashPath+"/"), "/")
		byTopic[id] = append(byTopic[id], n)
	}
	return byTopic
}

// markerIDs returns the ids of the markers that a deleted topic names, ascending.
func markerIDs(topic coord.TrashedTopic, children []coord.Node) []int64 {
	ids := map[int64]bool{topic.Marker: true}
	for _, child := range children {
		mapMarker(child, func(id int64) int64 { ids[id] = true; return id })
	}
	return slices.Sorted(maps.Keys(ids))
}

// mostDeletions returns the highest id that renumberTrash can give to a finished deletion.
func mostDeletions(nodes []coord.Node) (most int64) {
	for _, topic := range trashByTopic(nodes) {
		record, _ := coord.DecodeTrashedTopic(topic[0].Data) // a malformed one counts once
		most = max(most, int64(len(markerIDs(record, topic[1:]))))
	}
	return most
}

// renumberTrashed converts one deleted topic. The id of a marker names a deletion of the topic in its record, in
// reports and in the names of transaction markers. A waiting deletion gets the id of its new marker. The others get 1,
// 2, ... in their order, which is below the id of every later marker.
func renumberTrashed(record coord.Node, children []coord.Node, before, now map[string]int64) []coord.Node {
	topic, err := coord.DecodeTrashedTopic(record.Data)
	if err != nil {
		return append([]coord.Node{record}, children...)
	}
	ids := map[int64]int64{}
	for i, id := range markerIDs(topic, children) {
		ids[id] = int64(i + 1)
	}
	if id, waits := now[topic.Topic]; waits && before[topic.Topic] == topic.Marker {
		ids[topic.Marker] = id
	}
	topic.Marker = ids[topic.Marker]
	out := []coord.Node{{Path: record.Path, Data: coord.EncodeTrashedTopic(topic)}}
	for _, child := range children {
		out = append(out, mapMarker(child, func(id int64) int64 { return ids[id] }))
	}
	return out
}

// mapMarker returns a child of a deleted topic for another engine.
func mapMarker(n coord.Node, convert func(int64) int64) coord.Node {
	parent, name := coord.ParentPath(n.Path), coord.BaseName(n.Path)
	parts := strings.SplitN(name, "-", 3)
	_, isReport := coord.ParseBrokerName(name)
	_, isOffsets := coord.ParseTrashOffsetsName(name)
	switch {
	case isReport:
		if r, err := coord.DecodeTrashReport(n.Data); err == nil {
			r.Marker, r.Registration = convert(r.Marker), min(r.Registration, formerRegistration)
			n.Data = coord.EncodeTrashReport(r)
		}
	case isOffsets:
		// The engine's counter for these names begins again. A hyphen sorts before all digits.
		n.Path = fmt.Sprintf("%s/%s-%s--%s", parent, parts[0], parts[1], parts[2])
	case coord.IsTrashedMarker(name) && len(parts) == 3:
		if id, err := strconv.ParseInt(parts[1], 10, 64); err == nil {
			n.Path = fmt.Sprintf("%s/%s-%019d-%s", parent, parts[0], convert(id), parts[2])
		}
	}
	return n
}
