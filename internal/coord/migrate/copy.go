package migrate

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"klamm/internal/coord"
)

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

// Missing returns the nodes that a copy would add to the target. It returns a *ConflictError if the target contains
// anything that the copy would not. So an interrupted copy can continue, also one of a release before 0.4.0, which
// converted no nodes.
func Missing(source, target Tree) ([]coord.Node, error) {
	has := contentsOf(target.Nodes)
	result := Convert(source, Options{}).result(has)
	want, original, conflict := contentsOf(result), contentsOf(source.Nodes), &ConflictError{}
	for _, n := range target.Nodes {
		if !want.explains(n) && !original.explains(n) {
			if conflict.Count++; conflict.Count <= conflictsNamed {
				conflict.Paths = append(conflict.Paths, n.Path)
			}
		}
	}
	if conflict.Count > 0 {
		return nil, conflict
	}
	return slices.DeleteFunc(result, func(n coord.Node) bool { _, ok := has[n.Path]; return ok }), nil
}

// explains reports whether a node of a target can be the copy of one in c.
func (c contents) explains(n coord.Node) bool {
	w, ok := c[n.Path]
	return ok && bytes.Equal(w.Data, n.Data) && (n.Path != coord.BrokerSequencePath || n.Stat.Version <= w.Stat.Version)
}

// Copy writes the tree of a stopped cluster to a target that is empty or has a part of it, and then compares them. It
// may be called again after a failure. progress is called with the number of nodes that were written.
func Copy(ctx context.Context, source Tree, to coord.Store, progress func(nodes int)) (written int, err error) {
	before, err := Read(ctx, to, nil)
	if err != nil {
		return 0, fmt.Errorf("target: %w", err)
	}
	if _, err := Missing(source, before); err != nil {
		return 0, err
	}
	w := NewWriter(to, nil, before.Nodes)
	w.Progress = progress
	if written, err = w.Write(ctx, Convert(source, Options{})); err != nil {
		return written, err
	}
	after, err := Read(ctx, to, nil)
	if err != nil {
		return written, fmt.Errorf("read the target back: %w", err)
	}
	return written, Same(source, after)
}

// Same checks that the target is a complete copy of the source. Its error describes the difference.
func Same(source, target Tree) error {
	missing, err := Missing(source, target)
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		return fmt.Errorf("the target lacks %d nodes, such as %s", len(missing), missing[0].Path)
	}
	has := contentsOf(target.Nodes)
	for _, next := range Convert(source, Options{}).steps() {
		if ops := next(has); len(ops) > 0 {
			return fmt.Errorf("the version of %s differs, or the order of its changes", ops[0].Path)
		}
	}
	return nil
}

// Verify is Same for the copy of any release. Those before 0.4.0 copied each node as it was; converted is false if Copy
// would still change such a target.
func Verify(source, target Tree) (converted bool, err error) {
	err = Same(source, target)
	if err != nil && source.Checksum() == target.Checksum() {
		return false, nil
	}
	return err == nil, err
}
