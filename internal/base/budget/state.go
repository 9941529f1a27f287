package budget

import (
	"maps"
	"sync"
	"sync/atomic"
)

// Kind is a kind of lasting state.
type Kind uint8

// The kinds of lasting state.
const (
	Producers        Kind = iota // of idempotent and transactional producers, in each partition
	Offsets                      // committed offsets and their groups
	Members                      // of groups, with their metadata and assignments
	TransactionalIDs             // with their transactions
	Schemas                      // of the schema registry
	ClientMetrics                // the last values that instances of clients have pushed
	Kinds                        // the number of kinds
)

// String returns the name of the kind in logs and metrics.
func (k Kind) String() string {
	return [...]string{"producers", "offsets", "members", "transactions", "schemas", "client metrics"}[k]
}

// State limits the memory of the state that outlives requests. It keeps no account of single items: their owners report
// their sizes, and ask before they grow. So state that was loaded counts like any other, and deleted state does not.
// A nil State has no limit. It is safe for concurrent use.
type State struct {
	max      atomic.Int64
	used     [Kinds]atomic.Int64
	refusals atomic.Int64

	reserving sync.Mutex // lets one reservation see the other

	mu sync.Mutex
	// added has the bytes that clients have added. Logs do not name the client of their state, so this is an estimate.
	added map[string]int64
}

// clientsMax limits the clients in State.added.
const clientsMax = 1024

// NewState returns a limit of max bytes.
func NewState(max int64) *State {
	s := &State{added: map[string]int64{}}
	s.SetMax(max)
	return s
}

// Max returns the limit.
func (s *State) Max() int64 { return s.max.Load() }

// SetMax changes the limit. It does not affect state that exists.
func (s *State) SetMax(max int64) { s.max.Store(max) }

// Of returns the bytes of one kind.
func (s *State) Of(k Kind) int64 { return s.used[k].Load() }

// Used returns the bytes of all kinds.
func (s *State) Used() (bytes int64) {
	for k := range Kinds {
		bytes += s.Of(k)
	}
	return bytes
}

// Refusals returns how often Admits or Reserve has returned false.
func (s *State) Refusals() int64 { return s.refusals.Load() }

// Admits reports whether a client may add state. continues is set if the state belongs to something that exists, such
// as a member that joins again.
//
// Beyond the limit there is some room for what continues, and more for clients with little state. Each kind also has a
// small part for itself. So old offsets do not keep new members and producers out, however many a broker has loaded.
func (s *State) Admits(client string, k Kind, continues bool) bool {
	if s == nil {
		return true
	}
	used, most := s.Used(), s.Max()
	switch {
	case used < most, s.Of(k) < most/32:
	case continues && (used < most+most/16 || s.Of(k) < most/16):
	case used < most+most/8 && s.addedBy(client) < most/32:
	default:
		s.refusals.Add(1)
		return false
	}
	return true
}

// Reserve is like Change for state that Admits has allowed, and reports whether it has fit. Admits only looks at what
// is in use, which is enough for small additions. A large one must stay within the limit, or the part of its kind.
func (s *State) Reserve(client string, k Kind, bytes int64) bool {
	if s == nil {
		return true
	}
	s.reserving.Lock()
	defer s.reserving.Unlock()
	if most := s.Max(); bytes > most/1024 && s.Used()+bytes > most && s.Of(k)+bytes > most/32 {
		s.refusals.Add(1)
		return false
	}
	s.Change(client, k, bytes)
	return true
}

// Change changes the size of a kind by some bytes. client is the one that has caused it, or "".
func (s *State) Change(client string, k Kind, by int64) {
	if s == nil || by == 0 {
		return
	}
	s.used[k].Add(by)
	if client == "" || by < 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.added[client] += by; len(s.added) > clientsMax {
		s.scaleLocked()
		mean := s.Used() / (clientsMax / 2)
		maps.DeleteFunc(s.added, func(_ string, bytes int64) bool { return bytes <= mean })
	}
}

// Set replaces the size of a kind that has only one owner.
func (s *State) Set(k Kind, bytes int64) { s.used[k].Store(bytes) }

func (s *State) addedBy(client string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.added[client]
}

// LargestClient returns the client that has added the most, or "" if the state was loaded or replicated. Call it
// regularly, because it also shares the state that has gone among the clients.
func (s *State) LargestClient() (name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.scaleLocked()
	most := s.Used() / 100
	for client, bytes := range s.added {
		if bytes > most {
			name, most = client, bytes
		}
	}
	return name
}

// scaleLocked reduces the clients' bytes in proportion, so that their sum does not exceed the state that exists.
func (s *State) scaleLocked() {
	used, sum := s.Used(), int64(0)
	for _, bytes := range s.added {
		sum += bytes
	}
	if sum <= used {
		return
	}
	for client, bytes := range s.added {
		s.added[client] = int64(float64(bytes) * float64(used) / float64(sum))
	}
}
