package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// wantAsked compares the last request to the controller.
func (b *testBroker) wantAsked(want controller.Request) {
	b.t.Helper()
	same(b.t, want, *b.ctl.asked.Load())
}

func TestAlterPartitionOfEachVersionReachesTheController(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		inner := b.dial("b0:9093", "1")
		b.closers = append(b.closers, inner)
		id := cluster.TopicID{7}
		for version := range int16(4) {
			p := kmsg.NewAlterPartitionRequestTopicPartition()
			p.Partition, p.LeaderEpoch, p.PartitionEpoch = 2, 3, 4
			want := controller.AlterPartitionPartition{Partition: 2, LeaderEpoch: 3, PartitionEpoch: 4, ISR: []cluster.BrokerID{1, 2}, Recovery: cluster.Recovered}
			if version < 3 {
				p.NewISR = []int32{1, 2}
			} else {
				p.NewEpochISR = []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{{BrokerID: 1, BrokerEpoch: 10}, {BrokerID: 2, BrokerEpoch: -1}}
				want.BrokerEpochs = []cluster.BrokerEpoch{10, cluster.NoBrokerEpoch}
			}
			if version >= 1 {
				p.LeaderRecoveryState, want.Recovery = 1, cluster.Recovering
			}
			req := kmsg.NewPtrAlterPartitionRequest()
			req.BrokerID, req.BrokerEpoch = 1, 10
			req.Topics = []kmsg.AlterPartitionRequestTopic{{Topic: "t", TopicID: id, Partitions: []kmsg.AlterPartitionRequestTopicPartition{p}}}
			name, sent := "t", cluster.TopicID{} // the way in which the version names topics
			if version >= 2 {
				name, sent = "", id
			}
			b.ctl.alterPartition = controller.AlterPartitionResult{Topics: []controller.AlterPartitionTopicResult{{Name: name, ID: sent,
				Partitions: []controller.AlterPartitionPartitionResult{
					{Partition: 2, State: cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 3, ISR: []cluster.BrokerID{1, 2}, PartitionEpoch: 5}},
					{Partition: 3, Err: cluster.FencedLeaderEpoch, State: cluster.LeaderAndISR{Leader: 9}}}}}}
			got := b.doOn(inner, version, req).(*kmsg.AlterPartitionResponse)
			b.wantAsked(controller.AlterPartition{Broker: 1, BrokerEpoch: 10, Version: version, Conn: b.askedOn(),
				Topics: []controller.AlterPartitionTopic{{Name: name, ID: sent, Partitions: []controller.AlterPartitionPartition{want}}}})
			ok, failed := kmsg.NewAlterPartitionResponseTopicPartition(), kmsg.NewAlterPartitionResponseTopicPartition()
			ok.Partition, ok.LeaderID, ok.LeaderEpoch, ok.ISR, ok.PartitionEpoch = 2, 1, 3, []int32{1, 2}, 5
			failed.Partition, failed.ErrorCode = 3, int16(cluster.FencedLeaderEpoch)
			same(t, []kmsg.AlterPartitionResponseTopic{{Topic: name, TopidID: sent, Partitions: []kmsg.AlterPartitionResponseTopicPartition{ok, failed}}}, got.Topics)
		}
	})
}

// askedOn returns the connection of the last AlterPartition.
func (b *testBroker) askedOn() uint64 { return (*b.ctl.asked.Load()).(controller.AlterPartition).Conn }

func TestAConnectionThatALeaderHasReplacedIsClosed(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		req := kmsg.NewPtrAlterPartitionRequest()
		req.BrokerID, req.BrokerEpoch = 1, 10
		former := b.inner()
		b.doOn(former, 3, req)
		first := b.askedOn()
		b.doOn(b.inner(), 3, req)
		if second := b.askedOn(); first == 0 || second <= first {
			t.Errorf("the controller is told the connections %d and %d", first, second)
		}
		b.ctl.alterPartition = controller.AlterPartitionResult{Err: cluster.NetworkException}
		if resp, err := former.Request(b.ctx, req); err == nil {
			t.Errorf("the request is answered: %+v", resp)
		}
	})
}

func TestControlledShutdownOfEachVersionReachesTheController(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		inner := b.dial("b0:9093", "1")
		b.closers = append(b.closers, inner)
		b.ctl.remaining = []cluster.TopicPartition{{Topic: "t", Partition: 3}}
		for version := range int16(4) {
			req := kmsg.NewPtrControlledShutdownRequest()
			req.BrokerID, req.BrokerEpoch = 1, 10
			got := b.doOn(inner, version, req).(*kmsg.ControlledShutdownResponse)
			want := controller.ControlledShutdown{Broker: 1, BrokerEpoch: cluster.NoBrokerEpoch}
			if version >= 2 {
				want.BrokerEpoch = 10
			}
			b.wantAsked(want)
			same(t, []kmsg.ControlledShutdownResponsePartitionsRemaining{{Topic: "t", Partition: 3}}, got.PartitionsRemaining)
		}
	})
}

func TestUpdateFeaturesOfEachVersionReachesTheController(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.ctl.featuresVersion = -1
		for version, want := range []controller.UpdateFeatures{
			{Updates: []controller.FeatureUpdate{{Feature: "f", Level: 1, Type: controller.SafeDowngradeFeature}, {Feature: "g", Level: 2, Type: controller.UpgradeFeature}}},
			{Updates: []controller.FeatureUpdate{{Feature: "f", Level: 1, Type: controller.UnsafeDowngradeFeature}, {Feature: "g", Level: 2, Type: controller.UpgradeFeature}}, ValidateOnly: true},
		} {
			req := kmsg.NewPtrUpdateFeaturesRequest()
			req.ValidateOnly = true
			req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "f", MaxVersionLevel: 1, AllowDowngrade: true, UpgradeType: 3}, {Feature: "g", MaxVersionLevel: 2, UpgradeType: 1}}
			b.do(int16(version), req)
			b.wantAsked(want)
		}
	})
}

func TestReassignmentsReachTheController(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		alter := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		alter.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{
			{Partition: 1, Replicas: []int32{1, 2}}, {Partition: 2}}}} // the second is a cancellation
		b.do(0, alter)
		on := func(p int32) cluster.TopicPartition { return cluster.TopicPartition{Topic: "t", Partition: p} }
		b.wantAsked(controller.AlterPartitionReassignments{Partitions: []controller.PartitionReassignment{{TopicPartition: on(1), Target: []cluster.BrokerID{1, 2}}, {TopicPartition: on(2)}}})
		if r := (*b.ctl.asked.Load()).(controller.AlterPartitionReassignments); r.Partitions[1].Target != nil {
			t.Error("a cancellation became an empty target")
		}

		list := kmsg.NewPtrListPartitionReassignmentsRequest()
		list.Topics = nil
		b.do(0, list)
		b.wantAsked(controller.ListPartitionReassignments{All: true})
		list.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "t", Partitions: []int32{1}}}
		got := b.do(0, list).(*kmsg.ListPartitionReassignmentsResponse)
		b.wantAsked(controller.ListPartitionReassignments{Partitions: []cluster.TopicPartition{on(1)}})
		same(t, []kmsg.ListPartitionReassignmentsResponseTopic{{Topic: "t", Partitions: []kmsg.ListPartitionReassignmentsResponseTopicPartition{
			{Replicas: []int32{0, 1}, AddingReplicas: []int32{1}, RemovingReplicas: []int32{0}}}}}, got.Topics)
	})
}

func TestElectLeadersOfABrokerThatIsNotTheControllerFailsForEachPartition(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.ctl.elections.err = cluster.NotController
		req := kmsg.NewPtrElectLeadersRequest()
		req.ElectionType = 1
		req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0, 1}}}
		t0, t1 := cluster.TopicPartition{Topic: "t"}, cluster.TopicPartition{Topic: "t", Partition: 1}
		for version, kind := range []controller.ElectionType{controller.PreferredElection, controller.UncleanElection, controller.UncleanElection} {
			got := electionCodes(b.do(int16(version), req).(*kmsg.ElectLeadersResponse))
			b.wantAsked(controller.ElectLeaders{Type: kind, Partitions: []cluster.TopicPartition{t0, t1}})
			same(t, map[cluster.TopicPartition]cluster.ErrorCode{t0: cluster.NotController, t1: cluster.NotController}, got)
		}
	})
}
