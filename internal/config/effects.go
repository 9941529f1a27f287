package config

import "slices"

// The settings in these tables are read, or belong to a topic, and still do less than in Kafka. The start and the
// reference name them, so that nobody relies on them. Each has the key of a topic, and stands for its broker keys too.

// withoutEffect gives the reason why a setting does nothing.
var withoutEffect = map[string]string{
	"preallocate":                  "segments grow as they are written",
	"message.format.version":       "batches are always written in the newest format, also with an inter.broker.protocol.version below 3.0",
	"local.retention.bytes":        noRemoteStorage,
	"local.retention.ms":           noRemoteStorage,
	"remote.copy.lag.bytes":        noRemoteStorage,
	"remote.copy.lag.ms":           noRemoteStorage,
	"remote.log.copy.disable":      noRemoteStorage,
	"remote.log.delete.on.disable": noRemoteStorage,
}

const noRemoteStorage = "klamm has no tiered storage"

// partialEffect describes what a setting does instead of its whole effect.
var partialEffect = map[string]string{
	"compression.lz4.level":  "9 is the fast compressor, 1 to 8 are levels of the slow one, and 10 to 17 are its best",
	"compression.zstd.level": "there are four levels: up to 2, 3 to 5, 6 to 9, and from 10",
}

// Shortfall says how a setting of a topic or of a broker does less than in Kafka, such as "has no effect: ...". It
// returns "" for a setting with its whole effect, and for keys of listeners and unknown keys.
func Shortfall(key string) string {
	if topicKey, ok := topicKeyOf[key]; ok {
		key = topicKey
	}
	switch d := brokerIndex[key]; {
	case withoutEffect[key] != "":
		return "has no effect: " + withoutEffect[key]
	case partialEffect[key] != "":
		return "has only a partial effect: " + partialEffect[key]
	case hasEffect[key] || topicIndex[key] != nil || d != nil && isOfListeners(d):
	case gapOf(key) != nil:
		return "has no effect: " + gapOf(key).reason
	case d != nil:
		return "has no effect"
	}
	return ""
}

// isOfListeners reports whether it depends on a broker's listeners whether a setting has an effect.
func isOfListeners(d *Definition) bool {
	return d.Own || slices.Contains(securityKeys, d)
}

// topicKeyOf maps the broker keys that are defaults of topics to the keys of topics.
var topicKeyOf = func() map[string]string {
	keys := map[string]string{}
	for _, d := range topicDefinitions {
		for _, key := range d.brokerKeys {
			keys[key] = d.Name
		}
	}
	return keys
}()
