package rollback

import (
	"context"
	"fmt"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// LogDirWitness finds out whether the log dirs still hold all records that this broker has acknowledged. Each start
// gives the log dirs new names, and the metadata store keeps them. A dir with another name, or without one, was
// replaced or restored.
type LogDirWitness struct {
	b      lifecycle.Broker
	dirs   int               // configured log dirs
	starts commitlog.Witness // the names of this start
}

// NewLogDirWitness returns the LogDirWitness of a broker with open logs.
func NewLogDirWitness(b lifecycle.Broker, dirs int) *LogDirWitness {
	return &LogDirWitness{b: b, dirs: dirs}
}

// ReadLogDirNames returns the names that the store has for the log dirs of a broker.
func ReadLogDirNames(ctx context.Context, store coord.Store, id cluster.BrokerID) (commitlog.Witness, error) {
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
func (w *LogDirWitness) Judge(ctx context.Context) error {
	known, err := ReadLogDirNames(ctx, w.b.Store, w.b.ID)
	if err != nil {
		return err
	}
	if w.starts, err = w.b.Logs.JudgeStart(known); err != nil {
		w.b.Log.Error("cannot mark replicas that may lack records; their log dir is offline now. Check the disk", "err", err)
	}
	return nil
}

// Remember writes the names of this start to the store. It runs after the registration, which rejects a second broker
// with the same id: that one must not change the names of the first one's log dirs.
func (w *LogDirWitness) Remember(ctx context.Context) error {
	err := coord.Retry(ctx, func() error {
		return w.write(ctx, w.starts)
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
func (w *LogDirWitness) EndDoubts(ctx context.Context, registered func() bool) error {
	for {
		named := w.b.Logs.SettledStart() != nil
		if !wait.Sleep(ctx, namedWithin) {
			return nil
		}
		settled := w.b.Logs.SettledStart()
		if named && settled != nil && registered() && w.forgetLostDirs(ctx, settled) {
			break
		}
	}
	w.b.Logs.EndDoubts()
	<-ctx.Done()
	return nil
}

// forgetLostDirs makes one attempt to store the names, so that no write follows the end of the registration.
func (w *LogDirWitness) forgetLostDirs(ctx context.Context, settled commitlog.Witness) bool {
	if len(w.starts) <= w.dirs {
		return true
	}
	err := w.write(ctx, settled)
	if err != nil && ctx.Err() == nil {
		w.b.Log.Warn("cannot delete the names of lost log dirs from the store, retrying", "err", err)
	}
	return err == nil
}

func (w *LogDirWitness) write(ctx context.Context, logDirs []string) error {
	member := w.b.Member
	member.LogDirs = logDirs
	return coord.WriteKlammBroker(ctx, w.b.Store, w.b.ID, member)
}
