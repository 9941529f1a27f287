package rollback

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/broker/lifecycle"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Compare checks whether the metadata store is older than the logs of this broker: a backup was restored, or the
// configuration names a former store. There are two signs. Controllers write a leader epoch to the store before any
// broker learns of it, so a log cannot have a later one. And the store cannot be behind storeFile.
//
// If the store is older, Compare keeps the logs that it assigns to other brokers. It also raises the epochs in the
// store above those in the logs: otherwise brokers would take new leaders for old ones.
//
// It runs before each registration, because a store can also be restored while brokers run.
func (w *StoreWitness) Compare(ctx context.Context) error {
	known := w.inLogs() // read before the store, like the epochs of newerLogs
	newer, err := w.newerLogs(ctx)
	if err != nil {
		return fmt.Errorf("compare the logs with the metadata store: %w", err)
	}
	now, reason, err := w.wentBack(ctx)
	if err != nil {
		return fmt.Errorf("compare the metadata store with its last known position: %w", err)
	}
	if len(newer) == 0 && reason == "" {
		w.adopt(now)
		return w.skipProducerIDs(ctx, known)
	}
	w.isOther = true
	topic := ""
	if len(newer) > 0 {
		first := newer[0]
		topic = first.log.TopicPartition().Topic
		reason = fmt.Sprintf("broker %d has a log of %s with leader epoch %d, the store has epoch %d",
			w.b.ID, first.log.TopicPartition(), first.onDisk, first.inStore)
	}
	w.older.Store(&olderStore{noticed: time.Now(), evidence: reason, topic: topic})
	w.b.Log.Error("the metadata store is older than the logs. Either a backup was restored, or the configuration names a "+
		"former metadata store. klamm deletes no logs because of it, raises the leader epochs and elects the most complete "+
		"replicas. If this is the wrong store, stop all brokers and correct their configuration. See "+lifecycle.RestoreHelp,
		"store", w.name, "partitions", len(newer), "evidence", reason)
	var raised int
	err = coord.Retry(ctx, func() (err error) {
		note := coord.Restored{TimestampMs: time.Now().UnixMilli(), Broker: w.b.ID, Reason: reason}
		raised, err = coord.RaiseEpochs(ctx, w.b.Store, note, known)
		return err
	})
	if err != nil {
		return fmt.Errorf("raise the epochs of a metadata store that is older than the logs: %w", err)
	}
	w.b.Log.Info("raised the leader epochs in the metadata store above those in the logs", "partitions", raised)
	// A log that was moved here after the backup may have no later epoch. With the raised epochs it is kept, too.
	if _, err := w.newerLogs(ctx); err != nil {
		return fmt.Errorf("keep the logs that the metadata store assigns to other brokers: %w", err)
	}
	w.adopt(now)
	return nil
}

// olderStore is the last sign of an older store.
type olderStore struct {
	noticed         time.Time
	evidence, topic string
}

// olderStoreReported is the time for which WasOlder reports a sign. Nothing else shows it once the epochs are raised.
const olderStoreReported = 24 * time.Hour

// WasOlder returns the evidence if Compare has recently found the store older than the logs, or "". topic is the one
// that the evidence names, if any. It is safe for concurrent use.
func (w *StoreWitness) WasOlder() (evidence, topic string) {
	if o := w.older.Load(); o != nil && time.Since(o.noticed) < olderStoreReported {
		return o.evidence, o.topic
	}
	return "", ""
}

// skipProducerIDs handles a store that is older than the logs, although no leader epoch shows it: there was no election
// after the backup, or the backup was restored before. Clients can write any producer id, so this is no reason to doubt
// the rest of the store.
func (w *StoreWitness) skipProducerIDs(ctx context.Context, known coord.InLogs) error {
	skipped, err := coord.SkipProducerIDs(ctx, w.b.Store, known)
	if err != nil {
		return fmt.Errorf("compare the producer ids in the logs with the metadata store: %w", err)
	}
	if skipped {
		w.b.Log.Warn("the logs have producer ids that the metadata store has not assigned, new producers get "+
			"higher ones. Either a backup of the store was restored, or a client has invented an id",
			"store", w.name, "highest", known.NextProducerID-1)
	}
	return nil
}

// inLogs returns the evidence in all logs of this broker.
func (w *StoreWitness) inLogs() (known coord.InLogs) {
	for _, log := range w.b.Logs.Logs() {
		if epoch, led := log.LatestEpoch(); led {
			known.LeaderEpoch = max(known.LeaderEpoch, epoch)
		}
		known.NextProducerID = max(known.NextProducerID, log.NextProducerID())
	}
	return known
}

// newerLog is a log with a later leader epoch than the store has.
type newerLog struct {
	log     *commitlog.Log
	onDisk  cluster.LeaderEpoch
	inStore cluster.LeaderEpoch
}

// newerLogs returns the logs that show that the store is older. It also keeps the logs that the store assigns to other
// brokers without proof that they were moved there.
func (w *StoreWitness) newerLogs(ctx context.Context) ([]newerLog, error) {
	names := map[string]bool{}
	var logs []*commitlog.Log
	var epochs []cluster.LeaderEpoch // read before the store: a broker that registers again may learn of new leaders meanwhile
	var reads coord.Reads
	var states []*coord.Found[cluster.LeaderAndISR]
	for _, log := range w.b.Logs.Logs() {
		epoch, led := log.LatestEpoch()
		if !led {
			continue
		}
		epochs = append(epochs, epoch)
		tp := log.TopicPartition()
		names[tp.Topic] = true
		logs, states = append(logs, log), append(states, reads.PartitionState(tp))
	}
	if len(logs) == 0 {
		return nil, nil
	}
	topics, err := coord.ReadTopics(ctx, w.b.Store, slices.Sorted(maps.Keys(names)))
	if err != nil {
		return nil, err
	}
	if err := reads.Do(ctx, w.b.Store); err != nil {
		return nil, fmt.Errorf("read partition states: %w", err)
	}
	var out, lost []newerLog
	for i, log := range logs {
		tp := log.TopicPartition()
		t, exists := topics[tp.Topic]
		// If the topic has an id and the log has none, a person has copied the log here. Without ids a log may belong to a
		// former topic of the same name.
		if !exists || t.ID.IsZero() || t.ID != log.TopicID() && !log.TopicID().IsZero() {
			continue
		}
		if _, has := t.Partitions[tp.Partition]; has && errors.Is(states[i].Err, coord.ErrNoNode) && t.ID == log.TopicID() {
			lost = append(lost, newerLog{log, epochs[i], cluster.NoLeaderEpoch})
		}
		if states[i].Err != nil {
			continue
		}
		state := states[i].Value
		assigned := slices.Contains(t.Partitions[tp.Partition].Replicas, w.b.ID)
		// A move away from this broker raises the leader epoch. A raise because of an older store does not count.
		if !assigned && (log.HighestEpoch() >= state.LeaderEpoch || coord.PutBackSince(epochs[i], state.LeaderEpoch)) {
			if err := log.Keep(); err != nil {
				return nil, fmt.Errorf("keep the log of %s: %w", tp, err)
			}
		}
		if epochs[i] > state.LeaderEpoch {
			out = append(out, newerLog{log, epochs[i], state.LeaderEpoch})
		}
	}
	lost, err = w.withoutDeleted(ctx, lost)
	return append(out, lost...), err
}

// withoutDeleted returns the logs whose topics still exist and are not being deleted. If the state of their partition
// is missing, the store has lost it. The controller would take the partition for a new one: any replica could lead it,
// and the others would truncate their logs to match that one.
func (w *StoreWitness) withoutDeleted(ctx context.Context, logs []newerLog) ([]newerLog, error) {
	if len(logs) == 0 {
		return nil, nil
	}
	var reads coord.Reads
	markers := make([]*coord.Found[coord.DeletionMarker], len(logs))
	topics, first := make([]*coord.Found[coord.Topic], len(logs)), make([]*coord.Found[coord.FirstStates], len(logs))
	for i, l := range logs {
		markers[i] = reads.DeletionMarker(l.log.TopicPartition().Topic) // removed after the topic, so it is read first
	}
	for i, l := range logs {
		topic := l.log.TopicPartition().Topic
		topics[i], first[i] = reads.Topic(topic), reads.FirstStates(topic)
	}
	if err := reads.Do(ctx, w.b.Store); err != nil {
		return nil, fmt.Errorf("read topics and deletion markers: %w", err)
	}
	var out []newerLog
	for i, l := range logs {
		_, restored := first[i].Value.States[l.log.TopicPartition().Partition] // the controller creates the state soon
		if errors.Is(markers[i].Err, coord.ErrNoNode) && topics[i].Err == nil && topics[i].Value.ID == l.log.TopicID() && !restored {
			out = append(out, l)
		}
	}
	return out, nil
}
