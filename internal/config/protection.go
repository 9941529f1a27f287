package config

import (
	"path"
	"slices"
	"strconv"
	"time"

	"klamm/internal/lazy"
)

// The keys that protect topics against deletion.
const (
	DeletionProtectionKey  = "deletion.protection"                 // of a topic
	ProtectionEndsKey      = "deletion.protection.until"           // of a topic
	ProtectionSuspendedKey = "deletion.protection.suspended.until" // of a topic
	ProtectedTopicsKey     = "deletion.protection.topics"          // of all brokers
)

var topicPattern = lazy.Regexp(`^[a-zA-Z0-9._*-]+$`)

// topicPatterns allows topic names, with * for any characters.
func topicPatterns(_ string, v any) (bad, allowed string) {
	for _, p := range v.([]string) {
		if !topicPattern().MatchString(p) {
			return p, "Patterns consist of the characters of topic names and *"
		}
	}
	return "", ""
}

// protectsTopic reports whether deletion.protection.topics names the topic.
func (b *Broker) protectsTopic(topic string) bool {
	return slices.ContainsFunc(b.ProtectedTopics, func(pattern string) bool {
		match, _ := path.Match(pattern, topic) // topicPatterns admits no malformed pattern
		return match
	})
}

// Protection returns the setting that protects a topic against deletion, DeletionProtectionKey or ProtectedTopicsKey,
// or "" if the topic can be deleted. overrides are the topic's own settings.
func (b *Broker) Protection(topic string, overrides map[string]string, now time.Time) (key string) {
	if until, err := strconv.ParseInt(overrides[ProtectionSuspendedKey], 10, 64); err == nil && now.UnixMilli() < until {
		return ""
	}
	ends, err := strconv.ParseInt(overrides[ProtectionEndsKey], 10, 64)
	over := err == nil && ends > 0 && now.UnixMilli() >= ends
	if text, set := overrides[DeletionProtectionKey]; set && !over {
		if v, err := parseValue(Boolean, text); err == "" && v == false {
			return ""
		}
		return DeletionProtectionKey // also if the value cannot be parsed: a refusal does less harm than a deletion
	}
	if b.protectsTopic(topic) {
		return ProtectedTopicsKey
	}
	return ""
}

// SplitTopic separates the settings that only klamm knows from Kafka's. Both are never nil.
func SplitTopic(settings map[string]string) (kafkas, own map[string]string) {
	kafkas, own = map[string]string{}, map[string]string{}
	for k, v := range settings {
		if IsOwnTopicKey(k) {
			own[k] = v
		} else {
			kafkas[k] = v
		}
	}
	return kafkas, own
}

// IsOwnTopicKey reports whether only klamm knows a topic's setting.
func IsOwnTopicKey(name string) bool {
	d := topicIndex[name]
	return d != nil && d.Own
}
