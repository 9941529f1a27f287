package undo

import (
	"cmp"
	"context"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Each later leader deletes the records below the start in an erasure. So that start must never be too high, and a
// leader checks it against the store, after it has read it from its log:
//
//   - A later change may have raised the start. It can be undone, and its entry is older than its effect.
//   - A leader that was replaced without knowing it may have missed an undo.

// erasureNote is what a leader stores about its log.
type erasureNote struct {
	partition
	cluster.Purge
	end int64
}

// awaitsNote reports whether a leader with a log start offset has something to add to an erasure. Release 0.5.0 has
// stored no epochs. Its start gets one from a leader that has deleted these records, too.
func awaitsNote(e *coord.Erasure, index int32, logStart int64) bool {
	start, _, isNoted := e.Offsets(index)
	return !isNoted || e.Purge(index).Start < start && start <= logStart
}

// noteErasure stores the offsets of logs that this broker leads, unless another leader has.
func (s *Service) noteErasure(ctx context.Context, of *subject, logs []*commitlog.Log) error {
	if len(logs) == 0 {
		return nil
	}
	if err := s.o.Logs.Retainer().Free(ctx, logs); err != nil { // a shorter retention may not have raised the starts yet
		return err
	}
	notes, err := s.checkedNotes(ctx, of.topicID(), logs)
	if err != nil || len(notes) == 0 {
		return err
	}
	return s.journal.updateOne(ctx, of, func(d *draft) error {
		if d.Erasure != nil && d.Erasure.AtMs == of.Erasure.AtMs { // the next purge may have ended more entries
			d.addNotes(notes)
		}
		return nil
	})
}

// checkedNotes returns a note for each log of a topic whose leadership the store confirms.
func (s *Service) checkedNotes(ctx context.Context, id cluster.TopicID, logs []*commitlog.Log) ([]erasureNote, error) {
	s.starts.RLock()
	defer s.starts.RUnlock()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var reads coord.Reads
	var notes []erasureNote
	states := map[partition]*coord.Found[cluster.LeaderAndISR]{}
	for _, l := range logs {
		epoch, _ := l.LatestEpoch()
		n := erasureNote{partitionOf(l), cluster.Purge{Start: l.LogStartOffset(), Epoch: epoch}, l.LogEndOffset()}
		notes, states[n.partition] = append(notes, n), reads.PartitionState(l.TopicPartition())
	}
	v, err := s.journal.read(ctx)
	later := v.topic(id)
	if err := cmp.Or(err, reads.Do(ctx, s.o.Store)); err != nil || later.unknown {
		return nil, err
	}
	for _, e := range later.entries {
		for i, n := range notes {
			if from, hides := e.start(n.partition); hides {
				notes[i].Start = min(n.Start, from)
			}
		}
	}
	return slices.DeleteFunc(notes, func(n erasureNote) bool {
		state := states[n.partition]
		return state.Err != nil || state.Value.Leader != s.o.Broker || state.Value.LeaderEpoch != n.Epoch
	}), nil
}

func (d *draft) addNotes(notes []erasureNote) {
	e := copyErasure(d.Erasure, len(d.Erasure.Ends))
	for _, n := range notes {
		if !awaitsNote(e, n.index, n.Start) {
			continue
		}
		if e.Ends[n.index] < 0 {
			e.Starts[n.index], e.Ends[n.index] = n.Start, n.end
		}
		e.Epochs[n.index] = n.Epoch
	}
	d.Erasure = e
}
