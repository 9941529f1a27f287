package txn

import (
	"math/rand/v2"
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

// records returns all that the script's cores have written.
func (s *script) records() (all []Record) {
	for _, a := range s.appends {
		all = append(all, a.Records...)
	}
	return all
}

// reload replaces the core by one that has loaded the records. One without a key stands for a gap.
func (s *script) reload(records []Record, inDoubt bool) {
	s.core, s.markers = s.core.Again(), nil
	for _, r := range records {
		if r.Key == nil {
			s.step(LoadGap{})
		} else {
			s.step(LoadRecord(r))
		}
	}
	s.step(Loaded{Epoch: 6, InDoubt: inDoubt})
}

// loseEnd keeps the first n records, and reconciles the core with that loss.
func (s *script) loseEnd(n int) {
	s.reload(s.records()[:n], true)
	s.want("a request in doubt", s.init(-1, -1), refused(cluster.CoordinatorLoadInProgress))
	s.ask(Reconcile{OwnLog: true})
	s.want("the second Reconcile", s.ask(Reconcile{OwnLog: true}), fine)
	s.step(Reconciled{})
	s.want("markers", len(s.markers), 0)
}

// transact runs a transaction in partition 0, and returns the producer for the next one.
func (s *script) transact(p ProducerResult, version int16, commit bool) ProducerResult {
	s.want("AddPartitions", s.addWith(p, version), fine)
	next := s.endWith(p, version, commit)
	s.want("End", next.Err, cluster.None)
	s.complete(cluster.None)
	return next
}

func (s *script) addWith(p ProducerResult, version int16) any {
	in := topicT(0)
	in.TopicID = cluster.TopicID{1}
	return s.ask(AddPartitions{ID: "x", ProducerID: p.ProducerID, Epoch: p.Epoch, Partitions: []Partition{in}, Version: version})
}

func (s *script) endWith(p ProducerResult, version int16, commit bool) ProducerResult {
	return s.ask(End{ID: "x", ProducerID: p.ProducerID, Epoch: p.Epoch, Commit: commit, Version: version}).(ProducerResult)
}

func (s *script) verdict(p ProducerResult, beforeLoss bool) Verdict {
	return s.ask(Judge{Transactions: []Open{{topicT(0), p.ProducerID, p.Epoch, beforeLoss, false}}}).(JudgeResult).Verdicts[0]
}

func newProducerScript(t *testing.T) (*script, ProducerResult) {
	s := newScript(t)
	s.step(VersionChanged{Version: 2})
	return s, s.init(-1, -1).(ProducerResult)
}

// A partition may end in any transaction of the history, and the coordinator's log at any record, or with a gap.
func TestNoVerdictCommitsAnAbortedTransaction(t *testing.T) {
	proved := 0
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s, p := newProducerScript(t)
		version := int16(2 * rng.IntN(2))
		var all, uncommitted []ProducerResult
		for range 1 + rng.IntN(8) {
			all = append(all, p)
			switch rng.IntN(8) {
			case 0:
				uncommitted = append(uncommitted, p)
				p = s.transact(p, version, false)
			case 1: // its successor fences it
				uncommitted = append(uncommitted, p)
				s.addWith(p, version)
				s.init(-1, -1)
				s.complete(cluster.None)
				fallthrough
			case 2:
				p, version = s.init(-1, -1).(ProducerResult), int16(2*rng.IntN(2))
			default:
				p = s.transact(p, version, true)
			}
		}
		if rng.IntN(2) == 0 {
			s.addWith(p, version)
			all, uncommitted = append(all, p), append(uncommitted, p)
		}
		switch records := s.records(); rng.IntN(3) {
		case 0:
			s.loseEnd(rng.IntN(len(records) + 1))
		case 1:
			to := rng.IntN(len(records))
			clear(records[rng.IntN(to+1):to])
			s.reload(records, false)
		}
		for _, old := range all {
			s.verdict(old, true) // it may abort the open transaction first
			switch v := s.verdict(old, true); {
			case v == Undecided, v == MustCommit && slices.Contains(uncommitted, old):
				t.Fatalf("seed %d: the verdict about %+v is %q", seed, old, v)
			case v == MustCommit:
				proved++
			}
		}
	}
	if proved == 0 {
		t.Error("no commit was proved")
	}
}

func TestAWholePartitionLeavesATransactionToItsCoordinator(t *testing.T) {
	s, p := newProducerScript(t)
	s.addWith(p, 0)
	s.want("while it is open", s.verdict(p, false), Undecided)
	s.endWith(p, 0, true)
	s.want("while its markers are written", s.verdict(p, false), Undecided)
	s.complete(cluster.None)
	s.want("records after its marker", s.verdict(p, false), MustAbort)
	s.want("another producer", s.verdict(asProducer(7, 0), false), UnknownProducer)
}

func TestTheOwnerOfARetiredProducerIDContinues(t *testing.T) {
	for _, version := range []int16{0, 2} {
		s, fenced := newProducerScript(t)
		s.init(-1, -1)
		p := s.transact(s.init(-1, -1).(ProducerResult), version, true)
		s.loseEnd(2)

		s.want("a fenced producer", s.init(fenced.ProducerID, fenced.Epoch), refused(cluster.ProducerFenced))
		code := map[int16]cluster.ErrorCode{0: cluster.InvalidProducerIDMapping, 2: cluster.TransactionAbortable}[version]
		s.want("AddPartitions", s.addWith(p, version), ErrorResult{code})
		s.want("a commit", s.endWith(p, version, true), refused(code))
		next := s.endWith(p, version, false)
		s.want("a repeated abort", s.endWith(p, version, false), next)
		if version < 2 {
			next = s.init(next.ProducerID, next.Epoch).(ProducerResult)
		}
		s.want("its next id", next, asProducer(2, 0))
		s.transact(next, version, true)
	}
}

func TestARetiredProducerIDKeepsItsCommit(t *testing.T) {
	s, p := newProducerScript(t)
	s.transact(p, 2, true)
	s.loseEnd(len(s.records()))
	s.want("the repeated commit", s.endWith(p, 2, true), asProducer(2, 0))
	s.transact(asProducer(2, 0), 2, false)
	s.reload(s.records(), false)
	s.want("the verdict", s.verdict(p, false), MustCommit)
}
