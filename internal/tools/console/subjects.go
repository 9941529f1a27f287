package console

import (
	"slices"
	"strings"
	"unicode"
)

// subject is something that people search for by Kafka's words, with the page that shows most about it.
type subject struct {
	name, address string
	guide         string // the page of the manual, in docs/guide
	synonyms      string // separated by commas
}

var subjects = []subject{
	{"ACLs", "/access#acls", "security.md", "authorization, authorizer, permissions, access rules"},
	{"Authentication", "/access#users", "security.md", "SASL, SCRAM, passwords, principals, credentials"},
	{"Quotas", "/access#quotas", "quotas.md", "rate limits, throttling"},
	{"TLS and mTLS certificates", "/brokers#certificates", "security.md", "SSL, mutual TLS, CA, keystore, truststore"},
	{"Clients that fail", "/clients", "clients.md", "applications, producers, connections, denied, advertised listeners"},
	{"Consumer lag", "/groups", "groups.md", "consumer groups, committed offsets, rebalance"},
	{"Offset reset", "/groups", "groups.md", "reset offsets, seek, replay"},
	{"Share groups", "/groups", "groups.md", "queues, redelivery, redeliveries, in flight, dead letters, DLQ"},
	{"Replicas and replication factor", "/topics", "concepts.md", "partitions"},
	{"ISR and under-replicated partitions", "/brokers#replication", "concepts.md", "in-sync replicas, URP, offline partitions"},
	{"Retention and compaction", "/topics", "topics.md", "cleanup policy, topic configs"},
	{"Exactly-once and transactions", "/transactions", "transactions.md", "EOS, transactional ids, idempotent producers"},
	{"Decommission a broker", "/brokers#maintenance", "cluster.md", "decommissioning, remove broker, drain, scale down"},
	{"Rolling upgrade", "/brokers#maintenance", "upgrade.md", "rolling restart, versions, releases, downgrade"},
	{"Backup and disaster recovery", "/brokers#backup", "backup.md", "backups, restore points, S3, bucket"},
	{"Restore a deleted topic", "/deletions", "undo.md", "undo, undelete, trash, recover"},
	{"Partition reassignment", "/moves", "cluster.md", "reassign partitions, replication throttle"},
	{"Balance the cluster", "/moves/balance", "cluster.md", "rebalance, add broker, scale up"},
	{"Preferred leader election", "/moves/elect", "cluster.md", "elect leaders"},
	{"Coordination store", "/controller", "concepts.md", "quorum, etcd, ZooKeeper, cluster metadata"},
	{"Throughput and latency", "/", "monitoring.md", "health, metrics, monitoring"},
}

// subjectHits returns the subjects in whose name or synonyms a word begins with the text.
func subjectHits(text string) (hits []hit) {
	asked := spacedWords(text)
	matches := func(name string) bool { return strings.Contains(spacedWords(name), asked) }
	for _, s := range subjects {
		if asked != " " && (matches(s.name) || slices.ContainsFunc(strings.Split(s.synonyms, ","), matches)) {
			hits = append(hits, hit{s.name, "docs/guide/" + s.guide, s.address})
		}
	}
	return hits
}

// spacedWords returns the words of a text in lower case, each after a space.
func spacedWords(text string) string {
	isGap := func(r rune) bool { return unicode.IsSpace(r) || r == '-' }
	return " " + strings.Join(strings.FieldsFunc(strings.ToLower(text), isGap), " ")
}
