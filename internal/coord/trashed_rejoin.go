package coord

import (
	"strings"

	"klamm/internal/protocol/cluster"
)

// Rejoin is a child of a restored topic's node in the trash, if another topic has had the name meanwhile. Consumers may
// have positions in that topic, so these must be reset.
type Rejoin struct {
	// Partitions are those of __consumer_offsets whose coordinators have yet to do that.
	Partitions []int32
	// StandIn is the topic whose records are appended to the restored one, or zero.
	StandIn cluster.TopicID
	// Starts are the log start offsets of the restored topic, if there is a StandIn. Those that are 0 are left out.
	Starts map[int32]int64
}

type rejoinJSON struct {
	Partitions []int32         `json:"partitions"`
	StandIn    string          `json:"stand_in"`
	Starts     map[int32]int64 `json:"starts,omitempty"`
}

const rejoinPrefix = "rejoin-"

// RejoinPrefix returns the path of a Rejoin, without the number that the store appends.
func RejoinPrefix(id cluster.TopicID) string { return TrashedTopicPath(id) + "/" + rejoinPrefix }

// IsRejoin reports whether a child of a topic's node in the trash is a Rejoin.
func IsRejoin(name string) bool { return strings.HasPrefix(name, rejoinPrefix) }

// EncodeRejoin returns the data of a Rejoin.
func EncodeRejoin(r Rejoin) []byte {
	return compress(mustJSON(rejoinJSON{r.Partitions, r.StandIn.String(), r.Starts}))
}

// Rejoin adds the Rejoin at a path.
func (r *Reads) Rejoin(path string) *Found[Rejoin] {
	return Read(r, path, func(data []byte) (Rejoin, error) {
		var j rejoinJSON
		if err := decodeCompressed("groups of a restored topic", data, &j); err != nil {
			return Rejoin{}, err
		}
		standIn, err := cluster.ParseTopicID(j.StandIn)
		return Rejoin{j.Partitions, standIn, j.Starts}, err
	})
}
