package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"klamm/internal/coord"
)

// writeChunk is the number of operations in one batch.
const writeChunk = 2000

// Writer carries out plans in a target. It only writes the differences, and reads back all that it has written. After
// an error it cannot be used any more.
type Writer struct {
	// Progress is called with the number of nodes that Write has written so far. It may be nil.
	Progress func(nodes int)

	to    coord.Store
	guard *coord.Guard
	has   contents
}

// NewWriter returns a writer for a target that has the given nodes. It removes those that a plan lacks. If guard is not
// nil, writes fail with coord.ErrFenced once it no longer holds.
func NewWriter(to coord.Store, guard *coord.Guard, nodes []coord.Node) *Writer {
	return &Writer{to: to, guard: guard, has: contentsOf(nodes)}
}

// Write makes the target equal to the plan, and returns the number of nodes that it has changed.
func (w *Writer) Write(ctx context.Context, p *Plan) (int, error) {
	written := map[string]bool{}
	for _, next := range p.steps() {
		for ops := next(w.has); len(ops) > 0; ops = next(w.has) {
			for chunk := range slices.Chunk(ops, writeChunk) {
				if err := w.apply(ctx, chunk); err != nil {
					return len(written), err
				}
				for _, op := range chunk {
					written[op.Path] = true
				}
				if w.Progress != nil {
					w.Progress(len(written))
				}
			}
		}
	}
	return len(written), nil
}

// apply writes one batch, and compares the result.
func (w *Writer) apply(ctx context.Context, ops []coord.Op) error {
	results, err := w.to.Batch(ctx, w.guard, ops)
	if err != nil {
		return err
	}
	paths := make([]string, len(ops))
	for i, op := range ops {
		if err := results[i].Err; err != nil && !wasDone(op, err) {
			return fmt.Errorf("%s %s: %w", op.Kind, op.Path, err)
		}
		paths[i] = op.Path
	}
	reads, err := readEach(ctx, w.to, paths)
	if err != nil {
		return fmt.Errorf("read the target back: %w", err)
	}
	for i, r := range reads {
		switch op := ops[i]; {
		case op.Kind == coord.OpDelete && errors.Is(r.Err, coord.ErrNoNode):
			delete(w.has, op.Path)
		case op.Kind != coord.OpDelete && r.Err == nil && (results[i].Err != nil || bytes.Equal(r.Data, op.Data)):
			w.has[op.Path] = r.Node
		default:
			return fmt.Errorf("after the copy, %s differs in the target", op.Path)
		}
	}
	return nil
}

// wasDone reports whether an operation has failed because of an earlier attempt, or of another writer. The plan then
// judges the node as it is.
func wasDone(op coord.Op, err error) bool {
	return errors.Is(err, coord.ErrNodeExists) || errors.Is(err, coord.ErrBadVersion) ||
		op.Kind == coord.OpDelete && errors.Is(err, coord.ErrNoNode)
}
