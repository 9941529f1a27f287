package lifecycle

import (
	"errors"
	"fmt"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// keepUnknown marks logs of partitions that the store does not know, or knows with another topic id, although no
// controller has recorded their deletion. They are leftovers, or newer than a store that was restored from a backup, so
// a person decides.
func (l *Leftovers) keepUnknown(topic string, partitions []int32) error {
	var errs []error
	for _, p := range partitions {
		log, there := l.b.Logs.Get(cluster.TopicPartition{Topic: topic, Partition: p})
		if !there || log.Kept() {
			continue
		}
		if err := log.Keep(); err != nil {
			errs = append(errs, fmt.Errorf("keep the log of %s: %w", log.TopicPartition(), err))
			continue
		}
		if log.Kept() {
			l.b.Log.Warn("the coordination store does not contain the partition of this log; keeping the log until you restore or delete it. See "+RestoreHelp,
				"partition", log.TopicPartition().String(), "id", log.TopicID(), "dir", log.Dir())
		}
	}
	return errors.Join(errs...)
}

// notKept returns the partitions whose logs may be removed.
func (l *Leftovers) notKept(topic string, partitions []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(partitions), func(p int32) bool {
		log, there := l.b.Logs.Get(cluster.TopicPartition{Topic: topic, Partition: p})
		return there && log.Kept()
	})
}

// release permits the removal of kept logs whose deletion a controller has recorded. The topic id proves that they
// are meant.
func (l *Leftovers) release(r coord.Leftover) error {
	for _, p := range r.Partitions {
		tp := cluster.TopicPartition{Topic: r.Topic, Partition: p}
		if log, there := l.b.Logs.Get(tp); there && log.TopicID() == r.TopicID {
			if err := log.Release(); err != nil {
				return fmt.Errorf("release the log of %s: %w", tp, err)
			}
		}
	}
	return nil
}

func (l *Leftovers) countKept() {
	n := 0
	for _, log := range l.b.Logs.Logs() {
		if log.Kept() {
			n++
		}
	}
	l.kept.Store(int64(n))
}
