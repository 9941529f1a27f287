package console

import (
	"slices"
	"strings"
	"unicode"
)

// subject is something that people search for by Kafka's words, with the page that shows most about it.
type subject struct {
	name, address string
	synonyms      string // separated by commas
}

var subjects = []subject{
	{"ACLs", "/access#acls", "authorization, authorizer, permissions, access rules"},
	{"Authentication", "/access#users", "SASL, SCRAM, passwords, principals, credentials"},
	{"Quotas", "/access#quotas", "rate limits, throttling"},
	{"TLS and mTLS certificates", "/brokers#certificates", "SSL, mutual TLS, CA, keystore, truststore"},
	{"Clients that fail", "/clients", "applications, producers, connections, denied, advertised listeners"},
	{"Kafka Connect", connectPath, "connectors, tasks, workers, sinks, sources, Debezium, MirrorMaker"},
	{"Consumer lag", "/groups", "consumer groups, committed offsets, rebalance"},
	{"Offset reset", "/groups", "reset offsets, seek, replay"},
	{"Share groups", "/groups", "queues, redelivery, redeliveries, in flight, dead letters, DLQ"},
	{"Replicas and replication factor", "/topics", "partitions"},
	{"ISR and under-replicated partitions", "/brokers#replication", "in-sync replicas, URP, offline partitions"},
	{"Retention and compaction", "/topics", "cleanup policy, topic configs"},
	{"Exactly-once and transactions", "/transactions", "EOS, transactional ids, idempotent producers"},
	{"Decommission a broker", "/brokers#maintenance", "decommissioning, remove broker, drain, scale down"},
	{"Rolling upgrade", "/brokers#maintenance", "rolling restart, versions, releases, downgrade"},
	{"Backup and disaster recovery", "/brokers#backup", "backups, restore points, S3, bucket"},
	{"Restore a deleted topic", "/deletions", "undo, undelete, trash, recover"},
	{"Partition reassignment", "/moves", "reassign partitions, replication throttle"},
	{"Balance the cluster", "/moves/balance", "rebalance, add broker, scale up"},
	{"Preferred leader election", "/moves/elect", "elect leaders"},
	{"Metadata store", "/controller", "quorum, etcd, ZooKeeper, cluster metadata"},
	{"Throughput and latency", "/", "health, metrics, monitoring"},
}

// subjectHits returns the subjects in whose name or synonyms a word begins with the text.
func subjectHits(text string) (hits []hit) {
	asked := spacedWords(text)
	matches := func(name string) bool { return strings.Contains(spacedWords(name), asked) }
	for _, s := range subjects {
		if asked != " " && (matches(s.name) || slices.ContainsFunc(strings.Split(s.synonyms, ","), matches)) {
			hits = append(hits, hit{s.name, "page", s.address})
		}
	}
	return hits
}

// spacedWords returns the words of a text in lower case, each after a space.
func spacedWords(text string) string {
	isGap := func(r rune) bool { return unicode.IsSpace(r) || r == '-' }
	return " " + strings.Join(strings.FieldsFunc(strings.ToLower(text), isGap), " ")
}
