package coordinator

import (
	"slices"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/share"
	"klamm/internal/broker/shard"
	"klamm/internal/protocol/cluster"
)

// A restored topic is visible before its offsets are back. A consumer that found none would follow auto.offset.reset,
// and its next commit would win over the saved offset. So requests wait here. Only after holdMax do they get a
// retriable error, because some clients give up after a few of those.
const (
	holdMax  = 2 * time.Second // heartbeats on the same connection wait, too
	holdPoll = 5 * time.Millisecond
)

// heldRequest is a request that may have to wait for a restore.
type heldRequest struct {
	group.Request
	client  string
	askedAt int64 // by clock.Nanos
	done    func(any)
}

// hold keeps a request if it must wait, and reports whether it did. The commits of a client stay in their order.
func (s *groups) hold(r heldRequest) bool {
	if !s.loaded || !s.mustWait(r) {
		return false
	}
	if len(s.held) == shard.RequestsMax {
		r.refuse(cluster.CoordinatorLoadInProgress)
		return true
	}
	s.held = append(s.held, r)
	if _, isCommit := r.Request.(group.Commit); isCommit {
		s.heldCommits[r.committer()] = true
	}
	return true
}

// committer is a client in a group.
type committer struct{ client, group string }

func (r heldRequest) committer() committer { return committer{r.client, r.GroupID()} }

func (r heldRequest) refuse(code cluster.ErrorCode) { r.done(group.Refusal(r.Request, code)) }

func (s *groups) mustWait(r heldRequest) bool {
	q := group.RestoreQuery{Partition: s.TP().Partition, AskedAt: r.askedAt, LoadedAt: s.loadedAt}
	awaits := func(topic string) bool {
		if topic == q.Topic { // the partitions of a topic follow each other
			return false
		}
		q.Topic = topic
		return s.awaitsReset(q)
	}
	switch e := r.Request.(type) {
	case group.FetchOffsets:
		q.ReadsOffsets, q.IsSaving = true, s.core.IsSaving
		if e.All {
			return s.awaitsReset(q)
		}
		return slices.ContainsFunc(e.Partitions, func(tp cluster.TopicPartition) bool { return awaits(tp.Topic) })
	case group.Commit:
		return !e.Restored && (s.heldCommits[r.committer()] ||
			slices.ContainsFunc(e.Offsets, func(o group.CommitOffset) bool { return awaits(o.Topic) }))
	case group.Join: // a new member may owe its proof
		return !s.c.o.Recovery.KnowsRestores()
	case share.Heartbeat: // it would give a topic that is new to the group its start offsets
		return s.c.o.Recovery.AwaitsRestore(q)
	}
	return false
}

// awaitsReset reports whether a restore or a lost log end has yet to change the offsets that a request needs.
func (s *groups) awaitsReset(q group.RestoreQuery) bool {
	return s.c.o.Recovery.AwaitsLostEnd(q.Partition, q.Topic) || s.c.o.Recovery.AwaitsRestore(q)
}

// releaseHeld serves the held requests that need not wait any longer.
func (s *groups) releaseHeld() {
	if len(s.held) == 0 || clock.Nanos()-s.releasedAt < int64(holdPoll) {
		return
	}
	held := s.held
	s.held, s.releasedAt = nil, clock.Nanos()
	clear(s.heldCommits)
	for _, r := range held {
		switch {
		case s.releasedAt-r.askedAt > int64(holdMax), s.commitsToDeletedTopic(r):
			r.refuse(cluster.CoordinatorLoadInProgress)
		case !s.hold(r):
			s.serve(r)
		}
	}
}

// commitsToDeletedTopic reports whether a topic of a commit was deleted while it waited. Its offsets would stay.
func (s *groups) commitsToDeletedTopic(r heldRequest) bool {
	commit, _ := r.Request.(group.Commit)
	im := s.c.o.Cache.Image()
	return slices.ContainsFunc(commit.Offsets, func(o group.CommitOffset) bool { return im.TopicID(o.Topic) != o.TopicID })
}
