package migrate_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/coord/migrate"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/coord/migrate/takeover"
	"klamm/internal/protocol/cluster"
)

// stores is a source with high change ids, and a target with low ones.
type stores struct {
	*testing.T
	source, target coord.Store
}

func newStores(t *testing.T) stores {
	source, change := memstore.New(), int64(1<<32)
	source.ChangeID = func() int64 { change++; return change }
	m := stores{t, source.Client(), memstore.New().Client()}
	m.put(m.source, coord.ClusterIDPath, coord.EncodeClusterID("c"))
	return m
}

func (m stores) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m stores) put(s coord.Store, path string, data []byte) coord.Stat {
	m.Helper()
	if err := coord.CreateRecursive(m.Context(), s, path, data); errors.Is(err, coord.ErrNodeExists) {
		_, err = s.Multi(m.Context(), coord.Set(path, data, coord.AnyVersion))
		m.must(err)
	}
	return m.get(s, path).Stat
}

func (m stores) get(s coord.Store, path string) coord.Node {
	m.Helper()
	n, err := s.Get(m.Context(), path)
	m.must(err)
	return n
}

func (m stores) putTopic(name string, partitions int32) {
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

func (m stores) putState(topic string, p int32, epoch cluster.LeaderEpoch) {
	m.put(m.source, statePath(topic, p), coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 1, LeaderEpoch: epoch, ISR: []cluster.BrokerID{1}}))
}

// copy copies ahead, lets the source change, and finishes. It returns the number of nodes of the second part.
func (m stores) copy(registered int64, meanwhile func()) int {
	m.Helper()
	nodes, err := migrate.ReadTarget(m.Context(), m.target)
	m.must(err)
	w := migrate.NewWriter(m.target, nil, nodes)
	tree, err := migrate.ReadLive(m.Context(), m.source)
	m.must(err)
	o := migrate.Options{Running: true, Ahead: true, Registered: registered}
	_, err = w.Write(m.Context(), migrate.Convert(tree, o))
	m.must(err)
	meanwhile()
	tree, err = migrate.ReadLive(m.Context(), m.source)
	m.must(err)
	o.Ahead = false
	written, err := w.Write(m.Context(), migrate.Convert(tree, o))
	m.must(err)
	return written
}

func TestAMoveWritesOnlyTheDifferences(t *testing.T) {
	m := newStores(t)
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

func TestAMoveWritesEqualStatesAgainAfterTheRegistrations(t *testing.T) {
	m := newStores(t)
	m.putTopic("t", 1)
	m.copy(0, func() {})
	registered := m.put(m.target, "/registration", nil).Czxid
	m.copy(registered, func() {})
	if changed := m.get(m.target, statePath("t", 0)).Stat.Mzxid; changed <= registered {
		t.Errorf("the state has change %d, the registration %d", changed, registered)
	}
}

func (m stores) tree(s coord.Store) migrate.Tree {
	m.Helper()
	tree, err := migrate.Read(m.Context(), s, nil)
	m.must(err)
	return tree
}

func (m stores) copyStopped() {
	m.Helper()
	_, err := migrate.Copy(m.Context(), m.tree(m.source), m.target, nil)
	m.must(err)
}

// restore writes a backup to a file, and that to the target.
func (m stores) restore(b migrate.Backup, err error) {
	m.Helper()
	m.must(err)
	var file bytes.Buffer
	m.must(b.Write(&file))
	b, err = migrate.ReadBackup(&file)
	m.must(err)
	tree, err := b.Restorable()
	m.must(err)
	_, err = migrate.Copy(m.Context(), tree, m.target, nil)
	m.must(err)
}

// copyWithInterruptions loses the response to each batch, and begins again.
func (m stores) copyWithInterruptions() {
	m.Helper()
	for {
		_, err := migrate.Copy(m.Context(), m.tree(m.source), losing{m.target}, nil)
		if !errors.Is(err, coord.ErrUnknownOutcome) {
			m.must(err)
			return
		}
		target := m.tree(m.target)
		if incomplete := migrate.Same(m.tree(m.source), target); incomplete != nil && m.has(coord.ClusterIDPath) {
			m.Errorf("a broker would start on an incomplete copy: %v", incomplete)
		}
	}
}

func (m stores) has(path string) bool {
	_, err := m.target.Get(m.Context(), path)
	return err == nil
}

type losing struct{ coord.Store }

func (l losing) Batch(ctx context.Context, g *coord.Guard, ops []coord.Op) ([]coord.OpResult, error) {
	_, err := l.Store.Batch(ctx, g, ops)
	return nil, cmp.Or(err, coord.ErrUnknownOutcome)
}

// inAllWays runs a test with each way that writes a tree into a store.
func inAllWays(t *testing.T, test func(t *testing.T, transfer func(stores))) {
	for name, transfer := range map[string]func(stores){
		"running":     func(m stores) { m.copy(0, func() {}) },
		"stopped":     stores.copyStopped,
		"interrupted": stores.copyWithInterruptions,
		"backup":      func(m stores) { m.restore(migrate.TakeBackup(m.Context(), m.source, "")) },
		"takeover":    func(m stores) { m.must(takeover.Write(m.Context(), m.target, "s", m.tree(m.source).Nodes)) },
	} {
		t.Run(name, func(t *testing.T) { test(t, transfer) })
	}
}

func TestEachWayKeepsTheOrderOfADeletion(t *testing.T) { inAllWays(t, keepsTheOrderOfADeletion) }

func TestEachWayRenumbersTheTrash(t *testing.T) { inAllWays(t, renumbersTheTrash) }

func TestEachWayKeepsTheLastBrokerID(t *testing.T) {
	inAllWays(t, func(t *testing.T, transfer func(stores)) {
		m := newStores(t)
		for range 4 {
			m.put(m.source, coord.BrokerSequencePath, nil)
		}
		transfer(m)
		if got := m.get(m.target, coord.BrokerSequencePath).Stat.Version; got != 3 {
			t.Errorf("version %d, want 3", got)
		}
	})
}

func TestAnOldBackupOnlyDeletesWhatItsTrashConfirms(t *testing.T) {
	m := newStores(t)
	for i, name := range []string{"deleted", "again"} {
		m.put(m.source, coord.DeleteTopicPath(name), nil)
		m.put(m.source, coord.TopicPath(name), coord.EncodeTopic(coord.Topic{ID: cluster.TopicID{byte(i + 1)}}))
	}
	record := coord.TrashedTopic{Topic: "deleted", TopicID: cluster.TopicID{1}, Marker: 9}
	m.put(m.source, coord.TrashedTopicPath(record.TopicID), coord.EncodeTrashedTopic(record))
	old := migrate.Backup{Tree: m.tree(m.source)}
	for i := range old.Tree.Nodes {
		old.Tree.Nodes[i].Stat = coord.Stat{}
	}
	m.restore(old, nil)
	if marked, err := m.target.Children(t.Context(), coord.DeleteTopicsPath); !slices.Equal(marked, []string{"deleted"}) {
		t.Errorf("the markers are %v, %v", marked, err)
	}
}

func TestAFenceHoldsUntilEachMigrationIsUndone(t *testing.T) {
	m, ctx := newStores(t), t.Context()
	m.put(m.source, coord.RestoredPath, nil)
	before := m.tree(m.source).Checksum()
	for _, by := range []string{"node 1", "node 2", "node 1"} {
		m.must(migrate.Fence(ctx, m.source, by))
	}
	m.must(migrate.Unfence(ctx, m.source, "node 1"))
	if id, _ := coord.ClusterID(ctx, m.source); id == "c" || m.get(m.source, coord.ControllerPath).Data == nil {
		t.Errorf("Kafka would accept the cluster id %q", id)
	}
	if _, err := migrate.Read(ctx, m.source, nil); err == nil || !strings.Contains(err.Error(), "(node 2)") {
		t.Errorf("read: %v", err)
	}
	if tree, err := migrate.ReadFenced(ctx, m.source, nil); err != nil || tree.Checksum() != before {
		t.Errorf("the next node reads %v, %v", tree.Nodes, err)
	}
	m.must(migrate.Unfence(ctx, m.source, "node 2"))
	if id, _ := coord.ClusterID(ctx, m.source); id != "c" || m.tree(m.source).Checksum() != before {
		t.Errorf("cluster %q has changed: %v", id, m.tree(m.source))
	}
	m.put(m.source, coord.ControllerPath, []byte("{}"))
	if err := migrate.Fence(ctx, m.source, "node 1"); !errors.Is(err, migrate.ErrRunning) {
		t.Errorf("with a controller: %v", err)
	}
}

func keepsTheOrderOfADeletion(t *testing.T, transfer func(stores)) {
	m := newStores(t)
	m.put(m.source, coord.DeleteTopicPath("again"), nil)
	m.putTopic("again", 1)
	m.putTopic("t", 2)
	m.put(m.source, coord.RestoredPath, []byte("{}"))
	m.putTopic("later", 1)
	m.put(m.source, coord.DeleteTopicPath("t"), nil)
	m.putState("t", 0, 8)
	transfer(m)
	change := func(path string) int64 { return m.get(m.target, path).Stat.Mzxid }
	order := []int64{change(coord.TopicPath("t")), change(statePath("t", 1)), change(coord.DeleteTopicPath("t")), change(statePath("t", 0))}
	if strings.HasSuffix(t.Name(), "backup") { // it touches all states
		order = slices.Delete(order, 1, 2)
	}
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

func renumbersTheTrash(t *testing.T, transfer func(stores)) {
	for _, waits := range []bool{false, true} {
		m := newStores(t)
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
		transfer(m)

		now, err := coord.DecodeTrashedTopic(m.get(m.target, root).Data)
		m.must(err)
		report, err := coord.DecodeTrashReport(m.get(m.target, coord.TrashReportPath(topic.TopicID, 1)).Data)
		if report.Marker != now.Marker || report.Registration != 1 || err != nil {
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

func TestAStoreThatWasLeftOnlyServesAsABackup(t *testing.T) {
	m := newStores(t)
	m.putTopic("t", 1)
	m.put(m.source, coord.ClusterIDPath, migrate.ClosedID("c"))
	m.put(m.source, coord.ControllerPath, migrate.ClosedController())
	m.put(m.source, coord.EnginePath, move.Record{State: move.Gone, Move: &move.Move{ID: "m", To: move.Place{move.EndpointsKey: "there:2379"}}}.Encode())
	_, copyErr := migrate.Read(t.Context(), m.source, nil)
	_, backupErr := migrate.TakeBackup(t.Context(), m.source, "")
	for _, err := range []error{copyErr, backupErr} {
		if err == nil || !strings.Contains(err.Error(), "etcd at there:2379") {
			t.Errorf("got %v", err)
		}
	}
	m.restore(migrate.TakeLeft(t.Context(), m.source, ""))
	if id, _ := coord.ClusterID(t.Context(), m.target); id != "c" || m.has(coord.ControllerPath) || !m.has(statePath("t", 0)) {
		t.Errorf("cluster %q has %v", id, m.tree(m.target))
	}
}

// Releases before 0.4.0 copied the trash as it was.
func TestTheCopyOfAnEarlierReleaseIsVerifiedAndConverted(t *testing.T) {
	renumbersTheTrash(t, func(m stores) {
		read := func(s coord.Store) migrate.Tree {
			tree, err := migrate.Read(t.Context(), s, nil)
			m.must(err)
			return tree
		}
		source := read(m.source)
		for _, n := range source.Nodes {
			if _, err := migrate.Verify(source, read(m.target)); err == nil {
				t.Fatalf("a copy without %s is verified", n.Path)
			}
			m.put(m.target, n.Path, n.Data)
		}
		if converted, err := migrate.Verify(source, read(m.target)); converted || err != nil {
			t.Fatalf("converted is %t: %v", converted, err)
		}
		_, err := migrate.Copy(t.Context(), source, m.target, nil)
		m.must(err)
	})
}
