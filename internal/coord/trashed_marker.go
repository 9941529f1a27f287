package coord

import (
	"fmt"
	"strings"

	"klamm/internal/protocol/cluster"
)

// TrashedMarker is the outcome of a transaction that ended while one of its topics was in the trash.
type TrashedMarker struct {
	ProducerID int64   `json:"producer_id"`
	Epoch      int16   `json:"epoch"`
	Commit     bool    `json:"commit"`
	Partitions []int32 `json:"partitions"` // that do not have the marker yet
	// RaisesEpoch is set with transaction.version 2, where Epoch is already that of the producer's next transaction.
	// Releases before 0.6.0 ignore it.
	RaisesEpoch bool `json:"raises_epoch,omitempty"`
}

const trashedMarkerPrefix = "marker-"

// TrashedMarkerPath returns the path of a producer's first TrashedMarker. Those of earlier deletions sort first.
func TrashedMarkerPath(t TrashedTopic, producerID int64) string {
	return fmt.Sprintf("%s/%s%019d-%d", TrashedTopicPath(t.TopicID), trashedMarkerPrefix, t.Marker, producerID)
}

// LaterMarkerPath returns the path of a further TrashedMarker of a producer. It sorts after those of earlier epochs.
func LaterMarkerPath(t TrashedTopic, producerID int64, epoch int16) string {
	return fmt.Sprintf("%s.%05d", TrashedMarkerPath(t, producerID), epoch)
}

// IsTrashedMarker reports whether a child of a deleted topic's node is a TrashedMarker.
func IsTrashedMarker(name string) bool { return strings.HasPrefix(name, trashedMarkerPrefix) }

// EncodeTrashedMarker returns the data of a TrashedMarker.
func EncodeTrashedMarker(m TrashedMarker) []byte { return mustJSON(m) }

// TrashedMarker reads the child of a deleted topic's node with this name.
func (r *Reads) TrashedMarker(id cluster.TopicID, name string) *Found[TrashedMarker] {
	return Read(r, TrashedTopicPath(id)+"/"+name, func(data []byte) (m TrashedMarker, err error) {
		err = decodeJSON("transaction marker of a deleted topic", data, &m)
		return m, err
	})
}
