package undo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/broker/settings"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// The Service is the commitlog.Keeper of its broker.

// unwritableFor is how long the entries count as unwritable after a failed write.
const unwritableFor = 5 * time.Second

func partitionOf(l *commitlog.Log) partition {
	return partition{l.TopicID(), l.TopicPartition().Partition}
}

// Terms implements commitlog.Keeper.
func (s *Service) Terms(ctx context.Context, logs []*commitlog.Log) (func(*commitlog.Log) commitlog.Terms, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var deposed map[*commitlog.Log]bool
	v, err := s.readWithSettings(ctx)
	if err == nil {
		deposed, err = s.deposedFrom(ctx, logs)
	}
	if err != nil {
		v = s.journal.known() // only for the order in which records give way
	}
	s.mu.Lock()
	isUnwritable := s.writeErr != nil && time.Since(s.writtenAt) < unwritableFor
	s.mu.Unlock()
	return func(l *commitlog.Log) (terms commitlog.Terms) {
		var t topicState
		if !cluster.IsInternalTopic(l.TopicPartition().Topic) {
			t = v.topic(l.TopicID())
		}
		terms = t.terms(partitionOf(l), l.Config())
		if err != nil || t.unknown {
			h := retention.Hold{Reason: retention.UndoUnreadable}
			if len(terms.Holds) > 0 {
				h.Rank = terms.Holds[0].Rank
			}
			terms = commitlog.Terms{Holds: []retention.Hold{h}}
		}
		isProtected := len(terms.Holds) > 0 && s.wasProtected(l)
		for i := range terms.Holds {
			h := &terms.Holds[i]
			h.Rank.Protected = isProtected
			if h.Reason == retention.Undo && isUnwritable {
				h.Reason = retention.UndoUnwritable
			}
		}
		terms.Leads = s.o.Replicas.Leads(l.TopicPartition()) && !deposed[l]
		return terms
	}, err
}

// deposedFrom returns the logs with hidden records that this broker leads, although the store does not say so.
//
// A leader that was cut off reads the entries as soon as it reaches the store, and learns of its successor later.
// That one may have shown the hidden records again, and the entry may have ended since. So the caller reads the entries
// first: if this broker still leads after that, it has taken part in each undo whose entry is gone.
func (s *Service) deposedFrom(ctx context.Context, logs []*commitlog.Log) (map[*commitlog.Log]bool, error) {
	var reads coord.Reads
	states := map[*commitlog.Log]*coord.Found[cluster.LeaderAndISR]{}
	for _, l := range logs {
		tp := l.TopicPartition()
		if l.Floor() < l.LogStartOffset() && !cluster.IsInternalTopic(tp.Topic) && s.o.Replicas.Leads(tp) {
			states[l] = reads.PartitionState(tp)
		}
	}
	if err := reads.Do(ctx, s.o.Store); err != nil {
		return nil, fmt.Errorf("read the leaders of partitions: %w", err)
	}
	deposed := map[*commitlog.Log]bool{}
	for l, state := range states {
		deposed[l] = state.Err != nil || state.Value.Leader != s.o.Broker
	}
	return deposed, nil
}

func (s *Service) noteWrite(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !errors.Is(err, errOvertaken) && !errors.Is(err, context.Canceled) {
		s.writeErr, s.writtenAt = err, time.Now()
	}
	return err
}

// readWithSettings reads the entries, and then the settings that they have changed. An applied entry no longer keeps
// records from the wrong retention, and the notification of the right one may be late.
func (s *Service) readWithSettings(ctx context.Context) (view, error) {
	v, err := s.journal.read(ctx)
	s.mu.Lock()
	last := s.reloaded
	s.mu.Unlock()
	if err != nil {
		return v, err
	}
	var changed []*subject
	for name, now := range v.subjects {
		if before := last.subjects[name]; before == nil || !bytes.Equal(before.data, now.data) {
			changed = append(changed, now)
		}
	}
	if err := s.reloadSettings(ctx, changed...); err != nil {
		return v, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reloaded = v
	return v, nil
}

func (s *Service) reloadSettings(ctx context.Context, subjects ...*subject) error {
	var entities []settings.Entity
	for _, of := range subjects {
		at := slices.IndexFunc(of.Entries, func(e coord.UndoEntry) bool { return e.Kind == coord.UndoSettings })
		if at >= 0 {
			entities = append(entities, s.entityOf(entry{of.Entries[at], of}))
		}
	}
	return s.o.Settings.Reload(ctx, entities)
}

// topicOf returns the present name of an entry's topic, or its former one if it is deleted.
func (s *Service) topicOf(e entry) (name string, exists bool) {
	if name, exists = s.o.Topics.Image().TopicName(e.of.topicID()); !exists || e.of.TopicID == "" {
		return e.Topic, false
	}
	return name, true
}

func (s *Service) entityOf(e entry) settings.Entity {
	if e.of.Broker != "" {
		return settings.Broker(e.of.Broker)
	}
	name, _ := s.topicOf(e)
	return settings.Topic(name)
}

// Hide implements commitlog.Keeper.
func (s *Service) Hide(ctx context.Context, expired []commitlog.Expired) error {
	const together = 1000 // partitions, whose starts fit into one part
	for some := range slices.Chunk(expired, together) {
		if err := s.noteWrite(s.hide(ctx, some)); err != nil && !errors.Is(err, errOvertaken) {
			return err
		}
	}
	return nil
}

func (s *Service) hide(ctx context.Context, expired []commitlog.Expired) error {
	s.starts.RLock()
	defer s.starts.RUnlock()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	ids := map[string]cluster.TopicID{}
	for _, x := range expired {
		ids[x.Log.TopicPartition().Topic] = x.Log.TopicID()
	}
	own, ownErr := s.ownSettings(ctx, ids)
	v, err := s.readWithSettings(ctx)
	if err := cmp.Or(ownErr, err); err != nil {
		return err
	}
	expired = slices.DeleteFunc(expired, func(x commitlog.Expired) bool { return v.topic(x.Log.TopicID()).unknown })
	starts := map[*subject]map[string][]coord.UndoItem{} // by entry
	for _, x := range expired {
		topic := x.Log.TopicPartition().Topic
		isFinal := own[topic][topicRetentionKey] == "0" && s.keptFor(topic, own[topic]) == 0
		for _, e := range v.topic(x.Log.TopicID()).entries {
			if e.Kind != coord.UndoSettings || !e.IsPending() {
				continue
			}
			if e.of.Broker != "" && (isFinal || !e.hasEffect(x.Log.Config())) {
				continue
			}
			if starts[e.of] == nil {
				starts[e.of] = map[string][]coord.UndoItem{}
			}
			starts[e.of][e.ID] = append(starts[e.of][e.ID], startOf(x.Log))
		}
	}
	if err := s.saveStarts(ctx, starts); err != nil {
		return err
	}
	logs := make([]*commitlog.Log, len(expired))
	for i, x := range expired {
		x.Hide()
		logs[i] = x.Log
		s.o.Replicas.StartMoved(x.Log.TopicPartition())
	}
	// The former retention may be back before the next checkpoint.
	return cmp.Or(s.o.Logs.SaveLogStarts(logs), s.storeHiddenStarts(ctx, v, logs))
}

// saveStarts writes one part for each subject at a time.
func (s *Service) saveStarts(ctx context.Context, starts map[*subject]map[string][]coord.UndoItem) error {
	for len(starts) > 0 {
		subjects := slices.SortedFunc(maps.Keys(starts), func(a, b *subject) int { return cmp.Compare(a.name, b.name) })
		ids := make([]string, len(subjects))
		for i, of := range subjects {
			ids[i] = of.Entries[slices.IndexFunc(of.Entries, func(e coord.UndoEntry) bool { return starts[of][e.ID] != nil })].ID
		}
		edit := func(i int, d *draft) error { return d.attachTo(ids[i], starts[subjects[i]][ids[i]]) }
		for i, r := range s.journal.update(ctx, subjects, edit) {
			if r.err != nil {
				return r.err
			}
			if delete(starts[subjects[i]], ids[i]); len(starts[subjects[i]]) == 0 {
				delete(starts, subjects[i])
			}
		}
	}
	return nil
}

// GaveWay implements commitlog.Keeper. The entries learn of the removal when the store responds.
func (s *Service) GaveWay(removal commitlog.EarlyRemoval) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removals[removal] = s.now().UnixMilli()
}
