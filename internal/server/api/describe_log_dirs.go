package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// DescribeLogDirs, key 35, versions 0-5. It needs DESCRIBE on the cluster. It returns this broker's log dirs with the
// sizes of their partitions: all (null) or the named ones. It runs on a worker, because it asks the file system.
//
//	v3  top-level error
//	v4  total and usable bytes of the dir's file system
//	v5  cordoned dirs, of which there are none
func (h *Handlers) handleDescribeLogDirs(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DescribeLogDirsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
	if !h.allowedOnCluster(r, acl.Describe) {
		resp.ErrorCode = int16(cluster.ClusterAuthorizationFailed)
		r.Respond(resp, 0)
		return
	}
	var want map[cluster.TopicPartition]bool
	if req.Topics != nil {
		want = map[cluster.TopicPartition]bool{}
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				want[cluster.TopicPartition{Topic: t.Topic, Partition: p}] = true
			}
		}
	}
	for _, dir := range h.d.Replicas.DescribeLogDirs(want) {
		out := kmsg.NewDescribeLogDirsResponseDir()
		out.ErrorCode, out.Dir, out.TotalBytes, out.UsableBytes = int16(dir.Err), dir.Path, dir.TotalBytes, dir.UsableBytes
		out.Topics, out.IsCordoned = logDirTopics(dir.Replicas), h.d.Config.Broker().IsCordoned(dir.Path)
		resp.Dirs = append(resp.Dirs, out)
	}
	r.Respond(resp, 0)
}

// logDirTopics groups replicas by topic. They are sorted.
func logDirTopics(replicas []replica.LogDirReplica) []kmsg.DescribeLogDirsResponseDirTopic {
	var out []kmsg.DescribeLogDirsResponseDirTopic
	for _, rep := range replicas {
		if len(out) == 0 || out[len(out)-1].Topic != rep.TP.Topic {
			t := kmsg.NewDescribeLogDirsResponseDirTopic()
			t.Topic = rep.TP.Topic
			out = append(out, t)
		}
		p := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		p.Partition, p.Size, p.OffsetLag, p.IsFuture = rep.TP.Partition, rep.Size, rep.OffsetLag, rep.Future
		last := &out[len(out)-1]
		last.Partitions = append(last.Partitions, p)
	}
	return out
}

// describedReplicaBytes is the memory for one replica while the answer is built.
const describedReplicaBytes = 250

// listingReplicas returns a handler that first waits for the memory of an answer about all replicas.
func (h *Handlers) listingReplicas(handle handler) handler {
	return func(ctx context.Context, r *wire.Request) {
		all := r.Msg.(*kmsg.DescribeLogDirsRequest).Topics == nil
		if !all || r.Work().Await(h.d.Cache.Image().PartitionCount()*describedReplicaBytes) {
			handle(ctx, r)
		}
	}
}
