package coord

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// epochRise is added to the epochs of a store that was restored to an earlier state. No cluster has that many elections
// between a backup and its use, so the result is above every epoch in a log. An int32 has room for 2,000 such steps.
const epochRise = 1_000_000

// InLogs is the evidence in logs of the state that a store had before it was restored to an earlier state. The same
// backup can be restored again, so the epochs and producer ids after the last restoration are not in it.
type InLogs struct {
	LeaderEpoch cluster.LeaderEpoch // the latest one
	// NextProducerID is above all producer ids. It is 0 if there are none.
	NextProducerID int64
}

// aboveAll returns a number above n and known that no earlier restoration has led to.
func aboveAll[T ~int32 | ~int64](n, known, rise T) T { return (max(n, known)/rise+1)*rise + n%rise }

// PutBack returns the state of a partition after its store was restored to an earlier state. Its leader epoch is above
// those in the logs. The logs decide the leader, because the ISR may have changed after the backup.
func PutBack(s cluster.LeaderAndISR, known InLogs) cluster.LeaderAndISR {
	s.LeaderEpoch, s.Restored = aboveAll(s.LeaderEpoch, known.LeaderEpoch, epochRise), true
	s.Left, s.Eligible = nil, nil // the replicas may have been in the ISR again
	return s
}

// PutBackSince reports whether the store was restored to an earlier state after a log had received its latest leader
// epoch. inStore is the current epoch in the store. The log may then be newer than the store's state, although its
// epoch is lower.
func PutBackSince(inLog, inStore cluster.LeaderEpoch) bool {
	return inStore/epochRise > inLog/epochRise
}

// LostState returns the state of a partition whose state is missing in a store that was restored to an earlier state.
// The backup may have been taken while the topic was created, and the replicas may have records since then. If the
// partition counted as new, any replica would lead it, and the others would truncate their logs to match that one.
func LostState(replicas []cluster.BrokerID, known InLogs) cluster.LeaderAndISR {
	return PutBack(cluster.LeaderAndISR{Leader: cluster.NoBroker, ISR: replicas}, known)
}

// RaisedControllerEpoch does the same for the controller epoch, which is raised as often as leader epochs.
func RaisedControllerEpoch(e cluster.ControllerEpoch, known InLogs) cluster.ControllerEpoch {
	return aboveAll(e, cluster.ControllerEpoch(known.LeaderEpoch), epochRise)
}

// RaiseEpochs adapts a store that was restored to an earlier state. It raises the leader epochs of all partitions, also
// in the trash, and the controller epoch above those that any broker can have seen, skips producer ids and schema ids,
// and writes RestoredPath. Then it ends the controller's term, so that the next controller reads the new epochs and
// announces them. It is safe to call it twice. It returns the number of partitions.
//
// known is the evidence in the caller's logs. lost are brokers whose machines will not return. A partition that has a
// replica on one other broker only has no logs to compare. That replica leads if it is in the ISR.
func RaiseEpochs(ctx context.Context, s Store, note Restored, known InLogs, lost ...cluster.BrokerID) (int, error) {
	// The note comes first: from then on, brokers do not take a missing record in the trash for a purge.
	if err := noteRestored(ctx, s, note); err != nil {
		return 0, fmt.Errorf("write %s: %w", RestoredPath, err)
	}
	if err := raiseTrash(ctx, s, note.TimestampMs, known, lost); err != nil {
		return 0, err
	}
	states, replicas, err := partitionStates(ctx, s)
	if err != nil {
		return 0, err
	}
	raised := 0
	for len(states) > 0 {
		n, again, err := raiseStates(ctx, s, states, replicas, known, lost)
		if err != nil {
			return raised, err
		}
		raised, states = raised+n, again
	}
	raiseIDs := func(data []byte) []byte { return RaisedProducerIDs(data, known) }
	if err := changeProducerIDs(ctx, s, raiseIDs); err != nil {
		return raised, err
	}
	if err := markSchemaIDs(ctx, s); err != nil {
		return raised, err
	}
	return raised, endTerm(ctx, s, known)
}

// partitionStates returns the paths of all partition states, and the replicas of each partition by path.
func partitionStates(ctx context.Context, s Store) ([]string, map[string][]cluster.BrokerID, error) {
	names, err := List(ctx, s, TopicsPath)
	if err != nil {
		return nil, nil, fmt.Errorf("list topics: %w", err)
	}
	topics, err := ReadTopics(ctx, s, names)
	if err != nil {
		return nil, nil, err
	}
	var paths []string
	replicas := map[string][]cluster.BrokerID{}
	for _, name := range names {
		for _, p := range slices.Sorted(maps.Keys(topics[name].Partitions)) {
			path := PartitionStatePath(cluster.TopicPartition{Topic: name, Partition: p})
			paths, replicas[path] = append(paths, path), topics[name].Partitions[p].Replicas
		}
	}
	return paths, replicas, nil
}

// raiseStates raises the leader epochs of partition states, and creates missing states. replicas has the replicas of
// each partition by path. again has the paths that another writer changed at the same time.
func raiseStates(ctx context.Context, s Store, paths []string, replicas map[string][]cluster.BrokerID, known InLogs, lost []cluster.BrokerID) (raised int, again []string, err error) {
	var reads Reads
	found := make([]*Found[cluster.LeaderAndISR], len(paths))
	for i, path := range paths {
		found[i] = reads.partitionState(path)
	}
	if err := reads.Do(ctx, s); err != nil {
		return 0, nil, fmt.Errorf("read partition states: %w", err)
	}
	var ops, created []Op
	for _, f := range found {
		if errors.Is(f.Err, ErrNoNode) {
			state := afterLoss(LostState(replicas[f.Path], known), replicas[f.Path], lost)
			partition := ParentPath(f.Path)
			created = append(created, Create(ParentPath(partition), nil), Create(partition, nil), Create(f.Path, EncodePartitionState(state)))
			continue
		}
		if f.Err != nil {
			continue // the controller reports the error
		}
		state := afterLoss(PutBack(f.Value, known), replicas[f.Path], lost)
		ops = append(ops, Set(f.Path, EncodePartitionState(state), f.Stat.Version))
	}
	// Parents may exist, and the topic may have been deleted meanwhile.
	for chunk := range slices.Chunk(created, 3*treeChunk) {
		if _, err := s.Batch(ctx, nil, chunk); err != nil {
			return 0, nil, fmt.Errorf("create missing partition states: %w", err)
		}
	}
	for chunk := range slices.Chunk(ops, treeChunk) {
		results, err := s.Batch(ctx, nil, chunk)
		if err != nil {
			return raised, nil, fmt.Errorf("raise leader epochs: %w", err)
		}
		for i, r := range results {
			switch {
			case r.Err == nil:
				raised++
			case errors.Is(r.Err, ErrBadVersion):
				again = append(again, chunk[i].Path)
			case !errors.Is(r.Err, ErrNoNode):
				return raised, nil, fmt.Errorf("raise the leader epoch at %s: %w", chunk[i].Path, r.Err)
			}
		}
	}
	return raised, again, nil
}

// afterLoss adapts the state of a partition that has at most one replica outside the lost brokers. No logs need to be
// compared then, and a member of the ISR must not wait for the lost ones.
func afterLoss(s cluster.LeaderAndISR, replicas, lost []cluster.BrokerID) cluster.LeaderAndISR {
	left := slices.DeleteFunc(slices.Clone(replicas), func(id cluster.BrokerID) bool { return slices.Contains(lost, id) })
	if len(lost) == 0 || len(left) > 1 {
		return s
	}
	s.Restored = false
	if len(left) == 1 && slices.Contains(s.ISR, left[0]) {
		s.ISR = left
		if s.Leader != left[0] {
			s.Leader = cluster.NoBroker
		}
	}
	return s
}

// producerIDRise is the number of producer ids to skip. No cluster allocates that many between a backup and its use.
const producerIDRise = 1_000_000_000_000

// RaisedProducerIDs skips the producer ids that may have been allocated since the backup. If a new producer got the id
// of another, brokers would take its first records for duplicates, acknowledge them and not store them. It returns data
// that cannot be decoded unchanged.
func RaisedProducerIDs(data []byte, known InLogs) []byte {
	block, any, err := DecodeProducerIDBlock(data)
	if err != nil || !any && known.NextProducerID == 0 {
		return data
	}
	rise := aboveAll(block.First, known.NextProducerID, producerIDRise) - block.First
	block.First, block.Last = block.First+rise, block.Last+rise
	return EncodeProducerIDBlock(block)
}

// SkipProducerIDs raises the producer ids in the store if the logs have later ones, and reports whether they had. The
// store is then older than the logs, although no leader epoch may show it.
func SkipProducerIDs(ctx context.Context, s Store, known InLogs) (skipped bool, err error) {
	err = changeProducerIDs(ctx, s, func(data []byte) []byte {
		block, any, err := DecodeProducerIDBlock(data)
		if skipped = err == nil && (known.NextProducerID > block.Last+1 || !any && known.NextProducerID > 0); skipped {
			return RaisedProducerIDs(data, known)
		}
		return nil
	})
	return skipped, err
}

// changeProducerIDs replaces the latest block of producer ids, unless change returns nil.
func changeProducerIDs(ctx context.Context, s Store, change func(data []byte) []byte) error {
	for {
		node, err := s.Get(ctx, ProducerIDBlockPath)
		if errors.Is(err, ErrNoNode) {
			return nil // no broker has used this store
		}
		if err == nil {
			data := change(node.Data)
			if data == nil {
				return nil
			}
			_, err = s.Multi(ctx, Set(ProducerIDBlockPath, data, node.Stat.Version))
		}
		if errors.Is(err, ErrBadVersion) {
			continue
		}
		if err != nil {
			return fmt.Errorf("skip producer ids: %w", err)
		}
		return nil
	}
}

// endTerm raises the controller epoch, which fences the current controller, and deletes /controller, so that the
// brokers elect a new one.
func endTerm(ctx context.Context, s Store, known InLogs) error {
	for {
		epoch, version, err := readOrCreateControllerEpoch(ctx, s)
		if err != nil {
			return err
		}
		_, err = s.Multi(ctx, Set(ControllerEpochPath, EncodeControllerEpoch(RaisedControllerEpoch(epoch, known)), version))
		if errors.Is(err, ErrBadVersion) {
			continue
		}
		if err == nil {
			_, err = s.Multi(ctx, Delete(ControllerPath, AnyVersion))
		}
		if err != nil && !errors.Is(err, ErrNoNode) {
			return fmt.Errorf("end the controller's term: %w", err)
		}
		return nil
	}
}

// NewestChange writes a node and returns the id of that change, which is higher than those of all earlier changes.
func NewestChange(ctx context.Context, s Store) (int64, error) {
	if err := EnsurePath(ctx, s, changePath, nil); err != nil {
		return 0, err
	}
	if _, err := s.Multi(ctx, Set(changePath, nil, AnyVersion)); err != nil && !errors.Is(err, ErrUnknownOutcome) {
		return 0, fmt.Errorf("write %s: %w", changePath, err)
	}
	node, err := s.Get(ctx, changePath)
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", changePath, err)
	}
	return node.Stat.Mzxid, nil
}

// changePath is the node that NewestChange writes.
const changePath = KlammPath + "/change"

// RestoredPath is the node that shows that the store was restored to an earlier state. Topics may then exist although
// the store does not contain them.
const RestoredPath = KlammPath + "/restored"

// Restored is the content of RestoredPath.
type Restored struct {
	TimestampMs int64            // when a broker noticed it, or when the backup was taken
	Broker      cluster.BrokerID // the broker that noticed it; NoBroker if a person restored a backup
	Reason      string           // for people
	// AtMs is the time of the last restoration. The store does not know all that happened before. Earlier releases
	// leave it 0.
	AtMs int64
}

// EncodeRestored returns the data of RestoredPath.
func EncodeRestored(r Restored) []byte {
	b := appendInt([]byte(`{"version":1,"timestamp":`), r.TimestampMs)
	b = appendInt(append(b, `,"broker":`...), r.Broker)
	b = appendInt(append(b, `,"at":`...), r.AtMs)
	return append(appendString(append(b, `,"reason":`...), r.Reason), '}')
}

// DecodeRestored decodes the data of RestoredPath.
func DecodeRestored(data []byte) (Restored, error) {
	var j struct {
		TimestampMs int64            `json:"timestamp"`
		Broker      cluster.BrokerID `json:"broker"`
		Reason      string           `json:"reason"`
		AtMs        int64            `json:"at"`
	}
	err := decodeJSON("note about a restored store", data, &j)
	return Restored(j), err
}

// Restored adds RestoredPath.
func (r *Reads) Restored() *Found[Restored] { return Read(r, RestoredPath, DecodeRestored) }

// noteRestored writes RestoredPath for a restoration that was noticed just now. Of an earlier note only AtMs changes.
func noteRestored(ctx context.Context, s Store, note Restored) error {
	note.AtMs = note.TimestampMs
	if err := EnsurePath(ctx, s, RestoredPath, EncodeRestored(note)); err != nil {
		return err
	}
	var reads Reads
	there := reads.Restored()
	if err := reads.Do(ctx, s); err != nil || there.Value.AtMs >= note.AtMs {
		return err
	}
	if there.Err == nil {
		note.TimestampMs, note.Broker, note.Reason = there.Value.TimestampMs, there.Value.Broker, there.Value.Reason
	}
	_, err := s.Multi(ctx, Set(RestoredPath, EncodeRestored(note), AnyVersion))
	return err
}
