package undo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/trash"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// A crowded volume takes hidden records segment by segment. Its broker first stores, in the entries that keep them, the
// offset below which it gives them up. So the node's version decides between this and an undo, and all replicas lose
// the same records. That offset only concerns hidden records: a follower's word removes none that the leader still
// shows.

const (
	// applyingFor is how long an undo is safe from a full disk, while its followers lower their starts.
	applyingFor = time.Minute
	// hidingWait is how long a follower waits for leaders to hide the records that it has given up, before it gives up
	// others.
	hidingWait = 2 * time.Second
)

// claim is what a volume takes from a log.
type claim struct {
	below      int64 // the records before this offset
	start      int64 // of the log before, or 0 if that is unknown
	compaction bool  // it waits no longer
}

// Occupants returns the records on a volume that only entries keep. It is trash.Options.HiddenRecords.
func (s *Service) Occupants(ctx context.Context, on *volume.Volume) (all trash.Occupants, _ error) {
	if !on.Status().Crowded {
		return all, nil
	}
	if err := s.measure(ctx, on); err != nil {
		return all, err
	}
	retainer := s.o.Logs.Retainer()
	logs := slices.DeleteFunc(slices.Clone(s.o.Logs.Logs()), func(l *commitlog.Log) bool {
		return l.Volume() != on || retainer.KeptForUndo(l).Bytes == 0
	})
	if len(logs) == 0 {
		return all, nil
	}
	v, err := s.journal.read(ctx)
	if err == nil {
		err = s.noteProtected(ctx, logs)
	}
	if err != nil {
		return all, err
	}
	var owners, released []*commitlog.Log
	for _, l := range logs {
		candidates, isReleased := s.candidates(v, l)
		for _, c := range candidates {
			all.Candidates, owners = append(all.Candidates, c), append(owners, l)
		}
		if isReleased {
			released = append(released, l)
		}
	}
	all.GiveUp = func(ctx context.Context, chosen []int) error {
		claims := map[*commitlog.Log]claim{}
		for _, i := range chosen {
			c, end := claims[owners[i]], all.Candidates[i].End
			claims[owners[i]] = claim{below: max(c.below, end), start: owners[i].LogStartOffset(),
				compaction: c.compaction || end == 0}
		}
		return errors.Join(s.giveUp(ctx, v, claims, math.MaxInt64), s.freeGivenUp(ctx, claims))
	}
	if len(released) > 0 {
		err = retainer.Free(ctx, released)
	}
	return all, err
}

// measure finds the records that changes have hidden since the last retention check, if a volume is above its limit.
// Otherwise later deletions and protected topics would give way before them.
func (s *Service) measure(ctx context.Context, on *volume.Volume) error {
	if on.Hangs() || on.Refresh().Shortfall == 0 {
		return nil
	}
	v, err := s.journal.read(ctx)
	if err != nil || len(v.subjects) == 0 {
		return err
	}
	return s.o.Logs.Retainer().Measure(ctx, slices.DeleteFunc(slices.Clone(s.o.Logs.Logs()), func(l *commitlog.Log) bool {
		return l.Volume() != on || len(v.topic(l.TopicID()).entries) == 0
	}))
}

// candidates returns the pieces that a log can give up. The one without an end is its compaction. isReleased is set if
// the log still has some that were given up before.
func (s *Service) candidates(v view, l *commitlog.Log) (list []retention.Candidate, isReleased bool) {
	kept, t := s.o.Logs.Retainer().KeptForUndo(l), v.topic(l.TopicID())
	pieces := slices.Clip(kept.Segments)
	if kept.Uncompacted > 0 {
		pieces = append(pieces, retention.Candidate{Reason: retention.Undo, Bytes: kept.Uncompacted, NewestMs: math.MaxInt64})
	}
	rank, nowMs := retention.Rank{Protected: s.wasProtected(l)}, s.now().UnixMilli()
	for _, c := range pieces {
		keeping := t.entriesKeeping(partitionOf(l), l.Config(), claim{below: c.End, start: l.LogStartOffset(), compaction: c.End == 0})
		for _, e := range keeping {
			if e.State != coord.UndoOpen && nowMs-e.LastMs < applyingFor.Milliseconds() {
				return list, isReleased
			}
			rank.SinceMs = max(rank.SinceMs, e.AtMs)
		}
		if len(keeping) == 0 {
			isReleased = true
			continue
		}
		c.Topic, c.Rank = l.TopicPartition().Topic, rank
		list = append(list, c)
	}
	return list, isReleased
}

// noteProtected reads which topics are protected. The result also serves a short volume while the store is down.
func (s *Service) noteProtected(ctx context.Context, logs []*commitlog.Log) error {
	ids := map[string]cluster.TopicID{}
	for _, l := range logs {
		ids[l.TopicPartition().Topic] = l.TopicID()
	}
	own, err := s.ownSettings(ctx, ids)
	s.mu.Lock()
	defer s.mu.Unlock()
	for topic, settings := range own {
		if s.isProtected(topic, settings) {
			s.protected[ids[topic]] = true
		} else {
			delete(s.protected, ids[topic])
		}
	}
	return err
}

func (s *Service) wasProtected(l *commitlog.Log) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.protected[l.TopicID()] || s.isProtected(l.TopicPartition().Topic, nil)
}

// topicClaims has the claims on one topic that concern the entries of one subject, which are stored in one write.
type topicClaims struct {
	of     *subject
	topic  string
	id     cluster.TopicID
	claims map[string]map[partition]claim // by entry
}

// giveUp stores claims in the entries that were made until a time.
func (s *Service) giveUp(ctx context.Context, v view, claims map[*commitlog.Log]claim, untilMs int64) error {
	writes := map[string]*topicClaims{}
	for l, c := range claims {
		p, topic := partitionOf(l), l.TopicPartition().Topic
		for _, e := range v.topic(p.topic).entriesKeeping(p, l.Config(), c) {
			if e.AtMs > untilMs {
				continue
			}
			key := topic + "/" + e.of.name
			if writes[key] == nil {
				writes[key] = &topicClaims{e.of, topic, p.topic, map[string]map[partition]claim{}}
			}
			byEntry := writes[key].claims
			if byEntry[e.ID] == nil {
				byEntry[e.ID] = map[partition]claim{}
			}
			byEntry[e.ID][p] = claim{below: c.below, compaction: c.compaction && e.holdsCompaction(l.Config())}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(writes)) {
		if err := s.noteWrite(s.storeClaims(ctx, writes[key])); err != nil && !errors.Is(err, errOvertaken) {
			return err
		}
	}
	return nil
}

// storeClaims stores claims in their entries. If an offset cannot express one, the change becomes final for the topic.
func (s *Service) storeClaims(ctx context.Context, x *topicClaims) error {
	const reason = "a disk is full"
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var reduced, final []entry // reduced has those that lose their first records of the topic
	err := s.journal.updateOne(ctx, x.of, func(d *draft) error {
		reduced, final = nil, nil
		for _, e := range x.of.entries() {
			switch at := d.index(e.ID); {
			case x.claims[e.ID] == nil:
			case at < 0 || d.Entries[at].State != e.State:
				return errOvertaken
			case d.giveUpBelow(at, x.claims[e.ID]):
				if e.GivenUpBelow[x.id.String()] == nil {
					reduced = append(reduced, e)
				}
			case d.Broker == "":
				final = append(final, d.entries()[:at+1]...)
				d.purge(at, s.now().UnixMilli())
			default:
				final = append(final, e)
			}
		}
		return nil
	})
	if err == nil && len(final) > 0 && x.of.Broker != "" { // the entries stay for the other topics
		reduced, final = final, nil
		err = s.purgeTopic(ctx, x.topic, x.id, nil, reason)
	}
	if err != nil {
		return err
	}
	for _, e := range final {
		s.reportFinal(e, reason)
	}
	for _, e := range slices.DeleteFunc(reduced, func(e entry) bool { return !e.IsPending() }) {
		s.o.Log.Warn("an undo will not bring back the oldest records of a topic", "id", e.ID, "change", e.What,
			"topic", x.topic, "reason", reason)
		s.o.Audit(klammapi.Change{At: time.Now(), By: fmt.Sprint("broker ", s.o.Broker), Topic: x.topic,
			What: fmt.Sprintf("remove records of topic %s from undo entry %s, because %s", x.topic, e.ID, reason)})
	}
	return nil
}

// freeGivenUp removes the segments of claims, as soon as they are hidden.
func (s *Service) freeGivenUp(ctx context.Context, claims map[*commitlog.Log]claim) error {
	logs := slices.Collect(maps.Keys(claims))
	isShown := func(l *commitlog.Log) bool { return l.LogStartOffset() < claims[l].below }
	waiting, cancel := context.WithTimeout(ctx, hidingWait)
	defer cancel()
	for slices.ContainsFunc(logs, isShown) && wait.Sleep(waiting, hidingWait/40) {
	}
	return s.o.Logs.Retainer().Free(ctx, logs)
}

// hideGivenUp runs the retention check early for leaders that still show records whose space a follower needs.
func (s *Service) hideGivenUp(ctx context.Context, v view) error {
	logs := map[*commitlog.Log]bool{}
	for e := range v.all {
		for p, below := range e.givenUp {
			l := s.logOf(p)
			if l != nil && e.State == coord.UndoOpen && l.LogStartOffset() < below && s.o.Replicas.Leads(l.TopicPartition()) {
				logs[l] = true
			}
		}
	}
	if len(logs) == 0 {
		return nil
	}
	return s.o.Logs.Retainer().Check(ctx, slices.Collect(maps.Keys(logs)))
}

// storeRemovals tells the entries what this broker has removed without them, at some times. Its replicas would
// otherwise lack records after an undo.
func (s *Service) storeRemovals(ctx context.Context, v view, removals map[commitlog.EarlyRemoval]int64) error {
	if len(removals) == 0 {
		return nil
	}
	claims, lastMs := map[*commitlog.Log]claim{}, int64(0)
	for _, l := range s.o.Logs.Logs() {
		topic := l.TopicPartition().Topic
		deletedMs := removals[commitlog.EarlyRemoval{Topic: topic}]
		compactedMs := removals[commitlog.EarlyRemoval{Topic: topic, Compacted: true}]
		if deletedMs != 0 || compactedMs != 0 {
			claims[l], lastMs = claim{below: l.Floor(), compaction: compactedMs != 0}, max(lastMs, deletedMs, compactedMs)
		}
	}
	if err := s.giveUp(ctx, v, claims, lastMs); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.removals, func(removal commitlog.EarlyRemoval, ms int64) bool { return removals[removal] == ms })
	return nil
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
