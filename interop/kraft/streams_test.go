//go:build interop

package kraft

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/compat/kraft"
	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testcluster"
)

func TestAStreamsGroupGoesOnInKafka4(t *testing.T) {
	c, u := newStreamsCluster(t)
	c.start(klamm)
	m := u.startThread("app")
	c.stop(c.brokers...)
	c.expect(c.migrate("to-kraft"), "there are streams groups, so the cluster needs Kafka 4.2 or later: app")
	c.start(kafka4)
	m.expectToGoOn()
}

// The group "former" became a classic one under klamm 0.5.0, which left the records of the streams group in the log.
func TestAStreamsGroupOfKafka4GoesOnInKlamm(t *testing.T) {
	c, u := newStreamsCluster(t)
	n := c.brokers[0]
	n.ExecJava(testcluster.Jars(c, kafka4), "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAqw", "-c", n.kafkaConfig)
	<-n.Exited
	c.start(kafka4)
	m := u.startThread("app")
	u.startThread("former")
	c.stop(n)
	c.appendClassicGroup("former")
	if out := c.migrate("from-kraft"); strings.Contains(out, "streams") {
		t.Errorf("the migration has a note about streams groups:\n%s", out)
	}
	c.start(klamm)
	m.expectToGoOn()
	u.expectClassic("former")

	c.stop(n)
	if out := c.migrate("to-kraft"); strings.Contains(out, "former") {
		t.Errorf("a classic group is taken for a streams group:\n%s", out)
	}
	c.start(kafka4)
	u.expectClassic("former")
	m.expectToGoOn()
}

func newStreamsCluster(t *testing.T) (*cluster, *users) {
	c := newCluster(t, 1)
	c.configureKafka("offsets.topic.num.partitions=1", "group.streams.initial.rebalance.delay.ms=0",
		"group.streams.max.session.timeout.ms=600000", "group.streams.session.timeout.ms=600000")
	c.brokers[0].klammConfig = c.brokers[0].kafkaConfig
	return c, newUsers(c)
}

// thread is the only member of a streams group that reads "words" and has one store.
type thread struct {
	*users
	group string
	epoch int32
	tasks []kmsg.TaskIDs
	state string // of describe
}

const standbysKey = "streams.num.standby.replicas"

// startThread makes a stable group with a setting and an offset.
func (u *users) startThread(group string) *thread {
	u.awaitInSync()
	u.createTopic("words", 2, nil)
	c, n := u.cluster, u.brokers[0]
	c.run(0, "config", "set", "group/"+group, standbysKey+"=1", "-b", n.plain)
	m := &thread{users: u, group: group, tasks: []kmsg.TaskIDs{}}
	u.as("the member has its tasks", func(ctx context.Context, cl *kgo.Client, _ *kadm.Client) (err error) {
		if err := m.heartbeat(ctx, cl); err != nil {
			return err
		}
		if err := m.commit(ctx, cl); err != nil {
			return err
		}
		m.state, err = m.describe(ctx, cl)
		return err
	})
	return m
}

// expectToGoOn checks that the member keeps its tasks without joining again.
func (m *thread) expectToGoOn() {
	m.Helper()
	m.awaitInSync()
	m.as("the group is as before", func(ctx context.Context, cl *kgo.Client, admin *kadm.Client) error {
		offsets, err := admin.FetchOffsets(ctx, m.group)
		if o, _ := offsets.Lookup("words", 1); err != nil || o.At != 7 {
			return fmt.Errorf("the offsets are %v, %v", offsets, err)
		}
		if err := m.heartbeat(ctx, cl); err != nil {
			return err
		}
		if state, err := m.describe(ctx, cl); err != nil || state != m.state {
			return fmt.Errorf("the group is %s, %v; it was %s", state, err, m.state)
		}
		return m.commit(ctx, cl)
	})
	out := m.run(0, "group", "describe", m.group, "-b", m.brokers[0].plain)
	m.expect(out, "stable, 1 member", "(streams group)", "active 0_0 to 0_1", standbysKey+"=1")
}

func (m *thread) heartbeat(ctx context.Context, cl *kgo.Client) error {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = m.group, "thread", m.epoch
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = m.tasks, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	if m.epoch == 0 {
		req.RebalanceTimeoutMillis, req.ProcessID = 600_000, new("process")
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0",
				SourceTopics: []string{"words"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: m.group + "-store-changelog"}}}}}
	}
	// Only a description makes the client look for the coordinator, which creates the offsets topic.
	if _, err := kadm.NewClient(cl).DescribeGroups(ctx, m.group); err != nil {
		return err
	}
	resp, err := req.RequestWith(ctx, cl.Broker(m.brokers[0].id))
	if err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	if m.epoch = resp.MemberEpoch; resp.ActiveTasks != nil {
		m.tasks = resp.ActiveTasks
	}
	if len(m.tasks) == 0 {
		return fmt.Errorf("no tasks: %+v", resp.Status)
	}
	return nil
}

func (m *thread) commit(ctx context.Context, cl *kgo.Client) error {
	topics, err := kadm.NewClient(cl).ListTopics(ctx, "words")
	if err != nil {
		return err
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = m.group, "thread", m.epoch
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "words", TopicID: topics["words"].ID,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 1, Offset: 7, LeaderEpoch: -1}}}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// describe leaves out the epochs, which rise because the programs hash the topics differently.
func (m *thread) describe(ctx context.Context, cl *kgo.Client) (string, error) {
	resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{m.group}}).RequestWith(ctx, cl.Broker(m.brokers[0].id))
	if err != nil {
		return "", err
	}
	g := resp.Groups[0]
	if g.State != "Stable" || len(g.Members) != 1 {
		return "", errors.Join(fmt.Errorf("the group is %+v", g), kerr.ErrorForCode(g.ErrorCode))
	}
	member, s := g.Members[0], g.Topology.Subtopologies[0]
	return fmt.Sprint(member.MemberID, member.ProcessID, member.Assignment.ActiveTasks[0].Partitions, s.SourceTopics,
		s.StateChangelogTopics[0].Topic), nil
}

// appendClassicGroup adds the record of an empty classic group to the offsets topic of a stopped broker.
func (c *cluster) appendClassicGroup(group string) {
	segments, _ := filepath.Glob(filepath.Join(c.brokers[0].Dir, "*", "__consumer_offsets-0", "*.log"))
	f, err := os.OpenFile(segments[len(segments)-1], os.O_RDWR|os.O_APPEND, 0)
	c.must(err)
	defer f.Close()
	var next, at int64
	var leaderEpoch uint32
	_, err = kraft.Batches(f, func(b record.Batch) error {
		next, at, leaderEpoch = b.LastOffset()+1, b.MaxTimestamp, binary.BigEndian.Uint32(b.Raw[12:])
		return nil
	})
	c.must(err)
	key := kmsg.GroupMetadataKey{Version: 2, Group: group}
	value := kmsg.GroupMetadataValue{Version: 3, ProtocolType: "consumer", Generation: 1, CurrentStateTimestamp: at}
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(at, key.AppendTo(nil), value.AppendTo(nil))
	batch, err := builder.Build()
	c.must(err)
	binary.BigEndian.PutUint64(batch, uint64(next)) // the checksum covers neither
	binary.BigEndian.PutUint32(batch[12:], leaderEpoch)
	_, err = f.Write(batch)
	c.must(err)
}

func (u *users) expectClassic(group string) {
	u.Helper()
	u.as(group+" is a classic group with its offset", func(ctx context.Context, _ *kgo.Client, admin *kadm.Client) error {
		listed, errList := admin.ListGroups(ctx)
		offsets, errFetch := admin.FetchOffsets(ctx, group)
		if o, _ := offsets.Lookup("words", 1); !strings.EqualFold(listed[group].GroupType, "classic") || o.At != 7 {
			return errors.Join(fmt.Errorf("the groups are %v, the offsets %v", listed, offsets), errList, errFetch)
		}
		return nil
	})
}
