package lifecycle

import (
	"fmt"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// RestoreHelp is the page about stores that were restored from a backup.
const RestoreHelp = "docs/guide/runbook.md#when-the-metadata-is-older-than-the-records"

// keepUnknown marks the log of a partition that the store does not know, or knows with another topic id, although no
// controller has recorded its deletion. It is a leftover, or newer than a store that was restored from a backup, so
// a person decides.
func (l *Leftovers) keepUnknown(log *commitlog.Log) error {
	if now, _ := l.b.Logs.Get(log.TopicPartition()); now != log || log.Kept() {
		return nil
	}
	if err := log.Keep(); err != nil {
		return fmt.Errorf("keep the log of %s: %w", log.TopicPartition(), err)
	}
	if log.Kept() {
		l.b.Log.Warn("the metadata store does not contain the partition of this log; keeping the log until you restore or delete it. See "+RestoreHelp,
			"partition", log.TopicPartition().String(), "id", log.TopicID(), "dir", log.Dir())
	}
	return nil
}

// notKept returns the partitions whose logs may be removed.
func (l *Leftovers) notKept(topic string, partitions []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(partitions), func(p int32) bool {
		log, there := l.b.Logs.Get(cluster.TopicPartition{Topic: topic, Partition: p})
		return there && log.Kept()
	})
}

// release permits the removal of kept logs whose deletion a controller has recorded. The topic id proves that they
// are meant. If doubted is set, they may go to the trash, but no purge removes them.
func (l *Leftovers) release(r coord.Leftover, doubted bool) error {
	for _, p := range r.Partitions {
		tp := cluster.TopicPartition{Topic: r.Topic, Partition: p}
		if log, there := l.b.Logs.Get(tp); there && log.TopicID() == r.TopicID {
			release := log.Release
			if doubted {
				release = log.KeepInTrash
			}
			if err := release(); err != nil {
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
