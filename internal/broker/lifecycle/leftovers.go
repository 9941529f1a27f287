package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// leftoversEvery is the longest pause between two checks of the records: a removal may have failed.
const leftoversEvery = time.Minute

var leftoversTask = background.Task{Name: "removal of leftovers", Effect: "Replicas of deleted topics still take disk space."}

// Leftovers removes replicas that were deleted (W15) or moved to other brokers (W20) while this broker was away. For
// deleted topics the controller leaves a record in the store, by topic id. Leftovers reads the records before the
// broker handles the first request of a controller, and whenever a record is added: the broker may only have seemed
// to be away.
type Leftovers struct {
	b        Broker
	replicas *replica.Manager
	// toRemove counts the records whose replicas could not be removed at the last check.
	toRemove atomic.Int64
	// kept counts logs that stay although the store does not assign them to this broker, see commitlog.Log.Keep.
	kept atomic.Int64
	// renewed has an entry after the broker registered again. Requests from before that may have added replicas that
	// were moved away meanwhile.
	renewed wait.Signal
}

// NewLeftovers returns the Leftovers of a broker with open logs.
func NewLeftovers(b Broker, replicas *replica.Manager) *Leftovers {
	return &Leftovers{b: b, replicas: replicas, renewed: wait.NewSignal()}
}

// ToRemove returns the number of deleted topics that still have replicas here.
func (l *Leftovers) ToRemove() int64 { return l.toRemove.Load() }

// Kept returns the number of logs that a person has to decide about.
func (l *Leftovers) Kept() int64 { return l.kept.Load() }

// RegisteredAgain schedules another check of all replicas.
func (l *Leftovers) RegisteredAgain() { l.renewed.Set() }

// RemoveAtStart does the first check. It fails only if ctx ends: Run checks again when the store answers.
func (l *Leftovers) RemoveAtStart(ctx context.Context) error {
	if err := l.remove(ctx); err != nil {
		l.b.Log.Warn("cannot remove the replicas of deleted topics, retrying", "err", err, "pause", leftoversEvery)
	}
	if err := l.removeUnassigned(ctx, l.b.Logs.Logs()); err != nil {
		l.b.Log.Warn("cannot read which replicas were moved to other brokers; their files stay until the next start", "err", err)
	}
	return ctx.Err()
}

// Run checks the records whenever they change, and all replicas after each new registration, until ctx ends. At least
// once a minute it also checks the replicas that the metadata has on other brokers.
func (l *Leftovers) Run(ctx context.Context) error {
	root := coord.LeftoversOfPath(l.b.ID)
	w := l.b.Store.NewWatcher()
	defer w.Close()
	w.Add(root, coord.WatchChildren)
	for {
		err := l.remove(ctx)
		l.b.Logs.Failures().Note(leftoversTask, err)
		if err != nil && ctx.Err() == nil {
			l.b.Log.Warn("cannot remove the replicas of deleted topics, retrying", "err", err, "pause", leftoversEvery)
		}
		if renewed, err := l.await(ctx, w); err != nil {
			return nil
		} else if renewed {
			if err := l.removeUnassigned(ctx, l.b.Logs.Logs()); err != nil && ctx.Err() == nil {
				l.b.Log.Warn("cannot read which replicas were moved to other brokers; their files stay until this broker registers or starts again", "err", err)
			}
		} else if moved := l.replicas.MovedAway(); len(moved) > 0 {
			if err := l.removeUnassigned(ctx, moved); err != nil && ctx.Err() == nil {
				l.b.Log.Warn("cannot remove replicas that were moved to other brokers, retrying", "err", err,
					"pause", leftoversEvery)
			}
		}
	}
}

// await waits until the records may have changed, the broker has registered again, or leftoversEvery has passed. It
// returns an error if ctx or the store has ended.
func (l *Leftovers) await(ctx context.Context, w coord.Watcher) (renewed bool, err error) {
	next, cancel := context.WithTimeout(ctx, leftoversEvery)
	defer cancel()
	changed := make(chan error, 1)
	go func() {
		_, err := w.Next(next)
		changed <- err
	}()
	select {
	case <-l.renewed:
		renewed = true
		cancel()
		err = <-changed
	case err = <-changed:
	}
	if ctx.Err() != nil || errors.Is(err, coord.ErrClosed) {
		return false, coord.ErrClosed
	}
	return renewed, nil
}

// remove removes the replicas that the records name, and then the records.
func (l *Leftovers) remove(ctx context.Context) error {
	records, err := coord.ReadLeftovers(ctx, l.b.Store, l.b.ID)
	if err != nil {
		return err
	}
	var errs []error
	open := len(records)
	defer func() { l.toRemove.Store(int64(open)) }()
	if len(records) == 0 {
		return nil
	}
	putBack, err := l.lastPutBack(ctx)
	if err != nil {
		return err
	}
	byID := groupByID(l.b.Logs.Logs())
	for _, r := range records {
		// A record in a backup says nothing about what was written after the backup.
		doubted := r.TimestampMs <= putBack.Value.AtMs
		if err := l.removeUnderOtherNames(ctx, r, byID[r.TopicID], doubted); err != nil {
			errs = append(errs, err)
			continue
		}
		before := l.replicas.Hosted(r.Topic, r.Partitions) // before the assignment is read
		there, wanted, err := l.isWanted(ctx, r)
		if wanted || err != nil {
			errs = append(errs, err)
			continue
		}
		if there {
			r.Partitions = l.notKept(r.Topic, r.Partitions)
		} else {
			// The id proves that all its logs are meant. The record may lack those that a reassignment had moved away.
			r.Partitions = slices.Concat(r.Partitions, byID[r.TopicID][r.Topic])
			slices.Sort(r.Partitions)
			r.Partitions = slices.Compact(r.Partitions)
			before = nil
			if err := l.release(r, doubted); err != nil {
				errs = append(errs, err)
				continue
			}
		}
		n, err := l.replicas.RemoveLeftovers(r.Topic, r.TopicID, r.Partitions, before)
		if n > 0 {
			l.b.Log.Info("removed replicas of a topic that was deleted while this broker was down", "topic", r.Topic, "id",
				r.TopicID, "replicas", n)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("topic %s, id %s: %w", r.Topic, r.TopicID, err))
			continue
		}
		_, err = l.b.Store.Multi(ctx, coord.Delete(coord.LeftoverPath(l.b.ID, r.TopicID), coord.AnyVersion))
		if err != nil && !errors.Is(err, coord.ErrNoNode) {
			errs = append(errs, fmt.Errorf("delete the record of topic %s: %w", r.Topic, err))
			continue
		}
		open--
	}
	return errors.Join(errs...)
}

// isWanted reports whether the topic of a record exists, and whether one of the record's replicas is assigned to this
// broker. Then the record has to wait: the deletion has not ended yet, or the replica was moved away and back.
func (l *Leftovers) isWanted(ctx context.Context, r coord.Leftover) (there, wanted bool, err error) {
	t, err := coord.ReadTopic(ctx, l.b.Store, r.Topic)
	if err != nil || t.ID != r.TopicID {
		return false, false, err
	}
	return true, slices.ContainsFunc(r.Partitions, func(p int32) bool {
		return slices.Contains(t.Partitions[p].Replicas, l.b.ID)
	}), nil
}

// removeUnassigned removes replicas that were moved to other brokers while this one was away (W20). The topic must
// exist with the same id, and its assignment must not contain this broker. Logs that are newer than the store
// (rollback.StoreWitness) and logs of unknown topics and partitions stay.
//
// It runs before the broker handles the first request of a controller, and after the broker registered again. By then
// the broker rejects requests that were sent to its former registration. At other times it only gets logs that a
// controller's metadata has moved away, too.
func (l *Leftovers) removeUnassigned(ctx context.Context, among []*commitlog.Log) error {
	defer l.countKept()
	logs := map[string][]*commitlog.Log{}
	partitions := map[string][]int32{}
	for _, log := range among {
		if tp := log.TopicPartition(); !log.TopicID().IsZero() {
			logs[tp.Topic], partitions[tp.Topic] = append(logs[tp.Topic], log), append(partitions[tp.Topic], tp.Partition)
		}
	}
	names := slices.Sorted(maps.Keys(partitions))
	before := map[string]replica.Hosted{}
	for _, name := range names {
		before[name] = l.replicas.Hosted(name, partitions[name])
	}
	topics, err := coord.ReadTopics(ctx, l.b.Store, names)
	if err != nil {
		return err
	}
	var errs []error
	var strangers []*commitlog.Log
	for _, name := range names {
		t := topics[name]
		// The logs of a name can belong to different topics. AssignTopicID accepts the id if the log may have it.
		var known []int32
		for _, log := range logs[name] {
			p := log.TopicPartition().Partition
			if _, has := t.Partitions[p]; has && (log.TopicID() == t.ID || log.AssignTopicID(t.ID) == nil) {
				known = append(known, p)
			} else {
				strangers = append(strangers, log)
			}
		}
		moved := slices.DeleteFunc(l.notKept(name, known), func(p int32) bool {
			return slices.Contains(t.Partitions[p].Replicas, l.b.ID)
		})
		if len(moved) == 0 {
			continue
		}
		n, err := l.replicas.RemoveLeftovers(name, t.ID, moved, before[name])
		l.b.Log.Info("removed replicas that were moved to other brokers while this one was down or unreachable", "topic",
			name, "replicas", n)
		errs = append(errs, err)
	}
	errs = append(errs, l.trashFormerNames(ctx, strangers, topics))
	for _, log := range strangers {
		errs = append(errs, l.keepUnknown(log))
	}
	return errors.Join(errs...)
}

// DeletedWhileAway returns a function that reports whether a log belongs to a topic that was deleted while the
// broker, or one of its log dirs, was away.
func DeletedWhileAway(ctx context.Context, store coord.Store, id cluster.BrokerID) (func(cluster.TopicPartition, cluster.TopicID) bool, error) {
	records, err := coord.ReadLeftovers(ctx, store, id)
	if err != nil {
		return nil, err
	}
	return func(tp cluster.TopicPartition, topic cluster.TopicID) bool {
		return slices.ContainsFunc(records, func(l coord.Leftover) bool {
			return l.TopicID == topic && l.Topic == tp.Topic && slices.Contains(l.Partitions, tp.Partition)
		})
	}, nil
}
