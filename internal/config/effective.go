package config

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Effective has the value with which a program runs for each setting, in one spelling. It leaves out the settings that
// only place the node and the cluster's metadata, because these differ between klamm and Kafka 4 on purpose.
type Effective map[string]string

// kafka4Defaults has the defaults of Kafka 4.4 that are not those of Kafka 3.9.
var kafka4Defaults = map[string]string{
	"broker.session.timeout.ms":          "9000",
	"log.message.timestamp.after.max.ms": "3600000",
	"num.recovery.threads.per.data.dir":  "2",
}

// removedInKafka4 has the keys of Kafka 3.9 that have an effect in klamm, and that Kafka 4 ignores.
var removedInKafka4 = []string{
	"control.plane.listener.name", "controlled.shutdown.max.retries", "controlled.shutdown.retry.backoff.ms",
	"delegation.token.master.key", "leader.imbalance.per.broker.percentage", "log.message.downconversion.enable",
	"log.message.timestamp.difference.max.ms",
}

// placePrefixes begin the keys that Effective leaves out, besides those of KRaft.
var placePrefixes = []string{
	"broker.id", "node.id", "reserved.broker.max.id", "log.dirs", "etcd.", "zookeeper.", "password.encoder.", "web.",
	"config.providers", "listener.security.protocol.map",
}

// ReadKafka4 returns the settings of a node of Kafka 4 in the form of Broker.Explicit. Unlike Load, it accepts what
// klamm cannot run with. path may be empty.
func ReadKafka4(path string, env []string) (map[string]string, error) {
	t := &translation{settings: settings{}, machine: thisMachine(), hasFile: path != ""}
	if path != "" {
		if _, err := t.addFile(path); err != nil {
			return nil, err
		}
	}
	t.addEnvironment(env)
	t.resolve() // a reference that stays shows as a difference
	t.clusterID()
	t.kraft()
	t.images()
	t.addSystemProperties(systemPropertiesOf(env))
	out := map[string]string{}
	for key, s := range t.settings {
		out[key] = s.value
	}
	return out, nil
}

// EffectiveInKlamm returns the values for layers of settings, of which later ones have precedence.
func EffectiveInKlamm(layers ...map[string]string) Effective {
	return effective(layers, func(key string) bool {
		return brokerIndex[key] != nil || strings.HasPrefix(key, "listener.name.") || key == superUsersKey || key == allowEveryoneIfNoACLKey
	})
}

// EffectiveInKafka4 is EffectiveInKlamm for Kafka 4.4.
func EffectiveInKafka4(layers ...map[string]string) Effective {
	defaults := map[string]string{}
	for _, d := range brokerDefinitions {
		if d.KafkaDefault != "" {
			defaults[d.Name] = d.KafkaDefault
		}
	}
	return effective(append([]map[string]string{defaults, kafka4Defaults}, layers...), isInKafka4)
}

func isInKafka4(key string) bool {
	d := brokerIndex[key]
	return d == nil || kafka4Defaults[key] != "" || !d.Own && !slices.Contains(removedInKafka4, key)
}

func effective(layers []map[string]string, isRead func(key string) bool) Effective {
	e := Effective{allowEveryoneIfNoACLKey: "false"}
	for _, d := range BrokerKeys() {
		if d.HasDefault && isInKafka4(d.Name) {
			e.set(d.Name, d.Default)
		}
	}
	for _, layer := range layers {
		for key, text := range layer {
			if isRead(key) {
				e.set(key, text)
			}
		}
	}
	e.foldSynonyms()
	e.foldListeners()
	maps.DeleteFunc(e, func(key, value string) bool {
		return value == "" || key == "log.dir" || isKRaftKey(key) ||
			slices.ContainsFunc(placePrefixes, func(p string) bool { return strings.HasPrefix(key, p) })
	})
	return e
}

func (e Effective) set(key, text string) {
	text = strings.TrimSpace(text)
	switch d := brokerDefinition(key); {
	case key == allowEveryoneIfNoACLKey:
		text = strings.ToLower(text)
	case key == superUsersKey:
		users := strings.FieldsFunc(text, func(r rune) bool { return r == ';' })
		for i := range users {
			users[i] = strings.TrimSpace(users[i])
		}
		text = strings.Join(slices.Sorted(slices.Values(users)), ";")
	case strings.HasSuffix(text, ".AclAuthorizer") && strings.HasPrefix(text, "kafka.security."):
		text = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	case d != nil:
		if v, err := d.parse(text); err == nil {
			text = render(v)
		}
	}
	e[key] = text
}

// foldSynonyms leaves one key of those that have the same meaning, such as log.retention.ms for hours and minutes.
func (e Effective) foldSynonyms() {
	for _, d := range TopicKeys() {
		synonyms, value := d.Synonyms(), ""
		for _, s := range synonyms {
			text := e[s.Key]
			if n, err := strconv.ParseInt(text, 10, 64); err == nil && n > 0 && s.Factor > 0 {
				text = strconv.FormatInt(n*s.Factor, 10)
			}
			value = cmp.Or(value, text)
			delete(e, s.Key)
		}
		if len(synonyms) > 0 {
			e[synonyms[0].Key] = value
		}
	}
	const secret, former = "delegation.token.secret.key", "delegation.token.master.key"
	e[secret], e[former] = cmp.Or(e[secret], e[former]), ""
}

// foldListeners names each listener by its protocol, and removes the settings of others, such as KRaft's.
func (e Effective) foldListeners() {
	listeners, err := parseEndpoints(e["listeners"])
	if err != nil {
		return
	}
	maps.DeleteFunc(e, func(key, _ string) bool {
		rest, isOfListener := strings.CutPrefix(key, "listener.name.")
		name, _, _ := strings.Cut(rest, ".")
		return isOfListener && !slices.ContainsFunc(listeners, func(l Endpoint) bool { return strings.EqualFold(l.Name, name) })
	})
	protocols, _ := parseProtocolMap(e["listener.security.protocol.map"]) // without it, the names are compared
	for i, l := range listeners {
		listeners[i].Name = cmp.Or(protocols[l.Name], l.Name)
	}
	e["listeners"] = joinEndpoints(listeners)
}
