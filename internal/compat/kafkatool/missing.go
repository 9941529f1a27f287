package kafkatool

import (
	"maps"
	"slices"
	"strings"
)

const useKafkas = "Run it from Kafka's own distribution or image, with the address of a klamm broker."

// missing has Kafka's scripts without a counterpart, each with the next step.
var missing = map[string]string{
	"connect-distributed":             useKafkas,
	"connect-mirror-maker":            useKafkas,
	"connect-standalone":              useKafkas,
	"kafka-e2e-latency":               useKafkas,
	"kafka-replica-verification":      useKafkas,
	"kafka-run-class":                 useKafkas,
	"kafka-share-consumer-perf-test":  useKafkas,
	"kafka-streams-application-reset": useKafkas,
	"kafka-verifiable-consumer":       useKafkas,
	"kafka-verifiable-producer":       useKafkas,

	"kafka-jmx":            "klamm has no JMX. Its metrics are at /metrics of the HTTP listener.",
	"kafka-metadata-shell": "It is a tool for KRaft, which klamm does not use. See: klamm cluster describe",
	"kafka-server-start":   "Run: klamm serve server.properties",
	"kafka-server-stop":    "Stop the service, or send SIGTERM to the broker.",
	"kafka-storage":        "It is a tool for KRaft, which klamm does not use. klamm serve prepares its directories by itself.",
	"zookeeper-shell":      "Run it from Kafka's own distribution or image.",
}

// Missing returns the names of Kafka's scripts that klamm does not have, without the suffix .sh.
func Missing() []string { return slices.Sorted(maps.Keys(missing)) }

// InsteadOf returns the next step for a script that klamm does not have, and "" for any other name.
func InsteadOf(name string) string { return missing[strings.TrimSuffix(name, ".sh")] }
