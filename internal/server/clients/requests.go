package clients

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/quota"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// This file reads the activity and the symptoms of a client from its requests and their responses. Errors that any
// client gets in a failover, such as NOT_LEADER_OR_FOLLOWER, are no symptoms, but streaks.

// Answered implements wire.Observer.
func (w *watch) Answered(r *wire.Request, resp wire.Response, throttle time.Duration) {
	if throttle > 0 {
		w.noteThrottle(r)
	}
	switch resp := resp.(type) {
	case nil, *kmsg.ProduceResponse: // see NoteProduce
	case *kmsg.GetTelemetrySubscriptionsResponse, *kmsg.PushTelemetryResponse: // no work: the bootstrap server will do
	case *wire.FetchResponse:
		w.noteFetch(r, resp)
	case *wire.ShareFetchResponse:
		w.noteShareFetch(r, resp)
	case *kmsg.ApiVersionsResponse:
		w.noteClientID(r)
		if w.conn.ClaimsBroker() {
			w.endHandshakes()
		}
	case *kmsg.SASLAuthenticateResponse:
		w.noteClientID(r)
	case *kmsg.SASLHandshakeResponse:
		w.noteClientID(r)
		if w.conn.Mechanisms() == nil {
			w.refuseProtocol(klammapi.UsesSASL, "")
		}
	case *kmsg.MetadataResponse:
		w.noteMetadata(r, resp)
	case *kmsg.FindCoordinatorResponse:
		w.noteCoordinator(r, resp)
	case *kmsg.OffsetFetchResponse:
		w.with(r, (*seen).noteWork)
		w.noteOffsetFetch(r, resp)
	case *kmsg.InitProducerIDResponse: // an idempotent producer sends it to the broker that it has begun with
		w.noteTransaction(r, resp)
	default:
		w.with(r, (*seen).noteWork)
		w.noteMember(r, resp)
		w.noteTransaction(r, resp)
	}
}

// noteWork notes a request that shows that the client reaches this broker.
func (s *seen) noteWork(now moment) {
	s.worked, s.lookups.times = max(s.worked, now), s.lookups.times[:0]
}

// noteFailure notes an occurrence. It is a reason to ask for leaders or a coordinator again, so the lookups before it
// are no sign of an unreachable broker, even when its cause has ended.
func (s *seen) noteFailure(o occurrence, now moment) {
	s.addSymptom(o, now)
	s.lookups.times = s.lookups.times[:0]
}

// topicName returns the name of a topic that a request has named in either way, or "".
func (w *watch) topicName(name string, id cluster.TopicID) string {
	if name == "" {
		name, _ = w.g.o.Topics.Image().TopicName(id)
	}
	return name
}

func (w *watch) noteFetch(r *wire.Request, resp *wire.FetchResponse) {
	w.with(r, func(s *seen, now moment) {
		s.noteWork(now)
		bytes, takesTopics := 0, s.takesTopics(now)
		// An incremental fetch names no topics, so they come from the response.
		for i := range resp.Topics {
			t, isRead := &resp.Topics[i], false
			for j := range t.Partitions {
				p := &t.Partitions[j]
				isRead = isRead || p.ErrorCode == 0
				if p.ErrorCode != 0 || len(s.streaks) > 0 {
					w.noteFetched(s, r, atPartition(kmsg.Fetch, t.Topic, p.Partition), cluster.ErrorCode(p.ErrorCode), now)
				}
				if p.Records != nil {
					bytes += p.Records.Len()
				}
			}
			if isRead && takesTopics {
				s.noteTopic(&s.reads, t.Topic, now)
			}
		}
		s.out.add(int64(bytes), now)
	})
}

// noteFetched notes the outcome of a partition. Consumers handle the errors that are not retriable, such as
// OFFSET_OUT_OF_RANGE.
func (w *watch) noteFetched(s *seen, r *wire.Request, a attempt, code cluster.ErrorCode, now moment) {
	if code == cluster.None {
		s.streaks.succeed(a, now)
	} else if isRetriable(code) {
		refused := w.refusalOf(a, code, "")
		refused.byID = !namesTopics(r)
		w.noteRefusedPartition(s, refused, now)
	}
}

func (w *watch) noteShareFetch(r *wire.Request, resp *wire.ShareFetchResponse) {
	w.with(r, func(s *seen, now moment) {
		s.noteWork(now)
		for _, records := range resp.Sources {
			if records != nil {
				s.out.add(int64(records.Len()), now)
			}
		}
		isRead := func(p kmsg.ShareFetchResponseTopicPartition) bool { return p.ErrorCode == 0 }
		for _, t := range resp.Topics {
			name := w.topicName("", t.TopicID)
			if name != "" && s.takesTopics(now) && slices.ContainsFunc(t.Partitions, isRead) {
				s.noteTopic(&s.reads, name, now)
			}
		}
	})
}

// noteMetadata looks at the topics that a request has named. Monitoring tools ask for all topics, and want no leader.
func (w *watch) noteMetadata(r *wire.Request, resp *kmsg.MetadataResponse) {
	topics := resp.Topics
	if len(r.Msg.(*kmsg.MetadataRequest).Topics) == 0 {
		topics = nil
	}
	w.with(r, func(s *seen, now moment) {
		leader, missing := int32(-1), 0
		for i := range topics {
			t := &topics[i]
			code := cluster.ErrorCode(t.ErrorCode)
			if code == cluster.None && len(t.Partitions) > 0 {
				leader = max(leader, t.Partitions[0].Leader)
			}
			isMissing := code == cluster.UnknownTopicOrPartition || code == cluster.InvalidTopicException
			if isMissing && t.Topic != nil && missing < symptomsMax {
				s.noteFailure(missingTopic(*t.Topic, w.conn.RemoteHost()), now)
				missing++
			}
			if at := slices.IndexFunc(t.Partitions, isOffline); at >= 0 && t.Topic != nil {
				p := &t.Partitions[at]
				refused := w.refusalOf(atPartition(kmsg.Metadata, *t.Topic, p.Partition), cluster.ErrorCode(p.ErrorCode), "")
				refused.byID = !namesTopics(r)
				w.noteRefusedPartition(s, refused, now)
			}
		}
		at := slices.IndexFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == leader })
		if at >= 0 && s.lookups.isDue(now) && !slices.ContainsFunc(topics, lacksLeader) {
			s.lookups.add(w.conn.Listener(), address(resp.Brokers[at].Host, resp.Brokers[at].Port), now)
		}
	})
}

func isOffline(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }

// lacksLeader reports whether a topic gives a healthy client a reason to ask again.
func lacksLeader(t kmsg.MetadataResponseTopic) bool {
	return t.ErrorCode != 0 || slices.ContainsFunc(t.Partitions, isOffline)
}

func missingTopic(name, host string) occurrence {
	return occurrence{host: host, SymptomKey: klammapi.SymptomKey{Kind: klammapi.TopicMissing,
		Cause: klammapi.NoSuchTopic, Resource: "topic", Subject: name}}
}

func address(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

func (w *watch) noteCoordinator(r *wire.Request, resp *kmsg.FindCoordinatorResponse) {
	req := r.Msg.(*kmsg.FindCoordinatorRequest)
	key, code, host, port := req.CoordinatorKey, resp.ErrorCode, resp.Host, resp.Port
	if len(resp.Coordinators) > 0 {
		first := &resp.Coordinators[0]
		key, code, host, port = first.Key, first.ErrorCode, first.Host, first.Port
	}
	resource := map[int8]string{0: "group", 1: "transactional-id"}[req.CoordinatorType]
	w.with(r, func(s *seen, now moment) {
		if resource != "" && key != "" {
			w.noteCoordination(s, r, resource, key, cluster.ErrorCode(code), now)
		}
		if code == 0 && host != "" && s.lookups.isDue(now) {
			s.lookups.add(w.conn.Listener(), address(host, port), now)
		}
	})
}

// NoteDenial notes that the ACLs have denied a request an operation.
func NoteDenial(r *wire.Request, op acl.Operation, t acl.ResourceType, name string) {
	w := watchOf(r)
	if w == nil || w.g.o.Rules == nil || op == acl.ClusterAction { // only brokers should have that one
		return
	}
	key := kmsg.Key(r.Key)
	if key == kmsg.Metadata && op == acl.Create { // most clients ask for a creation by default, and need none
		w.fail(r, missingTopic(name, ""))
		return
	}
	rule := ruleOf(&acl.Binding{Pattern: acl.Pattern{Type: t}, Entry: acl.Entry{Operation: op}})
	w.fail(r, occurrence{operation: op, resource: t, byID: t == acl.Topic && !namesTopics(r),
		looking: op == acl.Describe && t != acl.Cluster && slices.Contains(firstRequests, key),
		SymptomKey: klammapi.SymptomKey{Kind: klammapi.Denied, Cause: klammapi.DeniedByACLs, Resource: rule.Kind,
			Subject: name, Operation: rule.Operation}})
}

// firstRequests are those with which a producer or a consumer begins. They only need DESCRIBE.
var firstRequests = []kmsg.Key{kmsg.Metadata, kmsg.FindCoordinator, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat,
	kmsg.StreamsGroupHeartbeat}

// namesTopics reports whether a request has the names of the topics that it concerns. Others have ids, or get their
// topics from a group.
func namesTopics(r *wire.Request) bool {
	switch req := r.Msg.(type) {
	case *kmsg.MetadataRequest:
		return !slices.ContainsFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool { return t.TopicID != [16]byte{} })
	case *kmsg.ProduceRequest, *kmsg.FetchRequest:
		return r.Version < 13
	case *kmsg.OffsetCommitRequest:
		return r.Version < 10
	case *kmsg.ConsumerGroupHeartbeatRequest, *kmsg.ShareGroupHeartbeatRequest, *kmsg.ListOffsetsRequest,
		*kmsg.CreateTopicsRequest, *kmsg.CreatePartitionsRequest, *kmsg.AddPartitionsToTxnRequest,
		*kmsg.DescribeConfigsRequest, *kmsg.DescribeTopicPartitionsRequest, *kmsg.StreamsGroupHeartbeatRequest:
		return true
	}
	return false
}

// noteThrottle finds the quota that has delayed a response.
func (w *watch) noteThrottle(r *wire.Request) {
	kind := quota.Request
	switch kmsg.Key(r.Key) {
	case kmsg.Produce:
		kind = quota.Produce
	case kmsg.Fetch, kmsg.ShareFetch:
		kind = quota.Fetch
	case kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.DeleteTopics:
		kind = quota.Mutations
	}
	who, quotas := quotaClient(w.conn.Principal(), r.ClientID), w.g.o.Quotas
	if r.ChargeTime() > 0 {
		kind = quota.Request
	}
	if rate, isLimited := quotas.Limit(kind, who); isLimited && len(r.ClientID) <= nameMax {
		key := klammapi.SymptomKey{Kind: klammapi.Throttled, Cause: klammapi.AboveItsQuota, Resource: "quota",
			Subject: kind.Key()}
		w.fail(r, occurrence{SymptomKey: key, quota: kind, rate: rate, clientID: r.ClientID})
	}
}

// quotaClient returns a client as quotas know it: by the name of its principal, without the type.
func quotaClient(principal, clientID string) quota.Client {
	if _, user, hasType := strings.Cut(principal, ":"); hasType {
		principal = user
	}
	return quota.Client{User: principal, ID: clientID}
}
