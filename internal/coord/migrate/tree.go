// Package migrate takes the metadata of a cluster to another metadata store. Convert turns a tree into a Plan, and
// a Writer carries that out. The copy of a stopped cluster, a restored backup, the move of a running cluster (package
// mover) and the metadata from Kafka's disks (package takeover) all go this way.
//
// The target has its own data versions and change ids. Brokers read the versions again, including those of partition
// states, which are the partition epochs. The values that must never decrease are data: the controller epoch, leader
// epochs, topic ids and producer ids. The plan converts the few numbers of an engine that have a meaning.
//
// It does not copy:
//   - ephemeral nodes;
//   - notifications: they make running brokers read state that they also read at their start, and the target numbers
//     them from 0 again;
//   - /zookeeper, which belongs to the engine, the id of the store, and its record of moves.
package migrate

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/coord"
	"klamm/internal/coord/migrate/move"
)

// Tree is the part of a store that is copied.
type Tree struct {
	Nodes   []coord.Node // sorted by path, so parents come first
	Bytes   int64        // of data
	Skipped int          // number of notifications and ephemeral nodes that were left out
}

// ErrRunning reports that brokers still use the state.
var ErrRunning = errors.New("the cluster is not stopped")

// ErrRegistered is an ErrRunning: a broker is registered, or is the controller. If the broker was stopped, its session
// ends soon.
var ErrRegistered = fmt.Errorf("%w: its brokers are registered", ErrRunning)

// notificationRoots are the parents of sequential nodes.
var notificationRoots = []string{
	coord.ConfigChangesPath, coord.ISRChangePath, coord.LogDirEventPath,
	coord.ACLChangesPath, coord.ACLExtendedChangesPath, coord.DelegationTokenChangesPath,
}

func isNotification(path string) bool {
	for _, root := range notificationRoots {
		if strings.HasPrefix(path, root+"/") {
			return true
		}
	}
	return false
}

// Read returns the tree to copy. It returns ErrRunning if a broker is registered or is the controller, or if the
// cluster is migrating to KRaft. It returns a *FencedError if the store is fenced.
func Read(ctx context.Context, s coord.Store, progress func(nodes int)) (Tree, error) {
	if err := CheckFence(ctx, s); err != nil {
		return Tree{}, err
	}
	return ReadFenced(ctx, s, progress)
}

// ReadFenced is like Read, but returns the tree of a fenced store as it was before the fence.
func ReadFenced(ctx context.Context, s coord.Store, progress func(nodes int)) (Tree, error) {
	nodes, err := readNodes(ctx, s, progress)
	if err != nil {
		return Tree{}, err
	}
	if err := cmp.Or(coord.CheckClusterVersionOf(nodes), checkCounts(nodes)); err != nil {
		return Tree{}, err
	}
	return choose(nodes, true)
}

// indexOf returns the position of a path among sorted nodes, or -1.
func indexOf(nodes []coord.Node, path string) int {
	if at, ok := slices.BinarySearchFunc(nodes, path, comparePath); ok {
		return at
	}
	return -1
}

func comparePath(n coord.Node, path string) int { return strings.Compare(n.Path, path) }

func readNodes(ctx context.Context, s coord.Store, progress func(nodes int)) ([]coord.Node, error) {
	return coord.ReadTree(ctx, s, coord.TreeReading{Skip: func(path string) bool { return path == "/zookeeper" }, Progress: progress})
}

// choose selects the nodes to copy, without those that close a store. With mustRest it returns an error if the cluster
// is running.
func choose(nodes []coord.Node, mustRest bool) (Tree, error) {
	var t Tree
	for _, n := range nodes {
		switch {
		case n.Path == coord.StoreIDPath, n.Path == coord.EnginePath, n.Path == FencePath:
			continue
		case n.Path == coord.ControllerPath && bytes.Equal(n.Data, ClosedController()):
			continue
		case n.Path == coord.ClusterIDPath:
			n.Data = openID(n.Data)
		case !mustRest && n.Stat.EphemeralOwner != 0:
			t.Skipped++
			continue
		case n.Path == coord.ControllerPath:
			return Tree{}, fmt.Errorf("%w: there is a controller (%s)", ErrRegistered, n.Data)
		case strings.HasPrefix(n.Path, coord.BrokerIDsPath+"/"):
			return Tree{}, fmt.Errorf("%w: broker %s; a killed broker stays registered until its session ends", ErrRegistered, coord.BaseName(n.Path))
		case n.Path == coord.MigrationPath:
			return Tree{}, fmt.Errorf("%w: %s shows that it is migrating to KRaft", ErrRunning, n.Path)
		case n.Stat.EphemeralOwner != 0, isNotification(n.Path):
			t.Skipped++
			continue
		}
		t.Nodes = append(t.Nodes, n)
		t.Bytes += int64(len(n.Data))
	}
	return t, nil
}

// checkCounts returns an error if the cluster's state has been moved away from a store, or has not arrived there.
func checkCounts(nodes []coord.Node) error {
	at := slices.IndexFunc(nodes, func(n coord.Node) bool { return n.Path == coord.EnginePath })
	if at < 0 {
		return nil
	}
	record, err := move.Decode(nodes[at].Data)
	if err != nil || record.Counts() {
		return err
	}
	return fmt.Errorf("this metadata store is not in use since `klamm engine move`: the cluster metadata is in %s. "+
		"If that is lost, take a backup of this one with `klamm cluster backup --left`", move.Locate(record, "").Next)
}

// Checksum returns a SHA-256 over the paths and data of all nodes and the version of /brokers/seqid. Brokers see no
// difference between trees with the same checksum.
func (t Tree) Checksum() string {
	h := sha256.New()
	var size [4]byte
	put := func(b []byte) {
		binary.BigEndian.PutUint32(size[:], uint32(len(b)))
		h.Write(size[:])
		h.Write(b)
	}
	for _, n := range t.Nodes {
		put([]byte(n.Path))
		put(n.Data)
		if n.Path == coord.BrokerSequencePath {
			put(fmt.Append(nil, n.Stat.Version))
		}
	}
	return hex.EncodeToString(h.Sum(nil))
}

// Count is the number of nodes of one kind in a tree.
type Count struct {
	Kind  string
	Nodes int
}

// Counts returns the number of nodes of each kind.
func (t Tree) Counts() []Count {
	out := []Count{{Kind: "topics"}, {Kind: "partition states"}, {Kind: "configs of topics"}, {Kind: "other configs, users and quotas"}, {Kind: "ACLs"}, {Kind: "delegation tokens"}, {Kind: "deletions"}, {Kind: "other nodes"}}
	for _, n := range t.Nodes {
		kind := 7
		_, isTopic := coord.ParseTopicPath(n.Path)
		_, isState := coord.ParsePartitionStatePath(n.Path)
		below := func(root string) bool { return strings.HasPrefix(n.Path, root+"/") }
		switch {
		case isTopic:
			kind = 0
		case isState:
			kind = 1
		case below(coord.ConfigTypePath(coord.TopicConfigs)):
			kind = 2
		case below(coord.ConfigPath) && len(n.Data) > 0:
			kind = 3
		case (below(coord.ACLPath) || below(coord.ACLExtendedPath)) && len(n.Data) > 0:
			kind = 4
		case below(coord.DelegationTokensPath):
			kind = 5
		case below(coord.DeleteTopicsPath):
			kind = 6
		}
		out[kind].Nodes++
	}
	return out
}
