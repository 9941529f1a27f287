package commitlog

import (
	"cmp"
	"math"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/producer"
	"klamm/internal/storage/segment"
)

// A transaction that is open where a hole begins may have its abort marker in that hole. Without the marker, its
// records would count as committed: here because the lost segment had their entry in the transaction index, and in each
// copy because the producer's next marker would end them. Before transaction.version 2, the log cannot distinguish that
// marker from their own.
//
// So a log that gives up a hole aborts these transactions. Only a marker in the hole itself reaches followers, backups
// and consumers before the producer's next records. The markers take the last offsets of the hole, so that a follower
// with a part of it gets them, too. They are in a file with the name of the lost one, which replaces them if it is put
// back.

// abortAtHoles aborts the transactions that may have ended in lost segments, and returns their producers. It can be
// repeated after a crash. The caller has called lockSegments.
func abortAtHoles(l *Log) (aborted []producer.State, _ error) {
	holes := slices.CompactFunc(l.Holes(), func(a, b cluster.OffsetRange) bool { return a.To == b.To })
	if len(holes) == 0 {
		return nil, nil
	}
	for _, h := range holes {
		some, err := abortAt(l, h)
		if err != nil {
			return nil, err
		}
		aborted = append(aborted, some...)
	}
	if err := l.producers.rebuild(l.LogEndOffset()); err != nil {
		return nil, err
	}
	l.producers.Replicated(l.HighWatermark())
	l.updateUnstable()
	return aborted, nil
}

func abortAt(l *Log, hole cluster.OffsetRange) ([]producer.State, error) {
	if err := l.producers.rebuild(hole.From); err != nil {
		return nil, err
	}
	list := *l.segments.Load()
	s, free, hasMarkers := l.newSegment(hole.From), hole, false
	if i := floorSegment(list, hole.From); i >= 0 && list[i].Base() == hole.From { // it is only too short
		s = list[i]
		err := s.Headers(0, s.Size(), func(at segment.BatchAt) bool {
			free.From, hasMarkers = at.Header.NextOffset(), hasMarkers || at.Header.IsControl()
			return true
		})
		if err != nil && record.Code(err) == cluster.UnknownServerError { // reads report a damaged batch
			return nil, err
		}
		if err := l.producers.replaySegment(s, hole.To); err != nil {
			return nil, err
		}
	}
	open := withOpenTxn(l.producers.All())
	if len(open) == 0 && !hasMarkers { // markers may be from an interrupted attempt
		return nil, nil
	}
	free.To = min(free.To, s.Base()+math.MaxInt32)
	epoch, _ := l.epochAt(free.To - 1)
	if err := insertMarkers(l, s, abortMarkers(l, open, free, epoch)); err != nil {
		return nil, err
	}
	return open[:min(int64(len(open)), max(free.To-free.From, 0))], findAbortedFrom(l, hole.From)
}

// AbortsIn returns the markers that the log needs instead of lost batches, which would have been its next ones. epoch
// is that of the last one.
func (l *Log) AbortsIn(lost cluster.OffsetRange, epoch cluster.LeaderEpoch) []byte {
	lost.From = max(lost.From, l.LogEndOffset())
	if lost.IsEmpty() {
		return nil
	}
	return abortMarkers(l, withOpenTxn(l.ActiveProducers()), lost, epoch)
}

func withOpenTxn(all []producer.State) []producer.State {
	return slices.DeleteFunc(all, func(p producer.State) bool { return p.CurrentTxnStartOffset < 0 })
}

// abortMarkers returns the markers for some producers at the end of free offsets, as far as these suffice.
func abortMarkers(l *Log, open []producer.State, free cluster.OffsetRange, epoch cluster.LeaderEpoch) (batches []byte) {
	offset := free.To
	for _, p := range open {
		log := l.m.log.With("partition", l.tp.String(), "producer_id", p.ProducerID, "first_offset", p.CurrentTxnStartOffset)
		if offset--; offset < free.From {
			log.Warn("a transaction may have ended among lost records, which leave no offset for a marker. " +
				"It gets the outcome of its producer's next marker")
			continue
		}
		log.Warn("aborting a transaction that may have ended among lost records")
		m := record.EndTxnMarker{ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Type: record.Abort,
			CoordinatorEpoch: max(p.CoordinatorEpoch, 0), TimestampMs: p.LastTimestamp}
		b := m.Batch()
		record.Assign(b, offset, int32(epoch), -1)
		batches = append(b, batches...)
	}
	return batches
}

// insertMarkers durably appends batches to a lost segment, and adds it to the log if it is missing.
func insertMarkers(l *Log, s *segment.Segment, batches []byte) error {
	if len(batches) == 0 {
		return nil
	}
	// A start would take a file that has grown beyond its entry for the one that was lost.
	lost := slices.Clone(l.segmentList.lost())
	lost[slices.IndexFunc(lost, func(e logfile.ListedSegment) bool { return e.Base == s.Base() })].Size += int64(len(batches))
	if err := l.segmentList.setLost(lost); err != nil {
		return err
	}
	if err := appendTo(l, s, batches, l.cfg.Load().IndexIntervalBytes); err != nil {
		return err
	}
	list := *l.segments.Load()
	i := floorSegment(list, s.Base())
	s.SetAppendTime(list[i+1].AppendTime()) // it must not hold up retention
	if !slices.Contains(list, s) {
		l.setSegments(slices.Insert(slices.Clone(list), i+1, s))
	}
	l.names.change()
	return cmp.Or(s.Seal(), s.Sync(true), l.syncNames())
}

// findAbortedFrom durably builds the transaction indexes and the snapshots from an offset on again, as a copy of the
// batches would have them.
func findAbortedFrom(l *Log, offset int64) error {
	if err := l.producers.removeSnapshots(func(o int64) bool { return o > offset }); err != nil {
		return err
	}
	list := *l.segments.Load()
	for i, s := range list {
		if s.Base() < offset {
			continue
		}
		ld := &loader{l: l, files: map[string]int64{}}
		if len(s.TxnIndex().Entries()) > 0 {
			ld.files[logfile.Name(s.Base(), logfile.TxnIndexSuffix)] = -1
		}
		if err := cmp.Or(ld.findAborted(s), s.TxnIndex().Sync()); err != nil {
			return err
		}
		if i < len(list)-1 {
			l.producers.mapEnd = list[i+1].Base()
			if err := l.producers.takeSnapshot(); err != nil {
				return err
			}
		}
	}
	l.names.change()
	return cmp.Or(l.saveCheckpoints(true), l.syncNames())
}
