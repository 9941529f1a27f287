package undo

import (
	"regexp"
	"strings"

	"klamm/internal/config"
)

var (
	// repartitionTopic has the names of Kafka's StreamsResetter.matchesInternalTopicFormat, without the changelogs.
	repartitionTopic = regexp.MustCompile(`.-(repartition|subscription-(registration|response)-topic|` +
		`KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic)$`)
	// defaultAdminID has the application.id and the UUID of the process. With a client.id, only the suffix remains.
	defaultAdminID = regexp.MustCompile(`^(.+-)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}-admin$`)
)

// repartitionSegmentBytes is the default of Kafka's RepartitionTopicConfig.
const repartitionSegmentBytes = 50 << 20

// isStreamsCleanup reports whether DeleteRecords comes from Kafka Streams, which deletes the records that it has
// processed from its repartition topics. The name is no proof: any topic can have it, and people truncate these, too.
func isStreamsCleanup(clientID, topic string, cfg *config.LogConfig) bool {
	if !strings.HasSuffix(clientID, "-admin") || !repartitionTopic.MatchString(topic) {
		return false
	}
	application := defaultAdminID.FindStringSubmatch(clientID)
	return cfg.SegmentBytes == repartitionSegmentBytes || application != nil && strings.HasPrefix(topic, application[1])
}
