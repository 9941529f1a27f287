package testbroker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// QuickShareGroups returns the settings with which the members of share groups join at once.
func QuickShareGroups() map[string]string {
	return map[string]string{
		"share.coordinator.state.topic.num.partitions": "1",
		"offsets.topic.num.partitions":                 "1",
		"group.share.heartbeat.interval.ms":            "100",
		"group.share.min.heartbeat.interval.ms":        "100",
	}
}

// StartForTransactions starts a broker with a topic t. It accepts records of transactions that no coordinator knows, as
// Kafka did before KIP-890.
func StartForTransactions(t testing.TB) (*Broker, *ops.Client) {
	t.Helper()
	b := Start(t, Config(t, t.TempDir(), map[string]string{
		"transaction.partition.verification.enable": "false",
		"transaction.state.log.num.partitions":      "1",
		"transaction.state.log.replication.factor":  "1",
		"transaction.state.log.min.isr":             "1",
	}))
	c := b.Ops(t)
	_, err := c.CreateTopic(t.Context(), ops.NewTopic{Name: "t", Partitions: 1, Copies: 1}, false)
	must(t, err)
	return b, c
}

// AddKafka registers broker 2 in the store of a lone broker, and waits until that one knows it. Like a broker of Apache
// Kafka, broker 2 has no node below /klamm/brokers. Nothing listens at its address.
func (b *Broker) AddKafka(t testing.TB, s coord.Store) {
	t.Helper()
	b.AddKafkaAt(t, s, 1)
}

// AddKafkaAt is like AddKafka, with a port on loopback at which the test may listen.
func (b *Broker) AddKafkaAt(t testing.TB, s coord.Store, port int32) {
	t.Helper()
	session, err := s.OpenSession(t.Context(), time.Hour)
	must(t, err)
	endpoint := cluster.Endpoint{Host: "127.0.0.1", Port: port, Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT"}
	kafka := coord.BrokerNode{Endpoints: []cluster.Endpoint{endpoint}, JMXPort: -1}
	_, err = coord.RegisterBroker(t.Context(), s, session, 2, kafka, coord.RegisterOptions{})
	must(t, err)
	seed := b.Client(t).SeedBrokers()[0]
	if !testcluster.Poll(t, func() bool {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), seed)
		return err == nil && len(resp.Brokers) == 2
	}) {
		t.Fatal("broker 1 does not know broker 2")
	}
}
