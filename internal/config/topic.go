package config

import (
	"slices"
	"strings"
)

// TopicSynonym is a broker key whose value applies to topics without the topic key.
type TopicSynonym struct {
	Key    string
	Factor int64 // milliseconds per unit of the broker key; 0: the value is taken as it is
}

// Synonyms returns the broker keys behind a topic key, by precedence (Kafka: ServerTopicConfigSynonyms). A topic key
// without any has no broker-wide value.
func (d *Definition) Synonyms() (synonyms []TopicSynonym) {
	for _, key := range d.brokerKeys {
		s := TopicSynonym{Key: key}
		if unit := unitOf(key); unit != unitOf(d.Name) && unit > 0 {
			s.Factor = unit.Milliseconds()
		}
		synonyms = append(synonyms, s)
	}
	return synonyms
}

// topicSettings are the settings that the fields of LogConfig declare.
var topicSettings, topicFields = declared[LogConfig]()

// topicDefinitions are the topic keys, sorted by name. The keys in this list have no field of their own.
var topicDefinitions = byName(append([]*Definition{
	onBroker("compression.gzip.level", def("compression.gzip.level", Int, "-1", Medium, gzipLevel, "Level for compression.type=gzip: 1 to 9, -1 is the library's choice.")),
	onBroker("compression.lz4.level", def("compression.lz4.level", Int, "9", Medium, between(1, "17"), "Level for compression.type=lz4.")),
	onBroker("compression.zstd.level", def("compression.zstd.level", Int, "3", Medium, between(-131072, "22"), "Level for compression.type=zstd.")),
	onBroker("log.trash.retention.ms", own(def("trash.retention.ms", Long, "86400000", High, atLeast(0), "How long the topic or its records can be restored after their deletion. The data stays on disk for that time; 0 removes it at once."))),
	own(def(BucketCopyKey, Boolean, "true", Medium, nil, "Whether the backup at bucket.url has the records of the topic. With false, the topic is restored empty, at its end offsets.")),
	own(def(DeletionProtectionKey, Boolean, "false", High, nil, "Whether the topic is protected: nobody can delete it, not even a super user, while this is true. That is the default of internal topics.")),
	own(internal(def(DeclaredKey, List, "", Low, nil, "Those of klamm's own settings that other tools manage."))),
	own(internal(def(ProtectionEndsKey, Long, "0", Medium, atLeast(0), "Time in milliseconds since 1970 at which deletion.protection ends; 0: never."))),
	own(internal(def(ProtectionSuspendedKey, Long, "0", Medium, atLeast(0), "Time in milliseconds since 1970 up to which the topic can be deleted although it is protected."))),
	onBroker("log.local.retention.bytes", def("local.retention.bytes", Long, "-2", Medium, atLeast(-2), "Local size limit of a topic with remote storage; -2 takes retention.bytes.")),
	onBroker("log.local.retention.ms", def("local.retention.ms", Long, "-2", Medium, atLeast(-2), "Local age limit of a topic with remote storage; -2 takes retention.ms.")),
	onBroker("log.message.format.version", def("message.format.version", String, "3.0-IV1", Medium, protocolVersion, "Ignored since 3.0: batches are always written in the newest format.")),
	onBroker("log.message.timestamp.difference.max.ms", def("message.timestamp.difference.max.ms", Long, "9223372036854775807", Medium, atLeast(0), "Older setting for message.timestamp.before.max.ms and message.timestamp.after.max.ms, used for each that is not set.")),
	onBroker("log.remote.copy.lag.bytes", kafka4(def("remote.copy.lag.bytes", Long, "-1", Medium, atLeast(-1), "Bytes after a segment from which it is copied to remote storage."))),
	onBroker("log.remote.copy.lag.ms", kafka4(def("remote.copy.lag.ms", Long, "0", Medium, atLeast(-1), "Age from which a segment is copied to remote storage."))),
	def("remote.log.copy.disable", Boolean, "false", Medium, nil, "Stops copying to remote storage and keeps the remote data."),
	def("remote.log.delete.on.disable", Boolean, "false", Medium, nil, "Whether switching remote storage off removes the remote data."),
	def("remote.storage.enable", Boolean, "false", Medium, nil, "Whether segments move to remote storage; klamm has none."),
}, topicSettings...))

var topicIndex = indexByName(topicDefinitions)

// TopicKeys returns the topic keys that clients can set, sorted by name. The caller must not change them.
func TopicKeys() []*Definition {
	return slices.DeleteFunc(slices.Clone(topicDefinitions), func(d *Definition) bool { return d.Name == DeclaredKey })
}

// LookupTopic finds a topic key.
func LookupTopic(name string) (*Definition, bool) {
	d, ok := topicIndex[name]
	return d, ok
}

// onBroker makes a broker's setting the value of topics without the topic's setting d.
func onBroker(key string, d *Definition) *Definition {
	d.brokerKeys = []string{key}
	return d
}

// brokerDefaults declares the broker settings whose only use is as the default of a topic setting. They have the type,
// default and bounds of the topic setting.
func brokerDefaults(declared []*Definition) []*Definition {
	known := indexByName(declared)
	var out []*Definition
	for _, topic := range topicDefinitions {
		if len(topic.brokerKeys) == 0 || known[topic.brokerKeys[0]] != nil {
			continue
		}
		d := *topic
		d.Name, d.Update = topic.brokerKeys[0], ClusterWide
		d.brokerKeys = nil
		d.Doc += " For topics without " + topic.Name + " of their own."
		d.set(topic.brokerIs)
		out = append(out, &d)
	}
	return out
}

func def(name string, t Type, def string, imp Importance, check validator, doc string) *Definition {
	return &Definition{Name: name, Type: t, Default: def, HasDefault: true, Importance: imp, check: check, Doc: doc}
}

func byName(list []*Definition) []*Definition {
	slices.SortFunc(list, func(a, b *Definition) int { return strings.Compare(a.Name, b.Name) })
	return list
}

func indexByName(list []*Definition) map[string]*Definition {
	m := make(map[string]*Definition, len(list))
	for _, d := range list {
		if m[d.Name] != nil {
			panic("config: key defined twice: " + d.Name)
		}
		m[d.Name] = d
	}
	return m
}

// IsTopicKeyOfKafka4 reports whether Kafka 4 has added a topic's setting. Kafka 3 refuses all changes of a topic that
// has one.
func IsTopicKeyOfKafka4(name string) bool {
	d := topicIndex[name]
	return d != nil && d.Kafka4
}
