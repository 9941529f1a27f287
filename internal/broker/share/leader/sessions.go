package leader

import (
	"context"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/broker/share"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

const (
	// ReturnWithin is the time for which a member keeps its session and its locks after its connection has broken.
	// Kafka releases the records at once, although the member may still work on them. It is short, because the member
	// may have crashed.
	ReturnWithin = 3 * time.Second
	// PartitionsMax limits the partitions of a session.
	PartitionsMax = 100_000
	// The memory of a session without its names, and that of each of its partitions.
	sessionBytes, sessionPartitionBytes = 600, 80
)

type sessionKey struct{ group, member string }

// session is a member's session on this broker. Manager.mu guards it.
type session struct {
	share.Session
	key      sessionKey
	conn     uint64
	unwatch  func() bool // stops watching the connection
	absence  *time.Timer // runs while there is no connection
	latest   *request    // may still wait
	failures int         // partitions with errors in the last fetch
	size     int         // as reported
}

// entry is what a request gets from its session.
type entry struct {
	session    *session
	partitions []state.Partition // to fetch
	added      map[state.Partition]bool
	earlier    *request
}

// enter opens or continues the session of a request. After an error nothing has changed.
func (m *Manager) enter(r *request) (e entry, refusal cluster.APIError) {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := sessionKey{r.Group, r.Member}
	s := m.mu.sessions[key]
	if refusal = m.admitLocked(s, r); refusal.Failed() {
		return e, refusal
	}
	if s == nil {
		s = &session{key: key}
		m.mu.sessions[key] = s
	}
	if r.Epoch == share.OpeningEpoch {
		s.Session, s.failures = share.Session{}, 0
	}
	e = entry{session: s, earlier: s.latest}
	s.latest = r
	if s.unwatch == nil || s.absence != nil && s.conn != r.Conn {
		m.watchLocked(s)
	}
	if r.Fetch == nil || r.Epoch == share.ClosingEpoch {
		return e, refusal
	}
	for _, p := range r.Partitions {
		if s.Add(p.Partition) {
			if e.added == nil {
				e.added = map[state.Partition]bool{}
			}
			e.added[p.Partition] = true
		}
	}
	s.Forget(r.Fetch.Forgotten)
	if size := sessionBytes + len(r.Group) + len(r.Member) + sessionPartitionBytes*s.Len(); size != s.size {
		m.o.State.Change(r.Client, budget.Members, int64(size-s.size))
		s.size = size
	}
	e.partitions = s.Partitions()
	return e, refusal
}

// admitLocked checks a request against its session, which may be nil, and takes its epoch.
func (m *Manager) admitLocked(s *session, r *request) cluster.APIError {
	opens := r.Epoch == share.OpeningEpoch
	size, grows := 0, s == nil
	if s != nil && !opens {
		size = s.Len()
	}
	for _, p := range r.Partitions {
		if r.Fetch != nil && (s == nil || opens || !s.Has(p.Partition)) {
			size, grows = size+1, true
		}
	}
	switch {
	case opens && r.Fetch == nil:
		return cluster.Errorf(cluster.InvalidShareSessionEpoch, "Only ShareFetch opens a share session.")
	case s == nil && !opens, m.mu.stopped:
		return cluster.Errorf(cluster.ShareSessionNotFound, "This broker has no share session of the member.")
	case s == nil && len(m.mu.sessions) >= m.o.Config.Broker().ShareGroups.MaxSessions:
		return cluster.Errorf(cluster.ShareSessionLimitReached, "This broker has group.share.max.share.sessions share sessions. Stop unused consumers, or raise the setting.")
	case r.Epoch == share.ClosingEpoch:
	case size > PartitionsMax:
		return cluster.Errorf(cluster.InvalidRequest, "A share session may have at most %d partitions.", PartitionsMax)
	case grows && !m.o.State.Admits(r.Client, budget.Members, s != nil):
		return cluster.Errorf(cluster.ShareSessionLimitReached, "This broker has no memory for the share session. Stop unused consumers, or raise klamm.state.memory.max.")
	case !opens && s.Advance(r.Epoch) != cluster.None:
		return cluster.Errorf(cluster.InvalidShareSessionEpoch, "The epoch %d is not the next one of the share session.", r.Epoch)
	}
	return cluster.APIError{}
}

// watchLocked binds a session to the connection of its latest request.
func (m *Manager) watchLocked(s *session) {
	s.stopWatching()
	conn := s.latest.Conn
	s.conn, s.unwatch = conn, context.AfterFunc(s.latest.ctx, func() { m.disconnected(s, conn) })
}

func (s *session) stopWatching() {
	if s.unwatch != nil {
		s.unwatch()
	}
	if s.absence != nil {
		s.absence.Stop()
	}
	s.unwatch, s.absence = nil, nil
}

// disconnected ends the waiting request of a session whose connection has ended, and closes it unless the member
// returns.
func (m *Manager) disconnected(s *session, conn uint64) {
	m.mu.Lock()
	if m.mu.sessions[s.key] != s || s.conn != conn || s.absence != nil {
		m.mu.Unlock()
		return
	}
	latest := s.latest
	if latest.Conn != conn { // the member has another connection
		m.watchLocked(s)
		m.mu.Unlock()
		return
	}
	s.absence = time.AfterFunc(ReturnWithin, func() {
		if m.closeIf(s, func() bool { return s.conn == conn }) {
			m.evicted.Add(1)
		}
	})
	m.mu.Unlock()
	latest.cancel()
}

// close ends a session and releases the member's records.
func (m *Manager) close(s *session) { m.closeIf(s, func() bool { return true }) }

// closeIf closes a session if a condition holds under the lock, and reports whether it did.
func (m *Manager) closeIf(s *session, conditionLocked func() bool) bool {
	m.mu.Lock()
	if m.mu.sessions[s.key] != s || !conditionLocked() {
		m.mu.Unlock()
		return false
	}
	delete(m.mu.sessions, s.key)
	s.stopWatching()
	m.o.State.Change("", budget.Members, int64(-s.size))
	latest, partitions := s.latest, slices.Collect(maps.Values(m.mu.groups[s.key.group]))
	m.mu.Unlock()
	latest.cancel()
	for _, p := range partitions {
		p.change(func(core *share.Partition, c share.Config) { core.Release(s.key.member, c) })
	}
	return true
}

// noteFailures stores the number of partitions with errors in a fetch, and reports whether the one before had fewer.
func (m *Manager) noteFailures(s *session, n int) (more bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	more, s.failures = n > s.failures, n
	return more
}
