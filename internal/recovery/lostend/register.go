// Package lostend reconciles the coordinators with logs that may have lost their ends. A broker enters such a log in
// the Register before it leads with it. The Reconciler of each broker then does the part of the coordinators and
// leaders there. docs/internals/lost-ends.md has the rules.
package lostend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

const (
	// storeTimeout limits a change of the register, for which the controller's requests may wait.
	storeTimeout = 10 * time.Second
	// retryPause is the time between two attempts after a failure.
	retryPause = 250 * time.Millisecond
	// repairsMax and groupBytesMax limit the size of a loss's node. The log has all repairs.
	repairsMax    = 200
	groupBytesMax = 500
)

// RegisterOptions configure a Register. All fields are required.
type RegisterOptions struct {
	Log      *slog.Logger
	Store    coord.Store
	Failures *background.Failures
	Clock    *clock.Compared
	Versions func() coord.Versions
}

// Register has the losses of the cluster, which it keeps in the metadata store. It is safe for concurrent use.
type Register struct {
	o       RegisterOptions
	reading chan struct{} // has an element during a read, so that no view replaces a later one
	view    atomic.Pointer[view]
	changed wait.Signal
}

// OpenRegister reads the losses, which a broker must know before it leads or coordinates anything.
func OpenRegister(ctx context.Context, o RegisterOptions) (*Register, error) {
	r := &Register{o: o, reading: make(chan struct{}, 1), changed: wait.NewSignal()}
	r.view.Store(newView(nil))
	return r, r.read(ctx)
}

var (
	readTask = background.Task{Name: "reading of lost log ends",
		Effect: "After a power cut or an unclean election, groups may skip records, and transactions may hang."}
	noteTask = background.Task{Name: "entry of lost log ends", Effect: "The broker takes no new leaderships."}
)

// Run follows the store until ctx ends.
func (r *Register) Run(ctx context.Context) error {
	w := r.o.Store.NewWatcher()
	defer w.Close()
	w.Add(coord.LossesPath, coord.WatchNode)
	for {
		err := r.read(ctx)
		if ctx.Err() != nil {
			return nil
		}
		r.o.Failures.Note(readTask, err)
		if err != nil {
			wait.Sleep(ctx, retryPause)
			continue
		}
		r.changed.Set()
		if err := coord.AwaitChange(ctx, w, 0); err != nil {
			return err
		}
	}
}

// read replaces the view. It leaves out a damaged node, which would otherwise keep all brokers from starting.
func (r *Register) read(ctx context.Context) error {
	select {
	case r.reading <- struct{}{}:
		defer func() { <-r.reading }()
	case <-ctx.Done():
		return ctx.Err()
	}
	names, err := coord.List(ctx, r.o.Store, coord.LossesPath)
	if err != nil {
		return fmt.Errorf("list %s: %w", coord.LossesPath, err)
	}
	var reads coord.Reads
	states, ends := map[string]*coord.Found[coord.Loss]{}, map[string]*coord.Found[[]cluster.LostEnd]{}
	for _, l := range r.view.Load().losses {
		ends[l.name] = &coord.Found[[]cluster.LostEnd]{Value: l.ends}
	}
	for _, name := range names {
		states[name] = coord.Read(&reads, coord.LossPath(name), coord.DecodeLoss)
		if ends[name] == nil {
			ends[name] = coord.Read(&reads, coord.LostEndsPath(name), coord.DecodeLostEnds)
		}
	}
	if err := reads.Do(ctx, r.o.Store); err != nil {
		return fmt.Errorf("read %s: %w", coord.LossesPath, err)
	}
	var losses []*loss
	var damage error
	for _, name := range names {
		state := states[name]
		switch err := cmp.Or(state.Err, ends[name].Err); {
		case err == nil:
			losses = append(losses, &loss{Loss: state.Value, name: name, version: state.Stat.Version, ends: ends[name].Value})
		case !errors.Is(err, coord.ErrNoNode):
			damage = fmt.Errorf("%s cannot be read; delete it, and restart the broker: %w", state.Path, err)
		}
	}
	r.o.Failures.NoteFinal(readTask.Of(coord.LossesPath, ""), damage, nil)
	r.view.Store(newView(losses))
	return nil
}

// Enter stores lost ends. Latest knows them afterwards.
func (r *Register) Enter(ends []cluster.LostEnd) error {
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	l := coord.Loss{AtMs: r.o.Clock.Stamp(), ReportOnly: !r.o.Versions().OnlyKlamm()}
	err := coord.Retry(ctx, func() error { return r.enter(ctx, l, ends) })
	failedAt := time.Now()
	r.o.Failures.NoteUntil(noteTask, err, func() bool { return time.Since(failedAt) > time.Minute }) // another broker leads
	return err
}

func (r *Register) enter(ctx context.Context, l coord.Loss, ends []cluster.LostEnd) (err error) {
	if !l.ReportOnly {
		if l.Pending, err = r.coordinators(ctx); err != nil {
			return err
		}
	}
	if err := coord.EnsurePath(ctx, r.o.Store, coord.LossesPath, nil); err != nil {
		return fmt.Errorf("create %s: %w", coord.LossesPath, err)
	}
	for name, data := range coord.EncodeLostEnds(ends) {
		err := r.write(ctx, coord.Create(coord.LossPath(name), coord.EncodeLoss(l)), coord.Create(coord.LostEndsPath(name), data))
		if err != nil && !errors.Is(err, coord.ErrNodeExists) {
			return fmt.Errorf("create %s: %w", coord.LossPath(name), err)
		}
	}
	return r.read(ctx)
}

// coordinators returns the partitions of the coordinators' topics. A broker that has just started may have no metadata.
func (r *Register) coordinators(ctx context.Context) (map[string][]int32, error) {
	all := map[string][]int32{}
	for _, name := range []string{cluster.GroupOffsetsTopic, cluster.TransactionStateTopic} {
		topic, err := coord.ReadTopic(ctx, r.o.Store, name)
		if err != nil {
			return nil, err
		}
		if len(topic.Partitions) > 0 {
			all[name] = slices.Sorted(maps.Keys(topic.Partitions))
		}
	}
	return all, nil
}

func (r *Register) write(ctx context.Context, ops ...coord.Op) error {
	_, err := r.o.Store.Multi(ctx, append(ops, coord.Set(coord.LossesPath, nil, coord.AnyVersion))...)
	return err
}

// change edits the node of a loss, unless it is gone.
func (r *Register) change(ctx context.Context, name string, edit func(*coord.Loss)) error {
	for {
		var reads coord.Reads
		l := coord.Read(&reads, coord.LossPath(name), coord.DecodeLoss)
		if err := reads.Do(ctx, r.o.Store); err != nil || !l.Exists() {
			return err
		}
		if l.Err != nil {
			return l.Err
		}
		edit(&l.Value)
		err := r.write(ctx, coord.Set(l.Path, coord.EncodeLoss(l.Value), l.Stat.Version))
		if !coord.IsConflict(err) {
			return err
		}
	}
}

// noteProgress stores that coordinators have done their part of a loss, and what was repaired.
func (r *Register) noteProgress(ctx context.Context, name string, done []cluster.TopicPartition, repairs []coord.Repair) error {
	if len(done)+len(repairs) == 0 {
		return nil
	}
	return r.change(ctx, name, func(l *coord.Loss) {
		l.ProgressMs = r.o.Clock.Stamp()
		for topic, partitions := range l.Pending {
			l.Pending[topic] = slices.DeleteFunc(partitions, func(n int32) bool {
				return slices.Contains(done, cluster.TopicPartition{Topic: topic, Partition: n})
			})
		}
		maps.DeleteFunc(l.Pending, func(_ string, left []int32) bool { return len(left) == 0 })
		for _, repair := range repairs {
			if len(l.Repairs) < repairsMax && len(repair.Group) <= groupBytesMax {
				l.Repairs = append(l.Repairs, repair)
			}
		}
	})
}

// expire removes the losses that are reconciled and old enough.
func (r *Register) expire(ctx context.Context) error {
	for _, l := range r.view.Load().losses {
		if len(l.Pending) > 0 || r.age(l) < keptFor {
			continue
		}
		err := r.write(ctx, coord.Delete(coord.LostEndsPath(l.name), coord.AnyVersion), coord.Delete(coord.LossPath(l.name), l.version))
		if err != nil && !errors.Is(err, coord.ErrNoNode) { // another broker was faster
			return fmt.Errorf("delete %s: %w", coord.LossPath(l.name), err)
		}
	}
	return nil
}

// keptFor is longer than a loss is reported, because an offline partition or a topic in the trash may still need it.
const keptFor = 30 * 24 * time.Hour

func (r *Register) age(l *loss) time.Duration {
	return time.Duration(r.o.Clock.Millis()-l.AtMs) * time.Millisecond
}
