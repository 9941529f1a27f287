package bucket

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/broker/txn/coordinator"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// cut is this broker's part of the cut that is being taken.
type cut struct {
	sync.Mutex
	next  round.CutRequest
	pause *coordinator.Pause
	marks []round.Mark

	needs atomic.Pointer[needs] // of the last complete cut
}

// needs has the log start offsets of a cut. Kafka Streams deletes records as soon as it has processed them, but the
// point has the group's earlier offset, and must have them.
type needs struct {
	starts map[cluster.TopicPartition]int64
	until  time.Time
}

func needsOf(marks []round.Mark, until time.Time) *needs {
	n := &needs{make(map[cluster.TopicPartition]int64, len(marks)), until}
	for _, m := range marks {
		n.starts[m.TopicPartition] = m.Start
	}
	return n
}

// holds keeps deleted records for the round that may still upload them. It is a commitlog.HoldSource.
func (c *cut) holds(context.Context, []*commitlog.Log) func(*commitlog.Log) []retention.Hold {
	n := c.needs.Load()
	if n == nil || time.Now().After(n.until) {
		n = &needs{}
	}
	return func(l *commitlog.Log) []retention.Hold {
		start, isMarked := n.starts[l.TopicPartition()]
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
		if c.pause != nil {
			c.pause.End()
		}
		c.pause, c.marks = s.Transactions.PauseCommits(ctx), nil
	case req != c.next || c.pause == nil:
		return nil, errors.New("it has restarted, or another controller has begun a round")
	case req.Step < round.ResumeCommits:
		c.marks = s.appendMarks(c.marks, req.Step)
	default:
		c.needs.Store(needsOf(c.marks, time.Now().Add(s.writer.Duration())))
		id := s.Topics.Image().TopicID(cluster.TransactionStateTopic).String()
		for n, epoch := range c.pause.End() {
			tp := cluster.TopicPartition{Topic: cluster.TransactionStateTopic, Partition: n}
			c.marks = append(c.marks, round.Mark{Leadership: round.Leadership{TopicPartition: tp, TopicID: id, Epoch: epoch}})
		}
		marks, c.marks, c.pause = c.marks, nil, nil
	}
	c.next = round.CutRequest{Cut: req.Cut, Step: req.Step + 1}
	return marks, nil
}

func (s *Service) appendMarks(marks []round.Mark, step round.Step) []round.Mark {
	holes := map[cluster.TopicPartition]*commitlog.SetAside{}
	for _, note := range s.Logs.SetAside() {
		if note.Lost() {
			holes[note.TopicPartition()] = note
		}
	}
	for _, replica := range s.Logs.Logs() {
		tp := replica.TopicPartition()
		if round.StepOf(tp.Topic) != step {
			continue
		}
		log, epoch := s.Replicas.SettledLog(tp)
		// A log that has lost segments must not replace the copy that has them.
		if log == nil || log.HasLostSegments() || s.Trash.AwaitsMarkers(log.TopicID(), tp.Partition) {
			if note := holes[tp]; note != nil { // the present leader may have copied the log with the hole
				id := round.Leadership{TopicPartition: tp, TopicID: replica.TopicID().String(), Epoch: cluster.NoLeaderEpoch}
				marks = append(marks, round.Mark{Leadership: id, Start: replica.LogStartOffset(), Hole: note.Offset,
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
