package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// If only replicas knew the start of a log, one that was away would take back a deletion of records or an undo when it
// leads. So a leader stores the start that a request asks for before it moves its own, and each later leader takes it
// from the store (commitlog.Log.TakeStart).
//
// A leader that was replaced without knowing it must not succeed, because its successor may have read the store
// already. So it checks after its write that it still leads. It also checks before, to keep such writes rare. One that
// gets through belongs to a request without a result, and the present leader completes it (followStarts).

// newStart is the start that a leader gives to its log.
type newStart struct {
	log *commitlog.Log
	cluster.Purge
}

func startAt(l *commitlog.Log, offset int64) newStart {
	epoch, _ := l.LatestEpoch()
	return newStart{l, cluster.Purge{Start: offset, Epoch: epoch}}
}

// move has new starts of one topic.
type move struct {
	starts []newStart
	entry  string // that has the former starts of a deletion, or ""
	isUndo bool
	err    error // set by storeStarts
}

var errDeposed = errors.New("the metadata store has another leader or leader epoch")

// storeStarts writes the moves of topics, if the cluster has stored starts.
func (s *Service) storeStarts(ctx context.Context, byTopic map[string]*move) {
	if len(byTopic) == 0 || !s.o.Versions().HasSafeDefaults() {
		return
	}
	var all []*move
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		all = append(all, byTopic[topic])
	}
	moves := s.stillLed(ctx, all)
	subjects := make([]*subject, len(moves))
	for i, m := range moves {
		subjects[i] = topicSubject(m.starts[0].log.TopicID())
	}
	for i, r := range s.journal.update(ctx, subjects, func(i int, d *draft) error { return d.moveStarts(moves[i]) }) {
		moves[i].err = r.err
	}
	s.stillLed(ctx, moves)
}

// stillLed returns the moves without an error whose leaderships the store confirms. It gives the others an error.
func (s *Service) stillLed(ctx context.Context, moves []*move) (led []*move) {
	var reads coord.Reads
	states := map[*commitlog.Log]*coord.Found[cluster.LeaderAndISR]{}
	for _, m := range moves {
		for _, n := range m.starts {
			states[n.log] = reads.PartitionState(n.log.TopicPartition())
		}
	}
	err := reads.Do(ctx, s.o.Store)
	for _, m := range moves {
		m.err = cmp.Or(m.err, err)
		for _, n := range m.starts {
			state := states[n.log]
			if m.err == nil && (state.Err != nil || state.Value.Leader != s.o.Broker || state.Value.LeaderEpoch != n.Epoch) {
				m.err = fmt.Errorf("store the start of %s: %w", n.log.TopicPartition(), errDeposed)
			}
		}
		if m.err == nil {
			led = append(led, m)
		}
	}
	return led
}

// moveStarts stores starts. That of a later leader counts. Of two deletions by one leader the higher one does.
func (d *draft) moveStarts(m *move) error {
	if at := d.index(m.entry); m.entry != "" && (at < 0 || !d.Entries[at].IsPending()) {
		return errOvertaken
	}
	next := *cmp.Or(d.Starts, &coord.LogStarts{})
	known := min(len(next.Offsets), len(next.Epochs))
	next.Offsets, next.Epochs = slices.Clone(next.Offsets[:known]), slices.Clone(next.Epochs[:known])
	for _, n := range m.starts {
		i := int(n.log.TopicPartition().Partition)
		for len(next.Offsets) <= i {
			next.Offsets, next.Epochs = append(next.Offsets, 0), append(next.Epochs, cluster.NoLeaderEpoch)
		}
		if n.Epoch > next.Epochs[i] || n.Epoch == next.Epochs[i] && (m.isUndo || n.Start > next.Offsets[i]) {
			next.Offsets[i], next.Epochs[i] = n.Start, n.Epoch
		}
	}
	next.Undone = next.Undone || m.isUndo
	d.Starts = &next
	return nil
}

// addStart puts a start into the move of its topic.
func addStart(moves map[string]*move, n newStart, isUndo bool) {
	topic := n.log.TopicPartition().Topic
	if moves[topic] == nil {
		moves[topic] = &move{isUndo: isUndo}
	}
	moves[topic].starts = append(moves[topic].starts, n)
}

// storeUndoneStarts precedes an undo in the logs that this broker leads. It returns the ISR of each log in which the
// undo may go on. The caller holds starts.
//
// The command waits until these ISRs have the start. So a partition with all its replicas in sync needs no write,
// unless the store has another start. That matters for the undo of a default, which can concern every topic.
func (s *Service) storeUndoneStarts(ctx context.Context, v view,
	targets map[partition]int64) (map[*commitlog.Log][]cluster.BrokerID, error) {
	inSync, moves := map[*commitlog.Log][]cluster.BrokerID{}, map[string]*move{}
	for p, target := range targets {
		l := s.logOf(p)
		if l == nil || !s.o.Replicas.Leads(l.TopicPartition()) {
			continue
		}
		inSync[l] = s.o.Replicas.InSync(l.TopicPartition())
		assigned, _ := s.o.Topics.Image().Partition(l.TopicPartition())
		n := startAt(l, min(target, l.LogStartOffset()))
		stored := v.storedStart(p.topic, p.index, n.Epoch)
		isNeeded := stored.Deleted.Start > 0 || stored.IsExact || len(inSync[l]) < len(assigned.Replicas)
		if isNeeded && (!stored.IsExact || stored.Deleted.Start != n.Start) {
			addStart(moves, n, true)
		}
	}
	s.storeStarts(ctx, moves)
	for _, m := range moves {
		if m.err != nil && !errors.Is(m.err, errDeposed) {
			return nil, m.err
		}
		for _, n := range m.starts {
			if m.err != nil { // the command asks again
				delete(inSync, n.log)
			}
		}
	}
	return inSync, nil
}

// storeHiddenStarts follows a shorter retention in topics that have had an undo. Their next leaders would otherwise
// return to the start of that undo.
func (s *Service) storeHiddenStarts(ctx context.Context, v view, logs []*commitlog.Log) (err error) {
	moves := map[string]*move{}
	for _, l := range logs {
		n := startAt(l, l.LogStartOffset())
		if v.storedStart(l.TopicID(), l.TopicPartition().Partition, n.Epoch).IsExact {
			addStart(moves, n, false)
		}
	}
	s.storeStarts(ctx, moves)
	for _, m := range moves {
		if !errors.Is(m.err, errDeposed) {
			err = cmp.Or(err, m.err)
		}
	}
	return err
}

// electionTimeout limits the read for which an election waits. After a start it may have to load all entries.
const electionTimeout = 10 * time.Second

// StoredStarts implements replica.Recovery.StoredStarts.
func (s *Service) StoredStarts(reread bool) (_ replica.StoredStarts, err error) {
	v := s.journal.known()
	if reread {
		ctx, cancel := context.WithTimeout(context.Background(), electionTimeout)
		defer cancel()
		v, err = s.journal.read(ctx)
	}
	return v.storedStart, err
}

func (v view) storedStart(id cluster.TopicID, partition int32, epoch cluster.LeaderEpoch) cluster.StoredStart {
	of := v.subjects[topicSubject(id).name]
	if of == nil {
		return cluster.StoredStart{}
	}
	deleted, isStored := of.Starts.Of(partition, epoch)
	return cluster.StoredStart{Purged: of.Erasure.Purge(partition), Deleted: deleted, IsExact: isStored && of.Starts.Undone}
}

// followStarts completes deletions that were stored without reaching the present leader. They would otherwise take
// effect at some later election, when their entries may have ended.
func (s *Service) followStarts(ctx context.Context, v view) (err error) {
	if len(s.behindStore(v)) == 0 {
		return nil
	}
	s.starts.RLock() // so no undo comes between the read and its effect
	defer s.starts.RUnlock()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if v, err = s.journal.read(ctx); err != nil {
		return err
	}
	for _, n := range s.behindStore(v) {
		err = cmp.Or(err, s.hideBelow(n.log, n.Purge))
	}
	return err
}

// behindStore returns the stored starts that are above those of the logs that this broker leads.
func (s *Service) behindStore(v view) (starts []newStart) {
	for _, of := range v.subjects {
		if of.Starts == nil {
			continue
		}
		for index := range int32(len(of.Starts.Offsets)) {
			l := s.logOf(partition{of.topicID(), index})
			if l == nil || !s.o.Replicas.Leads(l.TopicPartition()) {
				continue
			}
			epoch, _ := l.LatestEpoch()
			if p, _ := of.Starts.Of(index, epoch); l.PurgedBelow(p) > l.LogStartOffset() {
				starts = append(starts, newStart{l, p})
			}
		}
	}
	return starts
}

// hideBelow raises the start of a leader that was elected while its predecessor stored a deletion.
func (s *Service) hideBelow(l *commitlog.Log, p cluster.Purge) error {
	start := min(l.PurgedBelow(p), l.HighWatermark())
	if start <= l.LogStartOffset() {
		return nil
	}
	defer s.o.Replicas.StartMoved(l.TopicPartition())
	return l.MaybeIncrementLogStartOffset(start, "stored deletion")
}
