package inplace

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/base/vfs"
	"klamm/internal/compat/convert"
	"klamm/internal/compat/kraft"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

var topicID = cluster.TopicID{1}

// disks are two log dirs, the metadata dir, and the dir of etcd.
type disks [4]*vfs.Mem

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, fsys *vfs.Mem, name, text string) {
	must(t, errors.Join(fsys.MkdirAll(path.Dir(name), vfs.DirPerm), vfs.WriteFile(fsys, name, []byte(text)), fsys.SyncAll()))
}

func newDisks(t *testing.T, direction convert.Direction) disks {
	d := disks{vfs.NewMem(), vfs.NewMem(), vfs.NewMem(), vfs.NewMem()}
	meta := "version=0\nbroker.id=1\ncluster.id=c\n"
	if direction == convert.ToKRaft {
		put(t, d[0], logfile.Store, "c 1 2 3")
		put(t, d[0], logfile.TrashedDir{TopicPartition: cluster.TopicPartition{Topic: "old"}, ID: cluster.TopicID{2}}.Name()+"/0.log", "deleted")
		put(t, d[2], kraft.LogDir, logfile.NoKRaftText)
		put(t, d[3], "member/snap/db", "state")
	} else {
		meta = "version=1\nnode.id=1\ncluster.id=c\n"
		put(t, d[2], logfile.Meta, meta)
		put(t, d[2], kraft.LogDir+"/00000000000000000000.log", "")
	}
	put(t, d[0], logfile.Meta, meta)
	put(t, d[0], "t-0/00000000000000000000.log", "records without an id")
	put(t, d[1], logfile.Meta, meta)
	put(t, d[1], "unknown-0/00000000000000000000.log", "records of no topic")
	return d
}

type named struct {
	vfs.FS
	path string
}

func (n named) Path() string { return n.path }

func (d disks) node(t *testing.T, direction convert.Direction, inject vfs.Injector) *Node {
	n := &Node{Direction: direction, Kafka: convert.KafkaNode{ID: 1, IsBroker: true}, HasMember: true}
	for i, mem := range d {
		var fsys vfs.FS = mem
		if inject != nil {
			fsys = vfs.NewFault(mem, inject)
		}
		if fsys = (named{fsys, fmt.Sprint("/", i)}); i == 3 {
			n.etcd = fsys
		} else {
			n.metadata = &dir{FS: fsys, hasLogs: i < 2}
			n.dirs = append(n.dirs, n.metadata)
		}
	}
	must(t, n.arrange(""))
	return n
}

var directoryID = regexp.MustCompile(`directory.id=.*`)

// files returns the contents of all files, without the journal and unfinished ones.
func (d disks) files(t *testing.T) map[string]string {
	out := map[string]string{}
	var walk func(i int, dir string)
	walk = func(i int, dir string) {
		entries, err := d[i].ReadDir(dir)
		must(t, err)
		for _, e := range entries {
			if name := path.Join(dir, e.Name()); e.IsDir() {
				walk(i, name)
			} else if !strings.HasSuffix(name, "_kraft") && !strings.HasSuffix(name, ".tmp") {
				data, err := vfs.ReadFile(d[i], name)
				must(t, err)
				out[fmt.Sprint(i, "/", name)] = directoryID.ReplaceAllString(string(data), "")
			}
		}
	}
	for i := range d {
		walk(i, ".")
	}
	return out
}

func (d disks) clone(clone func(*vfs.Mem) *vfs.Mem) disks {
	for i := range d {
		d[i] = clone(d[i])
	}
	return d
}

// forward does what the command does.
func forward(n *Node) error {
	s, err := n.Status()
	switch {
	case err != nil || s.Progress == Finished:
		return err
	case s.Progress == Interrupted:
		return n.Finish(s)
	case s.Progress == UndoInterrupted:
		if err := n.Undo(s); err != nil {
			return err
		}
	}
	if _, err := n.Survey(); err != nil {
		return err
	}
	plan := &convert.Plan{ClusterID: "c", Image: kraft.NewImage()}
	plan.Image.Topics["t"] = &kraft.Topic{ID: topicID, Partitions: map[int32]*kraft.Partition{0: {Replicas: []cluster.BrokerID{1}}}}
	var state []byte
	if n.Direction == convert.FromKRaft {
		state = []byte("state")
	}
	return n.Convert(plan, state, time.Unix(0, 0))
}

func backward(n *Node) error {
	s, err := n.Status()
	if err != nil || s.Progress == NotBegun {
		return err
	}
	return n.Undo(s)
}

// mayStart reports whether a program would use the disks. klamm does not read the metadata dir, and Kafka continues
// without log dirs that it cannot read.
func mayStart(files map[string]string, program string) bool {
	if program == "klamm" {
		return strings.HasPrefix(files["0/meta.properties"], "version=0") && strings.HasPrefix(files["1/meta.properties"], "version=0")
	}
	return strings.HasPrefix(files["2/meta.properties"], "version=1")
}

func TestAPowerCutAtAnyStepLeavesDisksThatCanBeCompletedOrUndone(t *testing.T) {
	for _, direction := range []convert.Direction{convert.ToKRaft, convert.FromKRaft} {
		d := newDisks(t, direction)
		var crashed []disks
		moving := false // unlike a real file system, Mem can keep one half of a rename between directories
		cut := func(op vfs.Op) error {
			moving = op.Kind == vfs.OpRename && path.Dir(op.Name) != path.Dir(op.NewName) || moving && (op.Kind == vfs.OpStat || op.Kind == vfs.OpSyncDir)
			if slices.Contains([]vfs.OpKind{vfs.OpOpen, vfs.OpStat, vfs.OpReadDir, vfs.OpRead, vfs.OpSize}, op.Kind) {
				return nil
			}
			if crashed = append(crashed, d.clone((*vfs.Mem).Clone)); !moving {
				crashed = append(crashed, d.clone(func(m *vfs.Mem) *vfs.Mem { return m.CrashClone(uint64(len(crashed))) }))
			}
			return nil
		}
		before := d.files(t)
		must(t, forward(d.node(t, direction, cut)))
		after := d.files(t)
		must(t, backward(d.node(t, direction, cut)))
		if !mayStart(before, direction.Source()) || !mayStart(after, direction.Target()) || len(crashed) < 100 {
			t.Fatalf("%s: %d steps from %q to %q", direction, len(crashed), before, after)
		}
		for i, c := range append(crashed, d) {
			now := c.files(t)
			if mayStart(now, direction.Source()) && !cmp.Equal(now, before) || mayStart(now, direction.Target()) && !cmp.Equal(now, after) {
				t.Fatalf("%s, step %d: a broker can start on %q", direction, i, now)
			}
			again := c.clone((*vfs.Mem).Clone)
			must(t, errors.Join(forward(again.node(t, direction, nil)), backward(c.node(t, direction, nil))))
			if diff := cmp.Diff(after, again.files(t)) + cmp.Diff(before, c.files(t)); diff != "" {
				t.Fatalf("%s, step %d: %s", direction, i, diff)
			}
		}
	}
}

func TestKafkaFindsOnlyWhatItCanUse(t *testing.T) {
	d := newDisks(t, convert.ToKRaft)
	must(t, forward(d.node(t, convert.ToKRaft, nil)))
	files, aside := d.files(t), 0
	for name := range files {
		if top := strings.Split(name, "/")[1]; logfile.IsAsideDir(top) || strings.HasPrefix(top, "member.") {
			delete(files, name)
			aside++
		}
	}
	if files["0/t-0/partition.metadata"] != string(logfile.EncodePartitionMeta(topicID)) || len(files) != 6 || aside != 5 {
		t.Errorf("%d files are set aside, and Kafka finds %q", aside, files)
	}
}

func TestUndoEndsWhenTheOtherProgramHasWritten(t *testing.T) {
	for _, c := range []struct {
		direction  convert.Direction
		disk       int
		name, text string
		undone     bool
	}{
		{convert.ToKRaft, 2, kraft.LogDir + "/00000000000001048576.log", "", true}, // a start that has failed
		{convert.ToKRaft, 2, kraft.LogDir + "/00000000000001048576.log", "records", false},
		{convert.ToKRaft, 2, kraft.LogDir + "/" + kraft.Position{Offset: 1 << 30}.SnapshotName(), "records", false},
		{convert.FromKRaft, 1, logfile.Replicas, "", false},
	} {
		d := newDisks(t, c.direction)
		before := d.files(t)
		must(t, forward(d.node(t, c.direction, nil)))
		put(t, d[c.disk], c.name, c.text)
		want := d.files(t)
		if c.undone {
			want = before
		}
		if err := backward(d.node(t, c.direction, nil)); (err == nil) != c.undone || !cmp.Equal(d.files(t), want) {
			t.Errorf("%+v: %v, %q", c, err, d.files(t))
		}
	}
}

func TestTheSurveyRefusesDisksThatWouldLoseRecords(t *testing.T) {
	for want, prepare := range map[string]func(disks){
		"/0/lost+found, which is not": func(d disks) { put(t, d[0], "lost+found/x", "") },
		"t-0 is in /0 and in /1":      func(d disks) { put(t, d[1], "t-0/x", "") },
		"/1 was not closed cleanly":   func(d disks) { put(t, d[1], logfile.JournalName(1), "") },
		"/1 has no meta.properties":   func(d disks) { must(t, d[1].Remove(logfile.Meta)) },
		"/1 belongs to node 2":        func(d disks) { put(t, d[1], logfile.Meta, "version=0\nbroker.id=2") },
		"/2 is formatted for Kafka":   func(d disks) { put(t, d[2], logfile.Meta, "version=1\nnode.id=1") },
	} {
		d := newDisks(t, convert.ToKRaft)
		prepare(d)
		if _, err := d.node(t, convert.ToKRaft, nil).Survey(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

func TestTheSurveyTellsLostReplicasFromEmptyOnes(t *testing.T) {
	d := newDisks(t, convert.ToKRaft)
	tp := func(n int32) cluster.TopicPartition { return cluster.TopicPartition{Topic: "t", Partition: n} }
	sound := logfile.Registered{ID: topicID}
	put(t, d[0], logfile.Replicas, logfile.RegisterStart{ID: "a", Whole: true}.Line()+logfile.Registered{ID: topicID, Missing: cluster.EndMissing}.Line(tp(0))+sound.Line(tp(1))+sound.Line(tp(2)))
	put(t, d[0], logfile.RecoveryPoints, string(logfile.EncodeOffsets(map[cluster.TopicPartition]int64{tp(2): 5, tp(3): 5})))
	r, err := d.node(t, convert.ToKRaft, nil).Survey()
	got := map[int32]cluster.MissingRecords{}
	for _, replica := range r.Replicas {
		if replica.Topic == "t" {
			got[replica.Partition] = replica.Missing
		}
	}
	if diff := cmp.Diff(map[int32]cluster.MissingRecords{0: cluster.EndMissing, 2: cluster.AllMissing}, got); diff != "" || err != nil || r.Clean || r.LogDirs[0] != "a" {
		t.Error(diff, err, r)
	}
}

func TestTheSurveyFindsStreamsGroups(t *testing.T) {
	d, b := newDisks(t, convert.ToKRaft), record.NewBuilder(record.BuilderOptions{})
	b.Append(0, []byte("\x00\x11\x00\x03app"), []byte{0})
	b.Append(0, []byte("\x00\x11\x00\x04gone"), []byte{0})
	b.Append(0, []byte("\x00\x02\x00\x07classic"), []byte{0})
	b.Append(0, []byte("\x00\x11\x00\x04gone"), nil)
	b.Append(0, []byte("\x00\x02\x00\x03app"), nil)
	b.Append(0, []byte("\x00\x11\x00\x06former"), []byte{0})
	b.Append(0, []byte("\x00\x02\x00\x06former"), []byte{0})
	batch, _ := b.Build()
	put(t, d[0], "__consumer_offsets-3/00000000000000000000.log", string(batch))
	if r, err := d.node(t, convert.ToKRaft, nil).Survey(); err != nil || fmt.Sprint(r.StreamsGroups) != "[app]" {
		t.Error(r.StreamsGroups, err)
	}
}
