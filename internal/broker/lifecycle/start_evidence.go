package lifecycle

import (
	"context"
	"fmt"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// StartEvidence finds out whether the log dirs still hold all records that this broker has acknowledged. Each start
// gives the log dirs new names, and the coordination store keeps them. A dir with another name, or without one, was
// replaced or restored.
type StartEvidence struct {
	b      Broker
	dirs   int               // configured log dirs
	starts commitlog.Witness // the names of this start
}

// NewStartEvidence returns the StartEvidence of a broker with open logs.
func NewStartEvidence(b Broker, dirs int) *StartEvidence {
	return &StartEvidence{b: b, dirs: dirs}
}

// ReadWitness returns the names that the store has for the log dirs of a broker.
func ReadWitness(ctx context.Context, store coord.Store, id cluster.BrokerID) (commitlog.Witness, error) {
	var known coord.KlammBroker
	err := coord.Retry(ctx, func() (err error) {
		known, err = coord.ReadKlammBroker(ctx, store, id)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the names of the log dirs: %w", err)
	}
	return known.LogDirs, nil
}

// Judge compares the log dirs with the names in the store. Replicas that may lack records do not lead where others
// have more (see replica.Manager). It runs before the registration, because the controller may ask a registered
// broker to lead.
func (e *StartEvidence) Judge(ctx context.Context) error {
	known, err := ReadWitness(ctx, e.b.Store, e.b.ID)
	if err != nil {
		return err
	}
	if e.starts, err = e.b.Logs.JudgeStart(known); err != nil {
		e.b.Log.Error("cannot mark replicas that may lack records; their log dir is offline now. Check the disk", "err", err)
	}
	return nil
}

// Remember writes the names of this start to the store. It runs after the registration, which rejects a second broker
// with the same id: that one must not change the names of the first one's log dirs.
func (e *StartEvidence) Remember(ctx context.Context) error {
	err := coord.Retry(ctx, func() error {
		return e.write(ctx, e.starts)
	})
	if err != nil {
		return fmt.Errorf("write the names of the log dirs: %w", err)
	}
	return nil
}

// namedWithin is the time for a controller to send the first requests for all replicas of a broker.
const namedWithin = 30 * time.Second

// EndDoubts ends the doubts of this start when a controller has had the time to name all replicas, and deletes the
// names of lost log dirs from the store. It returns when ctx ends. It only writes while the broker is registered,
// because another process may have its id otherwise.
func (e *StartEvidence) EndDoubts(ctx context.Context, registered func() bool) error {
	for {
		named := e.b.Logs.SettledStart() != nil
		if !wait.Sleep(ctx, namedWithin) {
			return nil
		}
		settled := e.b.Logs.SettledStart()
		if named && settled != nil && registered() && e.forgetLostDirs(ctx, settled) {
			break
		}
	}
	e.b.Logs.EndDoubts()
	<-ctx.Done()
	return nil
}

// forgetLostDirs makes one attempt to store the names, so that no write follows the end of the registration.
func (e *StartEvidence) forgetLostDirs(ctx context.Context, settled commitlog.Witness) bool {
	if len(e.starts) <= e.dirs {
		return true
	}
	err := e.write(ctx, settled)
	if err != nil && ctx.Err() == nil {
		e.b.Log.Warn("cannot delete the names of lost log dirs from the store, retrying", "err", err)
	}
	return err == nil
}

func (e *StartEvidence) write(ctx context.Context, logDirs []string) error {
	member := e.b.Member
	member.LogDirs = logDirs
	return coord.WriteKlammBroker(ctx, e.b.Store, e.b.ID, member)
}
