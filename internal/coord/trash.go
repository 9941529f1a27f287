package coord

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"klamm/internal/protocol/cluster"
)

// TrashPath is the parent of the deleted topics that can be restored. Brokers keep the data of such a topic as long as
// its node exists. So the topic is removed permanently by deleting its node and the reports below it.
const TrashPath = KlammPath + "/trash"

// TrashedTopicPath returns the path of a TrashedTopic.
func TrashedTopicPath(id cluster.TopicID) string { return TrashPath + "/" + id.String() }

// TrashReportPath returns the path of one broker's TrashReport.
func TrashReportPath(id cluster.TopicID, broker cluster.BrokerID) string {
	return TrashedTopicPath(id) + "/" + strconv.Itoa(int(broker))
}

// TrashedTopic describes a deleted topic as it was before its deletion.
type TrashedTopic struct {
	Topic     string
	TopicID   cluster.TopicID
	DeletedBy string // principal; empty if it is not known
	DeletedMs int64
	UntilMs   int64 // time of the permanent removal
	// Marker is the creation id of the deletion's marker. If a restored topic is deleted again, it has another marker.
	Marker int64
	// RestoredAs is the name of the restored topic. It is empty if the topic was not restored.
	RestoredAs string
	// Purging reports that the permanent removal has begun. Offsets and markers may be missing, so the topic cannot be
	// restored.
	Purging    bool
	Config     map[string]string
	Partitions map[int32]cluster.DeletedPartition
	// Source is set if the topic was not deleted, but comes from the bucket. Brokers report once they have downloaded it.
	Source *BucketSource
	// AutoCreated and DefaultPartitions are those of the topic's TopicSettings.
	AutoCreated       bool
	DefaultPartitions int
	// Displaced is set if nobody has deleted the topic, but it had to leave its name to a restored one.
	Displaced bool
	// Merged is set if a merge has appended the topic's records to the restored topic.
	Merged *Merged
}

// HasChosenPartitions reports whether somebody has chosen the number of partitions, at the creation or by adding some.
// numPartitions is the present default. Earlier releases did not note where the number came from. It then counts as
// chosen, which keeps keys in their partitions, unless the topic was auto-created and has no more than the default.
func (t TrashedTopic) HasChosenPartitions(numPartitions int) bool {
	if t.AutoCreated && t.DefaultPartitions == 0 {
		return len(t.Partitions) > numPartitions
	}
	return len(t.Partitions) != t.DefaultPartitions
}

// SparedTopics returns the topics in the trash that must not give way to a full disk: those that a swap or a merge
// is about to use, and those with records that nobody has deleted.
func SparedTopics(topics []TrashNode, reserved map[string]Reservation) map[cluster.TopicID]bool {
	spared := map[cluster.TopicID]bool{}
	for _, r := range reserved {
		spared[r.TopicID], spared[r.Replaces] = true, true
	}
	returned := map[string]int64{} // the times at which restored topics had been deleted, by their present names
	for _, t := range topics {
		if t.RestoredAs != "" {
			returned[t.RestoredAs] = t.DeletedMs
		}
	}
	for _, t := range topics {
		// A controller of 0.5.0 has not marked the stand-in that a swap displaced.
		deletedMs, isBack := returned[t.Topic]
		wasStandIn := t.AutoCreated && isBack && deletedMs <= t.DeletedMs
		if (t.Displaced || wasStandIn) && t.Merged == nil && t.RestoredAs == "" {
			spared[t.TopicID] = true
		}
	}
	return spared
}

type trashedTopicJSON struct {
	Version    int32                      `json:"version"`
	Topic      string                     `json:"topic"`
	TopicID    string                     `json:"topic_id"`
	DeletedBy  string                     `json:"deleted_by"`
	Deleted    looseInt                   `json:"deleted,string"`
	Until      looseInt                   `json:"until,string"`
	Marker     looseInt                   `json:"marker,string"`
	RestoredAs string                     `json:"restored_as,omitempty"`
	Purging    bool                       `json:"purging,omitempty"`
	Config     map[string]string          `json:"config"`
	Partitions map[int32]trashedStateJSON `json:"partitions"`
	Source     *BucketSource              `json:"source,omitempty"`

	AutoCreated       bool    `json:"auto_created,omitempty"`
	DefaultPartitions int     `json:"default_partitions,omitempty"`
	Displaced         bool    `json:"displaced,omitempty"`
	Merged            *Merged `json:"merged,omitempty"`
}

type trashedStateJSON struct {
	Replicas    []cluster.BrokerID  `json:"replicas,omitempty"`
	Leader      cluster.BrokerID    `json:"leader"`
	LeaderEpoch cluster.LeaderEpoch `json:"leader_epoch"`
	ISR         []cluster.BrokerID  `json:"isr"`
	Restored    bool                `json:"klamm_restored,omitempty"`

	ReplicationFactor int `json:"replication_factor,omitempty"`
}

// EncodeTrashedTopic returns the data of a deleted topic.
func EncodeTrashedTopic(t TrashedTopic) []byte {
	j := trashedTopicJSON{Version: 1, Topic: t.Topic, TopicID: t.TopicID.String(), DeletedBy: t.DeletedBy, Deleted: looseInt(t.DeletedMs),
		Until: looseInt(t.UntilMs), Marker: looseInt(t.Marker), RestoredAs: t.RestoredAs, Purging: t.Purging, Config: t.Config, Partitions: map[int32]trashedStateJSON{},
		Source: t.Source, AutoCreated: t.AutoCreated, DefaultPartitions: t.DefaultPartitions, Displaced: t.Displaced, Merged: t.Merged}
	for n, p := range t.Partitions {
		j.Partitions[n] = trashedStateJSON(p)
	}
	return compress(mustJSON(j))
}

// DecodeTrashedTopic decodes a deleted topic.
func DecodeTrashedTopic(data []byte) (TrashedTopic, error) {
	var j trashedTopicJSON
	if err := decodeCompressed("deleted topic", data, &j); err != nil {
		return TrashedTopic{}, err
	}
	id, err := cluster.ParseTopicID(j.TopicID)
	if err != nil || id.IsZero() || j.Topic == "" || j.Version != 1 {
		return TrashedTopic{}, fmt.Errorf("decode deleted topic: want version 1, topic and topic_id in %q", data)
	}
	t := TrashedTopic{Topic: j.Topic, TopicID: id, DeletedBy: j.DeletedBy, DeletedMs: int64(j.Deleted), UntilMs: int64(j.Until), Marker: int64(j.Marker),
		RestoredAs: j.RestoredAs, Purging: j.Purging, Config: j.Config, Partitions: map[int32]cluster.DeletedPartition{}, Source: j.Source,
		AutoCreated: j.AutoCreated, DefaultPartitions: j.DefaultPartitions, Displaced: j.Displaced, Merged: j.Merged}
	for n, p := range j.Partitions {
		t.Partitions[n] = cluster.DeletedPartition(p)
	}
	return t, nil
}

func mustJSON(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // the types contain only values that JSON supports
	}
	return data
}

// TrashNode is a TrashedTopic with the version of its node.
type TrashNode struct {
	TrashedTopic
	Version int32
}

// scannedAtOnce is the number of nodes that ScanTrash keeps in memory.
const scannedAtOnce = 500

// ScanTrash passes the deleted topics to visit, some at a time. It skips damaged nodes. Requests of clients use it
// instead of TrashCache, because a client can fill the trash and then send many of them.
func ScanTrash(ctx context.Context, s Store, visit func([]TrashNode) error) error {
	names, err := List(ctx, s, TrashPath)
	if err != nil {
		return fmt.Errorf("list deleted topics: %w", err)
	}
	for some := range slices.Chunk(names, scannedAtOnce) {
		topics, err := ReadTrashNodes(ctx, s, some...)
		if err == nil {
			err = visit(topics)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ReadTrashNodes returns the deleted topics with some ids. It skips those that are missing or damaged.
func ReadTrashNodes(ctx context.Context, s Store, ids ...string) (topics []TrashNode, _ error) {
	var reads Reads
	found := map[string]*Found[TrashedTopic]{}
	for _, text := range ids {
		if id, err := cluster.ParseTopicID(text); err == nil {
			found[text] = Read(&reads, TrashedTopicPath(id), DecodeTrashedTopic)
		}
	}
	if err := reads.Do(ctx, s); err != nil {
		return nil, fmt.Errorf("read deleted topics: %w", err)
	}
	for _, id := range ids {
		if t := found[id]; t != nil && t.Err == nil && t.Value.TopicID.String() == id {
			topics = append(topics, TrashNode{t.Value, t.Stat.Version})
		}
	}
	return topics, nil
}

// TrashCache reads the trash repeatedly, and only those nodes that may have changed. The zero value is ready for use.
type TrashCache struct {
	version int32                // of the node TrashPath; a restoration and the replacement of a record change it
	topics  map[string]TrashNode // by name of the node
}

// Version returns the version that TrashPath had before the last Read.
func (c *TrashCache) Version() int32 { return c.version }

// Read returns all topics in the trash, including restored ones. damaged contains the paths of the nodes that cannot be
// read.
func (c *TrashCache) Read(ctx context.Context, s Store) (topics []TrashNode, damaged []string, err error) {
	// The version is read before the nodes. A restoration in between is then found by the next call.
	var reads Reads
	parent := reads.Presence(TrashPath)
	if err := reads.Do(ctx, s); err != nil {
		return nil, nil, fmt.Errorf("list deleted topics: %w", err)
	}
	names, err := List(ctx, s, TrashPath)
	if err != nil {
		return nil, nil, fmt.Errorf("list deleted topics: %w", err)
	}
	known := make(map[string]TrashNode, len(names))
	reads = Reads{}
	fresh := map[string]*Found[TrashedTopic]{}
	for _, name := range names {
		// The record of a restored topic is replaced when the topic is deleted again.
		if t, ok := c.topics[name]; ok && t.RestoredAs == "" && parent.Stat.Version == c.version {
			known[name] = t
		} else {
			fresh[name] = Read(&reads, TrashPath+"/"+name, DecodeTrashedTopic)
		}
	}
	if err := reads.Do(ctx, s); err != nil {
		return nil, nil, fmt.Errorf("read deleted topics: %w", err)
	}
	for _, name := range names {
		switch t := fresh[name]; {
		case t == nil:
		case !t.Exists():
			continue
		case t.Err != nil, t.Value.TopicID.String() != name:
			damaged = append(damaged, t.Path)
			continue
		default:
			known[name] = TrashNode{t.Value, t.Stat.Version}
		}
		topics = append(topics, known[name])
	}
	c.version, c.topics = parent.Stat.Version, known
	return topics, damaged, nil
}

// PurgeTrash removes a deleted topic permanently, and reports whether it did. If the node has changed since it was
// read, or a merge needs the topic, it stays. The beginning of a merge changes the node.
func PurgeTrash(ctx context.Context, s Store, t TrashNode) (purged bool, err error) {
	reservation, err := ReadReservation(ctx, s, t.Topic)
	if err != nil || reservation.Value.Needs(t.TopicID) {
		return false, err
	}
	path := TrashedTopicPath(t.TopicID)
	// A deleted topic has a node for each group that read it and each transaction that was open in it.
	purgedAtOnce := s.MultiOpsMax() - 2
	for begun, mayBeDone := false, false; ; {
		reports, err := s.Children(ctx, path)
		var ops []Op
		slices.Sort(reports) // those of brokers are first, and are deleted last
		for _, r := range reports {
			ops = append(ops, Delete(path+"/"+r, AnyVersion))
		}
		if len(ops) > purgedAtOnce {
			// The write to TrashPath notifies the controller's broker, which finishes the removal if this one stops.
			t.Purging = true
			part := append(ops[len(ops)-purgedAtOnce:], Set(path, EncodeTrashedTopic(t.TrashedTopic), t.Version), AnnounceTrash())
			if _, err = s.Multi(ctx, part...); err == nil {
				t.Version, begun = t.Version+1, true
				continue
			}
		}
		var note []Op
		if err == nil {
			note, err = notePurge(ctx, s, t.TrashedTopic)
		}
		if err == nil {
			_, err = s.Multi(ctx, append(slices.Concat(note, ops), Delete(path, t.Version))...)
		}
		switch {
		case note != nil && errors.Is(err, ErrNoNode):
			continue // the deletion may have just ended
		case errors.Is(err, ErrNotEmpty), errors.Is(err, ErrUnknownOutcome):
			mayBeDone = errors.Is(err, ErrUnknownOutcome)
			continue // a broker has just written a report, or the response was lost
		case err == nil, mayBeDone && len(reports) == 0 && errors.Is(err, ErrNoNode):
			return true, nil
		case errors.Is(err, ErrNoNode), errors.Is(err, ErrBadVersion):
			return begun, nil
		}
		return false, fmt.Errorf("remove the record of deleted topic %s: %w", t.Topic, err)
	}
}
