package recovery_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestTheControllerNamesThePartitionsThatCouldNotBeRestored(t *testing.T) {
	t.Parallel()
	s := memstore.New().Client()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), s)
	r.AddKafka(t, s)
	cl := r.Client(t)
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
	client, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if got := client.Restorable(t.Context(), []string{"orders"}); got.For != 24*time.Hour || !slices.Equal(got.Lost, []string{"orders-1"}) {
		t.Errorf("%+v, want a day without orders-1", got)
	}
}

// Broker 2 led all partitions of the deleted topic. It has no records, even if it reported some while it ran klamm.
func TestATopicIsRestoredBesideABrokerOfKafka(t *testing.T) {
	t.Parallel()
	both, onlyKafka := []cluster.BrokerID{1, 2}, []cluster.BrokerID{2}
	for name, c := range map[string]struct {
		second   []cluster.BrokerID // replicas of partition 1, which broker 1 has no records of
		reported map[int32]int64
	}{
		"an empty partition":      {second: both},
		"a partition on Kafka":    {second: onlyKafka},
		"an earlier klamm broker": {second: both, reported: map[int32]int64{0: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			s := memstore.New().Client()
			r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{"log.trash.disk.percent": "100"}), s)
			cl := r.Client(t)
			adm := kadm.NewClient(cl)
			create := kmsg.NewPtrCreateTopicsRequest()
			create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}}}}
			_, err := create.RequestWith(t.Context(), cl)
			check(errors.Join(err, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("kept")}).FirstErr()))
			testbroker.DeleteTopic(t, adm, "orders")
			r.AddKafka(t, s)

			deleted, _, err := new(coord.TrashCache).Read(t.Context(), s)
			check(err)
			topic := deleted[0].TrashedTopic
			topic.Partitions = map[int32]cluster.DeletedPartition{0: {Replicas: both, Leader: 2, ISR: both}, 1: {Replicas: c.second, Leader: 2, ISR: c.second}}
			_, err = s.Multi(t.Context(), coord.Set(coord.TrashedTopicPath(topic.TopicID), coord.EncodeTrashedTopic(topic), coord.AnyVersion))
			check(err)
			if c.reported != nil {
				report := coord.TrashReport{Marker: topic.Marker, Whole: true, Partitions: c.reported}
				check(coord.EnsurePath(t.Context(), s, coord.TrashReportPath(topic.TopicID, 2), coord.EncodeTrashReport(report)))
			}

			check(testbroker.CreateTopic(t, adm, "orders", restoreWith("latest")))
			topics, err := adm.ListTopics(t.Context(), "orders")
			if p := topics["orders"].Partitions[0]; err != nil || !slices.Equal(p.ISR, []int32{1}) {
				t.Fatalf("the broker without records is in sync: %+v, %v", p, err)
			}
		})
	}
}

// Broker 2 never answers, so the deletion does not end.
func TestARestorationNamesTheDeletionThatItWaitsFor(t *testing.T) {
	t.Parallel()
	s := memstore.New().Client()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), s)
	r.AddKafka(t, s)
	cl := r.Client(t)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}}}}
	if _, err := create.RequestWith(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	testbroker.DeleteTopic(t, kadm.NewClient(cl), "orders")
	client, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var e *ops.Error
	if _, err := client.RestoreTopic(t.Context(), ops.Restore{Topic: "orders"}, true); !errors.As(err, &e) || e.Next != "See why: klamm deletion why orders" {
		t.Errorf("%v, want the deletion as the reason", err)
	}
}
