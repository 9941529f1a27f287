package coord

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"klamm/internal/protocol/cluster"
)

// A new controller puts each marked topic into the trash unless it is there. The partition states cannot tell it
// whether its predecessor has done that: a partition can lose its leader for other reasons than a deletion. So if a
// topic leaves the trash while its deletion still waits, the same write notes that in the marker.

// DeletionMarker is the data of the node that marks a topic for deletion. It is empty until the topic is purged. Kafka
// ignores it.
type DeletionMarker struct {
	// Purged is the id of the topic that has left the trash. It keeps the note from applying to a later topic.
	Purged cluster.TopicID
	// CreatedMs is the node's Ctime, which etcd drops when the data is set. It is 0 if it is unknown.
	CreatedMs int64
}

type deletionMarkerJSON struct {
	Version   int    `json:"version"`
	Purged    string `json:"klamm_purged"`
	CreatedMs int64  `json:"timestamp"`
}

func encodeDeletionMarker(m DeletionMarker) []byte {
	data, _ := json.Marshal(deletionMarkerJSON{1, m.Purged.String(), m.CreatedMs}) // it cannot fail for these types
	return data
}

// DecodeDeletionMarker decodes a marker. Foreign data counts as none, because people also create markers by hand.
func DecodeDeletionMarker(data []byte) DeletionMarker {
	var j deletionMarkerJSON
	if len(data) == 0 || json.Unmarshal(data, &j) != nil {
		return DeletionMarker{}
	}
	id, err := cluster.ParseTopicID(j.Purged)
	if err != nil {
		return DeletionMarker{}
	}
	return DeletionMarker{Purged: id, CreatedMs: j.CreatedMs}
}

// Created returns the time at which the marker with this Stat was created, or the zero time.
func (m DeletionMarker) Created(stat Stat) time.Time {
	if m.CreatedMs == 0 {
		return stat.Ctime
	}
	return time.UnixMilli(m.CreatedMs)
}

// notePurge returns the write that notes the purge of a topic in its marker, or nil if its deletion has ended.
func notePurge(ctx context.Context, s Store, t TrashedTopic) ([]Op, error) {
	var reads Reads
	marker := reads.DeletionMarker(t.Topic)
	if err := reads.Do(ctx, s); err != nil {
		return nil, fmt.Errorf("read the deletion marker: %w", err)
	}
	if marker.Err != nil || marker.Stat.Czxid != t.Marker || t.RestoredAs != "" {
		return nil, nil
	}
	note := DeletionMarker{Purged: t.TopicID, CreatedMs: max(marker.Value.Created(marker.Stat).UnixMilli(), 0)}
	return []Op{Set(marker.Path, encodeDeletionMarker(note), AnyVersion)}, nil
}
