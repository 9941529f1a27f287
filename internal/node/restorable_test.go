package node

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/cluster"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/ops"
)

// Broker 2 is registered like one of Apache Kafka: it has no node below /klamm/brokers.
func TestTheControllerNamesThePartitionsThatCouldNotBeRestored(t *testing.T) {
	t.Parallel()
	s := memstore.New().Client()
	r := startOn(t, configure(t, t.TempDir(), nil), s)
	session, err := s.OpenSession(t.Context(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	kafka := coord.BrokerNode{Endpoints: []cluster.Endpoint{{Host: "127.0.0.1", Port: 1, Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT"}}, JMXPort: -1}
	if _, err := coord.RegisterBroker(t.Context(), s, session, 2, kafka, coord.RegisterOptions{}); err != nil {
		t.Fatal(err)
	}
	cl := r.client(t)
	if !within(10*time.Second, func() bool {
		brokers, err := kadm.NewClient(cl).ListBrokers(t.Context())
		return err == nil && len(brokers) == 2
	}) {
		t.Fatal("broker 1 does not know broker 2")
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "orders", -1, -1
	for n, on := range []int32{1, 2} {
		a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		a.Partition, a.Replicas = int32(n), []int32{on}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, a)
	}
	req.Topics, req.TimeoutMillis = append(req.Topics, topic), 10_000
	resp, err := req.RequestWith(t.Context(), cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err != nil {
		t.Fatal(err)
	}
	client, err := ops.Open(t.Context(), []string{r.addr})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if got := client.Restorable(t.Context(), []string{"orders"}); got.For != 24*time.Hour || !slices.Equal(got.Lost, []string{"orders-1"}) {
		t.Errorf("%+v, want a day without orders-1", got)
	}
}
