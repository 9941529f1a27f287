package api

import (
	"crypto/rand"
	"encoding/hex"
	"strings"
	"sync"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// Groups is this broker's group coordinator; coordinator.Coordinator implements it. Functions named done are called
// exactly once, on any goroutine.
type Groups interface {
	// PartitionFor returns the partition of __consumer_offsets that holds a group.
	PartitionFor(groupID string) int32
	// Ask sends a request about one group. done gets a result of the type that the request's comment names.
	Ask(client string, r group.Request, done func(result any))
	// List returns the groups led here that are in one of the states, or all groups if states is empty.
	List(states []string, done func(group.ListResult))
	// EndTxn applies the outcome of a transaction whose marker is in a partition of __consumer_offsets.
	EndTxn(partition int32, e group.TxnEnded, done func())
}

// askGroups sends several requests and calls done with all results, in the order of the requests.
func askGroups[R any](groups Groups, client string, requests []group.Request, done func([]R)) {
	results := make([]R, len(requests))
	var left struct {
		sync.Mutex
		n int
	}
	left.n = len(requests) + 1
	one := func() {
		left.Lock()
		left.n--
		last := left.n == 0
		left.Unlock()
		if last {
			done(results)
		}
	}
	for i, r := range requests {
		groups.Ask(client, r, func(v any) {
			results[i] = v.(R)
			one()
		})
	}
	one()
}

// askGroup is askGroups for one request.
func askGroup[R any](groups Groups, client string, r group.Request, done func(R)) {
	groups.Ask(client, r, func(v any) { done(v.(R)) })
}

// memberNameMax is the number of bytes of a name in a member id. With the longest instance id, the member id would not
// fit into the group's record.
const memberNameMax = 1000

// newMemberID returns a member id in Kafka's form: the name of the instance or client, and a random UUID.
func newMemberID(clientID, instanceID string) string {
	name := instanceID
	if name == "" {
		name = clientID
	}
	if len(name) > memberNameMax {
		name = strings.ToValidUTF8(name[:memberNameMax], "") // clients send the id back as they have decoded it
	}
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	h := hex.EncodeToString(id[:])
	return name + "-" + h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// usualMemberBytes is the size of an answer to a member that needs no memory of its own. So small groups complete their
// rebalances while other clients use all memory.
const usualMemberBytes = 16 << 10

// takeForMember reserves the memory for an answer with the metadata or the assignment of members, like take.
func takeForMember(r *wire.Request, bytes int) cluster.ErrorCode {
	if bytes <= usualMemberBytes {
		return cluster.None
	}
	return take(r, bytes, cluster.CoordinatorNotAvailable) // clients join again
}

// text returns the string, or "" for nil.
func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// nullable returns a pointer to the string, or nil for "".
func nullable(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// reason returns the client's reason, cut to the length that Kafka's clients use.
func reason(s *string) string {
	r := text(s)
	return r[:min(len(r), 255)]
}

// partitionExists reports whether this broker knows the partition.
func (h *Handlers) partitionExists(tp cluster.TopicPartition) bool {
	return h.d.Replicas.Exists(h.d.Cache.Image(), tp)
}
