package senders

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// controlCheck compares the controller's requests with the metadata store. Anyone who reaches the inter-broker
// listener can send such a request, and without an authorizer nothing else proves that the sender is the controller.
// Kafka accepts them all.
//
// The controller, its epoch and the set of live brokers are compared when they change. Deletions are compared each
// time, because they cannot be undone. So are new leaders of partitions that are served here, because records may be
// truncated to match theirs. For new partitions and topic ids, see claims.go.
//
// Connections of klamm's brokers begin with a proof. Requests in the name of such a broker are refused on all others,
// and those with a proof need no comparison except before a deletion. This makes elections faster. Kafka's brokers have
// no proof, so for their requests only the store counts.
//
// A read of the store sees all earlier writes, and a controller writes to the store before it sends requests to
// brokers. So a request that the store contradicts did not come from the controller, or is out of date.
type controlCheck struct {
	store  coord.Store
	broker cluster.BrokerID
	epoch  func() cluster.BrokerEpoch // of this broker's registration
	cache  *metadata.Cache
	// hosted returns the leader epochs of the partitions of a topic that are served here.
	hosted func(topic string, partitions []int32) replica.Hosted
	// topicID returns the id of the topic whose log is on this broker; zero for none.
	topicID func(cluster.TopicPartition) cluster.TopicID

	mu    sync.Mutex
	term  controllerClaim                            // the last one that the store confirmed
	proof bool                                       // the connections of this controller have a proof
	list  []kmsg.UpdateMetadataRequestLiveBroker     // the live brokers of the last request
	known map[cluster.BrokerID]announcedRegistration // the same brokers in the store

	kraft         bool // the controller of term is a KRaft controller
	listenerNames bool // a request had a version with names of listeners
}

// controllerClaim is the controller that a request names as its sender.
type controllerClaim struct {
	controller cluster.BrokerID
	epoch      cluster.ControllerEpoch
}

// announcedRegistration is a broker's registration in the store at the time of its announcement.
type announcedRegistration struct {
	epoch  int64
	broker kmsg.UpdateMetadataRequestLiveBroker
}

// confirmTimeout limits the wait for the store. Then the connection is closed, and the controller sends the request
// again.
const confirmTimeout = 2 * time.Second

// liveBrokersMax limits the registrations that one request makes this broker read.
const liveBrokersMax = 10_000

// Contradiction is the refusal of a request that the store contradicts.
type Contradiction struct {
	Code   cluster.ErrorCode
	reason string
}

// Error returns the reason.
func (c *Contradiction) Error() string { return c.reason }

func contradicted(code cluster.ErrorCode, format string, args ...any) error {
	return &Contradiction{code, fmt.Sprintf(format, args...)}
}

// origin checks the controller, its epoch, and the broker registration that a request is meant for. It returns a
// *Contradiction, or another error if the store does not answer.
func (c *controlCheck) origin(ctx context.Context, proven bool, claim controllerClaim, meantFor cluster.BrokerEpoch) error {
	c.mu.Lock()
	confirmed, needsProof := c.term, c.proof
	c.mu.Unlock()
	if claim == confirmed && needsProof && !proven {
		return withoutProof(claim.controller)
	}
	// The controller may learn of a registration before the broker does.
	if claim == confirmed && meantFor <= c.epoch() {
		return nil
	}
	var reads coord.Reads
	elected, latest, own := reads.Controller(), reads.ControllerEpoch(), reads.Presence(coord.BrokerPath(c.broker))
	sender := reads.Broker(claim.controller)
	if err := reads.Do(ctx, c.store); err != nil {
		return fmt.Errorf("read the controller: %w", err)
	}
	if err := checkClaim(claim, elected, latest); err != nil {
		return err
	}
	if meantFor > c.epoch() && (own.Err != nil || cluster.BrokerEpoch(own.Stat.Czxid) < meantFor) {
		return contradicted(cluster.StaleBrokerEpoch, "this broker never had the broker epoch %d", meantFor)
	}
	needsProof = sender.Err == nil && sender.Value.Proves()
	c.mu.Lock()
	if claim.epoch >= c.term.epoch {
		c.term, c.proof, c.kraft = claim, needsProof, elected.Value.KRaftEpoch != coord.NoKRaftEpoch
	}
	c.mu.Unlock()
	if needsProof && !proven {
		return withoutProof(claim.controller)
	}
	return nil
}

func checkClaim(claim controllerClaim, elected *coord.Found[coord.ControllerNode], latest *coord.Found[cluster.ControllerEpoch]) error {
	reason := ""
	switch {
	case latest.Malformed:
		reason = latest.Err.Error()
	case latest.Err != nil:
		reason = "no controller was elected yet"
	case claim.epoch != latest.Value:
		reason = fmt.Sprintf("the controller epoch is %d", latest.Value)
	case elected.Malformed:
		reason = elected.Err.Error()
	case elected.Err != nil:
		reason = "no broker is the controller now"
	case claim.controller != elected.Value.BrokerID:
		reason = fmt.Sprintf("broker %d is the controller", elected.Value.BrokerID)
	default:
		return nil
	}
	return contradicted(cluster.StaleControllerEpoch, "%s", reason)
}

// brokers checks the live brokers of an UpdateMetadata request. It removes brokers that are not registered with these
// addresses, and the partitions that they lead, and returns their ids. A broker that was announced before and is still
// registered stays.
//
// The request itself is not refused, because a broker may have left after the controller sent it. The controller then
// announces the new state next.
func (c *controlCheck) brokers(ctx context.Context, req *kmsg.UpdateMetadataRequest) (strangers []int32, err error) {
	c.mu.Lock()
	list, known, hadNames := c.list, c.known, c.listenerNames
	c.listenerNames = hadNames || req.Version >= 3
	c.mu.Unlock()
	if hadNames && req.Version < 3 {
		return nil, contradicted(cluster.InvalidRequest, "version %d has no names of listeners, unlike the controller's earlier requests", req.Version)
	}
	if list != nil && reflect.DeepEqual(list, req.LiveBrokers) {
		return nil, nil
	}
	named := map[cluster.BrokerID]kmsg.UpdateMetadataRequestLiveBroker{}
	for _, b := range req.LiveBrokers {
		named[cluster.BrokerID(b.ID)] = b
	}
	if len(named) < len(req.LiveBrokers) || len(named) > liveBrokersMax {
		return nil, contradicted(cluster.InvalidRequest, "it names a broker twice, or more than %d brokers", liveBrokersMax)
	}
	ids := slices.Sorted(maps.Keys(named))
	for id := range known {
		if _, isNamed := named[id]; !isNamed {
			ids = append(ids, id)
		}
	}
	var reads coord.Reads
	brokers := make([]*coord.Found[coord.BrokerNode], len(ids))
	for i, id := range ids {
		brokers[i] = reads.Broker(id)
	}
	if err := reads.Do(ctx, c.store); err != nil {
		return nil, fmt.Errorf("read the registered brokers: %w", err)
	}
	asked := req.LiveBrokers
	now := map[cluster.BrokerID]announcedRegistration{}
	live := make([]kmsg.UpdateMetadataRequestLiveBroker, 0, len(ids))
	for i, id := range ids {
		b, isNamed := named[id]
		before, wasKnown := known[id]
		registered := brokers[i].WasRead()
		switch epoch := brokers[i].Stat.Czxid; {
		case isNamed && brokers[i].Err == nil && hasAddresses(brokers[i].Value, req.Version, b):
			now[id] = announcedRegistration{epoch, b}
		case isNamed && wasKnown && reflect.DeepEqual(before.broker, b):
			now[id] = before // it has left or registered again since then
		default:
			if isNamed {
				strangers = append(strangers, b.ID)
			}
			if !registered || epoch != before.epoch {
				continue
			}
			now[id] = before
		}
		live = append(live, now[id].broker)
	}
	req.LiveBrokers = live
	c.dropPartitionsLedBy(req, strangers)
	c.mu.Lock()
	c.known, c.list = now, nil
	if len(strangers) == 0 && len(live) == len(asked) {
		c.list = asked
	}
	c.mu.Unlock()
	return strangers, nil
}

// hasAddresses reports whether a broker is announced with exactly the listeners of its registration.
func hasAddresses(registration coord.BrokerNode, version int16, b kmsg.UpdateMetadataRequestLiveBroker) bool {
	announced := metadata.LiveBroker(version, b).Endpoints
	isMissing := func(e cluster.Endpoint) bool { return !slices.Contains(announced, e) }
	return len(announced) == len(registration.Endpoints) && !slices.ContainsFunc(registration.Endpoints, isMissing)
}

// dropPartitionsLedBy keeps the known leaders of partitions whose announced leader does not exist. A partition that
// clients do not know yet is announced anyway, because a topic with gaps would mislead them.
func (c *controlCheck) dropPartitionsLedBy(req *kmsg.UpdateMetadataRequest, strangers []int32) {
	if len(strangers) == 0 {
		return
	}
	im := c.cache.Image()
	deleteAnnounced(req, func(p partitionClaim) bool {
		_, known := im.Partition(p.TopicPartition)
		return known && (p.id.IsZero() || im.TopicID(p.Topic) == p.id) && slices.Contains(strangers, int32(p.leader))
	})
}

// leaders checks the leader epochs of a LeaderAndIsr request for partitions that are served here with an earlier epoch.
func (c *controlCheck) leaders(ctx context.Context, req *kmsg.LeaderAndISRRequest) error {
	c.mu.Lock()
	kraft := c.kraft
	c.mu.Unlock()
	if req.IsKRaftController && !kraft { // such a request would apply without a new leader epoch
		return contradicted(cluster.StaleControllerEpoch, "the controller is not a KRaft controller")
	}
	var changed []*kmsg.LeaderAndISRRequestTopicPartition
	var reads coord.Reads
	var stored []*coord.Found[cluster.LeaderAndISR]
	note := func(topic string, states []kmsg.LeaderAndISRRequestTopicPartition) {
		partitions := make([]int32, len(states))
		for i := range states {
			partitions[i] = states[i].Partition
		}
		hosted := c.hosted(topic, partitions)
		for i := range states {
			if epoch, here := hosted[states[i].Partition]; here && cluster.LeaderEpoch(states[i].LeaderEpoch) > epoch {
				changed = append(changed, &states[i])
				stored = append(stored, reads.PartitionState(cluster.TopicPartition{Topic: topic, Partition: states[i].Partition}))
			}
		}
	}
	for i := range req.PartitionStates { // versions 0 and 1
		note(req.PartitionStates[i].Topic, req.PartitionStates[i:i+1])
	}
	for i := range req.TopicStates {
		note(req.TopicStates[i].Topic, req.TopicStates[i].PartitionStates)
	}
	if len(changed) == 0 {
		return nil
	}
	if err := reads.Do(ctx, c.store); err != nil {
		return fmt.Errorf("read the leaders: %w", err)
	}
	for i, s := range stored {
		if s.Malformed {
			return contradicted(cluster.InvalidRequest, "%v", s.Err)
		}
		if s.Err != nil {
			continue // the topic is gone: a deletion follows
		}
		state := s.Value
		claimed, leader := cluster.LeaderEpoch(changed[i].LeaderEpoch), cluster.BrokerID(changed[i].Leader)
		if claimed > state.LeaderEpoch || claimed == state.LeaderEpoch && leader != state.Leader {
			return contradicted(cluster.StaleControllerEpoch, "%s has broker %d as leader with epoch %d, not broker %d with epoch %d",
				s.Path, state.Leader, state.LeaderEpoch, leader, claimed)
		}
	}
	return nil
}

// removal is a partition that a request removes, with its topic's id if the request or the log on this broker has one.
type removal struct {
	cluster.TopicPartition
	id cluster.TopicID
}

// unconfirmed returns the removals that the store contradicts: the topic exists with this id, is not marked for
// deletion, and has the partition. With onlyHere, a partition that is not assigned to this broker may also be removed.
func (c *controlCheck) unconfirmed(ctx context.Context, removals []removal, onlyHere bool) ([]removal, error) {
	if len(removals) == 0 {
		return nil, nil
	}
	// Read the markers first: if a deletion ends between the two reads, the topic is gone in the second.
	marked, err := coord.List(ctx, c.store, coord.DeleteTopicsPath)
	if err != nil {
		return nil, fmt.Errorf("read the deletion markers: %w", err)
	}
	topics := map[string]*coord.Found[coord.Topic]{} // nil: may be removed
	var reads coord.Reads
	for _, r := range removals {
		if _, seen := topics[r.Topic]; seen {
			continue
		}
		topics[r.Topic] = nil
		if _, isMarked := slices.BinarySearch(marked, r.Topic); !isMarked {
			topics[r.Topic] = reads.Topic(r.Topic)
		}
	}
	if err := reads.Do(ctx, c.store); err != nil {
		return nil, fmt.Errorf("read the topics to delete: %w", err)
	}
	return slices.DeleteFunc(slices.Clone(removals), func(r removal) bool {
		t := topics[r.Topic]
		return t == nil || !t.Exists() || t.Err == nil && c.mayGo(&t.Value, r, onlyHere)
	}), nil
}

// mayGo reports whether a partition of a topic that is not marked for deletion may be removed.
func (c *controlCheck) mayGo(t *coord.Topic, r removal, onlyHere bool) bool {
	if !r.id.IsZero() && !t.ID.IsZero() && r.id != t.ID {
		return true // an earlier topic of the name
	}
	a, exists := t.Partitions[r.Partition]
	if !exists {
		return true
	}
	// Kafka's controller removes the broker from the assignment after its replica is deleted; until then the assignment
	// lists it as removing.
	return onlyHere && (!slices.Contains(a.Replicas, c.broker) || slices.Contains(a.Removing, c.broker))
}

// Confirm removes the unconfirmed parts of a request. It returns nil if the rest may be applied.
func (s *Check) Confirm(ctx context.Context, r *wire.Request) error {
	asking, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	err := s.confirmWhole(asking, r)
	if err != nil || r.Conn.FromBroker() {
		return err
	}
	var found falseClaims
	switch req := r.Msg.(type) {
	case *kmsg.LeaderAndISRRequest:
		found, err = s.control.assignedReplicas(ctx, req)
	case *kmsg.UpdateMetadataRequest:
		found, err = s.control.announcedPartitions(ctx, req)
	}
	if len(found.all) > 0 {
		s.LogRefusal(r, fmt.Sprintf("ignored %d of its partitions, such as %s", len(found.all), found.reason))
	}
	return err
}

// confirmWhole makes the checks that can refuse a whole request.
func (s *Check) confirmWhole(ctx context.Context, r *wire.Request) error {
	c := s.control
	switch req := r.Msg.(type) {
	case *kmsg.LeaderAndISRRequest:
		err := c.origin(ctx, r.Conn.FromBroker(), claimOf(req.ControllerID, req.ControllerEpoch), cluster.BrokerEpoch(req.BrokerEpoch))
		if err != nil || r.Conn.FromBroker() {
			return err
		}
		return c.leaders(ctx, req)
	case *kmsg.StopReplicaRequest:
		return c.origin(ctx, r.Conn.FromBroker(), claimOf(req.ControllerID, req.ControllerEpoch), cluster.BrokerEpoch(req.BrokerEpoch))
	case *kmsg.UpdateMetadataRequest:
		err := c.origin(ctx, r.Conn.FromBroker(), claimOf(req.ControllerID, req.ControllerEpoch), cluster.BrokerEpoch(req.BrokerEpoch))
		if err != nil || r.Conn.FromBroker() {
			return err
		}
		kept, err := c.unconfirmed(ctx, removedTopics(req), false)
		if err != nil {
			return err
		}
		if len(kept) > 0 {
			return contradicted(cluster.InvalidRequest, "topic %s exists and is not marked for deletion", kept[0].Topic)
		}
		strangers, err := c.brokers(ctx, req)
		if len(strangers) > 0 {
			s.LogRefusal(r, fmt.Sprintf("ignored brokers %d, because they are not registered with the addresses in the request", strangers))
		}
		return err
	}
	return nil
}

func claimOf(id, epoch int32) controllerClaim {
	return controllerClaim{cluster.BrokerID(id), cluster.ControllerEpoch(epoch)}
}

// removedTopics returns the partitions that an UpdateMetadata request removes.
func removedTopics(req *kmsg.UpdateMetadataRequest) (out []removal) {
	note := func(topic string, id cluster.TopicID, p *kmsg.UpdateMetadataRequestTopicPartition) {
		if cluster.BrokerID(p.Leader) == cluster.LeaderDuringDelete {
			out = append(out, removal{cluster.TopicPartition{Topic: topic, Partition: p.Partition}, id})
		}
	}
	for i := range req.PartitionStates {
		note(req.PartitionStates[i].Topic, cluster.TopicID{}, &req.PartitionStates[i])
	}
	for _, t := range req.TopicStates {
		for i := range t.PartitionStates {
			note(t.Topic, t.TopicID, &t.PartitionStates[i])
		}
	}
	return out
}

// KeepAssigned removes deletions that the store does not confirm from a StopReplica request, and returns them.
func (s *Check) KeepAssigned(ctx context.Context, r *wire.Request, req *kmsg.StopReplicaRequest) ([]removal, error) {
	var removals []removal
	for i := range req.Topics {
		t := &req.Topics[i]
		for _, p := range stoppedPartitions(req, t) {
			tp := cluster.TopicPartition{Topic: t.Topic, Partition: p}
			removals = append(removals, removal{tp, s.control.topicID(tp)})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	kept, err := s.control.unconfirmed(ctx, removals, true)
	if err != nil || len(kept) == 0 {
		return nil, err
	}
	s.LogRefusal(r, fmt.Sprintf("kept %s and %d more replicas, because they are assigned to this broker and their topics are not marked for deletion",
		kept[0].TopicPartition, len(kept)-1))
	keeps := map[cluster.TopicPartition]bool{}
	for _, k := range kept {
		keeps[k.TopicPartition] = true
	}
	dropStops(req, func(topic string, partition int32) bool {
		return keeps[cluster.TopicPartition{Topic: topic, Partition: partition}]
	})
	return kept, nil
}

// stoppedPartitions returns the partitions of a topic that a StopReplica request deletes.
func stoppedPartitions(req *kmsg.StopReplicaRequest, t *kmsg.StopReplicaRequestTopic) (out []int32) {
	switch {
	case req.Version >= 3:
		for _, p := range t.PartitionStates {
			if p.Delete {
				out = append(out, p.Partition)
			}
		}
	case !req.DeletePartitions:
	case req.Version == 0:
		out = []int32{t.Partition}
	default:
		out = t.Partitions
	}
	return out
}

// dropStops removes partitions from a StopReplica request.
func dropStops(req *kmsg.StopReplicaRequest, drop func(topic string, partition int32) bool) {
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.StopReplicaRequestTopic) bool { return req.Version == 0 && drop(t.Topic, t.Partition) })
	for i := range req.Topics {
		t := &req.Topics[i]
		t.Partitions = slices.DeleteFunc(t.Partitions, func(p int32) bool { return drop(t.Topic, p) })
		t.PartitionStates = slices.DeleteFunc(t.PartitionStates, func(p kmsg.StopReplicaRequestTopicPartitionState) bool {
			return p.Delete && drop(t.Topic, p.Partition)
		})
	}
}

// LogRefusal logs a control request that the store contradicts.
func (s *Check) LogRefusal(r *wire.Request, reason string) {
	suppressed, write := s.lines.Allow(r.Conn.Client(), time.Now())
	if !write {
		return
	}
	args := []any{"api", wire.APIName(r.Key), "remote", r.Conn.RemoteAddr().String(), "principal", r.Conn.Principal(),
		"listener", r.Conn.Listener(), "client", r.ClientID, "reason", reason}
	s.Log.Warn("refused a request in the controller's name that contradicts the metadata store", append(args, suppressed...)...)
}
