package config

import (
	"path"
	"slices"
	"strconv"
	"time"

	"klamm/internal/base/lazy"
	"klamm/internal/protocol/cluster"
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
	if text, set := overrides[DeletionProtectionKey]; set && !protectionEnded(overrides, now) {
		if v, err := parseValue(Boolean, text); err == "" && v == false {
			return ""
		}
		return DeletionProtectionKey // also if the value cannot be parsed: a refusal does less harm than a deletion
	}
	if b.protectsTopic(topic) {
		return ProtectedTopicsKey
	}
	if cluster.IsInternalTopic(topic) {
		return DeletionProtectionKey // by its default
	}
	return ""
}

func protectionEnded(overrides map[string]string, now time.Time) bool {
	ends, err := strconv.ParseInt(overrides[ProtectionEndsKey], 10, 64)
	return err == nil && ends > 0 && now.UnixMilli() >= ends
}

// DropPassedProtectionEnd removes the end of an earlier protection from a topic's new settings, if the changes name
// deletion.protection without an end. The new value would otherwise have no effect.
func DropPassedProtectionEnd(overrides map[string]string, changes []Change, now time.Time) {
	names := func(key string) bool {
		return slices.ContainsFunc(changes, func(c Change) bool { return c.Name == key })
	}
	if names(DeletionProtectionKey) && !names(ProtectionEndsKey) && protectionEnded(overrides, now) {
		delete(overrides, ProtectionEndsKey)
	}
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
