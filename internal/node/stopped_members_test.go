package node_test

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/testkit/testbroker"
)

func TestAStoppedBrokerStaysAMemberUntilItIsUnregistered(t *testing.T) {
	s := testbroker.NewCluster(t, 1, 2, 3)
	s.Stop(3)
	s.ToolPrints("topics --create --topic three --partitions 2 --replication-factor 3", "Created")
	s.ToolPrints("topics --create --topic two --partitions 6 --replication-factor 2", "Created")
	s.ToolPrints("topics --create --topic chosen --replica-assignment 3:1", "Created")
	s.ToolPrints("topics --create --topic x --replica-assignment 3", "on stopped brokers")
	s.ToolPrints("topics --create --topic x --replica-assignment 1:4", "not live: 4")
	s.ToolPrints("topics --create --topic x --replication-factor 4", "larger than available brokers: 3")
	s.ToolPrints("cluster list-endpoints --include-fenced-brokers", " fenced ")
	grown, err := s.Admin().UpdatePartitions(t.Context(), 4, "three")
	s.Check(cmp.Or(err, grown.Error()))
	s.Produce("three", 3)
	// onThird returns the number of replicas on broker 3, and of those in the ISR.
	onThird := func(topic string) (n [2]int) {
		topics, err := s.Admin().ListTopics(t.Context(), topic)
		s.Check(err)
		for _, p := range topics[topic].Partitions {
			for i, list := range [][]int32{p.Replicas, p.ISR} {
				if slices.Contains(list, 3) {
					n[i]++
				}
			}
		}
		return n
	}
	s.Await("only the topic that needs broker 3 uses it", func() bool {
		return onThird("three") == [2]int{4, 0} && onThird("two") == [2]int{}
	})
	move := kadm.AlterPartitionAssignmentsReq{"two": {0: {1, 3}, 1: {1, 2, 3}}}
	moved, err := s.Admin().AlterPartitionAssignments(kadm.ForbidAlterRf(t.Context()), move)
	if err != nil || moved["two"][0].Err != nil || !errors.Is(moved["two"][1].Err, kerr.InvalidReplicationFactor) {
		t.Fatalf("%+v, %v", moved, err)
	}

	s.Start(3)
	s.Await("broker 3 is in sync", func() bool { return onThird("three") == [2]int{4, 4} && onThird("two") == [2]int{1, 1} })
	s.ToolPrints("cluster unregister --id 3", "is running")
	s.Stop(3)
	s.ToolPrints("cluster unregister --id 3", "no longer registered")
	s.ToolPrints("cluster unregister --id 3", "not currently registered")
	s.ToolPrints("topics --create --topic x --replication-factor 3", "larger than available brokers: 2")
}

func TestTheSettingsOfKafka4WaitUntilKafkaHasLeft(t *testing.T) {
	s := testbroker.NewCluster(t, 1)
	s.First().AddKafka(t, s.Engine.Client())
	for _, line := range []string{
		"topics --create --topic t --config max.decompressed.message.bytes=100",
		"configs --alter --group g --add-config errors.deadletterqueue.topic.name=dlq.t",
		"configs --alter --broker 1 --add-config listener.name.x.ssl.truststore.password=p",
	} {
		s.ToolPrints(line, "needs klamm on all brokers, and broker 2 runs Kafka")
	}
}

func TestDeadLettersAreNotOfferedBesideKafka(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = map[string]string{"zookeeper.connect": "127.0.0.1:1"}
	s.Start(1)
	s.ToolPrints("features upgrade --feature share.version=2", "share.version was upgraded to 2.")
	s.First().AddKafka(t, s.Engine.Client())
	s.Await("level 2 is refused", func() bool {
		return strings.Contains(s.Tool("features upgrade --feature share.version=2"), "Could not upgrade share.version to 2.")
	})
}
