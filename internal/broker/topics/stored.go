package topics

import (
	"bytes"
	"context"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Stored is a topic as it was read from the store.
type Stored struct {
	Exists bool
	Marked bool // for deletion
	Topic  coord.Topic
	marker int64      // creation id of the deletion marker
	stat   coord.Stat // of the topic's node
	config *coord.Found[map[string]string]
	own    *coord.Found[coord.TopicSettings] // settings that only klamm knows

	reservation *coord.Found[coord.Reservation]
}

// absent is the result for all names without any node.
var absent = &Stored{config: &coord.Found[map[string]string]{Err: coord.ErrNoNode}, own: &coord.Found[coord.TopicSettings]{Err: coord.ErrNoNode},
	reservation: &coord.Found[coord.Reservation]{Err: coord.ErrNoNode}}

// Read reads the node, the deletion marker, both config nodes and the reservation of each topic. The result has an
// entry for every legal name, which the caller must not change. Illegal names are left out, because they must not
// become paths.
func Read(ctx context.Context, store coord.Store, names []string) (map[string]*Stored, error) {
	found := map[string]*Stored{}
	for some := range slices.Chunk(names, coord.NamesPerRead) {
		if err := readInto(ctx, store, some, found); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// readInto adds the topics that found lacks. It reads them in one call.
func readInto(ctx context.Context, store coord.Store, names []string, found map[string]*Stored) error {
	type nodes struct {
		topic  *coord.Found[coord.Topic]
		marker *coord.Found[coord.DeletionMarker]
	}
	of := map[string]nodes{}
	var reads coord.Reads
	for _, name := range names {
		if found[name] != nil || cluster.ValidateTopicName(name) != nil {
			continue
		}
		of[name] = nodes{reads.Topic(name), reads.DeletionMarker(name)}
		found[name] = &Stored{config: reads.Config(coord.TopicConfigs, name), own: reads.TopicSettings(name),
			reservation: reads.Reservation(name)} // after the topic, because it is written before the topic is deleted
	}
	if err := reads.Do(ctx, store); err != nil {
		return err
	}
	for name, n := range of {
		t := found[name]
		if n.topic.Malformed {
			return n.topic.Err
		}
		t.Marked, t.marker = n.marker.Err == nil, n.marker.Stat.Czxid
		t.Exists, t.stat, t.Topic = n.topic.Err == nil, n.topic.Stat, n.topic.Value
		if !n.topic.Exists() && !n.marker.Exists() && !t.config.Exists() && !t.own.Exists() && !t.reservation.Exists() {
			found[name] = absent
		}
	}
	return nil
}

// Settings returns the topic's own settings.
func (t *Stored) Settings() (map[string]string, error) {
	return coord.SettingsOf(t.Topic.ID, t.config, t.own)
}

// OwnSettingsWrites returns the writes that replace the settings which only klamm knows. old is their node as it was
// read. A topic without such settings has no such node, unless it has got the default number of partitions.
func OwnSettingsWrites(topic string, id cluster.TopicID, own map[string]string, old *coord.Found[coord.TopicSettings]) []coord.Op {
	settings := old.Value.Origin(id)
	settings.Config = own
	return settingsWrites(topic, settings, old)
}

func settingsWrites(topic string, s coord.TopicSettings, old *coord.Found[coord.TopicSettings]) []coord.Op {
	path, data := coord.TopicSettingsPath(topic), coord.EncodeTopicSettings(s)
	isEmpty := len(s.Config) == 0 && !s.AutoCreated && s.DefaultPartitions == 0
	var write coord.Op
	switch {
	case isEmpty && !old.WasRead(), old.Err == nil && bytes.Equal(data, old.Data):
		return nil
	case isEmpty:
		write = coord.Delete(path, old.Stat.Version)
	case old.WasRead():
		write = coord.Set(path, data, old.Stat.Version)
	default:
		write = coord.Create(path, data)
	}
	if len(s.Config) == 0 && !old.WasRead() {
		return []coord.Op{write} // no setting changes, so running deletions need not begin again
	}
	return []coord.Op{write, coord.Set(coord.OwnTopicConfigsPath, nil, coord.AnyVersion)}
}

// ReplicationFactor returns the most replicas that a partition has, without those that a reassignment is adding.
func (t *Stored) ReplicationFactor() (factor int) {
	for _, a := range t.Topic.Partitions {
		factor = max(factor, a.ReplicationFactor())
	}
	return factor
}
