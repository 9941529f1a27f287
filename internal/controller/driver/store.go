package driver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/controller"
	"klamm/internal/controller/storeops"
	"klamm/internal/coord"
)

// treesInFlight limits the number of topics whose nodes are deleted at the same time.
const treesInFlight = 64

// runStore runs one operation of the core and always returns its result. If the end of the session or of Run cuts it
// short, the outcome is Closed.
func (d *Driver) runStore(op controller.Store) controller.StoreResult {
	s := d.session.Load()
	if !wait.Sleep(s.ctx, time.Duration(op.DelayMs)*time.Millisecond) {
		return controller.StoreResult{Token: op.Token, Outcome: controller.Closed, Err: "the session has ended"}
	}
	if _, elects := op.Op.(controller.Elect); elects && d.beforeElection != nil {
		d.beforeElection(s.ctx)
	}
	runner := storeops.Runner{
		Store: d.store, Session: s, Log: d.log, FeatureLayout: d.versions.FeatureLayout, StatesAtOnce: coord.StatesAtOnce, TreesInFlight: treesInFlight,
		Pieces: &d.pieces, Wall: d.wall, Marked: d.history.marked,
		DeletedBy: func(topic string) string {
			_, who := d.DeletionAsked(topic)
			return who
		},
	}
	started := time.Now()
	result := runner.Run(s.ctx, op)
	d.status.storeTime.observe(time.Since(started))
	return result
}

// removeControllerNode removes /controller if it belongs to this driver's session. It is used after a failure of the
// core and at the end of Run, so that another broker need not wait for the end of the session. It is fenced by the
// present epoch, which is ours while /controller is.
func (d *Driver) removeControllerNode(ctx context.Context, s coord.Session) error {
	node, err := d.store.Get(ctx, coord.ControllerPath)
	if errors.Is(err, coord.ErrNoNode) || err == nil && node.Stat.EphemeralOwner != s.ID() {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read controller: %w", err)
	}
	epoch, err := d.store.Get(ctx, coord.ControllerEpochPath)
	if err != nil {
		return fmt.Errorf("read controller epoch: %w", err)
	}
	term := coord.Term{Controller: d.cfg.ID, EpochVersion: epoch.Stat.Version}
	if err := coord.Resign(ctx, d.store, term); err != nil && !errors.Is(err, coord.ErrFenced) {
		return err
	}
	return nil
}
