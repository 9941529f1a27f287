package coord

import (
	"fmt"

	"klamm/internal/protocol/cluster"
)

// TopicSettings are the settings of a topic that only klamm knows. They have their own node, because Kafka's brokers
// reject every later change of a topic with an unknown setting (LogConfig.validate in 3.9).
type TopicSettings struct {
	// TopicID identifies the topic. If the node is still there after the topic was deleted, its settings must not apply
	// to the next topic of the same name. It is zero if topics had no ids when the node was written.
	TopicID cluster.TopicID
	Config  map[string]string
	// AutoCreated is set if nobody has created the topic on purpose.
	AutoCreated bool
	// DefaultPartitions is the number of partitions that the topic has got from num.partitions, or InheritedPartitions.
	// It is 0 if its creator chose one, and for all topics from before 0.6.0.
	DefaultPartitions int
}

// InheritedPartitions marks an auto-created topic that has got its number of partitions from a deleted one.
const InheritedPartitions = -1

// Origin returns the facts about the creation of the topic with the given id, without its settings.
func (s TopicSettings) Origin(id cluster.TopicID) TopicSettings {
	if id.IsZero() || s.TopicID != id {
		return TopicSettings{TopicID: id}
	}
	s.Config = nil
	return s
}

// IsAutoCreated reports whether the topic with the given id was auto-created.
func (s TopicSettings) IsAutoCreated(id cluster.TopicID) bool {
	return s.Origin(id).AutoCreated
}

// TopicSettingsPath returns the path of a topic's TopicSettings.
func TopicSettingsPath(topic string) string { return OwnTopicConfigsPath + "/" + topic }

// For returns the settings if they belong to the topic with the given id, and nil otherwise.
func (s TopicSettings) For(id cluster.TopicID) map[string]string {
	if !s.TopicID.IsZero() && s.TopicID != id {
		return nil
	}
	return s.Config
}

// IsKept reports whether the topic with the given id goes to the trash when it is deleted. byDefault is the result
// without a trash.retention.ms of the topic. locked is log.trash.locked.
func (s TopicSettings) IsKept(id cluster.TopicID, byDefault, locked bool) bool {
	if ms, set := s.For(id)["trash.retention.ms"]; set && (ms != "0" || !locked) {
		return ms != "0"
	}
	return byDefault
}

// EncodeTopicSettings returns the data of the node.
func EncodeTopicSettings(s TopicSettings) []byte {
	b := appendString([]byte(`{"version":1,"topic_id":`), s.TopicID.String())
	if s.AutoCreated {
		b = append(b, `,"auto_created":true`...)
	}
	if s.DefaultPartitions != 0 {
		b = appendInt(append(b, `,"default_partitions":`...), s.DefaultPartitions)
	}
	b = append(b, `,"config":{`...)
	for _, k := range sortedKeys(s.Config) {
		b = appendString(appendKey(b, k), s.Config[k])
	}
	return append(b, "}}"...)
}

// DecodeTopicSettings decodes the node.
func DecodeTopicSettings(data []byte) (TopicSettings, error) {
	var j struct {
		Version           int32             `json:"version"`
		TopicID           string            `json:"topic_id"`
		Config            map[string]string `json:"config"`
		AutoCreated       bool              `json:"auto_created"`
		DefaultPartitions int               `json:"default_partitions"`
	}
	if err := decodeJSON("topic settings", data, &j); err != nil {
		return TopicSettings{}, err
	}
	id, err := cluster.ParseTopicID(j.TopicID)
	if err != nil || j.Version != 1 {
		return TopicSettings{}, fmt.Errorf("decode topic settings: want version 1 and a topic_id in %q", data)
	}
	return TopicSettings{TopicID: id, Config: j.Config, AutoCreated: j.AutoCreated, DefaultPartitions: j.DefaultPartitions}, nil
}
