package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/base/wait"
	"klamm/internal/broker/group/streams"
)

const fatalHeartbeat violationKind = "a heartbeat gets a response that ends Kafka Streams"

// errNoSource ends a thread whose source has been missing for two heartbeats.
var errNoSource = errors.New("the source is missing")

// thread is a member of streamsGroup with one subtopology, which reads the topic. It reads and commits like a member
// of keepingGroup, with its epoch as the generation. As in Kafka Streams, a position ends with its task.
type thread struct {
	member
	nextBeat     time.Time
	mustTell     bool // its tasks have changed, or a heartbeat has failed
	missingSince time.Time
}

// threadVersions name topics as withoutTopicIDs does, and have the requests of streams groups.
func threadVersions() *kversion.Versions {
	v := kversion.V2_7_0()
	v.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 9)
	v.SetMaxKeyVersion(kmsg.StreamsGroupHeartbeat.Int16(), 1)
	return v
}

// runThread runs a thread for a time.
func (t *topic) runThread(ctx context.Context, lifetime time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, lifetime)
	defer cancel()
	m := &thread{member: member{worker: newWorker(), t: t, kind: streamsGroup, id: fmt.Sprint("thread-", rand.Int()), assignedOf: -1,
		positions: map[int32]int64{}}}
	m.client = t.w.client(t.w.dialerOf(memberHost), kgo.ClientID("thread"), kgo.MaxVersions(threadVersions()), kgo.RequestRetries(0))
	defer m.client.Close()
	defer m.leave()
	for wait.Sleep(ctx, rand.N(time.Second)) {
		work := m.poll
		if time.Now().After(m.nextBeat) {
			work = m.keepAlive
		}
		err := work(ctx)
		if err != nil {
			m.log("fails: %v", err)
		}
		if errors.Is(err, errNoSource) {
			return err
		}
	}
	return nil
}

// keepAlive does the periodic work: a commit of all positions, a heartbeat, and a refresh of the metadata.
func (m *thread) keepAlive(ctx context.Context) error {
	refusal := m.commit(ctx)
	err := m.heartbeat(ctx)
	m.mustTell = m.mustTell || err != nil
	return cmp.Or(err, refusal, m.refresh(ctx))
}

func (m *thread) request(epoch int32) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = m.group(), m.id, epoch
	if epoch == 0 {
		req.RebalanceTimeoutMillis, req.ProcessID = 20_000, &m.id
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{m.t.name}}}}
	}
	if epoch == 0 || m.mustTell {
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		if len(m.owned) > 0 {
			req.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: m.owned}}
		}
	}
	return req
}

// send finds the coordinator, because franz-go does not do that for this request.
func (m *thread) send(ctx context.Context, epoch int32) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	found := kadm.NewClient(m.client).FindGroupCoordinators(ctx, m.group())[m.group()]
	if found.Err != nil {
		return nil, found.Err
	}
	return m.request(epoch).RequestWith(ctx, m.client.Broker(int(found.NodeID)))
}

func (m *thread) heartbeat(ctx context.Context) error {
	resp, err := m.send(ctx, m.generation)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	switch {
	// Kafka Streams ends on the last one, which is only right if a loss has taken all records of its group.
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.FencedMemberEpoch), errors.Is(err, kerr.GroupIDNotFound):
		m.generation, m.owned, m.positions = 0, nil, map[int32]int64{}
	case err != nil && !kerr.IsRetriable(err):
		m.t.w.fail(fatalHeartbeat, "group %s: %v", m.group(), err)
	}
	if err != nil {
		return err
	}
	interval := time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond
	m.generation, m.mustTell, m.nextBeat = resp.MemberEpoch, false, time.Now().Add(interval)
	if resp.ActiveTasks != nil {
		m.take(ctx, resp.ActiveTasks)
	}
	return m.heed(resp.Status, interval)
}

// take applies an assignment. It commits before it gives up a task, and tells the coordinator at once.
func (m *thread) take(ctx context.Context, tasks []kmsg.TaskIDs) {
	var assigned []int32
	for _, ids := range tasks {
		assigned = append(assigned, ids.Partitions...)
	}
	isRevoked := func(p int32) bool { return !slices.Contains(assigned, p) }
	if slices.ContainsFunc(m.owned, isRevoked) {
		m.log("commits before it gives up tasks: %v", m.commit(ctx))
	}
	maps.DeleteFunc(m.positions, func(p int32, _ int64) bool { return isRevoked(p) })
	m.owned, m.mustTell, m.nextBeat = assigned, true, time.Now()
	m.log("has %v, and keeps %v", assigned, m.positions)
}

// heed acts on the statuses of a response.
func (m *thread) heed(statuses []kmsg.StreamsGroupHeartbeatResponseStatus, interval time.Duration) error {
	since := m.missingSince
	m.missingSince = time.Time{}
	for _, s := range statuses {
		m.log("is told: %s", s.StatusDetail)
		switch streams.StatusCode(s.StatusCode) {
		case streams.AssignmentDelayed:
		case streams.MissingSourceTopics:
			m.missingSince = cmp.Or(since, time.Now())
			if time.Since(m.missingSince) >= 2*interval {
				return errNoSource
			}
		default:
			m.t.w.fail(fatalHeartbeat, "group %s: %s", m.group(), s.StatusDetail)
		}
	}
	return nil
}

// leave is tried once. The session ends anyway.
func (m *thread) leave() {
	ctx, cancel := context.WithTimeout(m.t.w.ctx, 2*time.Second)
	defer cancel()
	_, err := m.send(ctx, -1)
	m.log("leaves: %v", err)
}
