package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
)

// leaderNode is a partition's leader, for clients that asked the wrong broker (KIP-951).
type leaderNode struct {
	id        cluster.BrokerID
	epoch     cluster.LeaderEpoch
	reachable bool // on the client's listener; then the fields below are set
	host      string
	port      int32
	rack      *string
}

// currentLeader returns the leader of a partition. A partition that this broker hosts has newer information than the
// metadata (Kafka: KafkaApis.getCurrentLeader).
func (h *Handlers) currentLeader(tp cluster.TopicPartition, listener string) leaderNode {
	n := leaderNode{id: cluster.NoBroker, epoch: cluster.NoLeaderEpoch}
	im := h.d.Cache.Image()
	if p, state := h.d.Replicas.Partition(tp); state == replica.HostedOnline {
		s := p.State()
		n.id, n.epoch = s.Leader, s.LeaderEpoch
	} else if p, ok := im.Partition(tp); ok {
		n.id, n.epoch = p.Leader, p.LeaderEpoch
	}
	if e, ok := im.Endpoint(n.id, listener); ok {
		b, _ := im.Broker(n.id)
		n.reachable, n.host, n.port, n.rack = true, e.Host, e.Port, rackOf(b)
	}
	return n
}

// addLeader adds the leader's address to those in a response, so that the client need not ask for metadata (KIP-951).
func addLeader[B kmsg.ProduceResponseBroker | kmsg.FetchResponseBroker | kmsg.ShareFetchResponseNodeEndpoint | kmsg.ShareAcknowledgeResponseNodeEndpoint](brokers []B, l leaderNode) []B {
	isListed := func(b B) bool { return kmsg.FetchResponseBroker(b).NodeID == int32(l.id) }
	if !l.reachable || slices.ContainsFunc(brokers, isListed) {
		return brokers
	}
	return append(brokers, B(kmsg.FetchResponseBroker{NodeID: int32(l.id), Host: l.host, Port: l.port, Rack: l.rack}))
}
