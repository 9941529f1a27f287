package migrate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/coord"
)

// copyChunk is the number of nodes that one batch creates.
const copyChunk = 500

// ConflictError reports that the target contains nodes that differ from the source.
type ConflictError struct {
	// Paths are the first few nodes that the source does not contain, or contains with other data.
	Paths []string
	Count int
}

// Error returns a message with some of the nodes.
func (e *ConflictError) Error() string {
	return fmt.Sprintf("the target contains %d nodes that are missing in the source or have other data there, for example %v", e.Count, e.Paths)
}

const conflictsNamed = 3

// Missing returns the nodes of the source that the target lacks, in the order in which they must be created. It returns
// a *ConflictError if the target contains anything that the source does not. So an interrupted copy can continue.
func Missing(source, target Tree) ([]coord.Node, error) {
	want := make(map[string]coord.Node, len(source.Nodes))
	for _, n := range source.Nodes {
		want[n.Path] = n
	}
	conflict := &ConflictError{}
	have := map[string]bool{}
	for _, n := range target.Nodes {
		w, ok := want[n.Path]
		if !ok || !bytes.Equal(w.Data, n.Data) || n.Path == coord.BrokerSequencePath && n.Stat.Version > w.Stat.Version {
			if conflict.Count++; conflict.Count <= conflictsNamed {
				conflict.Paths = append(conflict.Paths, n.Path)
			}
		}
		have[n.Path] = true
	}
	if conflict.Count > 0 {
		return nil, conflict
	}
	missing := slices.DeleteFunc(slices.Clone(source.Nodes), func(n coord.Node) bool { return have[n.Path] })
	slices.SortStableFunc(missing, func(a, b coord.Node) int { return cmp.Compare(turn(a.Path), turn(b.Path)) })
	return missing, nil
}

// turn returns the turn of a node in a copy. The controller compares the creation of a topic, of its deletion marker
// and of its partition states, to find the topic of a marker and whether its deletion has begun. They must be created
// in this order. Within a turn, the nodes are sorted by path, so parents come first.
func turn(path string) int {
	switch {
	case strings.HasPrefix(path, coord.DeleteTopicsPath+"/"):
		return 1
	case strings.HasPrefix(path, coord.TopicsPath+"/") && strings.HasSuffix(path, "/state"):
		return 2
	}
	return 0
}

// Copy copies the source tree to the target and then compares them. It may be called again after a failure. progress is
// called with the number of nodes that were written.
func Copy(ctx context.Context, source Tree, to coord.Store, progress func(nodes int)) (written int, err error) {
	before, err := Read(ctx, to, nil)
	if err != nil {
		return 0, fmt.Errorf("target: %w", err)
	}
	missing, err := Missing(source, before)
	if err != nil {
		return 0, err
	}
	for chunk := range slices.Chunk(missing, copyChunk) {
		if err := create(ctx, to, chunk); err != nil {
			return written, err
		}
		if written += len(chunk); progress != nil {
			progress(written)
		}
	}
	if err := carrySequence(ctx, source, to); err != nil {
		return written, fmt.Errorf("copy the version of %s: %w", coord.BrokerSequencePath, err)
	}
	after, err := Read(ctx, to, nil)
	if err != nil {
		return written, fmt.Errorf("read the target back: %w", err)
	}
	return written, Same(source, after)
}

func create(ctx context.Context, to coord.Store, nodes []coord.Node) error {
	ops := make([]coord.Op, len(nodes))
	for i, n := range nodes {
		ops[i] = coord.Create(n.Path, n.Data)
	}
	return write(ctx, to, ops)
}

// write applies operations. It accepts a node that was created or deleted already, because the caller compares the
// result.
func write(ctx context.Context, to coord.Store, ops []coord.Op) error {
	results, err := to.Batch(ctx, nil, ops)
	if err != nil {
		return err
	}
	for i, r := range results {
		if isDone := errors.Is(r.Err, coord.ErrNodeExists) || ops[i].Kind == coord.OpDelete && errors.Is(r.Err, coord.ErrNoNode); r.Err != nil && !isDone {
			return fmt.Errorf("%s %s: %w", ops[i].Kind, ops[i].Path, r.Err)
		}
	}
	return nil
}

// carrySequence writes /brokers/seqid until its version is that of the source, so that no broker id is assigned twice.
func carrySequence(ctx context.Context, source Tree, to coord.Store) error {
	at := slices.IndexFunc(source.Nodes, func(n coord.Node) bool { return n.Path == coord.BrokerSequencePath })
	if at < 0 {
		return nil
	}
	want := source.Nodes[at]
	now, err := to.Get(ctx, want.Path)
	if err != nil {
		return err
	}
	for v := now.Stat.Version; v < want.Stat.Version; v++ {
		if _, err := to.Multi(ctx, coord.Set(want.Path, want.Data, v)); err != nil {
			return err
		}
	}
	return nil
}

// Same compares two trees by their checksums. Its error describes the difference.
func Same(source, target Tree) error {
	if source.Checksum() == target.Checksum() {
		return nil
	}
	missing, err := Missing(source, target)
	switch {
	case err != nil:
		return err
	case len(missing) > 0:
		return fmt.Errorf("the target lacks %d nodes, such as %s", len(missing), missing[0].Path)
	}
	return fmt.Errorf("the version of %s differs", coord.BrokerSequencePath)
}
