package migrate

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/protocol/cluster"
)

// mirrored is a source with high change ids, and a target with low ones.
type mirrored struct {
	*testing.T
	source, target coord.Store
}

func newMirrored(t *testing.T) mirrored {
	source, change := memstore.New(), int64(1<<32)
	source.ChangeID = func() int64 { change++; return change }
	return mirrored{t, source.Client(), memstore.New().Client()}
}

func (m mirrored) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m mirrored) put(s coord.Store, path string, data []byte) coord.Stat {
	m.Helper()
	if err := coord.CreateRecursive(m.Context(), s, path, data); errors.Is(err, coord.ErrNodeExists) {
		_, err = s.Multi(m.Context(), coord.Set(path, data, coord.AnyVersion))
		m.must(err)
	}
	return m.get(s, path).Stat
}

func (m mirrored) get(s coord.Store, path string) coord.Node {
	m.Helper()
	n, err := s.Get(m.Context(), path)
	m.must(err)
	return n
}

func (m mirrored) putTopic(name string, partitions int32) {
	topic := coord.Topic{Partitions: map[int32]cluster.ReplicaAssignment{}}
	for p := range partitions {
		topic.Partitions[p] = cluster.ReplicaAssignment{Replicas: []cluster.BrokerID{1}}
	}
	m.put(m.source, coord.TopicPath(name), coord.EncodeTopic(topic))
	for p := range partitions {
		m.putState(name, p, 7)
	}
}

func statePath(topic string, p int32) string {
	return coord.PartitionStatePath(cluster.TopicPartition{Topic: topic, Partition: p})
}

func (m mirrored) putState(topic string, p int32, epoch cluster.LeaderEpoch) {
	m.put(m.source, statePath(topic, p), coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 1, LeaderEpoch: epoch, ISR: []cluster.BrokerID{1}}))
}

// copy copies ahead, lets the source change, and finishes. It returns the number of nodes of the second part.
func (m mirrored) copy(registered int64, meanwhile func()) int {
	m.Helper()
	nodes, err := ReadTarget(m.Context(), m.target)
	m.must(err)
	mirror := NewMirror(m.target, nodes)
	tree, err := ReadLive(m.Context(), m.source)
	m.must(err)
	m.must(mirror.Ahead(m.Context(), tree, registered))
	meanwhile()
	tree, err = ReadLive(m.Context(), m.source)
	m.must(err)
	written, err := mirror.Finish(m.Context(), tree, registered)
	m.must(err)
	return written
}

func TestAMirrorWritesOnlyTheDifferences(t *testing.T) {
	m := newMirrored(t)
	m.putTopic("stays", 3)
	m.putTopic("goes", 1)
	m.put(m.source, coord.ConfigChangePrefix+"0000000001", nil)
	m.put(m.source, "/theirs/a", nil)
	m.put(m.target, "/theirs/b", nil)
	m.put(m.target, coord.TopicPath("old")+"/partitions/0", nil)
	written := m.copy(0, func() {
		m.putState("stays", 1, 8)
		m.must(m.source.DeleteTree(m.Context(), nil, coord.TopicPath("goes")))
	})
	if written != 5 {
		t.Errorf("wrote %d nodes, want a state and the four nodes of a topic", written)
	}
	for p, want := range []cluster.LeaderEpoch{8, 9, 8} {
		if state, _ := coord.DecodePartitionState(m.get(m.target, statePath("stays", int32(p))).Data, 0); state.LeaderEpoch != want {
			t.Errorf("partition %d has %v, want leader epoch %d", p, state, want)
		}
	}
	for parent, want := range map[string]string{coord.TopicsPath: "stays", "/theirs": "b", coord.ConfigChangesPath: ""} {
		if names, err := m.target.Children(m.Context(), parent); strings.Join(names, " ") != want || err != nil {
			t.Errorf("%s has %v, %v", parent, names, err)
		}
	}
}

func TestAMirrorWritesEqualStatesAgainAfterTheRegistrations(t *testing.T) {
	m := newMirrored(t)
	m.putTopic("t", 1)
	m.copy(0, func() {})
	registered := m.put(m.target, "/registration", nil).Czxid
	m.copy(registered, func() {})
	if changed := m.get(m.target, statePath("t", 0)).Stat.Mzxid; changed <= registered {
		t.Errorf("the state has change %d, the registration %d", changed, registered)
	}
}

func TestAMirrorKeepsTheOrderOfADeletion(t *testing.T) {
	m := newMirrored(t)
	m.put(m.source, coord.DeleteTopicPath("again"), nil)
	m.putTopic("again", 1)
	m.putTopic("t", 2)
	m.put(m.source, coord.RestoredPath, []byte("{}"))
	m.putTopic("later", 1)
	m.put(m.source, coord.DeleteTopicPath("t"), nil)
	m.putState("t", 0, 8)
	m.copy(0, func() {})
	change := func(path string) int64 { return m.get(m.target, path).Stat.Mzxid }
	order := []int64{change(coord.TopicPath("t")), change(statePath("t", 1)), change(coord.DeleteTopicPath("t")), change(statePath("t", 0))}
	if !slices.IsSorted(order) {
		t.Errorf("the topic, the untouched state, the marker and the touched state have the changes %v", order)
	}
	if change(coord.RestoredPath) < change(coord.TopicPath("later")) {
		t.Error("a topic follows the note about a restoration")
	}
	if _, err := m.target.Get(m.Context(), coord.DeleteTopicPath("again")); !errors.Is(err, coord.ErrNoNode) {
		t.Errorf("the marker that is older than its topic: %v", err)
	}
}

func TestAMirrorRenumbersTheTrash(t *testing.T) {
	for _, waits := range []bool{false, true} {
		m := newMirrored(t)
		m.putTopic("t", 1)
		marker := m.put(m.source, coord.DeleteTopicPath("t"), nil).Czxid
		if !waits {
			m.must(m.source.DeleteTree(m.Context(), nil, coord.DeleteTopicPath("t")))
		}
		topic := coord.TrashedTopic{Topic: "t", TopicID: cluster.TopicID{1}, Marker: marker}
		earlier, root := topic, coord.TrashedTopicPath(topic.TopicID)
		earlier.Marker -= 100
		m.put(m.source, root, coord.EncodeTrashedTopic(topic))
		m.put(m.source, coord.TrashReportPath(topic.TopicID, 1), coord.EncodeTrashReport(coord.TrashReport{Marker: marker, Registration: 4711}))
		m.put(m.source, coord.TrashedMarkerPath(earlier, 9), []byte("first"))
		m.put(m.source, coord.TrashedMarkerPath(topic, 9), []byte("second"))
		_, err := m.source.Multi(m.Context(), coord.CreateSequential(coord.TrashOffsetsPrefix(topic.TopicID, 3), []byte("old")))
		m.must(err)
		m.copy(0, func() {})

		now, err := coord.DecodeTrashedTopic(m.get(m.target, root).Data)
		m.must(err)
		report, err := coord.DecodeTrashReport(m.get(m.target, coord.TrashReportPath(topic.TopicID, 1)).Data)
		if report.Marker != now.Marker || report.Registration != formerRegistration || err != nil {
			t.Errorf("the record has marker %d, and the report is %+v, %v", now.Marker, report, err)
		}
		if waits && now.Marker != m.get(m.target, coord.DeleteTopicPath("t")).Stat.Czxid {
			t.Errorf("the record of the waiting deletion has marker %d", now.Marker)
		}
		now.Marker = m.put(m.target, "/next-marker", nil).Czxid
		m.put(m.target, coord.TrashedMarkerPath(now, 9), []byte("third"))
		_, err = m.target.Multi(m.Context(), coord.CreateSequential(coord.TrashOffsetsPrefix(topic.TopicID, 3), []byte("new")))
		m.must(err)
		names, err := m.target.Children(m.Context(), root)
		m.must(err)
		var data [][]byte
		for _, name := range names[1:] {
			if _, isOffsets := coord.ParseTrashOffsetsName(name); isOffsets || coord.IsTrashedMarker(name) {
				data = append(data, m.get(m.target, root+"/"+name).Data)
			}
		}
		if got := string(bytes.Join(data, []byte(" "))); got != "first second third old new" {
			t.Errorf("in the order of their names %v, the nodes have %q", names, got)
		}
	}
}

func TestAStoreThatWasLeftIsNotCopied(t *testing.T) {
	m := newMirrored(t)
	m.put(m.source, coord.ClusterIDPath, coord.EncodeClusterID("c"))
	m.put(m.source, coord.EnginePath, move.Record{State: move.Gone, Move: &move.Move{ID: "m", To: move.Place{move.EndpointsKey: "there:2379"}}}.Encode())
	_, copyErr := Read(t.Context(), m.source, nil)
	_, backupErr := TakeBackup(t.Context(), m.source, "")
	for _, err := range []error{copyErr, backupErr} {
		if err == nil || !strings.Contains(err.Error(), "etcd at there:2379") {
			t.Errorf("got %v", err)
		}
	}
}
