package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"time"

	"klamm/internal/controller"
	"klamm/internal/controller/storeops"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
)

// store is the metadata store: a tree in memory, on which the controllers run the store operations that klamm
// ships. Brokers, users and tools write the same nodes as real ones (store_others.go).
type store struct {
	view
	w        *World
	engine   *memstore.Engine
	tree     *memstore.Client
	sessions map[int64]coord.Session
	// zxid is the id of changes. It only grows with registrations, topics, markers and notifications, so that broker
	// epochs in traces are small and do not depend on the number of other writes.
	zxid int64
	// running is the controller's operation in progress, or nil.
	running *operation
}

func newStore(w *World) *store {
	s := &store{view: newView(), w: w, engine: memstore.New(), sessions: map[int64]coord.Session{}}
	s.tree, s.engine.ChangeID = s.engine.Client(), func() int64 { return s.zxid }
	must(coord.EnsurePersistentPaths(context.Background(), s.tree))
	s.engine.Observe = s.observe
	return s
}

// must panics if a call fails that has no injected fault.
func must(err error) {
	if err != nil {
		panic(fmt.Sprint("sim: ", err))
	}
}

// fault is the fault of one store operation.
type fault uint8

const (
	noFault     fault = iota
	unavailable       // nothing applied, and the client knows
	lostBefore        // nothing applied, the client does not know
	lostAfter         // applied, the client does not know
	lostMiddle        // a part of the nodes written, the client does not know
)

var quiet = slog.New(slog.DiscardHandler)

// execute runs an operation for a node's controller.
func (s *store) execute(n *Node, e controller.Store, f fault) controller.StoreResult {
	failed := controller.StoreResult{Token: e.Token, Outcome: controller.UnknownOutcome, Err: "simulated"}
	switch {
	case n.session == 0:
		return controller.StoreResult{Token: e.Token, Outcome: controller.Closed, Err: "session expired"}
	case f == unavailable:
		failed.Outcome = controller.Unavailable
		return failed
	case f == lostBefore:
		return failed
	}
	s.running = &operation{Client: s.tree, w: s.w, node: n, effect: e, writesLeft: math.MaxInt}
	defer func() { s.running = nil }()
	if f == lostMiddle {
		s.running.writesLeft = s.w.rng.IntN(8)
	}
	runner := storeops.Runner{
		Store: s.running, Session: s.sessions[n.session], Log: quiet, FeatureLayout: 2,
		StatesAtOnce:  0, // so that small topics can be restored in pieces
		TreesInFlight: 1, // so that the order is repeatable
		Wall:          func(t controller.Time) int64 { return int64(t) },
		Marked:        func(string, time.Time) {},
		DeletedBy:     func(string) string { return "" },
	}
	if result := runner.Run(context.Background(), e); f == noFault {
		return result
	}
	return failed
}

// operation is the tree as one operation of a controller sees it. It injects the faults of single writes.
type operation struct {
	*memstore.Client
	w          *World
	node       *Node
	effect     controller.Store
	writesLeft int // until the connection breaks
}

// Batch implements coord.Store. The nodes are written one after the other, so the connection can break between them.
func (o *operation) Batch(ctx context.Context, guard *coord.Guard, ops []coord.Op) ([]coord.OpResult, error) {
	if _, err := o.Client.Batch(ctx, guard, nil); err != nil {
		return nil, err
	}
	results := make([]coord.OpResult, len(ops))
	for i, op := range ops {
		if err := o.refusal(op.Path); err != nil {
			results[i] = coord.OpResult{Path: op.Path, Err: err}
			continue
		}
		if o.writesLeft--; o.writesLeft < 0 {
			return nil, coord.ErrUnknownOutcome
		}
		written, err := o.Client.Batch(ctx, guard, ops[i:i+1])
		if err != nil {
			return nil, err
		}
		results[i] = written[0]
	}
	return results, nil
}

// DeleteTree implements coord.Store. If the connection breaks, only some of the nodes are deleted.
func (o *operation) DeleteTree(ctx context.Context, guard *coord.Guard, path string) error {
	if _, err := o.Client.Batch(ctx, guard, nil); err != nil {
		return err
	}
	if err := o.refusal(path); err != nil {
		return err
	}
	return o.deleteNodes(ctx, guard, path)
}

// deleteNodes deletes a node after its children.
func (o *operation) deleteNodes(ctx context.Context, guard *coord.Guard, path string) error {
	children, err := coord.List(ctx, o, path)
	must(err)
	for _, name := range children {
		if err := o.deleteNodes(ctx, guard, path+"/"+name); err != nil {
			return err
		}
	}
	if o.writesLeft--; o.writesLeft < 0 {
		return coord.ErrUnknownOutcome
	}
	return o.Client.DeleteTree(ctx, guard, path)
}

var errRefused = errors.New("simulated")

// refusal returns an error for the nodes of protected topics, and at random for other nodes of topics. The latter is
// like a node that is too large or whose permissions change.
func (o *operation) refusal(path string) error {
	if below, ok := strings.CutPrefix(path, coord.TopicsPath+"/"); ok {
		if topic, _, _ := strings.Cut(below, "/"); o.w.protected[topic] {
			return coord.ErrNoPermission
		}
	}
	switch o.effect.Op.(type) {
	case controller.CreatePartitionStates, controller.SetPartitionStates, controller.SetTopics, controller.DeleteTopicTrees,
		controller.DeleteTopicConfigs, controller.DeleteMarkers, controller.RecordLeftovers, controller.RecordDeletedTopics:
		if o.w.chance(o.w.faults.itemFails) {
			return errRefused
		}
	}
	return nil
}
