package coordtest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// procedureTests test the functions of coord that use several operations of a Store.
var procedureTests = map[string]func(*testing.T, *fixture){
	"paths are created with their parents":                     ensurePaths,
	"the cluster id is created once":                           clusterID,
	"one of several brokers is elected and epochs grow by one": election,
	"a resigned controller's term guards nothing":              resignation,
	"an election at an epoch that has passed changes nothing":  lateElection,
	"a broker's epoch is the creation id of its registration":  registration,
	"a live broker with the same id or address is named":       registrationConflicts,
	"a registration of a dead session is waited for":           registrationWaits,
	"the registration of the own previous session is replaced": registrationReplaces,
	"a leader writes partition states and announces them":      leaderWritesStates,
	"hundreds of groups are written in one call":               manyGroups,
	"a deleted topic with hundreds of nodes is purged":         largePurge,
	"a purge is noted in the marker of a waiting deletion":     purgeDuringDeletion,
}

func manyGroups(t *testing.T, f *fixture) {
	f.create("/topics", "/changes")
	var groups []*coord.AtomicGroup
	for i := range 200 {
		ops := []coord.Op{coord.Create(fmt.Sprintf("/topics/t%d", i), nil), coord.CreateSequential("/changes/c", nil)}
		groups = append(groups, &coord.AtomicGroup{Ops: ops})
	}
	coord.WriteGroups(f.ctx, f.s, groups)
	for i, g := range groups {
		if g.Err != nil {
			t.Fatalf("group %d: %v", i, g.Err)
		}
	}
}

func largePurge(t *testing.T, f *fixture) {
	topic := coord.TrashedTopic{Topic: "orders", TopicID: cluster.NewTopicID()}
	path := coord.TrashedTopicPath(topic.TopicID)
	f.create(coord.ParentPath(coord.TrashPath), coord.TrashPath, path)
	var ops []coord.Op
	for i := range 200 {
		ops = append(ops, coord.Create(fmt.Sprintf("%s/%d", path, i), nil))
	}
	f.batch(nil, ops...)
	if purged, err := coord.PurgeTrash(f.ctx, f.s, coord.TrashNode{TrashedTopic: topic}); !purged || err != nil {
		t.Errorf("purged %v, error %v", purged, err)
	}
	f.wantAbsent(path)
}

func purgeDuringDeletion(t *testing.T, f *fixture) {
	path := coord.DeleteTopicPath("orders")
	f.create(coord.ParentPath(coord.TrashPath), coord.TrashPath)
	f.create(coord.ParentPath(coord.DeleteTopicsPath), coord.DeleteTopicsPath)
	f.batch(nil, coord.Op{Kind: coord.OpCreate, Path: path, Timed: true})
	created := f.get(path).Stat
	purge := func(marker int64) cluster.TopicID {
		topic := coord.TrashedTopic{Topic: "orders", TopicID: cluster.NewTopicID(), Marker: marker}
		f.create(coord.TrashedTopicPath(topic.TopicID))
		for _, want := range []bool{true, false} {
			if purged, err := coord.PurgeTrash(f.ctx, f.s, coord.TrashNode{TrashedTopic: topic}); purged != want || err != nil {
				t.Fatalf("purged %v, error %v, want %v", purged, err, want)
			}
		}
		return topic.TopicID
	}
	purge(created.Czxid - 1) // an earlier topic of the name
	f.wantData(path, "")

	id := purge(created.Czxid)
	node := f.get(path)
	marker := coord.DecodeDeletionMarker(node.Data)
	if marker.Purged != id || marker.Created(node.Stat).UnixMilli() != created.Ctime.UnixMilli() {
		t.Errorf("the marker has %s, want the id %s and the time %v", node.Data, id, created.Ctime)
	}
}

func ensurePaths(t *testing.T, f *fixture) {
	for range 2 {
		if err := coord.EnsurePersistentPaths(f.ctx, f.s); err != nil {
			t.Fatal(err)
		}
		if err := coord.EnsurePath(f.ctx, f.s, "/x/y/z", []byte("leaf")); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range coord.PersistentPaths() {
		f.wantData(p, "")
	}
	f.wantData("/x/y/z", "leaf")
	f.wantData("/x/y", "")
	if err := coord.CreateRecursive(f.ctx, f.s, "/x/y/z", nil); !errors.Is(err, coord.ErrNodeExists) {
		t.Errorf("an existing leaf: %v", err)
	}
}

func clusterID(t *testing.T, f *fixture) {
	first, err := coord.ClusterID(f.ctx, f.s)
	if err != nil || len(first) != 22 {
		t.Fatalf("cluster id %q, %v", first, err)
	}
	if second, err := coord.ClusterID(f.ctx, f.Connect()); err != nil || second != first {
		t.Errorf("cluster id %q, then %q, %v", first, second, err)
	}
}

// elect makes a broker the controller by the operations that controllers use.
func (f *fixture) elect(s coord.Store, sess coord.Session, id cluster.BrokerID) (coord.Term, error) {
	f.Helper()
	epoch, version, err := coord.ControllerEpoch(f.ctx, s)
	if errors.Is(err, coord.ErrNoNode) {
		err = coord.CreateControllerEpoch(f.ctx, s)
	}
	if err != nil {
		f.Fatal(err)
	}
	return coord.Elect(f.ctx, s, sess, coord.ControllerNode{BrokerID: id, KRaftEpoch: coord.NoKRaftEpoch}, epoch+1, version)
}

func (f *fixture) wantController(want cluster.BrokerID) {
	f.Helper()
	if id, err := coord.ActiveController(f.ctx, f.s); id != want || err != nil {
		f.Errorf("the controller is %d, %v; want %d", id, err, want)
	}
}

func election(t *testing.T, f *fixture) {
	other := f.Connect()
	s1, s2 := f.session(), f.sessionOf(other)
	f.wantController(cluster.NoBroker)
	term, err := f.elect(f.s, s1, 1)
	if err != nil || term != (coord.Term{Controller: 1, Epoch: 1, EpochVersion: 1}) {
		t.Fatalf("first term %+v, %v", term, err)
	}
	if err := coord.CreateControllerEpoch(f.ctx, other); !errors.Is(err, coord.ErrNodeExists) {
		t.Errorf("creating the epoch again: %v", err)
	}
	if _, err := f.elect(other, s2, 2); !errors.Is(err, coord.ErrNodeExists) {
		t.Errorf("a second controller: %v", err)
	}
	f.wantData(coord.ControllerEpochPath, "1")
	f.wantController(1)
	if c, e := f.get(coord.ControllerPath).Stat, f.get(coord.ControllerEpochPath).Stat; c.Czxid != e.Mzxid {
		t.Errorf("one transaction has the change ids %d and %d", c.Czxid, e.Mzxid)
	}
	if err := s1.Close(f.ctx); err != nil {
		t.Fatal(err)
	}
	term, err = f.elect(other, s2, 2)
	if err != nil || term != (coord.Term{Controller: 2, Epoch: 2, EpochVersion: 2}) {
		t.Errorf("second term %+v, %v", term, err)
	}
	f.wantData(coord.ControllerEpochPath, "2")
}

// lateElection is that of a broker which read the epoch before another one was elected and resigned.
func lateElection(t *testing.T, f *fixture) {
	s1, s2 := f.session(), f.session()
	term, err := f.elect(f.s, s1, 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := coord.Resign(f.ctx, f.s, term); err != nil {
		t.Fatal(err)
	}
	late := coord.ControllerNode{BrokerID: 2, KRaftEpoch: coord.NoKRaftEpoch}
	if _, err := coord.Elect(f.ctx, f.s, s2, late, 1, 0); !errors.Is(err, coord.ErrBadVersion) {
		t.Errorf("an election at an old epoch: %v", err)
	}
	f.wantAbsent(coord.ControllerPath)
	f.wantData(coord.ControllerEpochPath, "1")
}

func resignation(t *testing.T, f *fixture) {
	s1, s2 := f.session(), f.session()
	old, err := f.elect(f.s, s1, 1)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second call has nothing to do
		if err := coord.Resign(f.ctx, f.s, old); err != nil {
			t.Fatalf("resign: %v", err)
		}
		f.wantAbsent(coord.ControllerPath)
	}
	if _, err := f.elect(f.s, s2, 2); err != nil {
		t.Fatal(err)
	}
	if err := coord.Resign(f.ctx, f.s, old); !errors.Is(err, coord.ErrFenced) {
		t.Errorf("resigning an old term: %v", err)
	}
	if _, err := f.s.Batch(f.ctx, old.Guard(), []coord.Op{coord.Create("/late", nil)}); !errors.Is(err, coord.ErrFenced) {
		t.Errorf("a write of an old term: %v", err)
	}
	f.wantAbsent("/late")
	f.wantController(2)
}

func node(host string, port int32) coord.BrokerNode {
	return coord.BrokerNode{JMXPort: -1, TimestampMs: 1, Endpoints: []cluster.Endpoint{
		{Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT", Host: host, Port: port},
	}}
}

func (f *fixture) register(sess coord.Session, id cluster.BrokerID, n coord.BrokerNode) cluster.BrokerEpoch {
	f.Helper()
	epoch, err := coord.RegisterBroker(f.ctx, f.s, sess, id, n, coord.RegisterOptions{})
	if err != nil {
		f.Fatalf("register %d: %v", id, err)
	}
	return epoch
}

func registration(t *testing.T, f *fixture) {
	if err := coord.EnsurePersistentPaths(f.ctx, f.s); err != nil {
		t.Fatal(err)
	}
	sess := f.session()
	epoch := f.register(sess, 1, node("h", 1))
	got := f.get(coord.BrokerPath(1))
	if int64(epoch) != got.Stat.Czxid || got.Stat.EphemeralOwner != sess.ID() || string(got.Data) != string(coord.EncodeBroker(node("h", 1))) {
		t.Errorf("epoch %d, node %q %+v", epoch, got.Data, got.Stat)
	}
	if again := f.register(sess, 1, node("h", 1)); again != epoch {
		t.Errorf("registering again in the same session gave epoch %d, not %d", again, epoch)
	}
	if err := sess.Close(f.ctx); err != nil {
		t.Fatal(err)
	}
	if next := f.register(f.session(), 1, node("h", 1)); next <= epoch {
		t.Errorf("the next registration has epoch %d after %d", next, epoch)
	}
}

func registrationConflicts(t *testing.T, f *fixture) {
	if err := coord.EnsurePersistentPaths(f.ctx, f.s); err != nil {
		t.Fatal(err)
	}
	f.register(f.session(), 1, node("host-a", 9092))
	cases := []struct {
		id   cluster.BrokerID
		n    coord.BrokerNode
		want []string
	}{
		{1, node("host-b", 9093), []string{"1", "host-a:9092", "host-b:9093"}},
		{2, node("host-a", 9092), []string{"broker 2", "broker 1", "host-a:9092"}},
	}
	for _, c := range cases {
		_, err := coord.RegisterBroker(f.ctx, f.s, f.session(), c.id, c.n, coord.RegisterOptions{})
		var conflict *coord.BrokerConflictError
		if !errors.As(err, &conflict) {
			t.Errorf("broker %d: %v", c.id, err)
			continue
		}
		for _, want := range c.want {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q does not name %q", err, want)
			}
		}
	}
	f.register(f.session(), 2, node("host-a", 9093))
	f.wantChildren(coord.BrokerIDsPath, "1", "2")
}

func registrationWaits(t *testing.T, f *fixture) {
	if err := coord.EnsurePersistentPaths(f.ctx, f.s); err != nil {
		t.Fatal(err)
	}
	dead := f.session()
	epoch := f.register(dead, 1, node("h", 1))
	f.Expire(dead)
	next, err := coord.RegisterBroker(f.ctx, f.s, f.session(), 1, node("h", 1), coord.RegisterOptions{Wait: eventTimeout})
	if err != nil || next <= epoch {
		t.Errorf("epoch %d after %d, %v", next, epoch, err)
	}
	_, err = coord.RegisterBroker(f.ctx, f.s, f.session(), 1, node("h", 1), coord.RegisterOptions{Wait: 50 * time.Millisecond})
	var conflict *coord.BrokerConflictError
	if !errors.As(err, &conflict) {
		t.Errorf("a live broker was waited for: %v", err)
	}
}

func registrationReplaces(t *testing.T, f *fixture) {
	if err := coord.EnsurePersistentPaths(f.ctx, f.s); err != nil {
		t.Fatal(err)
	}
	previous := f.session()
	epoch := f.register(previous, 1, node("h", 1))
	next, err := coord.RegisterBroker(f.ctx, f.s, f.session(), 1, node("h", 2), coord.RegisterOptions{PreviousSession: previous.ID()})
	if err != nil || next <= epoch {
		t.Errorf("epoch %d after %d, %v", next, epoch, err)
	}
}

// lateWritesChangeNoLaterTopic has a leader write after its topic was restored or created again. The versions of their
// nodes begin at 0, too.
func lateWritesChangeNoLaterTopic(t *testing.T, f *fixture) {
	id := cluster.NewTopicID()
	late := cluster.LeaderAndISR{Leader: 1, ISR: []cluster.BrokerID{1}}
	for _, c := range []struct {
		topic string
		id    cluster.TopicID
		epoch cluster.LeaderEpoch
		want  error
	}{
		{"same", id, 0, nil},
		{"restored", id, cluster.RestorationRise, coord.ErrBadVersion},
		{"created-again", cluster.NewTopicID(), 0, coord.ErrNoNode},
	} {
		tp := cluster.TopicPartition{Topic: c.topic}
		stored := cluster.LeaderAndISR{Leader: 1, LeaderEpoch: c.epoch, ISR: []cluster.BrokerID{1, 2}}
		topic := coord.Topic{ID: c.id, Partitions: map[int32]cluster.ReplicaAssignment{0: {Replicas: stored.ISR}}}
		f.multi(coord.Create(coord.TopicPath(c.topic), coord.EncodeTopic(topic)))
		if err := coord.CreateRecursive(f.ctx, f.s, coord.PartitionStatePath(tp), coord.EncodePartitionState(stored)); err != nil {
			t.Fatal(err)
		}
		got, err := coord.WriteStates(f.ctx, f.s, []coord.StateWrite{{TP: tp, TopicID: id, State: late}})
		isWritten := f.get(coord.PartitionStatePath(tp)).Stat.Version > 0
		if err != nil || !errors.Is(got[0].Err, c.want) || isWritten != (c.want == nil) {
			t.Errorf("%s: %+v, %v, written: %v; want %v", c.topic, got, err, isWritten, c.want)
		}
	}
}

// leaderWritesStates tests the writes of leaders with an inter.broker.protocol.version below 2.7-IV2.
func leaderWritesStates(t *testing.T, f *fixture) {
	if err := coord.EnsurePersistentPaths(f.ctx, f.s); err != nil {
		t.Fatal(err)
	}
	state := func(epoch cluster.PartitionEpoch, isr ...cluster.BrokerID) cluster.LeaderAndISR {
		return cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 2, ISR: isr, PartitionEpoch: epoch, ControllerEpoch: 3}
	}
	tp := func(p int32) cluster.TopicPartition { return cluster.TopicPartition{Topic: "t", Partition: p} }
	for p := range int32(3) {
		if err := coord.CreateRecursive(f.ctx, f.s, coord.PartitionStatePath(tp(p)), coord.EncodePartitionState(state(0, 1))); err != nil {
			t.Fatal(err)
		}
	}
	// This leader's write, whose answer was lost.
	f.multi(coord.Set(coord.PartitionStatePath(tp(1)), coord.EncodePartitionState(state(0, 1, 2)), 0))
	f.multi(coord.Set(coord.PartitionStatePath(tp(2)), coord.EncodePartitionState(state(0, 1, 4)), 0)) // a write of another client
	writes := make([]coord.StateWrite, 4)
	for p := range writes {
		writes[p] = coord.StateWrite{TP: tp(int32(p)), State: state(0, 1, 2)}
	}
	got, err := coord.WriteStates(f.ctx, f.s, writes)
	if err != nil {
		t.Fatal(err)
	}
	for p, want := range []error{nil, nil, coord.ErrBadVersion, coord.ErrNoNode} {
		if !errors.Is(got[p].Err, want) || want == nil && got[p].State.PartitionEpoch != 1 {
			t.Errorf("partition %d: %+v, want %v", p, got[p], want)
		}
	}
	lateWritesChangeNoLaterTopic(t, f)
	for range 2 {
		if err := coord.NotifyISRChange(f.ctx, f.s, []cluster.TopicPartition{tp(0), tp(1)}); err != nil {
			t.Fatal(err)
		}
	}
	f.wantChildren(coord.ISRChangePath, "isr_change_0000000000", "isr_change_0000000001")
	if tps, err := coord.DecodeISRChange(f.get(coord.ISRChangePrefix + "0000000001").Data); err != nil || len(tps) != 2 || tps[1] != tp(1) {
		t.Errorf("notification %v, %v", tps, err)
	}
}
