// Package storeops runs the store effects of the controller's core as operations of the coordination port. It knows the
// paths and the JSON that the core does not. The driver and the simulator both use it.
package storeops

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"klamm/internal/controller"
	"klamm/internal/coord"
)

// Timeout limits one operation, or each piece of one that is split.
const Timeout = 30 * time.Second

// Runner runs operations under one session. All fields but Pieces are required.
type Runner struct {
	Store   coord.Store
	Session coord.Session
	Log     *slog.Logger
	// FeatureLayout is the JSON version of /feature, or 0 if features are not versioned.
	FeatureLayout int32
	// StatesAtOnce is the number of partitions above which a restored topic has first states (coord.StatesAtOnce).
	StatesAtOnce int
	// TreesInFlight limits the number of topics whose nodes are deleted at the same time.
	TreesInFlight int
	// Wall converts a time of the core to Unix milliseconds.
	Wall func(controller.Time) int64
	// Marked is called with the creation time of each deletion marker that was read.
	Marked func(topic string, at time.Time)
	// DeletedBy returns the principal that asked for the deletion of a topic, or "".
	DeletedBy func(topic string) string
	// Pieces splits large operations after a timeout. It must outlive the Runner.
	Pieces *PieceSize
}

// Run runs one operation of the core and always returns its result. The operation ends with ctx, or after Timeout.
// The outcome is Closed if ctx has ended, so ctx should end with the session.
func (r *Runner) Run(ctx context.Context, op controller.Store) controller.StoreResult {
	o := storeOp{Runner: r}
	if op.Fenced {
		o.guard = &coord.Guard{Path: coord.ControllerEpochPath, Version: op.ZkVersion}
	}
	try, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(Timeout, cancel)
	defer timeout.Stop()
	if r.Pieces != nil {
		split := *r
		split.Store = piecewise{r.Store, r.Pieces, func() { timeout.Reset(Timeout) }}
		o.Runner = &split
	}
	value, err := o.run(try, op.Op)
	if err != nil {
		if try.Err() != nil && ctx.Err() == nil {
			err = fmt.Errorf("no answer within %v: %w", Timeout, err)
		}
		outcome := outcomeOf(err, ctx, op.Fenced || isElection(op.Op))
		return controller.StoreResult{Token: op.Token, Outcome: outcome, Err: err.Error()}
	}
	return controller.StoreResult{Token: op.Token, Outcome: controller.Applied, Value: value}
}

// isElection reports whether the operation is an unfenced write.
func isElection(op controller.StoreOp) bool {
	switch op.(type) {
	case controller.CreateControllerEpoch, controller.Elect:
		return true
	default:
		return false
	}
}

// outcomeOf returns the outcome of an operation that failed as a whole.
func outcomeOf(err error, session context.Context, writes bool) controller.Outcome {
	switch {
	case errors.Is(err, coord.ErrFenced):
		return controller.Fenced
	case session.Err() != nil, errors.Is(err, coord.ErrSessionExpired), errors.Is(err, coord.ErrClosed):
		return controller.Closed
	case !isLinkError(err):
		return controller.Refused
	case errors.Is(err, coord.ErrUnavailable), !writes:
		return controller.Unavailable
	default:
		return controller.UnknownOutcome
	}
}

// isLinkError reports whether an error concerns the engine or the connection to it, and so every node. Other errors are
// the engine's answer for one node, such as a missing permission or too much data. They would be the same at the next
// attempt.
func isLinkError(err error) bool {
	return slices.ContainsFunc(linkErrors, func(e error) bool { return errors.Is(err, e) })
}

var linkErrors = []error{coord.ErrFenced, coord.ErrSessionExpired, coord.ErrClosed, coord.ErrUnknownOutcome, coord.ErrUnavailable,
	context.Canceled, context.DeadlineExceeded}

// storeOp is one operation in progress.
type storeOp struct {
	*Runner
	guard *coord.Guard // nil if the operation is not fenced
}

func (o *storeOp) run(ctx context.Context, op controller.StoreOp) (controller.StoreValue, error) {
	switch op := op.(type) {
	case controller.ReadController:
		return o.readController(ctx)
	case controller.ReadControllerEpoch:
		return o.readControllerEpoch(ctx)
	case controller.CreateControllerEpoch:
		return o.createControllerEpoch(ctx)
	case controller.Elect:
		return o.elect(ctx, op)
	case controller.DeleteController:
		return o.remove(ctx, []string{coord.ControllerPath})
	case controller.ReadBrokers:
		return o.readBrokers(ctx)
	case controller.ReadTopicNames:
		names, err := o.children(ctx, coord.TopicsPath)
		return controller.TopicNamesRead{Names: names}, err
	case controller.ReadTopics:
		return o.readTopics(ctx, op.Names)
	case controller.ReadPartitionStates:
		states, err := o.readStates(ctx, op.Partitions)
		return controller.StatesRead{States: states}, err
	case controller.ReadDeletionMarkers:
		return o.readMarkers(ctx)
	case controller.ReadTopicConfigs:
		return o.readTopicConfigs(ctx, op.Topics, op.Brokers)
	case controller.ReadLogDirEvents:
		return o.readLogDirEvents(ctx)
	case controller.ReadISRChanges:
		return o.readISRChanges(ctx)
	case controller.ReadProducerIDBlock:
		return o.readProducerIDBlock(ctx)
	case controller.ReadReassignments:
		return o.readReassignments(ctx)
	case controller.SetReassignments:
		return o.setReassignments(ctx, op)
	case controller.ReadPreferredElection:
		return o.readPreferredElection(ctx)
	case controller.DeletePreferredElection:
		return o.deleteAt(ctx, coord.PreferredElectionPath, op.Version)
	case controller.EnsureFeatures:
		return o.ensureFeatures(ctx)
	case controller.ReadFeatures:
		return o.readFeatures(ctx)
	case controller.SetFeatures:
		return o.setFeatures(ctx, op)
	case controller.CreatePartitionStates:
		return o.createStates(ctx, op)
	case controller.SetPartitionStates:
		return o.setStates(ctx, op.States)
	case controller.SetTopics:
		return o.setTopics(ctx, op.Topics)
	case controller.DeleteTopicTrees:
		return o.deleteTrees(ctx, op.Topics)
	case controller.DeleteTopicConfigs:
		return o.deleteTopicConfigs(ctx, op.Topics)
	case controller.DeleteMarkers:
		return o.deleteMarkers(ctx, op.Markers)
	case controller.RecordLeftovers:
		return o.recordLeftovers(ctx, op.Leftovers)
	case controller.RecordDeletedTopics:
		return o.recordDeletedTopics(ctx, op.Topics)
	case controller.ForgetKlammBrokers:
		paths := make([]string, len(op.Brokers))
		for i, id := range op.Brokers {
			paths[i] = coord.KlammBrokerPath(id)
		}
		return o.remove(ctx, paths)
	case controller.DeleteLogDirEvents:
		return o.deleteNotifications(ctx, coord.LogDirEventPath, op.Names)
	case controller.DeleteISRChanges:
		return o.deleteNotifications(ctx, coord.ISRChangePath, op.Names)
	case controller.SetProducerIDBlock:
		return o.setProducerIDBlock(ctx, op)
	default:
		panic(fmt.Sprintf("store operation %T has no implementation", op))
	}
}
