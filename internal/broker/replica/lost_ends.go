package replica

import (
	"fmt"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// enterLosses registers the logs with which this broker is about to lead, if they may lack acknowledged records. That
// must precede the leadership: the evidence ends with it, and a follower that has caught up could lead without any.
func (m *Manager) enterLosses(steps []step) error {
	var ends []cluster.LostEnd
	for i := range steps {
		s := &steps[i]
		leader, epoch := s.p.leadership()
		stays := leader == m.cfg.ID && s.leaderEpoch <= epoch+1 // after a longer gap, another broker may have led
		if !s.leads(m.cfg.ID) || stays {
			continue
		}
		// A machine that loses power after the installation of a release boots into it. Earlier ones did not sync by default.
		hasSynced := s.log.Config().FlushMessages == 1 && !m.isUpgraded
		if cause, formerEnd := s.log.Loss(s.election(), hasSynced); cause != "" {
			ends = append(ends, cluster.LostEnd{TopicPartition: s.tp, TopicID: s.log.TopicID(), Cause: cause,
				Epoch: s.leaderEpoch, End: max(s.log.LogEndOffset(), s.log.PurgedBelow(s.start.Purged)), FormerEnd: formerEnd})
		}
	}
	if len(ends) == 0 {
		return nil
	}
	if err := m.recovery.EnterLostEnds(ends); err != nil {
		return fmt.Errorf("store that partitions may have lost records: %w", err)
	}
	m.log.Warn("leading partitions that may have lost their last records; run klamm doctor", "partitions", len(ends),
		"first", ends[0].TopicPartition.String(), "cause", ends[0].Cause)
	return nil
}

// election returns what the election of a leader says about its log.
func (s *step) election() cluster.Election {
	switch {
	case s.grounds != cluster.FromISR:
		return s.grounds
	case s.recovering && s.leaderEpoch >= cluster.RestorationRise && s.log.LogEndOffset() == 0:
		return cluster.FromISR // a restore gives an empty replica this state so that it does not refuse
	case s.recovering:
		return cluster.Unclean
	case s.isNew && !s.lost:
		return cluster.Proven
	}
	return cluster.FromISR
}

// reportRecovered ends the leader recovery state of an unclean election. Without a follower that joins the ISR it would
// stay, and each later election of this broker would count as unclean, too.
func (p *Partition) reportRecovered() { p.proposeSameISR(p.isLeaderLocked) }

// lostEndOf returns the offset before which the records of a log are older than its last loss, or 0.
func (m *Manager) lostEndOf(log *commitlog.Log) int64 {
	lost := m.recovery.LatestLostEnd(log.TopicPartition(), log.TopicID())
	if lost == nil {
		return 0
	}
	_, end := log.OffsetForLeaderEpoch(lost.Epoch - 1) // the next leader may have had fewer records
	return max(min(lost.End, end), 0)
}

// errAwaitsVerdict has a code after which all producers and coordinators retry.
var errAwaitsVerdict = &commitlog.Error{Code: cluster.NotEnoughReplicas,
	Message: "The partition may have lost its last records, and first ends the producer's open transaction. Try again."}

// checkLostEnd refuses the batches and markers of a producer whose open transaction is from before a loss. They may
// belong to a later transaction, whose commit would make aborted records readable.
func (m *Manager) checkLostEnd(p *Partition, req *AppendRequest, part *AppendPartition) *commitlog.Error {
	log, code := p.logToAppend(req.Acks)
	if code != cluster.None || req.EndsHanging {
		return nil
	}
	end := m.lostEndOf(log)
	if end == 0 {
		return nil
	}
	h, err := record.ParseHeader(part.Records)
	producer, known := log.Producer(h.ProducerID)
	switch first := producer.CurrentTxnStartOffset; {
	case err != nil, !known, first < 0, first >= end:
		return nil
	case !req.FromTrash:
		return errAwaitsVerdict
	case !part.RaisesEpoch || h.ProducerEpoch != producer.ProducerEpoch+1:
		// Only with transaction.version 2 does an epoch identify a transaction. Before that, the marker may be that of a
		// later one, whose records are lost together with this one's marker. The leader then asks the coordinators.
		return &commitlog.Error{Code: cluster.InvalidProducerEpoch, Message: "The saved marker may end another transaction."}
	}
	return nil // the coordinator may have forgotten this outcome by now
}

// UnfinishedTransaction is a transaction without a marker in a partition that this broker leads.
type UnfinishedTransaction struct {
	OpenTransaction
	TopicID    cluster.TopicID
	BeforeLoss bool // the log may have lost its end since the transaction began
}

// UnfinishedTransactions lists all of them, while OpenTransactions has one for each partition.
func (m *Manager) UnfinishedTransactions() (all []UnfinishedTransaction) {
	for _, oldest := range m.OpenTransactions() {
		log, _, code := m.LeaderLog(oldest.TP)
		if code != cluster.None {
			continue
		}
		end := m.lostEndOf(log)
		for _, t := range log.OpenTxns() {
			all = append(all, UnfinishedTransaction{OpenTransaction{oldest.TP, t}, log.TopicID(), t.FirstOffset < end})
		}
	}
	return all
}

// EndTransaction appends the marker of a transaction that no coordinator ends, unless it has one by now. It does not
// wait for the followers: a leader without the marker would find the transaction again.
func (m *Manager) EndTransaction(t UnfinishedTransaction, commit bool) (ended bool, _ error) {
	last, _ := m.LastEpochs(t.TP, t.ProducerID) // the append reports errors
	marker := record.EndTxnMarker{ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, Type: record.Abort,
		CoordinatorEpoch: last.Coordinator, TimestampMs: time.Now().UnixMilli()}
	if commit {
		marker.Type = record.Commit
	}
	req := AppendRequest{Acks: -1, Origin: record.Coordinator, InternalTopicsAllowed: true, EndsHanging: true}
	result, note := m.appendOne(&req, &AppendPartition{TP: t.TP, TopicID: t.TopicID, Records: marker.Batch(), OnlyTxnAt: &t.FirstOffset})
	m.logs.BeginFlushes()
	switch result.Err {
	case cluster.None:
		m.afterAppend(t.TP, note.hwMoved)
		return true, nil
	case cluster.InvalidTxnState:
		return false, nil
	}
	return false, fmt.Errorf("a partition refuses the marker of producer %d with %v", t.ProducerID, result.Err)
}
