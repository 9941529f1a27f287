package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// AlterReplicaLogDirs, key 34, versions 0-2 (KIP-113). It needs ALTER on the cluster. It starts to move this broker's
// replicas to other log dirs; DescribeLogDirs shows the progress. It runs on a worker, because it may wait for an
// earlier move to be cancelled.
func (h *Handlers) handleAlterReplicaLogDirs(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.AlterReplicaLogDirsRequest)
	resp := req.ResponseKind().(*kmsg.AlterReplicaLogDirsResponse)
	var want []replica.ReplicaLogDir
	for _, dir := range req.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				want = append(want, replica.ReplicaLogDir{TP: cluster.TopicPartition{Topic: t.Topic, Partition: p}, Dir: dir.Dir})
			}
		}
	}
	var codes []cluster.ErrorCode
	if h.allowedOnCluster(r, acl.Alter) {
		codes = h.d.Replicas.AlterReplicaLogDirs(want)
	} else {
		codes = slices.Repeat([]cluster.ErrorCode{cluster.ClusterAuthorizationFailed}, len(want))
	}
	var topics cluster.Grouped[kmsg.AlterReplicaLogDirsResponseTopic]
	for i, code := range codes {
		tp := want[i].TP
		t := topics.Topic(tp.Topic, func() kmsg.AlterReplicaLogDirsResponseTopic {
			return kmsg.AlterReplicaLogDirsResponseTopic{Topic: tp.Topic}
		})
		p := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
		p.Partition, p.ErrorCode = tp.Partition, int16(code)
		t.Partitions = append(t.Partitions, p)
	}
	resp.Topics = topics.Topics
	r.Respond(resp, 0)
}
