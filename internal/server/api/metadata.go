package api

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// Metadata, key 3, versions 0-13.
//
// Any broker answers from its own metadata image. The addresses are those of the request's listener; brokers without it
// are left out. A topic that does not exist is created if auto.create.topics.enable and the request allow it (always
// before v4), see topics.AutoCreation. An error of one topic does not affect the others, and a topic that is named
// twice is answered once. Topics that the client may not DESCRIBE are TOPIC_AUTHORIZATION_FAILED whether they exist or
// not, and left out of "all".
//
//	v0   an empty list asks for all topics; REPLICA_NOT_AVAILABLE for partitions with replicas on brokers that are away
//	v1   null asks for all, empty for none; racks, controller, internal flag
//	v2   cluster id
//	v4   the request says whether topics may be created
//	v5   offline replicas
//	v6   LISTENER_NOT_FOUND instead of LEADER_NOT_AVAILABLE when the leader lacks the listener
//	v7   leader epoch
//	v8   authorized operations (of the cluster: v8-v10)
//	v10  topic ids; v12 asks by id, unknown ones are UNKNOWN_TOPIC_ID
//	v13  top-level error, never set here
func (h *Handlers) handleMetadata(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.MetadataRequest)
	im := h.d.Cache.Image()
	m := metadataAnswer{h: h, r: r, im: im, listener: r.Conn.Listener(), version: req.Version}
	resp := h.metadataHead(req, &m)
	if req.Version == 0 && len(req.Topics) == 0 || req.Version > 0 && req.Topics == nil {
		if !r.Work().Await(im.TopicCount()*metadataTopicBytes + im.PartitionCount()*metadataPartitionBytes) {
			return
		}
		resp.Topics = h.describable(r, h.allTopics.get(&m))
		h.respondMetadata(r, req, resp)
		return
	}
	if req.Version < 12 && mixesIDs(req) {
		resp.Topics = refuseTopics(req)
		r.Respond(resp, 0)
		return
	}
	missing, ok := m.addTopics(req.Topics)
	if !ok {
		return
	}
	mayCreate := len(missing) > 0 && (req.AllowAutoTopicCreation || req.Version < 4) && h.d.Config.Broker().AutoCreateTopicsEnable
	if mayCreate {
		missing = m.refuseCreation(missing)
	}
	if mayCreate && len(missing) > 0 {
		create := func(ctx context.Context, r *wire.Request) {
			h.autoCreate(ctx, r, missing, func(codes map[string]cluster.ErrorCode) {
				created := metadataAnswer{h: h, r: r, im: h.d.Cache.Image(), listener: m.listener, version: m.version, topics: m.topics}
				created.addCreated(missing, codes)
				resp.Topics = created.topics
				h.respondMetadata(r, req, resp)
			})
		}
		h.queue(r, h.bounded(create, r))
		return
	}
	for _, name := range missing {
		m.addMissing(name)
	}
	resp.Topics = m.topics
	h.respondMetadata(r, req, resp)
}

// The approximate sizes of a topic and a partition in an answer with all topics.
const (
	metadataTopicBytes     = 150
	metadataPartitionBytes = 60
	// namedPartitionBytes is the memory of a partition in an answer with the named topics, which is not shared.
	namedPartitionBytes = 200
	// fewPartitions need no memory of their own.
	fewPartitions = 100
)

func (h *Handlers) metadataHead(req *kmsg.MetadataRequest, m *metadataAnswer) *kmsg.MetadataResponse {
	resp := req.ResponseKind().(*kmsg.MetadataResponse)
	resp.ClusterID = &h.d.ClusterID
	resp.ControllerID = int32(m.im.Controller())
	brokers := m.im.BrokersOn(m.listener)
	resp.Brokers = make([]kmsg.MetadataResponseBroker, len(brokers))
	for i := range brokers {
		e, _ := brokers[i].Endpoint(m.listener)
		resp.Brokers[i] = kmsg.MetadataResponseBroker{NodeID: int32(brokers[i].ID), Host: e.Host, Port: e.Port, Rack: rackOf(brokers[i])}
	}
	return resp
}

// describable removes topics that the client may not describe from "all topics", because their existence is not
// disclosed.
func (h *Handlers) describable(r *wire.Request, all []kmsg.MetadataResponseTopic) []kmsg.MetadataResponseTopic {
	if h.d.Authorizer == nil {
		return all
	}
	out := make([]kmsg.MetadataResponseTopic, 0, len(all))
	for _, t := range all {
		if h.allowedQuietly(r, acl.Describe, acl.Topic, *t.Topic) {
			out = append(out, t)
		}
	}
	return out
}

// respondMetadata adds the authorized operations and answers. Topics that are known only by an id have none.
func (h *Handlers) respondMetadata(r *wire.Request, req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = h.clusterOperationsFor(r)
	}
	if req.IncludeTopicAuthorizedOperations {
		topics := make([]kmsg.MetadataResponseTopic, len(resp.Topics)) // the original may be the shared one
		copy(topics, resp.Topics)
		for i := range topics {
			if topics[i].Topic != nil && topics[i].ErrorCode != int16(cluster.TopicAuthorizationFailed) {
				topics[i].AuthorizedOperations = h.operationsOn(r, acl.Topic, *topics[i].Topic)
			}
		}
		resp.Topics = topics
	}
	r.Respond(resp, 0)
}

// mixesIDs reports whether a request of v10 or v11 has topic ids or null names, which its schema has but the versions
// do not allow.
func mixesIDs(req *kmsg.MetadataRequest) bool {
	for _, t := range req.Topics {
		if t.Topic == nil || t.TopicID != [16]byte{} {
			return true
		}
	}
	return false
}

func refuseTopics(req *kmsg.MetadataRequest) []kmsg.MetadataResponseTopic {
	out := make([]kmsg.MetadataResponseTopic, 0, len(req.Topics))
	for _, asked := range req.Topics {
		name := "" // Kafka: these versions have no null names in answers
		if asked.Topic != nil {
			name = *asked.Topic
		}
		t := kmsg.NewMetadataResponseTopic()
		t.ErrorCode, t.Topic, t.TopicID = int16(cluster.InvalidRequest), &name, asked.TopicID
		out = append(out, t)
	}
	return out
}

// metadataAnswer collects the topics of one answer from one image.
type metadataAnswer struct {
	h        *Handlers
	r        *wire.Request
	im       *metadata.Image
	listener string
	version  int16
	topics   []kmsg.MetadataResponseTopic

	// These arrays hold the partitions and broker ids, so that an answer with 10,000 partitions needs few allocations.
	partitions []kmsg.MetadataResponseTopicPartition
	ids        []int32
}

// addTopics adds the existing topics, and errors for unknown ids. It returns the names that do not exist. ok is false
// if there is no memory for the partitions. Then the request is closed.
func (m *metadataAnswer) addTopics(asked []kmsg.MetadataRequestTopic) (missing []string, ok bool) {
	seen := make(map[string]bool, len(asked))
	found := make([]*metadata.Topic, 0, len(asked))
	for _, a := range asked {
		id := cluster.TopicID(a.TopicID)
		switch {
		case !id.IsZero():
			t, ok := m.im.TopicByID(id)
			if !ok {
				m.addUnknown(cluster.UnknownTopicID, id)
			} else if !m.mayDescribe(t.Name) {
				m.addUnknown(cluster.TopicAuthorizationFailed, id) // a topic id is not secret, but its name is
			} else if !seen[t.Name] {
				seen[t.Name] = true
				found = append(found, t)
			}
		case a.Topic == nil:
			m.addUnknown(cluster.InvalidTopicException, id)
		case !seen[*a.Topic]:
			seen[*a.Topic] = true
			if !m.mayDescribe(*a.Topic) {
				m.addDenied(*a.Topic) // whether it exists or not
			} else if t, ok := m.im.Topic(*a.Topic); ok {
				found = append(found, t)
			} else {
				missing = append(missing, *a.Topic)
			}
		}
	}
	partitions := 0
	for _, t := range found {
		partitions += len(t.Partitions)
	}
	if partitions > fewPartitions && !m.r.Work().Await(partitions*namedPartitionBytes) {
		return nil, false
	}
	m.reserve(found)
	for _, t := range found {
		m.addTopic(t)
	}
	return missing, true
}

func (m *metadataAnswer) mayDescribe(topic string) bool {
	return m.h.allowed(m.r, acl.Describe, acl.Topic, topic)
}

// refuseCreation adds an error for each topic that the client may not create, and returns the others. A creation needs
// CREATE on the cluster or on the topic.
func (m *metadataAnswer) refuseCreation(names []string) (creatable []string) {
	if m.h.allowedQuietly(m.r, acl.Create, acl.Cluster, acl.ClusterName) {
		return names
	}
	for _, name := range names {
		if m.h.allowed(m.r, acl.Create, acl.Topic, name) {
			creatable = append(creatable, name)
		} else {
			m.addDenied(name)
		}
	}
	return creatable
}

// addDenied adds a topic whose existence the client may not learn.
func (m *metadataAnswer) addDenied(name string) {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode, t.Topic, t.Partitions = int16(cluster.TopicAuthorizationFailed), &name, []kmsg.MetadataResponseTopicPartition{}
	m.topics = append(m.topics, t)
}

// addUnknown adds a topic without a name.
func (m *metadataAnswer) addUnknown(code cluster.ErrorCode, id cluster.TopicID) {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode, t.TopicID = int16(code), id
	t.Partitions = []kmsg.MetadataResponseTopicPartition{}
	m.topics = append(m.topics, t)
}

// addMissing adds a topic that does not exist and is not created.
func (m *metadataAnswer) addMissing(name string) {
	code := cluster.UnknownTopicOrPartition
	if cluster.ValidateTopicName(name) != nil {
		code = cluster.InvalidTopicException
	}
	m.addError(name, code)
}

// addCreated adds topics after an attempt to create them: with their partitions if they have leaders, otherwise with
// the code.
func (m *metadataAnswer) addCreated(names []string, codes map[string]cluster.ErrorCode) {
	for _, name := range names {
		t, ok := m.im.Topic(name)
		if ok && (codes[name] == cluster.None || codes[name] == cluster.LeaderNotAvailable) {
			m.addTopic(t)
			continue
		}
		code := codes[name]
		if code == cluster.None {
			code = cluster.LeaderNotAvailable
		}
		m.addError(name, code)
	}
}

func (m *metadataAnswer) addError(name string, code cluster.ErrorCode) {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode, t.Topic, t.IsInternal = int16(code), &name, cluster.IsInternalTopic(name)
	t.Partitions = []kmsg.MetadataResponseTopicPartition{}
	m.topics = append(m.topics, t)
}

// reserve allocates the arrays for the next topics.
func (m *metadataAnswer) reserve(topics []*metadata.Topic) {
	partitions, ids := 0, 0
	for _, t := range topics {
		partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			ids += len(p.Replicas) + len(p.ISR) + len(p.OfflineReplicas)
		}
	}
	m.partitions = make([]kmsg.MetadataResponseTopicPartition, 0, partitions)
	m.ids = make([]int32, 0, ids)
}

// addTopic adds a topic that exists (Kafka: ZkMetadataCache.getPartitionMetadata).
func (m *metadataAnswer) addTopic(t *metadata.Topic) {
	from := len(m.partitions)
	for _, p := range t.Partitions {
		out := kmsg.MetadataResponseTopicPartition{
			Partition:       p.Index,
			Leader:          int32(p.Leader),
			LeaderEpoch:     int32(p.LeaderEpoch),
			Replicas:        m.copyIDs(p.Replicas),
			ISR:             m.copyIDs(p.ISR),
			OfflineReplicas: m.copyOffline(p.OfflineReplicas),
		}
		code := leaderError(m.im, p, m.listener, m.version >= 6)
		switch {
		case code != cluster.None:
			out.Leader = int32(cluster.NoBroker)
		case m.version == 0 && (len(out.Replicas) < len(p.Replicas) || len(out.ISR) < len(p.ISR)):
			code = cluster.ReplicaNotAvailable
		}
		out.ErrorCode = int16(code)
		m.partitions = append(m.partitions, out)
	}
	m.topics = append(m.topics, kmsg.MetadataResponseTopic{
		Topic: &t.Name, TopicID: t.ID, IsInternal: t.Internal,
		Partitions:           m.partitions[from:len(m.partitions):len(m.partitions)],
		AuthorizedOperations: operationsNotAsked,
	})
}

// leaderError returns the error of a partition whose leader a client of the listener cannot reach.
func leaderError(im *metadata.Image, p *metadata.Partition, listener string, knowsListenerErrors bool) cluster.ErrorCode {
	if _, ok := im.Endpoint(p.Leader, listener); ok {
		return cluster.None
	}
	if im.HasBroker(p.Leader) && knowsListenerErrors {
		return cluster.ListenerNotFound
	}
	return cluster.LeaderNotAvailable
}

// copyIDs converts broker ids to the protocol's type. v0 leaves out dead brokers (Kafka: maybeFilterAliveReplicas).
func (m *metadataAnswer) copyIDs(brokers []cluster.BrokerID) []int32 {
	from := len(m.ids)
	for _, id := range brokers {
		if m.version == 0 {
			if _, ok := m.im.Endpoint(id, m.listener); !ok {
				continue
			}
		}
		m.ids = append(m.ids, int32(id))
	}
	return m.ids[from:len(m.ids):len(m.ids)]
}

func (m *metadataAnswer) copyOffline(brokers []cluster.BrokerID) []int32 {
	from := len(m.ids)
	for _, id := range brokers {
		m.ids = append(m.ids, int32(id))
	}
	return m.ids[from:len(m.ids):len(m.ids)]
}

func rackOf(b cluster.Broker) *string {
	if b.Rack == "" {
		return nil
	}
	rack := b.Rack
	return &rack
}

// allTopicsCache keeps the last answer to "all topics", which tools and many old clients request repeatedly. It is
// valid for one image, one listener and one of the three ways in which versions report errors.
type allTopicsCache struct {
	last atomic.Pointer[allTopicsEntry]
}

type allTopicsEntry struct {
	generation uint64
	listener   string
	errors     int8
	topics     []kmsg.MetadataResponseTopic
}

// get returns the topics of the answer's image. They are shared and must not be changed.
func (c *allTopicsCache) get(m *metadataAnswer) []kmsg.MetadataResponseTopic {
	errors := int8(0)
	switch {
	case m.version >= 6:
		errors = 2
	case m.version >= 1:
		errors = 1
	}
	if e := c.last.Load(); e != nil && e.generation == m.im.Generation() && e.listener == m.listener && e.errors == errors {
		return e.topics
	}
	topics := make([]*metadata.Topic, 0, m.im.TopicCount())
	for t := range m.im.Topics() {
		topics = append(topics, t)
	}
	m.topics = make([]kmsg.MetadataResponseTopic, 0, len(topics))
	m.reserve(topics)
	for _, t := range topics {
		m.addTopic(t)
	}
	c.last.Store(&allTopicsEntry{m.im.Generation(), m.listener, errors, m.topics})
	return m.topics
}
