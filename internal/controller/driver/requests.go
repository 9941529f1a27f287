package driver

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// outgoing is a request in a broker's queue. The broker's sender builds it, so that the owner goroutine spends no time
// on it.
type outgoing interface {
	// build returns the request in the version of the sender's Versions.
	build(b requestBuilder) kmsg.Request
	// reply converts the answer to an event, or returns nil if the core does not need it.
	reply(resp kmsg.Response) controller.Event
	// entries returns the number of partitions in the request, which count towards the queue's limit.
	entries() int
	// name returns Kafka's name of the request.
	name() string
}

// requestBuilder has the versions of the requests and the listener of the brokers.
type requestBuilder struct {
	versions Versions
	listener string
}

// int32s converts broker ids to the protocol's type, with one allocation for many lists.
type int32s struct{ free []int32 }

func newInt32s(n int) *int32s { return &int32s{make([]int32, n)} }

func (a *int32s) take(ids []cluster.BrokerID) []int32 {
	if len(a.free) < len(ids) {
		a.free = make([]int32, max(len(ids), 1024))
	}
	out := a.free[:len(ids):len(ids)]
	a.free = a.free[len(ids):]
	for i, id := range ids {
		out[i] = int32(id)
	}
	return out
}

// leaderAndISR is a queued LeaderAndIsr request.
type leaderAndISR struct {
	effect controller.SendLeaderAndISR
	count  int
}

func newLeaderAndISR(e controller.SendLeaderAndISR) *leaderAndISR {
	n := 0
	for _, t := range e.Topics {
		n += len(t.Partitions)
	}
	return &leaderAndISR{e, n}
}

// firstTaggedLeaderAndISR is the first version with tagged fields. kmsg omits them from earlier versions.
const firstTaggedLeaderAndISR = 4

func (r *leaderAndISR) entries() int { return r.count }
func (r *leaderAndISR) name() string { return "LeaderAndIsr" }

func (r *leaderAndISR) build(b requestBuilder) kmsg.Request {
	req := kmsg.NewPtrLeaderAndISRRequest()
	req.Version = b.versions.LeaderAndISR
	req.ControllerID = int32(r.effect.Target.Controller)
	req.ControllerEpoch = int32(r.effect.Target.ControllerEpoch)
	req.BrokerEpoch = int64(r.effect.Target.BrokerEpoch)
	if req.Version >= firstTaggedLeaderAndISR {
		req.UnknownTags.Set(cluster.ReplicaLogTag, nil)
	}
	ids := newInt32s(6 * r.count)
	for _, t := range r.effect.Topics {
		states := make([]kmsg.LeaderAndISRRequestTopicPartition, 0, len(t.Partitions))
		for i := range t.Partitions {
			states = append(states, leaderAndISRState(t.Name, &t.Partitions[i], b.versions, ids))
		}
		if req.Version < 2 {
			req.PartitionStates = append(req.PartitionStates, states...)
			continue
		}
		ts := kmsg.NewLeaderAndISRRequestTopicState()
		ts.Topic, ts.TopicID, ts.PartitionStates = t.Name, t.ID, states
		req.TopicStates = append(req.TopicStates, ts)
	}
	for _, leader := range r.effect.LiveLeaders {
		// Followers cannot reach a leader without the listener, so it is left out (Kafka: broker.node throws).
		if e, ok := leader.Endpoint(b.listener); ok {
			l := kmsg.NewLeaderAndISRRequestLiveLeader()
			l.BrokerID, l.Host, l.Port = int32(leader.ID), e.Host, e.Port
			req.LiveLeaders = append(req.LiveLeaders, l)
		}
	}
	return req
}

func leaderAndISRState(topic string, p *controller.LeaderAndISRPartition, v Versions, ids *int32s) kmsg.LeaderAndISRRequestTopicPartition {
	s := kmsg.NewLeaderAndISRRequestTopicPartition()
	s.Topic = topic
	s.Partition = p.Partition
	// This is the epoch of the controller that chose the leader, which may be older than the sender's.
	s.ControllerEpoch = int32(p.State.ControllerEpoch)
	s.Leader = int32(p.State.Leader)
	s.LeaderEpoch = int32(p.State.LeaderEpoch)
	s.ISR = ids.take(p.State.ISR)
	s.ZKVersion = int32(p.State.PartitionEpoch)
	s.Replicas = ids.take(p.Assignment.Replicas)
	s.AddingReplicas = ids.take(p.Assignment.Adding)
	s.RemovingReplicas = ids.take(p.Assignment.Removing)
	s.IsNew = p.IsNew
	wire.SetEligible(&s.UnknownTags, p.State.Eligible)
	if p.Chosen {
		s.UnknownTags.Set(cluster.ChosenLeaderTag, []byte{byte(p.Grounds)})
	}
	if p.Handover != 0 {
		s.UnknownTags.Set(cluster.HandoverTag, nil)
	}
	if v.LeaderRecoveryState {
		s.LeaderRecoveryState = int8(p.State.Recovery)
	}
	return s
}

// metadataBody is the part of UpdateMetadata that the requests to all brokers share. The first sender that needs it
// builds it.
type metadataBody struct {
	update  *controller.MetadataUpdate
	count   int
	once    sync.Once
	topics  []kmsg.UpdateMetadataRequestTopicState
	flat    []kmsg.UpdateMetadataRequestTopicPartition // versions 0 to 4
	brokers []kmsg.UpdateMetadataRequestLiveBroker
}

func newMetadataBody(u *controller.MetadataUpdate) *metadataBody {
	body := &metadataBody{update: u}
	for _, t := range u.Topics {
		body.count += len(t.Partitions)
	}
	return body
}

func (m *metadataBody) fill(v Versions) {
	ids := newInt32s(5*m.count + 1)
	for _, t := range m.update.Topics {
		states := make([]kmsg.UpdateMetadataRequestTopicPartition, 0, len(t.Partitions))
		for i := range t.Partitions {
			p := &t.Partitions[i]
			s := kmsg.NewUpdateMetadataRequestTopicPartition()
			s.Topic, s.Partition = t.Name, p.Partition
			s.ControllerEpoch = int32(p.State.ControllerEpoch)
			s.Leader, s.LeaderEpoch = int32(p.State.Leader), int32(p.State.LeaderEpoch)
			s.ISR, s.ZKVersion = ids.take(p.State.ISR), int32(p.State.PartitionEpoch)
			s.Replicas, s.OfflineReplicas = ids.take(p.Replicas), ids.take(p.OfflineReplicas)
			wire.SetEligible(&s.UnknownTags, p.State.Eligible)
			states = append(states, s)
		}
		if v.UpdateMetadata < 5 {
			m.flat = append(m.flat, states...)
			continue
		}
		ts := kmsg.NewUpdateMetadataRequestTopicState()
		ts.Topic, ts.TopicID, ts.PartitionStates = t.Name, t.ID, states
		m.topics = append(m.topics, ts)
	}
	for _, broker := range m.update.LiveBrokers {
		m.brokers = append(m.brokers, liveBroker(broker, v.UpdateMetadata))
	}
}

func liveBroker(broker cluster.Broker, version int16) kmsg.UpdateMetadataRequestLiveBroker {
	lb := kmsg.NewUpdateMetadataRequestLiveBroker()
	lb.ID = int32(broker.ID)
	if broker.Rack != "" {
		lb.Rack = &broker.Rack
	}
	for _, e := range broker.Endpoints {
		if version == 0 && e.SecurityProtocol == "PLAINTEXT" && lb.Host == "" {
			lb.Host, lb.Port = e.Host, e.Port // version 0 has one address, for PLAINTEXT
		}
		le := kmsg.NewUpdateMetadataRequestLiveBrokerEndpoint()
		le.Host, le.Port, le.ListenerName = e.Host, e.Port, e.Listener
		le.SecurityProtocol = securityProtocolID(e.SecurityProtocol)
		lb.Endpoints = append(lb.Endpoints, le)
	}
	return lb
}

// securityProtocolID returns the protocol's number in requests (Kafka: SecurityProtocol.id).
func securityProtocolID(name string) int16 {
	switch name {
	case "SSL":
		return 1
	case "SASL_PLAINTEXT":
		return 2
	case "SASL_SSL":
		return 3
	default:
		return 0
	}
}

// updateMetadata is a queued UpdateMetadata request.
type updateMetadata struct {
	effect controller.SendUpdateMetadata
	body   *metadataBody
}

func (r *updateMetadata) entries() int { return r.body.count }
func (r *updateMetadata) name() string { return "UpdateMetadata" }

func (r *updateMetadata) build(b requestBuilder) kmsg.Request {
	r.body.once.Do(func() { r.body.fill(b.versions) })
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version = b.versions.UpdateMetadata
	req.ControllerID = int32(r.effect.Target.Controller)
	req.ControllerEpoch = int32(r.effect.Target.ControllerEpoch)
	req.BrokerEpoch = int64(r.effect.Target.BrokerEpoch)
	req.PartitionStates, req.TopicStates, req.LiveBrokers = r.body.flat, r.body.topics, r.body.brokers
	return req
}

// stopReplica is a queued StopReplica request. Versions 0 to 2 have one delete flag for the whole request, so all
// partitions of effect then have the same flag.
type stopReplica struct {
	effect controller.SendStopReplica
	delete bool // for versions 0 to 2 only
	count  int
}

// splitStopReplica returns the requests of one effect. From version 3 on that is one. Earlier versions need one with
// the replicas to delete and one with the others (Kafka: ControllerBrokerRequestBatch.sendStopReplicaRequests).
func splitStopReplica(e controller.SendStopReplica, version int16) []*stopReplica {
	if version >= 3 {
		return []*stopReplica{{e, false, countStops(e)}}
	}
	var out []*stopReplica
	for _, del := range []bool{true, false} {
		part := controller.SendStopReplica{Target: e.Target}
		for _, t := range e.Topics {
			cut := controller.StopReplicaTopic{TopicRef: t.TopicRef}
			for _, p := range t.Partitions {
				if p.Delete == del {
					cut.Partitions = append(cut.Partitions, p)
				}
			}
			if len(cut.Partitions) > 0 {
				part.Topics = append(part.Topics, cut)
			}
		}
		if len(part.Topics) > 0 {
			out = append(out, &stopReplica{part, del, countStops(part)})
		}
	}
	return out
}

func countStops(e controller.SendStopReplica) int {
	n := 0
	for _, t := range e.Topics {
		n += len(t.Partitions)
	}
	return n
}

func (r *stopReplica) entries() int { return r.count }
func (r *stopReplica) name() string { return "StopReplica" }

func (r *stopReplica) build(b requestBuilder) kmsg.Request {
	req := kmsg.NewPtrStopReplicaRequest()
	req.Version = b.versions.StopReplica
	req.ControllerID = int32(r.effect.Target.Controller)
	req.ControllerEpoch = int32(r.effect.Target.ControllerEpoch)
	req.BrokerEpoch = int64(r.effect.Target.BrokerEpoch)
	req.DeletePartitions = r.delete
	for _, t := range r.effect.Topics {
		switch {
		case req.Version == 0:
			for _, p := range t.Partitions {
				rt := kmsg.NewStopReplicaRequestTopic()
				rt.Topic, rt.Partition = t.Name, p.Partition
				req.Topics = append(req.Topics, rt)
			}
		case req.Version < 3:
			rt := kmsg.NewStopReplicaRequestTopic()
			rt.Topic = t.Name
			for _, p := range t.Partitions {
				rt.Partitions = append(rt.Partitions, p.Partition)
			}
			req.Topics = append(req.Topics, rt)
		default:
			rt := kmsg.NewStopReplicaRequestTopic()
			rt.Topic = t.Name
			for _, p := range t.Partitions {
				s := kmsg.NewStopReplicaRequestTopicPartitionState()
				s.Partition, s.LeaderEpoch, s.Delete = p.Partition, int32(p.LeaderEpoch), p.Delete
				rt.PartitionStates = append(rt.PartitionStates, s)
			}
			req.Topics = append(req.Topics, rt)
		}
	}
	return req
}
