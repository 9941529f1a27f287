//go:build interop

package zkstore

import (
	"testing"

	"klamm/internal/testkit/testcluster"
)

// startServer runs the standalone ZooKeeper that comes with Kafka 3.9.1; see startServerOf.
func startServer(t *testing.T, config string, jvm ...string) string {
	t.Helper()
	return startServerOf(t, testcluster.Installed(t, "KAFKA_JARS_3_9_1"), config, jvm...)
}

// startServerOf runs a standalone ZooKeeper from a directory of jars on loopback until the test ends, and returns its
// address. Its shortest session is one second.
func startServerOf(t *testing.T, jars, config string, jvm ...string) string {
	t.Helper()
	z := testcluster.NewEnsemble(t, 1)[0]
	z.Jars, z.JVM, z.Settings = jars, jvm, append(z.Settings, config)
	z.Start()
	return z.Addr
}
