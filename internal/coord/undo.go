package coord

import (
	"encoding/json"
	"fmt"
	"strconv"

	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// UndoPath has a child for each UndoSubject. Every write of a child also gives this node new random data, so that one
// read shows whether anything has changed. It is created with the first entry.
const UndoPath = KlammPath + "/undo"

// UndoSubject has the changes of one topic, group, subject of schemas or default of brokers, or the ACLs that one
// connection has deleted. They share a node, so that its version decides between a change, an undo and a purge.
type UndoSubject struct {
	Version int         `json:"version"`
	TopicID string      `json:"topic_id,omitempty"`
	Group   string      `json:"group,omitempty"`
	Broker  string      `json:"broker,omitempty"`  // an id, or DefaultEntity
	Schemas string      `json:"schemas,omitempty"` // a subject of the schema registry
	Entries []UndoEntry `json:"entries"`           // the oldest first
	// Erasure stays as long as its topic, for replicas that return late.
	Erasure *Erasure `json:"erasure,omitempty"`
	// Starts stays as long, and needs Versions.HasSafeDefaults.
	Starts *LogStarts `json:"log_starts,omitempty"`
}

// LogStarts has the log start offsets that requests have last given to the partitions of a topic. It is immutable.
type LogStarts struct {
	Offsets []int64 `json:"offsets"`
	// Epochs has the leader epoch in which each offset was stored, or -1 for a partition without one.
	Epochs []cluster.LeaderEpoch `json:"epochs"`
	// Undone is set once an undo has stored one of them.
	Undone bool `json:"undone,omitempty"`
}

// Of returns the start of a partition for a leader of that epoch. A store that was put back to an earlier state may
// have missed an undo, so its starts do not count. s may be nil.
func (s *LogStarts) Of(partition int32, leaderEpoch cluster.LeaderEpoch) (_ cluster.Purge, ok bool) {
	if s == nil || int(partition) >= min(len(s.Offsets), len(s.Epochs)) {
		return cluster.Purge{}, false
	}
	epoch := s.Epochs[partition]
	if epoch < 0 || PutBackSince(epoch, leaderEpoch) {
		return cluster.Purge{}, false
	}
	return cluster.Purge{Start: s.Offsets[partition], Epoch: epoch}, true
}

// Erasure is the last purge of a topic's records that a person has asked for. It is immutable.
type Erasure struct {
	AtMs int64 `json:"at_ms"`
	// Starts and Ends have the log start and end offsets by partition. An end is -1 until the leader has noted both.
	// Until then, the start and the epoch are those of the purge before.
	Starts []int64 `json:"starts"`
	Ends   []int64 `json:"ends"`
	// Epochs has the leader epoch in which each start was noted, or -1. Release 0.5.0 has stored none.
	Epochs []cluster.LeaderEpoch `json:"epochs,omitempty"`
}

// Purge returns the records of a partition that no replica may serve. A start without its epoch names none, because
// newer records may have got the offsets below it. e may be nil.
func (e *Erasure) Purge(partition int32) cluster.Purge {
	if e == nil || int(partition) >= min(len(e.Starts), len(e.Epochs)) || e.Epochs[partition] < 0 {
		return cluster.Purge{}
	}
	return cluster.Purge{Start: e.Starts[partition], Epoch: e.Epochs[partition]}
}

// Offsets returns those of a partition. e may be nil.
func (e *Erasure) Offsets(partition int32) (start, end int64, isNoted bool) {
	if e == nil || int(partition) >= min(len(e.Starts), len(e.Ends)) {
		return 0, 0, e != nil // a later partition has nothing to erase
	}
	return e.Starts[partition], e.Ends[partition], e.Ends[partition] >= 0
}

// UndoKind is what a change has destroyed.
type UndoKind string

// The kinds of changes.
const (
	UndoSettings UndoKind = "settings" // a shorter retention, or another cleanup policy
	UndoRecords  UndoKind = "records"  // DeleteRecords
	UndoOffsets  UndoKind = "offsets"  // a deleted group, or deleted offsets
	UndoReset    UndoKind = "reset"    // an offset reset
	UndoACLs     UndoKind = "acls"
	UndoSchemas  UndoKind = "schemas" // a deleted subject, or deleted versions
)

// OfRecords reports whether changes of this kind hide records.
func (k UndoKind) OfRecords() bool { return k == UndoSettings || k == UndoRecords }

// UndoState is the state of an entry.
type UndoState string

// The states of entries.
const (
	UndoOpen     UndoState = "open"
	UndoApplying UndoState = "applying" // some replicas may still hide the records
	UndoApplied  UndoState = "applied"  // it keeps the records of replicas that were away
	UndoPurged   UndoState = "purged"
	UndoExpired  UndoState = "expired"
)

// UndoEntry is a change that can be undone.
type UndoEntry struct {
	ID      string    `json:"id"`
	Kind    UndoKind  `json:"kind"`
	State   UndoState `json:"state"`
	AtMs    int64     `json:"at_ms"`
	LastMs  int64     `json:"last_ms"`  // of the last request that has joined or applied it
	UntilMs int64     `json:"until_ms"` // when it ends, or has ended
	By      string    `json:"by"`
	Client  string    `json:"client,omitempty"`
	What    string    `json:"what"`
	Topic   string    `json:"topic,omitempty"` // the name at that time
	Share   bool      `json:"share,omitempty"` // the group is a share group
	Whole   bool      `json:"whole,omitempty"` // the group itself was deleted
	// Permanent is set if schemas were deleted permanently.
	Permanent bool `json:"permanent,omitempty"`
	// Live is set if a reset has reached the members of its group, as its undo will.
	Live bool `json:"live,omitempty"`
	// Routine is set if a reset has turned out to be the first commits of consumers. Lists leave it out.
	Routine bool `json:"routine,omitempty"`
	// Unasked is set if a broker's start or removal has made the change. FormerHistoryMs is the longer bucket.history.ms
	// that it has ended. Release 0.6.0 drops both, and the entry then still keeps its records.
	Unasked         bool  `json:"unasked,omitempty"`
	FormerHistoryMs int64 `json:"former_history_ms,omitempty"`
	// Before and After have the stored values of the settings that an undo puts back; null for none. The undo then
	// removes them. Former is the retention that was in force.
	Before map[string]*string `json:"before,omitempty"`
	After  map[string]*string `json:"after,omitempty"`
	Former *config.Retention  `json:"former,omitempty"`
	// GivenUpBelow has the offsets below which hidden records have given way to a full disk, by topic id and partition.
	GivenUpBelow map[string]map[int32]int64 `json:"floors,omitempty"`
	// Unread has groups whose committed offsets were below hidden records. The parts have those offsets.
	Unread []string `json:"unread,omitempty"`
	Parts  int      `json:"parts"`
	Items  int      `json:"items"` // in all parts
	Bytes  int      `json:"bytes"` // of all parts
}

// IsPending reports whether the change can still be undone.
func (e UndoEntry) IsPending() bool { return e.State == UndoOpen || e.State == UndoApplying }

// HasEnded reports whether the entry keeps nothing any more.
func (e UndoEntry) HasEnded() bool { return e.State == UndoPurged || e.State == UndoExpired }

// PartName returns the name of a child of the subject's node. It has a list of UndoItem, and never changes.
func (e UndoEntry) PartName(i int) string { return e.ID + "-" + strconv.Itoa(i) }

// UndoItem is an ACL, a committed offset, schemas, or else the log start offset of a partition, before a change.
type UndoItem struct {
	TopicID   string      `json:"topic_id,omitempty"`
	Partition int32       `json:"partition,omitempty"`
	Offset    int64       `json:"offset,omitempty"`
	Commit    *UndoCommit `json:"commit,omitempty"`
	ACL       *UndoACL    `json:"acl,omitempty"`
	Schemas   []byte      `json:"schemas,omitempty"` // the next bytes of what the registry has saved
}

// UndoCommit has the rest of a committed offset.
type UndoCommit struct {
	Topic       string `json:"topic"`
	Group       string `json:"group,omitempty"` // only for UndoEntry.Unread
	LeaderEpoch int32  `json:"leader_epoch"`
	Metadata    string `json:"metadata,omitempty"`
}

// UndoACL is an ACL, with the codes of Kafka's protocol.
type UndoACL struct {
	Type       int8   `json:"type"`
	Name       string `json:"name"`
	Pattern    int8   `json:"pattern"`
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Operation  int8   `json:"operation"`
	Permission int8   `json:"permission"`
}

// EncodeUndoSubject returns the data of a subject's node.
func EncodeUndoSubject(s UndoSubject) []byte {
	s.Version = 1
	data, _ := json.Marshal(s) // it has no value that can fail
	return data
}

// DecodeUndoSubject decodes a subject's node.
func DecodeUndoSubject(data []byte) (s UndoSubject, err error) {
	if err = decodeJSON("undo entries", data, &s); err == nil && s.Version != 1 {
		err = fmt.Errorf("decode undo entries: version %d, want 1", s.Version)
	}
	return s, err
}

// EncodeUndoItems returns the data of a part.
func EncodeUndoItems(items ...UndoItem) []byte {
	data, _ := json.Marshal(items) // it has no value that can fail
	return data
}

// DecodeUndoItems decodes a part.
func DecodeUndoItems(data []byte) (items []UndoItem, err error) {
	err = json.Unmarshal(data, &items)
	return items, err
}
