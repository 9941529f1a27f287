package config

import "strings"

// The topic settings that turn the validation of schemas on. They have the names of Confluent Server.
const (
	KeyValidationKey   = "confluent.key.schema.validation"
	ValueValidationKey = "confluent.value.schema.validation"
)

// SubjectStrategy is the Java class by which a serializer chooses the subject of a schema.
type SubjectStrategy string

// The strategies.
const (
	TopicNameStrategy       SubjectStrategy = strategyPackage + "TopicNameStrategy"
	RecordNameStrategy      SubjectStrategy = strategyPackage + "RecordNameStrategy"
	TopicRecordNameStrategy SubjectStrategy = strategyPackage + "TopicRecordNameStrategy"

	strategyPackage = "io.confluent.kafka.serializers.subject."
)

var subjectStrategy = oneOf(string(TopicNameStrategy), string(RecordNameStrategy), string(TopicRecordNameStrategy))

// Subject returns the subject for a type of records in a topic. part is "key" or "value".
func (s SubjectStrategy) Subject(topic, part, recordName string) string {
	switch s {
	case RecordNameStrategy:
		return recordName
	case TopicRecordNameStrategy:
		return topic + "-" + recordName
	}
	return topic + "-" + part
}

// Describe names those subjects in a message.
func (s SubjectStrategy) Describe(topic, part string) string {
	if s == TopicNameStrategy {
		return "subject " + s.Subject(topic, part, "")
	}
	return "subject " + s.Subject(topic, part, "TYPE") + " (TYPE is the full name of the record's type)"
}

// SchemaValidation says which schemas the records of a topic must have.
type SchemaValidation struct {
	Keys          bool            `key:"confluent.key.schema.validation" default:"false" doc:"Whether the topic refuses records whose key has no schema of its subject. Null keys and tombstones pass."`
	Values        bool            `key:"confluent.value.schema.validation" default:"false" doc:"Whether the topic refuses records whose value has no schema of its subject. Tombstones pass."`
	KeyStrategy   SubjectStrategy `key:"confluent.key.subject.name.strategy" default:"io.confluent.kafka.serializers.subject.TopicNameStrategy" check:"subjectStrategy" doc:"How serializers name the subjects of the keys, for confluent.key.schema.validation."`
	ValueStrategy SubjectStrategy `key:"confluent.value.subject.name.strategy" default:"io.confluent.kafka.serializers.subject.TopicNameStrategy" check:"subjectStrategy" doc:"How serializers name the subjects of the values, for confluent.value.schema.validation."`
}

// IsOn reports whether keys or values are validated.
func (v *SchemaValidation) IsOn() bool { return v.Keys || v.Values }

// IsSchemaValidationKey reports whether a key belongs to SchemaValidation. Apache Kafka does not know these keys. They
// are stored in Kafka's config node, as Confluent Server stores them.
func IsSchemaValidationKey(key string) bool {
	return strings.HasPrefix(key, "confluent.") && topicIndex[key] != nil
}

// ValidatesSchemas reports whether a topic's setting turns the validation on.
func ValidatesSchemas(key, value string) bool {
	isOn, _ := parseValue(Boolean, value)
	return (key == KeyValidationKey || key == ValueValidationKey) && isOn == true
}
