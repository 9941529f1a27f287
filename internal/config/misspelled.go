package config

import (
	"maps"
	"slices"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/spelling"
)

// A file may have any key of a plug-in or of another distribution, so an unknown one is only a warning. But where the
// default would let strangers in or lose records, a key that is almost certainly a mistake prevents the start.

// guardedKeys has patterns of the settings about access, retention and replication.
const guardedKeys = "authorizer.class.name allow.everyone.if.no.acl.found super.users listeners " +
	"listener.security.protocol.map inter.broker.listener.name security.inter.broker.protocol " +
	"connections.max.reauth.ms ssl.client.auth ssl.truststore.location ssl.truststore.certificates " +
	"ssl.principal.mapping.rules ssl.enabled.protocols ssl.cipher.suites klamm.ssl.crl.location " +
	"sasl.enabled.mechanisms sasl.kerberos.principal.to.local.rules sasl.oauthbearer.expected.* " +
	"sasl.oauthbearer.sub.claim.name etcd.tls.* zookeeper.set.acl zookeeper.ssl.client.enable " +
	"web.tls.* web.console web.mask web.hosts " +
	"log.retention.ms log.retention.minutes log.retention.hours log.retention.bytes log.cleanup.policy " +
	"log.cleaner.delete.retention.ms log.cleaner.min.compaction.lag.ms offsets.retention.minutes log.trash.* " +
	"delete.topic.enable deletion.protection.topics bucket.url bucket.key.file bucket.history.ms " +
	"*.replication.factor min.insync.replicas *.min.isr unclean.leader.election.enable broker.rack etcd.cluster"

// misremembered has keys that people write from memory, and that are too far from the right one for a typo.
var misremembered = map[string]string{
	"authorizer.class": "authorizer.class.name", "ssl.client.authentication": "ssl.client.auth",
	"log.retention.days": "log.retention.hours", "log.retention.seconds": "log.retention.ms",
	"log.retention.size": "log.retention.bytes", "offsets.retention.ms": "offsets.retention.minutes",
	"offsets.retention.hours": "offsets.retention.minutes", "offsets.retention.days": "offsets.retention.minutes",
	"ssl.crl.location": "klamm.ssl.crl.location", // what KLAMM_SSL_CRL_LOCATION sets
}

// refuseMisspelled runs after all keys were read. If the right key is set, too, the other one does no harm.
func (c *checker) refuseMisspelled(b *Broker) {
	for _, key := range slices.Sorted(maps.Keys(c.set)) {
		if c.used[key] || isKnownKey(key) {
			continue
		}
		meant := guardedKeyFor(key)
		if meant == "" {
			meant = guardedListenerKeyFor(key, b)
		}
		isSet := func(name string) bool {
			_, set := c.set[name]
			return set && (c.sources[name] != "" || c.sources[key] == "") // a default of Load has no source
		}
		if meant != "" && !slices.ContainsFunc(sameSetting(meant), isSet) {
			c.refuseStart("", key, "there is no such setting; did you mean %s? The broker would run without it. "+
				"Correct the name, or remove it", meant)
		}
	}
}

func isKnownKey(key string) bool {
	return brokerIndex[key] != nil || gapOf(key) != nil || IsReadAtStart(key) || slices.Contains(pluginKeys, key)
}

var separators = strings.NewReplacer("_", ".", "-", ".")

// guardedKeyFor returns the one of guardedKeys that an unknown key stands for, or "".
func guardedKeyFor(key string) string {
	key = separators.Replace(strings.ToLower(key))
	meant := misremembered[key]
	if topic := topicIndex[key]; topic != nil && len(topic.brokerKeys) > 0 {
		meant = topic.brokerKeys[0]
	} else if meant == "" {
		meant = nearestTypo(key, slices.Collect(maps.Values(environmentKeys)))
	}
	if !matchesAny(guardedKeys, meant) {
		return ""
	}
	return meant
}

// guardedListenerKeyFor is guardedKeyFor for the keys of b's listeners.
func guardedListenerKeyFor(key string, b *Broker) string {
	var candidates []string
	for _, l := range b.Listeners {
		s, prefix := b.Security[l.Name], "listener.name."+strings.ToLower(l.Name)+"."
		for _, d := range brokerDefinitions {
			isOfTLS := strings.Contains(d.Name, "ssl.") && !strings.HasPrefix(d.Name, "zookeeper.")
			isOfSASL := matchesAny("sasl.* connections.max.reauth.ms", d.Name)
			if !(isOfTLS && s.TLS != nil || isOfSASL && s.SASL != nil) || !matchesAny(guardedKeys, d.Name) {
				continue
			}
			candidates = append(candidates, prefix+d.Name)
			for i := 0; isOfSASL && i < len(s.SASL.Mechanisms); i++ {
				candidates = append(candidates, mechanismKey(l.Name, s.SASL.Mechanisms[i], d.Name))
			}
		}
	}
	lower := strings.ToLower(key)
	meant := nearestTypo(lower, candidates)
	if _, base := splitListenerKey(lower); meant == key || lower != meant && isKnownKey(base) && !isTypoOfName(lower, meant) {
		return ""
	}
	return meant
}

var digits = lazy.Regexp(`[0-9]`)

// isTypoOfName compares two keys that only differ in their listener. Brokers with different listeners may share a file,
// and those have names such as INTERNAL and EXTERNAL, or CLIENT1 and CLIENT2.
func isTypoOfName(key, meant string) bool {
	_, base := splitListenerKey(key)
	return strings.HasSuffix(meant, "."+base) && spelling.Distance(key, meant, 2) == 1 &&
		digits().ReplaceAllString(key, "") != digits().ReplaceAllString(meant, "")
}

// nearestTypo returns the candidate that differs from a key by a slip of the fingers, or "".
func nearestTypo(key string, candidates []string) string {
	const shortKey = 12 // two edits make another word of it
	near, edits := spelling.Nearest(key, candidates), typoEdits
	if len(near) < shortKey {
		edits = 1
	}
	if near == "" || spelling.Distance(key, near, edits+1) > edits {
		return ""
	}
	return near
}
