package config

import (
	"path"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// gap is a family of Kafka's broker settings that have no effect in klamm. A file may have them, because files for
// Kafka must start, and the log names them.
type gap struct {
	reason string
	// harmless settings may also be set while brokers run: they change no response and no record.
	harmless bool
	keys     string // patterns of path.Match
}

// gaps are compared with the keys of Kafka 3.9.1 and 4.4 in interop/config. The first match counts.
var gaps = []gap{
	{"streams groups have no warm-up tasks, as in Kafka 4.4", true, "group.streams.*.warmup.replicas"},
	{noRemoteStorage + ", and refuses to turn it on", true, "remote.* follower.fetch.last.tiered.offset.enable"},
	{"klamm has no controllers of KRaft", false, "process.roles controller.listener.names controller.quorum.* metadata.* " +
		"broker.heartbeat.interval.ms early.start.listeners eligible.leader.replicas.enable " +
		"initial.broker.registration.timeout.ms log.dir.failure.timeout.ms"},
	{"klamm has no JMX, and needs no plug-in for client metrics; Prometheus reads /metrics", false,
		"metric.reporters metrics.* kafka.metrics.* auto.include.jmx.reporter"},
	{"klamm loads no Java classes", false,
		"*.policy.class.name client.quota.callback.class group.share.assignors group.streams.assignors " +
			"group.streams.topology.description.plugin.class " + jwtValidatorKey},
	{"klamm has no two-phase commit", false, "transaction.two.phase.commit.enable"},
	{"brokers get their tokens with client credentials or from a file", false, "sasl.oauthbearer.assertion.*"},
	{"klamm does not check whether ZooKeeper's certificate is revoked", false,
		"zookeeper.ssl.crl.enable zookeeper.ssl.ocsp.enable"},
	{"klamm chooses it by itself", true, "*.threads *.linger.ms *.purge.interval.requests queued.max.* " +
		"log.cleaner.io.buffer.* *.cached.buffer.max.bytes *.assignor.offload.enable group.share.*assignment.interval.ms " +
		"add.partitions.to.txn.retry.* alter.log.dirs.replication.quota.* group.share.max.groups " +
		"offsets.commit.required.acks replica.socket.receive.buffer.bytes share.coordinator.snapshot.* " +
		"share.coordinator.state.topic.compression.codec socket.listen.backlog.size transaction.abort.timed.out.* " +
		"zookeeper.ssl.protocol"},
}

const jwtValidatorKey = "sasl.oauthbearer.jwt.validator.class"

// gapOf returns the gap of a broker's key, or nil.
func gapOf(key string) *gap {
	if m := listenerKey().FindStringSubmatch(key); m != nil {
		key = strings.TrimPrefix(m[1], "oauthbearer.")
	}
	i := slices.IndexFunc(gaps, func(g gap) bool { return matchesAny(g.keys, key) })
	if i < 0 || hasEffect[key] {
		return nil
	}
	return &gaps[i]
}

// matchesAny reports whether a key matches one of some patterns of path.Match, which are separated by spaces.
func matchesAny(patterns, key string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		ok, _ := path.Match(pattern, key) // the patterns are valid
		return ok
	})
}

// IsReadAtStart reports whether klamm reads a key of Kafka 4 that has no Definition.
func IsReadAtStart(key string) bool {
	keys := append([]string{anyAudienceKey, anyIssuerKey}, tokenLoginKeys...)
	return key == "config.providers" || slices.ContainsFunc(keys, func(k string) bool {
		return strings.HasPrefix(k, "sasl.oauthbearer.") && strings.HasSuffix(key, k)
	})
}

// checkUndefined refuses a new dynamic setting of a broker that has no Definition, and that its author expects to have
// an effect. Other keys may be those of a plug-in, which Kafka accepts, too.
func checkUndefined(key string) *Error {
	switch g, topic := gapOf(key), topicIndex[key]; {
	case brokerDefinition(key) != nil, g != nil && g.harmless:
	case g != nil:
		return refuse(cluster.InvalidConfig, "%s would have no effect: %s.", key, g.reason)
	case IsReadAtStart(key):
		return refuse(cluster.InvalidRequest, "klamm cannot change %s while it runs. Set it in the file and restart", key)
	case topic != nil && len(topic.brokerKeys) > 0:
		return refuse(cluster.InvalidConfig, "%s is a setting of topics. For brokers, use %s.", key, topic.brokerKeys[0])
	case hint(key) != "":
		return refuse(cluster.InvalidConfig, "Unknown broker config name: %s%s", key, hint(key))
	}
	return nil
}
