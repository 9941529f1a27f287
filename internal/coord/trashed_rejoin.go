package coord

import (
	"context"
	"strings"

	"klamm/internal/protocol/cluster"
)

// Rejoin is a child of a restored topic's node in the trash. It has the reset of the positions that consumers have
// under its name. It stays for as long as a client may still come with one.
type Rejoin struct {
	// Partitions are those of __consumer_offsets whose coordinators have yet to do their part.
	Partitions []int32 `json:"partitions"`
	// AtMs is the time of the restore, and DoneMs that at which the last coordinator has done its part. Releases before
	// 0.7.0 set neither, and remove the node then.
	AtMs   int64 `json:"at,omitempty"`
	DoneMs int64 `json:"done,omitempty"`
	// IsSameTopic is set if no other topic has had the name since the deletion. It is not set if that is unknown.
	IsSameTopic bool `json:"same_topic,omitempty"`
	// IsSwap is set if the restore has deleted the topic that had the name.
	IsSwap bool `json:"swap,omitempty"`
	// Starts has the log start offsets above 0.
	Starts map[int32]int64 `json:"starts,omitempty"`

	// StandIn is the topic whose records are appended to the restored one, or zero. The other fields need it.
	StandIn cluster.TopicID `json:"-"`
	// StandInEnds are those of the MergePlan.
	StandInEnds map[int32]int64 `json:"stand_in_ends,omitempty"`
	// Readers are added by the coordinators.
	Readers []StandInReader `json:"readers,omitempty"`
}

// A StandInReader is a group that has read a partition of a stand-in from its start. If it had also read all of the
// restored topic, the merge moves it behind the copies of those records.
type StandInReader struct {
	TrashedOffset       // in the stand-in
	Saved         int64 `json:"saved"`       // its offset in the restored topic
	Coordinator   int32 `json:"coordinator"` // its partition of __consumer_offsets
}

type rejoinJSON struct {
	Rejoin
	StandIn string `json:"stand_in"`
}

const rejoinPrefix = "rejoin-"

// RejoinPrefix returns the path of a Rejoin, without the number that the store appends.
func RejoinPrefix(id cluster.TopicID) string { return TrashedTopicPath(id) + "/" + rejoinPrefix }

// IsRejoin reports whether a child of a topic's node in the trash is a Rejoin.
func IsRejoin(name string) bool { return strings.HasPrefix(name, rejoinPrefix) }

// EncodeRejoin returns the data of a Rejoin.
func EncodeRejoin(r Rejoin) []byte { return compress(mustJSON(rejoinJSON{r, r.StandIn.String()})) }

// Rejoin adds the Rejoin at a path.
func (r *Reads) Rejoin(path string) *Found[Rejoin] {
	return Read(r, path, func(data []byte) (_ Rejoin, err error) {
		var j rejoinJSON
		if err := decodeCompressed("groups of a restored topic", data, &j); err != nil {
			return Rejoin{}, err
		}
		j.Rejoin.StandIn, err = cluster.ParseTopicID(j.StandIn)
		return j.Rejoin, err
	})
}

// ReadRejoin returns the Rejoin of a topic's merge with a stand-in, or the zero value.
func ReadRejoin(ctx context.Context, s Store, id, standIn cluster.TopicID) (Rejoin, error) {
	names, err := List(ctx, s, TrashedTopicPath(id))
	if err != nil {
		return Rejoin{}, err
	}
	var reads Reads
	var all []*Found[Rejoin]
	for _, name := range names {
		if IsRejoin(name) {
			all = append(all, reads.Rejoin(TrashedTopicPath(id)+"/"+name))
		}
	}
	err = reads.Do(ctx, s)
	for _, found := range all {
		if err == nil && found.Err == nil && found.Value.StandIn == standIn {
			return found.Value, nil
		}
	}
	return Rejoin{}, err
}
