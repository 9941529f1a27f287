package bucket

import (
	"context"
	"errors"
	"sync"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// cut is this broker's part of the cut that is being taken.
type cut struct {
	sync.Mutex
	next round.CutRequest // the only step that can follow, apart from the first of another cut
	// endPause ends the pause of commits. It is nil between two cuts.
	endPause func() map[int32]cluster.LeaderEpoch
	marks    []round.Mark // of the steps so far
}

// cutStarts has the log start offsets of a cut. Kafka Streams deletes records as soon as it has processed them, but the
// point has the group's earlier offset, and must have them.
type cutStarts struct {
	starts map[cluster.TopicPartition]int64
	until  time.Time // when the round of the cut has certainly ended
}

func startsOf(marks []round.Mark, until time.Time) *cutStarts {
	c := &cutStarts{make(map[cluster.TopicPartition]int64, len(marks)), until}
	for _, m := range marks {
		c.starts[m.TopicPartition] = m.Start
	}
	return c
}

// holdsOfCut keeps deleted records for the round that may still upload them.
func (a *Access) holdsOfCut(context.Context, []*commitlog.Log) func(*commitlog.Log) []retention.Hold {
	last := a.lastCut.Load()
	if last == nil || time.Now().After(last.until) {
		last = &cutStarts{}
	}
	return func(l *commitlog.Log) []retention.Hold {
		start, isMarked := last.starts[l.TopicPartition()]
		if !isMarked || start >= l.LogStartOffset() {
			return nil
		}
		return []retention.Hold{{Reason: retention.BackupRunning, From: start}}
	}
}

func (s *Service) takeStep(ctx context.Context, req round.CutRequest) (marks []round.Mark, _ error) {
	c := &s.cut
	c.Lock()
	defer c.Unlock()
	switch {
	case req.Step == round.PauseCommits:
		if c.endPause != nil {
			c.endPause()
		}
		c.endPause, c.marks = s.o.PauseCommits(ctx), nil
	case req != c.next || c.endPause == nil:
		return nil, errors.New("it has restarted, or another controller has begun a round")
	case req.Step < round.ResumeCommits:
		c.marks = s.appendMarks(c.marks, req.Step)
	default:
		s.lastCut.Store(startsOf(c.marks, time.Now().Add(s.writer.Duration())))
		id := s.o.Topics.Image().TopicID(cluster.TransactionStateTopic).String()
		for n, epoch := range c.endPause() {
			tp := cluster.TopicPartition{Topic: cluster.TransactionStateTopic, Partition: n}
			c.marks = append(c.marks, round.Mark{Leadership: round.Leadership{TopicPartition: tp, TopicID: id, Epoch: epoch}})
		}
		marks, c.marks, c.endPause = c.marks, nil, nil
	}
	c.next = round.CutRequest{Cut: req.Cut, Step: req.Step + 1}
	return marks, nil
}

// awaitsTrash reports whether a restore has yet to append to a log. No point has the trash, so one with this log as it
// is would pass for complete without these markers or offsets.
func (s *Service) awaitsTrash(log *commitlog.Log) bool {
	tp := log.TopicPartition()
	return s.o.AwaitsMarkers(log.TopicID(), tp.Partition) ||
		tp.Topic == cluster.GroupOffsetsTopic && s.o.AwaitsOffsets(tp.Partition)
}

func (s *Service) appendMarks(marks []round.Mark, step round.Step) []round.Mark {
	holes := map[cluster.TopicPartition]*commitlog.SetAside{}
	for _, note := range s.o.Logs.SetAside() {
		if note.Lost() {
			holes[note.TopicPartition()] = note
		}
	}
	for _, local := range s.o.Logs.Logs() {
		tp := local.TopicPartition()
		if round.StepOf(tp.Topic) != step {
			continue
		}
		log, epoch := s.o.SettledLog(tp)
		// A log that has lost segments must not replace the copy that has them.
		if log == nil || log.HasLostSegments() || s.awaitsTrash(log) {
			if note := holes[tp]; note != nil { // the present leader may have copied the log with the hole
				id := round.Leadership{TopicPartition: tp, TopicID: local.TopicID().String(), Epoch: cluster.NoLeaderEpoch}
				marks = append(marks, round.Mark{Leadership: id, Start: local.LogStartOffset(), Hole: note.Offset,
					HoleMs: note.Since.UnixMilli()})
			}
			continue
		}
		m := round.Mark{Leadership: round.Leadership{TopicPartition: tp, TopicID: log.TopicID().String(), Epoch: epoch},
			Start: log.LogStartOffset(), Stable: log.LastStableOffset(), End: log.HighWatermark(),
			Base: log.FirstStoredOffset(), Bytes: log.Size(), Epochs: log.Epochs(), CompactedBelow: log.CompactedBelow()}
		if cfg := log.Config(); cfg.Compact {
			m.MaxCompactionLag, m.DeleteRetention = cfg.MaxCompactionLag, cfg.DeleteRetention
		}
		if note := holes[tp]; note != nil {
			m.Hole, m.HoleMs = note.Offset, note.Since.UnixMilli()
		}
		marks = append(marks, m)
	}
	return marks
}
