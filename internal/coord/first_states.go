package coord

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"

	"klamm/internal/protocol/cluster"
)

// StatesAtOnce is the highest number of partitions whose states are restored in one write with the topic. The states of
// larger topics would exceed the limits of the stores. They are first written to the parent of the partitions, as
// FirstStates, and the controller creates the state nodes from there. Kafka does not read that node's data. Controllers
// only read it for topics with more partitions than this.
const StatesAtOnce = 1000

// FirstStates are the states in which the partitions of a restored topic begin.
type FirstStates struct {
	TopicID cluster.TopicID
	States  map[int32]cluster.LeaderAndISR
}

type firstStatesJSON struct {
	Version int32                    `json:"version"`
	TopicID string                   `json:"topic_id"`
	States  map[int32]firstStateJSON `json:"partitions"`
}

type firstStateJSON struct {
	trashedStateJSON
	Recovery cluster.LeaderRecoveryState `json:"leader_recovery_state,omitempty"`
}

// EncodeFirstStates returns the data of the parent of the partitions.
func EncodeFirstStates(f FirstStates) []byte {
	j := firstStatesJSON{Version: 1, TopicID: f.TopicID.String(), States: make(map[int32]firstStateJSON, len(f.States))}
	for n, s := range f.States {
		j.States[n] = firstStateJSON{trashedStateJSON{Leader: s.Leader, LeaderEpoch: s.LeaderEpoch, ISR: s.ISR}, s.Recovery}
	}
	return compress(mustJSON(j))
}

// DecodeFirstStates decodes the data of the parent of the partitions. Without data it returns no states.
func DecodeFirstStates(data []byte) (FirstStates, error) {
	if len(data) == 0 {
		return FirstStates{}, nil
	}
	var j firstStatesJSON
	if err := decodeCompressed("first states of a restored topic", data, &j); err != nil {
		return FirstStates{}, err
	}
	id, err := cluster.ParseTopicID(j.TopicID)
	if err != nil || j.Version != 1 {
		return FirstStates{}, fmt.Errorf("decode first states of a restored topic: want version 1 and topic_id")
	}
	f := FirstStates{TopicID: id, States: make(map[int32]cluster.LeaderAndISR, len(j.States))}
	for n, s := range j.States {
		f.States[n] = cluster.LeaderAndISR{Leader: s.Leader, LeaderEpoch: s.LeaderEpoch, ISR: s.ISR, Recovery: s.Recovery}
	}
	return f, nil
}

const (
	// compressAbove is the size from which on nodes are compressed. ZooKeeper refuses nodes above one megabyte, which
	// the states of 13,000 partitions exceed.
	compressAbove = 100_000
	// expandedMax limits the memory for one node.
	expandedMax = 256 << 20
)

var gzipMagic = []byte{0x1f, 0x8b}

func compress(data []byte) []byte {
	if len(data) < compressAbove {
		return data
	}
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(data) // a buffer takes everything
	_ = w.Close()
	return b.Bytes()
}

// expand decompresses data. It verifies the checksum before it allocates, because damaged data can expand a thousand
// times.
func expand(data []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	size, err := io.Copy(io.Discard, io.LimitReader(r, expandedMax+1))
	if err != nil {
		return nil, err
	}
	if size > expandedMax {
		return nil, fmt.Errorf("it expands to more than %d bytes", expandedMax)
	}
	if err := r.Reset(bytes.NewReader(data)); err != nil {
		return nil, err
	}
	out := make([]byte, size)
	_, err = io.ReadFull(r, out)
	return out, err
}

// decodeCompressed decodes JSON that may be compressed.
func decodeCompressed(what string, data []byte, v any) error {
	if bytes.HasPrefix(data, gzipMagic) {
		var err error
		if data, err = expand(data); err != nil {
			return fmt.Errorf("decode %s: %w", what, err)
		}
	}
	return decodeJSON(what, data, v)
}
