package api

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// DescribeQuorum, key 55, versions 0-2. It needs DESCRIBE on the cluster. The quorum is that of etcd.cluster: epochs
// are Raft's terms, and offsets its indexes. A member that does not respond has the offset -1. Brokers without a vote
// are observers.
//
// Without etcd.cluster the brokers have no quorum. The response then has the controller as the leader and only voter.
//
//	v1  times of the last contact
//	v2  error messages, and the addresses of the voters
func (h *Handlers) handleDescribeQuorum(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DescribeQuorumRequest)
	resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
	var e cluster.APIError
	switch {
	case !h.allowedOnCluster(r, acl.Describe):
		e = clusterDenied
	case len(req.Topics) != 1 || req.Topics[0].Topic != clusterMetadataTopic:
		e = cluster.Errorf(cluster.UnknownTopicOrPartition, "Only %s has a quorum.", clusterMetadataTopic)
	default:
		e = h.describeQuorum(ctx, resp)
	}
	resp.ErrorCode, resp.ErrorMessage = int16(e.Code), nullable(e.Message)
	r.Respond(resp, 0)
}

func (h *Handlers) describeQuorum(ctx context.Context, resp *kmsg.DescribeQuorumResponse) cluster.APIError {
	members, err := h.d.EtcdMembers(ctx)
	if err != nil {
		return cluster.Errorf(cluster.RequestTimedOut, "The etcd members do not respond: %v. Run klamm doctor.", err)
	}
	im, now := h.d.Cache.Image(), time.Now().UnixMilli()
	if len(members) == 0 {
		members = []klammapi.EtcdMember{{Broker: fmt.Sprint(im.Controller()), Role: "leader"}}
	}
	p := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: int32(cluster.NoBroker)}
	state := func(id cluster.BrokerID, offset, seen int64) kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
		return kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			ReplicaID: int32(id), LogEndOffset: offset, LastFetchTimestamp: seen, LastCaughtUpTimestamp: seen}
	}
	for _, m := range members {
		if id, ok := coord.ParseBrokerName(m.Broker); ok && m.Role == "leader" {
			p.LeaderID, p.LeaderEpoch, p.HighWatermark = int32(id), int32(m.Term), m.Index
		}
	}
	if p.LeaderID < 0 {
		return cluster.Errorf(cluster.NotLeaderOrFollower, "The quorum has no leader. Run klamm doctor.")
	}
	votes := map[cluster.BrokerID]bool{}
	for _, m := range members {
		id, ok := coord.ParseBrokerName(m.Broker)
		if !ok || m.Role == "learner" {
			continue
		}
		voter := state(id, min(m.Index, p.HighWatermark), now) // the leader may have responded earlier
		if m.Bytes < 0 {
			voter = state(id, -1, -1)
		}
		votes[id], p.CurrentVoters = true, append(p.CurrentVoters, voter)
		if at := (url.URL{Host: m.Address}); at.Host != "" {
			port, _ := strconv.ParseUint(at.Port(), 10, 16) // the addresses of members are valid
			resp.Nodes = append(resp.Nodes, kmsg.DescribeQuorumResponseNode{NodeID: int32(id),
				Listeners: []kmsg.DescribeQuorumResponseNodeListener{{Name: "ETCD", Host: at.Hostname(), Port: uint16(port)}}})
		}
	}
	for _, b := range im.Brokers() {
		if !votes[b.ID] { // it has no copy of the log that could be behind
			p.Observers = append(p.Observers, state(b.ID, p.HighWatermark, now))
		}
	}
	resp.Topics = []kmsg.DescribeQuorumResponseTopic{{Topic: clusterMetadataTopic,
		Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}}}
	return cluster.APIError{}
}
