//go:build interop

package interop

import (
	"strings"
	"testing"
)

// Kafka's features tool reads the finalized features, of which there are none. klamm has no feature to finalize, like
// Kafka's brokers with ZooKeeper, and reports this.
func TestKafkaFeaturesToolIsAnswered(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, k kafkaTools) {
		const class = "org.apache.kafka.tools.FeatureCommand"
		out := k.run("", class, "--bootstrap-server", k.b.Addr, "describe").ok(t)
		if !strings.Contains(out, "group.version") || !strings.Contains(out, "share.version") || !strings.Contains(out, "streams.version") {
			t.Errorf("describe:\n%s", out)
		}
		r := k.run("", class, "--bootstrap-server", k.b.Addr, "upgrade", "--feature", "no.such.feature=1")
		if said := r.stdout + r.stderr; r.exit == 0 || !strings.Contains(said, "not supported") {
			t.Errorf("upgrade: exit code %d\n%s", r.exit, said)
		}
	})
}
