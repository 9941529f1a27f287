package convert

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// KafkaNode is the part of a Kafka node's configuration that decides where its data is.
type KafkaNode struct {
	ID                     cluster.BrokerID
	IsBroker, IsController bool
	LogDirs                []string
	MetadataDir            string
	Voters                 []cluster.BrokerID // sorted; empty for a dynamic quorum
}

func entries(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// ParseKafkaNode reads the settings of a node of Kafka 4.
func ParseKafkaNode(settings map[string]string) (KafkaNode, error) {
	text := func(key string) string { return strings.TrimSpace(settings[key]) }
	k := KafkaNode{IsBroker: strings.Contains(text("process.roles"), "broker"), IsController: strings.Contains(text("process.roles"), "controller")}
	id, err := strconv.ParseInt(cmp.Or(text("node.id"), text("broker.id")), 10, 32)
	if !k.IsBroker && !k.IsController || err != nil || id < 0 {
		return k, errors.New("it lacks process.roles or node.id")
	}
	k.ID = cluster.BrokerID(id)
	for _, dir := range entries(cmp.Or(text("log.dirs"), text("log.dir"), "/tmp/kafka-logs")) {
		k.LogDirs = append(k.LogDirs, strings.TrimSpace(dir))
	}
	if len(k.LogDirs) == 0 {
		return k, errors.New("log.dirs is empty")
	}
	k.MetadataDir = cmp.Or(text("metadata.log.dir"), k.LogDirs[0])
	for _, voter := range entries(text("controller.quorum.voters")) {
		m, err := config.ParseEtcdMember(strings.TrimSpace(voter)) // it has the same form
		if err != nil {
			return k, fmt.Errorf("controller.quorum.voters: %w", err)
		}
		k.Voters = append(k.Voters, m.ID)
	}
	slices.Sort(k.Voters)
	return k, nil
}
