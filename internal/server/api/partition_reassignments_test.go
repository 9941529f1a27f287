package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// startAll starts all reassignments.
func startAll(r controller.AlterPartitionReassignments) (out controller.AlterPartitionReassignmentsResult) {
	for _, p := range r.Partitions {
		out.Partitions = append(out.Partitions, controller.ReassignmentOutcome{TopicPartition: p.TopicPartition})
	}
	return out
}

// Without the permission, the whole request is refused. Nothing reaches the controller, and the answer reveals nothing.
func TestReassignmentsAreRefusedAsAWhole(t *testing.T) {
	alter := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	alter.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}}}
	list := kmsg.NewPtrListPartitionReassignmentsRequest()
	inBubble(t, withAuthorizer, func(b *testBroker) {
		refused := alter.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
		refused.ErrorCode, refused.ErrorMessage = int16(cluster.ClusterAuthorizationFailed), ptr(clusterDenied.Message)
		same(t, refused, b.do(0, alter).(*kmsg.AlterPartitionAssignmentsResponse))
		unseen := list.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
		unseen.ErrorCode, unseen.ErrorMessage = int16(cluster.ClusterAuthorizationFailed), ptr(clusterDenied.Message)
		same(t, unseen, b.do(0, list).(*kmsg.ListPartitionReassignmentsResponse))
		if n := b.ctl.reassigned.Load(); n != 0 {
			t.Errorf("the controller was asked %d times", n)
		}
	})
	inBubble(t, nil, func(b *testBroker) {
		if got := b.do(0, alter).(*kmsg.AlterPartitionAssignmentsResponse); got.ErrorCode != 0 || len(got.Topics) != 1 || b.ctl.reassigned.Load() != 1 {
			t.Errorf("without rules: %+v, the controller was asked %d times", got, b.ctl.reassigned.Load())
		}
		if got := b.do(0, list).(*kmsg.ListPartitionReassignmentsResponse); got.ErrorCode != 0 || len(got.Topics) != 1 {
			t.Errorf("without rules: %+v", got)
		}
	})
}
