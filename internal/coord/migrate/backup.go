package migrate

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"klamm/internal/coord"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/protocol/cluster"
)

// Backup is the state of a cluster at one point in time. Its file contains JSON, one value on each line: a header, the
// nodes, and a last line with their number and checksum. It contains secrets: password hashes and token keys.
type Backup struct {
	Taken     time.Time
	ClusterID string
	From      string // description of the store, for people
	Tree      Tree
}

const (
	backupFormat  = "klamm cluster backup"
	backupVersion = 1
)

type backupHeader struct {
	Format    string    `json:"format"`
	Version   int       `json:"version"`
	Taken     time.Time `json:"taken"`
	ClusterID string    `json:"cluster_id"`
	From      string    `json:"from"`
}

// backupLine is a node, or the last line if Nodes is set.
type backupLine struct {
	Path        string `json:"path,omitempty"`
	RawPath     []byte `json:"raw_path,omitempty"` // instead of a Path that is not UTF-8, which JSON would change
	Data        []byte `json:"data,omitempty"`
	DataVersion int32  `json:"data_version,omitempty"`
	Created     int64  `json:"created,omitempty"` // the change id of a deletion marker; releases before 0.4.0 write none
	Nodes       *int   `json:"nodes,omitempty"`
	SHA256      string `json:"sha256,omitempty"`
}

// steadyReadings limits the reads of a store that has no snapshots and changes all the time.
const steadyReadings = 10

// TakeBackup reads the state of a cluster, which may be running.
func TakeBackup(ctx context.Context, s coord.Store, from string) (Backup, error) {
	taken := time.Now()
	if err := CheckFence(ctx, s); err != nil {
		return Backup{}, err
	}
	nodes, err := readSteady(ctx, s)
	if err := cmp.Or(err, checkCounts(nodes)); err != nil {
		return Backup{}, err
	}
	return backupOf(nodes, from, taken)
}

// TakeLeft reads a store that a move has left, as a backup from the time of that move.
func TakeLeft(ctx context.Context, s coord.Store, from string) (Backup, error) {
	nodes, err := readSteady(ctx, s)
	if err != nil {
		return Backup{}, err
	}
	var record move.Record
	if at := indexOf(nodes, coord.EnginePath); at >= 0 {
		if record, err = move.Decode(nodes[at].Data); err != nil {
			return Backup{}, err
		}
	}
	switch {
	case record.Counts():
		return Backup{}, errors.New("`klamm engine move` has not left this metadata store; take the backup without --left")
	case record.State != move.Gone:
		return Backup{}, errors.New("a migration into this metadata store was not completed, so its tree may be partial; " +
			"use a backup file")
	}
	return backupOf(nodes, from, time.UnixMilli(record.Move.AskedMs))
}

// backupOf leaves out the markers that are older than their topics, because the file does not have the topics' ages.
func backupOf(nodes []coord.Node, from string, taken time.Time) (b Backup, err error) {
	valid := Tree{Nodes: nodes}.markers()
	nodes = slices.DeleteFunc(nodes, func(n coord.Node) bool { return isMarker(n.Path) && valid[coord.BaseName(n.Path)] == 0 })
	b = Backup{Taken: taken.UTC().Truncate(time.Second), From: from}
	if b.Tree, err = choose(nodes, false); err != nil {
		return b, err
	}
	err = coord.ErrNoNode
	if at := indexOf(b.Tree.Nodes, coord.ClusterIDPath); at >= 0 {
		b.ClusterID, err = coord.DecodeClusterID(b.Tree.Nodes[at].Data)
	}
	if err != nil {
		return b, fmt.Errorf("read the cluster id: %w", err)
	}
	return b, nil
}

// readSteady returns the nodes at one point in time. If the store has no snapshots, it reads until two reads agree.
func readSteady(ctx context.Context, s coord.Store) ([]coord.Node, error) {
	if nodes, err := coord.Snapshot(ctx, s); !errors.Is(err, errors.ErrUnsupported) {
		return nodes, err
	}
	before := ""
	for range steadyReadings {
		nodes, err := readNodes(ctx, s, nil)
		if err != nil {
			return nil, err
		}
		tree, err := choose(nodes, false)
		sum := tree.Checksum()
		if err != nil || sum == before {
			return nodes, err
		}
		before = sum
	}
	return nil, fmt.Errorf("the metadata changed during each of %d reads; take the backup when fewer topics are created or moved", steadyReadings)
}

// Write writes the backup to a file.
func (b Backup) Write(w io.Writer) error {
	out := bufio.NewWriter(w)
	enc := json.NewEncoder(out)
	if err := enc.Encode(backupHeader{backupFormat, backupVersion, b.Taken, b.ClusterID, b.From}); err != nil {
		return err
	}
	for _, n := range b.Tree.Nodes {
		line := backupLine{Path: n.Path, Data: n.Data, DataVersion: n.Stat.Version}
		if isMarker(n.Path) {
			line.Created = n.Stat.Czxid
		}
		if !utf8.ValidString(n.Path) {
			line.Path, line.RawPath = "", []byte(n.Path)
		}
		if err := enc.Encode(line); err != nil {
			return err
		}
	}
	count := len(b.Tree.Nodes)
	if err := enc.Encode(backupLine{Nodes: &count, SHA256: b.Tree.Checksum()}); err != nil {
		return err
	}
	return out.Flush()
}

// ReadBackup reads a file and checks that it is complete.
func ReadBackup(r io.Reader) (Backup, error) {
	dec := json.NewDecoder(bufio.NewReader(r))
	var h backupHeader
	if err := dec.Decode(&h); err != nil || h.Format != backupFormat {
		return Backup{}, errors.New("it is not a backup made by klamm")
	}
	if h.Version != backupVersion {
		return Backup{}, fmt.Errorf("its format has version %d, this program reads version %d", h.Version, backupVersion)
	}
	b := Backup{Taken: h.Taken, ClusterID: h.ClusterID, From: h.From}
	for {
		var l backupLine
		if err := dec.Decode(&l); err != nil {
			return Backup{}, fmt.Errorf("it ends after %d nodes: %w", len(b.Tree.Nodes), err)
		}
		if l.Nodes == nil {
			b.Tree.Nodes = append(b.Tree.Nodes, coord.Node{Path: cmp.Or(l.Path, string(l.RawPath)), Data: l.Data,
				Stat: coord.Stat{Version: l.DataVersion, Czxid: l.Created}})
			b.Tree.Bytes += int64(len(l.Data))
			continue
		}
		if sum := b.Tree.Checksum(); *l.Nodes != len(b.Tree.Nodes) || l.SHA256 != sum {
			return Backup{}, fmt.Errorf("it is damaged: it contains %d nodes with checksum %s, but %d with %s were written", len(b.Tree.Nodes), sum, *l.Nodes, l.SHA256)
		}
		return b, nil
	}
}

// UnconfirmedDeletions returns the topics whose deletion markers are not restored, in order. A backup of a release
// before 0.4.0 does not show whether a marker was meant for an earlier topic of the name. So the trash must confirm it.
func (b Backup) UnconfirmedDeletions() (topics []string) {
	nodes := b.Tree.Nodes
	for _, n := range nodes {
		if !isMarker(n.Path) || n.Stat.Czxid != 0 {
			continue
		}
		name := coord.BaseName(n.Path)
		if at := indexOf(nodes, coord.TopicPath(name)); at >= 0 {
			topic, _ := coord.DecodeTopic(nodes[at].Data) // a malformed one has no id
			if indexOf(nodes, coord.TrashedTopicPath(topic.ID)) < 0 {
				topics = append(topics, name)
			}
		}
	}
	return topics
}

// Restorable returns the state to write to a store. Its leader epochs, controller epoch and producer ids are higher
// than any that the cluster can have used since the backup.
func (b Backup) Restorable() (Tree, error) { return b.RestorableOnto(Tree{}) }

// RestorableOnto is Restorable for a store that may have a part of the result of an earlier call.
func (b Backup) RestorableOnto(target Tree) (Tree, error) {
	if err := coord.CheckClusterVersionOf(b.Tree.Nodes); err != nil {
		return Tree{}, err
	}
	t, nowMs := Tree{Bytes: b.Tree.Bytes}, time.Now().UnixMilli()
	if i := slices.IndexFunc(target.Nodes, func(n coord.Node) bool { return n.Path == coord.RestoredPath }); i >= 0 {
		if begun, err := coord.DecodeRestored(target.Nodes[i].Data); err == nil {
			nowMs = begun.AtMs
		}
	}
	unconfirmed := b.UnconfirmedDeletions()
	for _, n := range b.Tree.Nodes {
		if _, is := slices.BinarySearch(unconfirmed, coord.BaseName(n.Path)); is && isMarker(n.Path) {
			continue
		}
		if n.Path == coord.RestoredPath || n.Path == coord.StoreIDPath { // backups of earlier releases have the id
			continue
		}
		if _, isState := coord.ParsePartitionStatePath(n.Path); isState {
			n.Stat.Mzxid = math.MaxInt64 // as if coord.RaiseEpochs had just written it
			if state, err := coord.DecodePartitionState(n.Data, n.Stat.Version); err == nil {
				n.Data = coord.EncodePartitionState(coord.PutBack(state, coord.InLogs{}))
			}
		}
		if n.Path != "/" && coord.ParentPath(n.Path) == coord.TrashPath {
			if deleted, err := coord.DecodeTrashedTopic(n.Data); err == nil {
				n.Data = coord.EncodeTrashedTopic(coord.PutBackTrashed(deleted, nowMs, coord.InLogs{}))
			}
		}
		switch n.Path {
		case coord.ControllerEpochPath:
			epoch, err := coord.DecodeControllerEpoch(n.Data)
			if err != nil {
				return t, err
			}
			n.Data = coord.EncodeControllerEpoch(coord.RaisedControllerEpoch(epoch, coord.InLogs{}))
		case coord.ProducerIDBlockPath:
			n.Data = coord.RaisedProducerIDs(n.Data, coord.InLogs{})
		case coord.SchemaIDPath:
			if ids, err := coord.DecodeSchemaIDs(n.Data); err == nil {
				ids.Restored = true
				n.Data = coord.EncodeSchemaIDs(ids)
			}
		}
		t.Nodes = append(t.Nodes, n)
	}
	note := coord.Restored{TimestampMs: b.Taken.UnixMilli(), Broker: cluster.NoBroker, Reason: "a backup of " + b.Taken.Format(time.RFC3339) + " was restored", AtMs: nowMs}
	t.Add(coord.Node{Path: coord.KlammPath})
	t.Add(coord.Node{Path: coord.RestoredPath, Data: coord.EncodeRestored(note)})
	// The schema registry may have been turned on after the backup.
	unused := coord.SchemaIDs{AtMs: b.Taken.UnixMilli(), Restored: true}
	t.Add(coord.Node{Path: coord.SchemaIDPath, Data: coord.EncodeSchemaIDs(unused)})
	t.addLostStates()
	return t, nil
}

// addLostStates adds the states of partitions that had none when the backup was taken.
func (t *Tree) addLostStates() {
	for _, n := range slices.Clone(t.Nodes) {
		name, isTopic := coord.ParseTopicPath(n.Path)
		topic, err := coord.DecodeTopic(n.Data)
		if !isTopic || err != nil {
			continue
		}
		for p, a := range topic.Partitions {
			tp := cluster.TopicPartition{Topic: name, Partition: p}
			t.Add(coord.Node{Path: coord.PartitionsPath(name)})
			t.Add(coord.Node{Path: coord.PartitionPath(tp)})
			t.Add(coord.Node{Path: coord.PartitionStatePath(tp), Data: coord.EncodePartitionState(coord.LostState(a.Replicas, coord.InLogs{}))})
		}
	}
}

// Add inserts a node, unless the tree already contains it.
func (t *Tree) Add(n coord.Node) {
	at, there := slices.BinarySearchFunc(t.Nodes, n.Path, comparePath)
	if !there {
		t.Nodes = slices.Insert(t.Nodes, at, n)
	}
}

// CountTopics returns the number of topics among the nodes of a store.
func CountTopics(nodes []coord.Node) int {
	n := 0
	for _, node := range nodes {
		if _, isTopic := coord.ParseTopicPath(node.Path); isTopic {
			n++
		}
	}
	return n
}
