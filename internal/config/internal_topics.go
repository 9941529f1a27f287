package config

import (
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
)

// internalDefaults returns the defaults that an internal topic has in place of the broker's, or nil for other topics.
// So no setting of a broker costs a coordinator its state, even if the topic was created without settings.
func internalDefaults(topic string) map[string]string {
	if !cluster.IsInternalTopic(topic) {
		return nil
	}
	return internaltopic.Of(topic).Complete(map[string]string{DeletionProtectionKey: "true"})
}

// defaultsOf returns the parsed defaults of a topic.
func (b *Broker) defaultsOf(topic string) map[string]any {
	if own := internalDefaults(topic); own != nil {
		return effectiveTopic(b.topic, own)
	}
	return b.topic
}

// logConfigOf is LogConfig for a topic that may be internal.
func (b *Broker) logConfigOf(topic string, overrides map[string]string) *LogConfig {
	c := b.LogConfig(internaltopic.Of(topic).Complete(overrides))
	c.Overrides = overrides
	return c
}

// setLogDefaults computes the configurations of topics without settings of their own.
func (b *Broker) setLogDefaults() {
	b.LogDefaults, b.internalLogs = b.LogConfig(nil), map[string]*LogConfig{}
	for _, topic := range internaltopic.Names() {
		b.internalLogs[topic] = b.logConfigOf(topic, nil)
	}
}

// logDefaultsOf returns one of them.
func (b *Broker) logDefaultsOf(topic string) *LogConfig {
	if cluster.IsInternalTopic(topic) {
		return b.internalLogs[topic]
	}
	return b.LogDefaults
}
