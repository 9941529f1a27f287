package undo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/broker/trash"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/storage/commitlog"
)

// applyingFor is how long an undo is safe from a full disk, while its followers lower their starts.
const applyingFor = time.Minute

// Occupants returns the entries whose records take space on a volume. It is a trash.Tenant.
func (s *Service) Occupants(ctx context.Context, on *volume.Volume) (all []trash.Occupant, _ error) {
	if !on.Status().Crowded {
		return nil, nil
	}
	logs := slices.DeleteFunc(slices.Clone(s.o.Logs.Logs()), func(l *commitlog.Log) bool {
		return l.Volume() != on || l.SparedBytes() == 0
	})
	if len(logs) == 0 {
		return nil, nil
	}
	v, err := s.journal.read(ctx)
	if err != nil {
		return nil, err
	}
	at := map[string]int{}
	var ended []*commitlog.Log // by another broker
	for _, l := range logs {
		shares := sparedBy(v.topic(l.TopicID()).entries, l)
		if len(shares) == 0 {
			ended = append(ended, l)
		}
		for _, share := range shares {
			e := share.entry
			if e.State != coord.UndoOpen && s.o.Logs.AgeMillis()-e.LastMs < applyingFor.Milliseconds() {
				continue
			}
			if _, known := at[e.ID]; !known {
				purge := func(ctx context.Context) error { return s.purgeForSpace(ctx, e) }
				at[e.ID], all = len(all), append(all, trash.Occupant{Name: "undo entry " + e.ID, SinceMs: e.AtMs, Purge: purge})
			}
			all[at[e.ID]].Bytes += share.bytes
		}
	}
	return all, s.o.Logs.Free(ctx, ended)
}

type spared struct {
	entry entry
	bytes int64
}

// sparedBy divides the spared bytes of a log among the entries that keep them. The last one also gets those that are
// not hidden yet.
func sparedBy(entries []entry, l *commitlog.Log) (shares []spared) {
	left := l.SparedBytes()
	for _, e := range entries {
		_, hides := e.start(partitionOf(l))
		if _, keeps := e.former(l.Config()); hides || keeps {
			from, to := e.hiddenRange(partitionOf(l), l.LogStartOffset())
			bytes := min(l.SizeBelow(to)-l.SizeBelow(from), left)
			shares, left = append(shares, spared{e, bytes}), left-bytes
		}
	}
	if len(shares) > 0 {
		shares[len(shares)-1].bytes += left
	}
	return shares
}

func (s *Service) purgeForSpace(ctx context.Context, e entry) error {
	writing, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	err := s.noteWrite(s.journal.updateOne(writing, e.of, func(d *draft) error {
		at := d.index(e.ID)
		if at < 0 || d.Entries[at].State != e.State {
			return errOvertaken
		}
		d.purge(at, time.Now().UnixMilli())
		return nil
	}))
	switch {
	case err == nil:
		s.reportFinal(e, "a disk is full")
	case !errors.Is(err, errOvertaken):
		return err
	}
	return s.o.Logs.Free(ctx, s.logsOf(e))
}

func (s *Service) reportFinal(e entry, reason string) {
	if !e.IsPending() || e.Routine {
		return
	}
	if e.Kind.OfRecords() { // a test suite can delete thousands of groups
		s.o.Log.Warn("a change can no longer be undone", "id", e.ID, "change", e.What, "reason", reason)
	}
	s.o.Audit(klammapi.Change{At: time.Now(), By: fmt.Sprint("broker ", s.o.Broker), Topic: e.Topic,
		What: fmt.Sprintf("purge undo entry %s, because %s", e.ID, reason), Routine: !e.Kind.OfRecords()})
}

// logsOf returns this broker's logs that an entry for records may concern.
func (s *Service) logsOf(e entry) []*commitlog.Log {
	id := e.of.topicID()
	return slices.DeleteFunc(slices.Clone(s.o.Logs.Logs()), func(l *commitlog.Log) bool {
		return e.of.Broker == "" && l.TopicID() != id || cluster.IsInternalTopic(l.TopicPartition().Topic)
	})
}

// purgeSacrificed ends the entries whose records this broker has removed without them. Its replicas would otherwise
// lack records after an undo.
func (s *Service) purgeSacrificed(ctx context.Context, v view, sacrificed map[string]int64) error {
	if len(sacrificed) == 0 {
		return nil
	}
	purged := map[string]bool{}
	for _, l := range s.o.Logs.Logs() {
		for _, share := range sparedBy(v.topic(l.TopicID()).entries, l) {
			if e := share.entry; e.AtMs <= sacrificed[l.TopicPartition().Topic] && e.State == coord.UndoOpen && !purged[e.ID] {
				if err := s.purgeForSpace(ctx, e); err != nil {
					return err
				}
				purged[e.ID] = true
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.sacrificed, func(topic string, ms int64) bool { return sacrificed[topic] == ms })
	return nil
}
