package whole

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
)

const fatalJoin violationKind = "a JoinGroup gets an error that ends the poll of Java's consumer"

// habits are the ways in which other clients differ from franz-go when they join a classic group again.
type habits struct {
	// keepsPositions keeps the position of a partition that the next assignment has, too. That also holds after a
	// removal, as a new member.
	keepsPositions bool
	// commitsAfterRemoval commits once more after UNKNOWN_MEMBER_ID, with generation -1.
	commitsAfterRemoval bool
	// discardsAssignments sometimes joins again before a poll has applied the last assignment.
	discardsAssignments bool
	// listsOwned names its partitions in a JoinGroup, also as a new member.
	listsOwned bool
	// hasWorker hands the records to a worker, so that it has work in flight.
	hasWorker bool
}

var (
	kafkaPython     = habits{keepsPositions: true, discardsAssignments: true}
	aiokafka        = habits{commitsAfterRemoval: true}
	cooperativeJava = habits{keepsPositions: true, listsOwned: true}
	librdkafka      = habits{hasWorker: true}
	bothPythons     = habits{keepsPositions: true, discardsAssignments: true, commitsAfterRemoval: true}
)

const (
	// memberHost runs these members, so that scripts can cut them off alone.
	memberHost        = "127.0.2.3"
	heartbeatInterval = 3 * time.Second
	noGeneration      = -1
)

// member is a consumer of keepingGroup that sends its requests itself. It knows neither topic ids nor leader epochs,
// so only the coordinator can make it give up a position.
type member struct {
	habits
	t      *topic
	kind   groupType
	client *kgo.Client
	worker *worker // idle without hasWorker

	id         string
	generation int32
	mustJoin   bool
	// assignedOf is the number of partitions that it has distributed as the leader, or -1 for another member.
	assignedOf int
	leaders    map[int32]int32 // by partition, from the last metadata
	owned      []int32
	positions  map[int32]int64 // of the owned partitions that have one
}

// consumeAsOtherClients is a member that is restarted now and then.
func (t *topic) consumeAsOtherClients(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second+rand.N(2*time.Minute))
	defer cancel()
	return t.runMember(ctx, oneOf([]habits{kafkaPython, aiokafka, cooperativeJava, bothPythons, librdkafka, librdkafka}))
}

// startMember starts a member that runs until the consumers are stopped.
func (t *topic) startMember(h habits) {
	run := func(ctx context.Context) error { return t.runMember(ctx, h) }
	t.consumers = append(t.consumers, t.w.launch(t.group(keepingGroup), run))
}

func (t *topic) runMember(ctx context.Context, h habits) error {
	m := &member{habits: h, t: t, kind: keepingGroup, generation: noGeneration, mustJoin: true, positions: map[int32]int64{}}
	m.client = t.w.client(t.w.dialerOf(memberHost), kgo.ClientID("member"), withoutTopicIDs(), kgo.RequestRetries(0))
	defer m.client.Close()
	defer m.leave()
	m.worker = newWorker()
	var working sync.WaitGroup
	defer working.Wait()
	working.Go(func() { m.worker.run(ctx, m.finish) })
	var lastBeat time.Time
	for wait.Sleep(ctx, rand.N(time.Second)) {
		var err error
		switch {
		case m.mustJoin:
			err, lastBeat = m.rejoin(ctx), time.Now()
		case time.Since(lastBeat) > heartbeatInterval:
			err, lastBeat = m.keepAlive(ctx), time.Now()
		default:
			err = m.poll(ctx)
		}
		if err != nil {
			m.log("fails: %v", err)
		}
	}
	return nil
}

func (m *member) group() string { return m.t.group(m.kind) }

func (m *member) log(format string, args ...any) {
	m.t.w.detail("%s %q/%d "+format, append([]any{m.group(), m.id, m.generation}, args...)...)
}

// keepAlive does the periodic work: a commit of all positions, a heartbeat, and a refresh of the metadata.
func (m *member) keepAlive(ctx context.Context) error {
	refusal := m.handle(ctx, m.commit(ctx))
	if m.mustJoin {
		return refusal
	}
	req := kmsg.HeartbeatRequest{Group: m.group(), Generation: m.generation, MemberID: m.id}
	resp, err := req.RequestWith(ctx, m.client)
	if err == nil {
		err = m.handle(ctx, kerr.ErrorForCode(resp.ErrorCode))
	}
	return cmp.Or(refusal, err, m.refresh(ctx))
}

// handle acts on the error of a request to the coordinator, and returns it.
func (m *member) handle(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, kerr.UnknownMemberID):
		m.id, m.generation, m.mustJoin = "", noGeneration, true
		if m.commitsAfterRemoval && len(m.positions) > 0 {
			m.t.w.reach(commitAfterRemoval)
			m.log("commits after its removal: %v", m.commit(ctx))
		}
	case errors.Is(err, kerr.IllegalGeneration), errors.Is(err, kerr.RebalanceInProgress):
		m.mustJoin = true
	}
	return err
}

// rejoin commits, joins the next generation, and applies its assignment.
func (m *member) rejoin(ctx context.Context) error {
	if m.generation != noGeneration {
		m.log("commits before it joins: %v", m.handle(ctx, m.commit(ctx)))
	}
	if !m.keepsPositions {
		m.owned, m.positions = nil, map[int32]int64{}
		m.worker.revoke()
	}
	isNew := m.generation == noGeneration
	joined, err := m.join(ctx)
	if err != nil {
		return m.handle(ctx, err)
	}
	m.id, m.generation = joined.MemberID, joined.Generation
	assigned, err := m.sync(ctx, joined)
	if err != nil {
		return m.handle(ctx, err)
	}
	if m.discardsAssignments && rand.N(4) == 0 {
		m.t.w.reach(assignmentIsUnused)
		m.log("discards %v", assigned)
		return nil
	}
	maps.DeleteFunc(m.positions, func(p int32, _ int64) bool { return !slices.Contains(assigned, p) })
	m.owned, m.mustJoin = assigned, false
	m.log("has %v, and keeps %v", assigned, m.positions)
	if isNew && len(m.positions) > 0 {
		m.t.w.reach(positionIsKept)
	}
	return nil
}

// retriedByJava has the errors that the JoinGroupResponseHandler of Java's AbstractCoordinator does not throw.
var retriedByJava = []error{kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator,
	kerr.UnknownMemberID, kerr.MemberIDRequired, kerr.RebalanceInProgress}

func (m *member) join(ctx context.Context) (*kmsg.JoinGroupResponse, error) {
	subscription := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{m.t.name}}
	if m.listsOwned && len(m.owned) > 0 {
		subscription.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: m.t.name, Partitions: m.owned}}
	}
	req := kmsg.JoinGroupRequest{Group: m.group(), MemberID: m.id, ProtocolType: "consumer",
		SessionTimeoutMillis: 12_000, RebalanceTimeoutMillis: 20_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "roundrobin", Metadata: subscription.AppendTo(nil)}}}
	resp, err := req.RequestWith(ctx, m.client)
	if err != nil {
		return nil, err
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	if err != nil && !slices.Contains(retriedByJava, err) {
		m.t.w.fail(fatalJoin, "group %s: %v", m.group(), err)
	}
	if errors.Is(err, kerr.MemberIDRequired) {
		m.id = resp.MemberID
		return m.join(ctx)
	}
	return resp, err
}

// sync returns the member's partitions. The leader distributes them first.
func (m *member) sync(ctx context.Context, joined *kmsg.JoinGroupResponse) ([]int32, error) {
	if err := m.refresh(ctx); err != nil {
		return nil, err
	}
	req := kmsg.SyncGroupRequest{Group: m.group(), Generation: m.generation, MemberID: m.id,
		ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
	m.assignedOf = -1
	for i, other := range joined.Members {
		m.assignedOf = len(m.leaders)
		share := kmsg.ConsumerMemberAssignmentTopic{Topic: m.t.name}
		for p := i; p < len(m.leaders); p += len(joined.Members) {
			share.Partitions = append(share.Partitions, int32(p))
		}
		assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{share}}
		req.GroupAssignment = append(req.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: other.MemberID, MemberAssignment: assignment.AppendTo(nil)})
	}
	resp, err := req.RequestWith(ctx, m.client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	var assignment kmsg.ConsumerMemberAssignment
	if err := assignment.ReadFrom(resp.MemberAssignment); err != nil {
		m.t.w.fail(fatalJoin, "group %s gets the assignment %x: %v", m.group(), resp.MemberAssignment, err)
	}
	var assigned []int32
	for _, share := range assignment.Topics {
		assigned = append(assigned, share.Partitions...)
	}
	return assigned, nil
}

// leave is tried once. The session ends anyway.
func (m *member) leave() {
	if m.id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(m.t.w.ctx, 2*time.Second)
	defer cancel()
	req := kmsg.LeaveGroupRequest{Group: m.group(), Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}}
	_, err := req.RequestWith(ctx, m.client)
	m.log("leaves: %v", err)
}
