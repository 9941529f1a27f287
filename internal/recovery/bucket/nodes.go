package bucket

import (
	"maps"
	"strings"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/protocol/cluster"
)

// Nodes has the data of the metadata store's nodes by path, as a restore point saves them.
type Nodes map[string][]byte

// NodesOf indexes a tree.
func NodesOf(t migrate.Tree) Nodes {
	n := make(Nodes, len(t.Nodes))
	for _, node := range t.Nodes {
		n[node.Path] = node.Data
	}
	return n
}

// TopicSettings returns the settings that a topic has of its own.
func (n Nodes) TopicSettings(topic string, id cluster.TopicID) (map[string]string, error) {
	all, err := coord.DecodeConfig(n[coord.ConfigEntityPath(coord.TopicConfigs, topic)])
	if all == nil {
		all = map[string]string{}
	}
	if data, ok := n[coord.TopicSettingsPath(topic)]; ok && err == nil {
		var own coord.TopicSettings
		own, err = coord.DecodeTopicSettings(data)
		maps.Copy(all, own.For(id))
	}
	return all, err
}

// IsSkipped reports whether the backup leaves out the records of a topic with some settings.
func IsSkipped(topic string, settings map[string]string) bool {
	isOff := strings.EqualFold(strings.TrimSpace(settings[config.BucketCopyKey]), "false")
	return isOff && !cluster.IsInternalTopic(topic)
}
