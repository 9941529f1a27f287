//go:build interop

package interop

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// Only broker 3 has the registry, and broker 1 has the topics.
func TestAllProducersWaitForTheRegistryAndReportARefusedSchema(t *testing.T) {
	clients := batchClients(t)
	c := newTrio(t)
	c.brokers[2].Set("schema.registry.listen=" + testport.Address(t))
	c.start(0, 1, 2)
	operator := clientsOperator{c.brokers[0].Addr}
	withID := func(id byte, text string) string { return string([]byte{0, 0, 0, 0, id}) + text }
	var scenes []*batchScene
	for _, client := range clients {
		s := &batchScene{batchClient: client, t: t, cluster: c, proxies: []*produceProxy{{addr: c.brokers[0].Addr}},
			topic: client.name}
		c.brokers[0].topics("--create", "--topic", s.topic, "--replica-assignment", "1:2", "--config",
			"confluent.value.schema.validation=true").ok(t)
		s.must(c.client().ProduceSync(t.Context(), &kgo.Record{Topic: s.topic}).FirstErr())
		operator.run(t, fmt.Sprintf(`echo '"string"' | klamm schema add %s-value - --type avro`, s.topic))
		s.start(2 * testcluster.Patience)
		scenes = append(scenes, s)
	}

	c.brokers[2].Stop()
	for _, s := range scenes {
		s.send(withID(1, "a"), withID(1, "b"), withID(1, "c"))
	}
	for _, s := range scenes {
		c.brokers[0].AwaitOutput("cannot confirm schema id 1 for topic " + s.topic)
	}
	c.start(2)
	for _, s := range scenes {
		s.wantLog(withID(1, "a"), withID(1, "b"), withID(1, "c"))
		s.send(withID(2, "d"))
		s.await("failed " + withID(2, "d"))
		s.send(withID(1, "e"))
		s.wantLog(withID(1, "a"), withID(1, "b"), withID(1, "c"), withID(1, "e"))
		t.Logf("%s: %q", s.name, s.output.tail(2))
	}
	operator.wantOutput(t, "klamm client list --failing", "record without registered schema")
	operator.wantOutput(t, "klamm doctor || true", "The value has schema id 2")
}
