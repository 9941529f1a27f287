package convert

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
)

// KafkaNode is the part of a Kafka node's configuration that decides where its data is.
type KafkaNode struct {
	ID                     cluster.BrokerID
	IsBroker, IsController bool
	LogDirs                []string
	MetadataDir            string
	Voters                 []cluster.BrokerID // sorted; empty for a dynamic quorum

	settings map[string]string
}

func entries(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// ParseKafkaNode reads the settings of a node of Kafka 4.
func ParseKafkaNode(settings map[string]string) (KafkaNode, error) {
	text := func(key string) string { return strings.TrimSpace(settings[key]) }
	k := KafkaNode{settings: settings, IsBroker: strings.Contains(text("process.roles"), "broker"), IsController: strings.Contains(text("process.roles"), "controller")}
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

// keysOfData decide which records and offsets a broker deletes, and whether tokens stay valid.
var keysOfData = []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours", "log.retention.bytes", "log.cleanup.policy",
	"offsets.retention.minutes", "delegation.token.secret.key"}

// Differences returns notes about settings of the two configurations whose difference loses data or protection.
func (k KafkaNode) Differences(klamm *config.Broker) (notes []string) {
	differ := remarks{}
	ours := klamm.Explicit()
	for _, key := range keysOfData {
		def, _ := config.LookupBroker(key)
		if cmp.Or(strings.TrimSpace(k.settings[key]), def.Default) != cmp.Or(strings.TrimSpace(ours[key]), def.Default) {
			differ.add("the two configurations differ in settings that can delete records or offsets, or end tokens. Compare them before the start", "%s", key)
		}
	}
	notes = differ.lines()
	const authorizer = "authorizer.class.name"
	if (strings.TrimSpace(k.settings[authorizer]) == "") != (strings.TrimSpace(ours[authorizer]) == "") {
		notes = append(notes, "only one of the two configurations has "+authorizer+". Without it, access rules have no effect")
	}
	return notes
}
