package undo

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/logfile"
)

// freeTimeout limits the wait for the rewrite and the removal of files.
const freeTimeout = 3 * time.Second

// Free removes the records that this broker no longer keeps after a purge, and reports what remains.
func (s *Service) Free(ctx context.Context, c Caller, q klammapi.UndoRequest) (left klammapi.UndoRemains, _ error) {
	_, e, err := s.find(ctx, c, q.ID)
	if err != nil || !e.Kind.OfRecords() {
		return left, err
	}
	logs := s.logsOf(e)
	if err := cmp.Or(s.authorize(c, e), s.reloadSettings(ctx, e.of)); err != nil {
		return left, err
	}
	if err := s.o.Logs.Retainer().Free(ctx, logs); err != nil {
		return left, err
	}
	for _, l := range logs {
		s.o.Replicas.StartMoved(l.TopicPartition())
	}
	deadline := time.Now().Add(freeTimeout)
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, freeTimeout/20) {
		v, err := s.journal.read(ctx)
		of := cmp.Or(v.subjects[e.of.name], e.of)
		if err == nil {
			err = s.followErasure(ctx, of)
		}
		left = s.leftIn(c, logs, of.Erasure)
		if err != nil || !left.Removing || time.Now().After(deadline) || !wait.Sleep(ctx, pause) {
			left.Brokers = s.brokersOf(e)
			return left, err
		}
	}
}

// leftIn describes logs after a purge, without IO. erasure may be nil.
func (s *Service) leftIn(c Caller, logs []*commitlog.Log, erasure *coord.Erasure) (left klammapi.UndoRemains) {
	retainer := s.o.Logs.Retainer()
	for _, l := range logs {
		tp, base := l.TopicPartition(), l.FirstStoredOffset()
		erased, _, isNoted := erasure.Offsets(tp.Partition)
		switch reason := retainer.Erasing(l); {
		case erasure != nil && !isNoted:
			left.Erasing = "a partition has no leader that knows of the purge"
		case erasure != nil && reason != "":
			left.Erasing = reason
		case max(base, erased) < l.LogStartOffset() && c(acl.Describe, acl.Topic, tp.Topic):
			file := path.Join(tp.String(), logfile.Name(base, logfile.LogSuffix))
			if c(acl.Describe, acl.Cluster, acl.ClusterName) {
				file = path.Join(l.Dir(), file)
			}
			left.Segments = append(left.Segments, file)
		}
	}
	left.Removing = left.Erasing != "" || retainer.IsFreeing()
	return left
}

// brokersOf returns the brokers with replicas that an entry may concern.
func (s *Service) brokersOf(e entry) []int32 {
	brokers, id := map[int32]bool{}, e.of.topicID()
	for t := range s.o.Topics.Image().Topics() {
		if e.of.Broker == "" && t.ID != id {
			continue
		}
		for _, p := range t.Partitions {
			for _, b := range p.Replicas {
				brokers[int32(b)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(brokers))
}
