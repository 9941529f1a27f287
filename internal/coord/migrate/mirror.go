package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/coord"
)

// Mirror brings a target up to date with a running cluster, first while that goes on, and then while it is frozen. It
// only writes the differences, and reads back all that it has written. Nobody else may write these nodes of the target.
// After an error the mirror cannot be used any more.
type Mirror struct {
	to     coord.Store
	has    map[string]coord.Node
	epochs raiser
}

// NewMirror returns a mirror for a target that has the given nodes, from ReadTarget.
func NewMirror(to coord.Store, nodes []coord.Node) *Mirror {
	m := &Mirror{to: to, has: make(map[string]coord.Node, len(nodes)), epochs: raiser{}}
	for _, n := range nodes {
		if n.Stat.EphemeralOwner == 0 && !isOfMove(n.Path) {
			m.has[n.Path] = n
		}
	}
	return m
}

// Ahead copies a tree that may still change. registered is the id of the change that created the last registration in
// the target. All partition states are written after it, because a controller takes a broker that has registered later
// for one that has restarted.
func (m *Mirror) Ahead(ctx context.Context, source Tree, registered int64) error {
	if _, err := m.sync(ctx, m.convert(source), func(string) bool { return true }, registered); err != nil {
		return err
	}
	return carrySequence(ctx, source, m.to)
}

// Finish is Ahead for a tree that does not change any more. It adds the nodes whose meaning depends on the order of the
// changes, and returns the number of nodes that it has written.
func (m *Mirror) Finish(ctx context.Context, source Tree, registered int64) (written int, err error) {
	if written, err = m.sync(ctx, m.convert(source), func(string) bool { return true }, registered); err != nil {
		return 0, err
	}
	// A marker follows its topic. A state that follows the marker shows that the deletion has begun. The doubt about a
	// restored store concerns the topics before its note; in the copy, these are all.
	before, now := source.markers(), map[string]int64{}
	var markers, later []coord.Op
	var trash []coord.Node
	for _, n := range source.Nodes {
		tp, isState := coord.ParsePartitionStatePath(n.Path)
		switch marker, isMarked := before[tp.Topic]; {
		case isInTrash(n.Path):
			trash = append(trash, n)
		case coord.ParentPath(n.Path) == coord.DeleteTopicsPath && before[coord.BaseName(n.Path)] != 0:
			markers = append(markers, coord.Op{Kind: coord.OpCreate, Path: n.Path, Data: orNil(n.Data), Timed: true})
		case isState && isMarked && n.Stat.Mzxid >= marker, n.Path == coord.RestoredPath:
			later = append(later, coord.Set(n.Path, m.has[n.Path].Data, coord.AnyVersion))
		}
	}
	if err := errors.Join(m.apply(ctx, markers), m.apply(ctx, later)); err != nil {
		return 0, err
	}
	for _, op := range markers {
		now[coord.BaseName(op.Path)] = m.has[op.Path].Stat.Czxid
	}
	if len(now) > 0 {
		n, err := m.sync(ctx, renumberTrash(trash, before, now), isInTrash, 0)
		if written += n; err != nil {
			return 0, err
		}
	}
	return written + len(markers) + len(later), carrySequence(ctx, source, m.to)
}

// convert returns the nodes for the target, parents first, without the markers of deletions.
func (m *Mirror) convert(source Tree) []coord.Node {
	want := make([]coord.Node, 0, len(source.Nodes))
	var trash []coord.Node
	for _, n := range source.Nodes {
		switch _, isState := coord.ParsePartitionStatePath(n.Path); {
		case isState:
			want = append(want, coord.Node{Path: n.Path, Data: m.epochs.raise(n.Data)})
		case isInTrash(n.Path):
			trash = append(trash, n)
		case !isMarker(n.Path):
			want = append(want, n)
		}
	}
	return append(want, renumberTrash(trash, nil, nil)...)
}

// sync makes the nodes of the target that pass covers equal to want.
func (m *Mirror) sync(ctx context.Context, want []coord.Node, covers func(path string) bool, registered int64) (written int, err error) {
	surplus := maps.Clone(m.has)
	var writes []coord.Op
	for _, n := range want {
		has, exists := m.has[n.Path]
		delete(surplus, n.Path)
		switch {
		case !exists:
			writes = append(writes, coord.Create(n.Path, orNil(n.Data)))
		case !bytes.Equal(has.Data, n.Data), has.Stat.Mzxid <= registered && strings.HasSuffix(n.Path, "/state"):
			writes = append(writes, coord.Set(n.Path, orNil(n.Data), coord.AnyVersion))
		}
	}
	var ops []coord.Op
	for _, path := range slices.Backward(slices.Sorted(maps.Keys(surplus))) { // children first
		if covers(path) {
			ops = append(ops, coord.Delete(path, coord.AnyVersion))
		}
	}
	ops = append(ops, writes...)
	return len(ops), m.apply(ctx, ops)
}

// orNil returns nil for empty data. ZooKeeper tells the two apart, and Kafka would try to decode the empty one.
func orNil(data []byte) []byte {
	if len(data) == 0 {
		return nil
	}
	return data
}

// mirrorChunk is the number of operations in one batch.
const mirrorChunk = 4096

// apply writes to the target, and compares the result.
func (m *Mirror) apply(ctx context.Context, ops []coord.Op) error {
	for chunk := range slices.Chunk(ops, mirrorChunk) {
		if err := write(ctx, m.to, chunk); err != nil {
			return err
		}
		paths := make([]string, len(chunk))
		for i, op := range chunk {
			paths[i] = op.Path
		}
		reads, err := readEach(ctx, m.to, paths)
		if err != nil {
			return fmt.Errorf("read the target back: %w", err)
		}
		for i, r := range reads {
			switch op := chunk[i]; {
			case op.Kind == coord.OpDelete && errors.Is(r.Err, coord.ErrNoNode):
				delete(m.has, op.Path)
			case op.Kind != coord.OpDelete && r.Err == nil && bytes.Equal(r.Data, op.Data):
				m.has[op.Path] = coord.Node{Data: op.Data, Stat: r.Stat}
			default:
				return fmt.Errorf("after the copy, %s differs in the target", op.Path)
			}
		}
	}
	return nil
}
