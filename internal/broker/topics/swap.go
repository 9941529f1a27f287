package topics

import (
	"sync"
	"time"

	"klamm/internal/protocol/cluster"
)

// A swap is a deletion and a restoration. Producers of the topic would create it again in between, and the swap would
// have to delete that one, too. So the client first reserves the name, on the controller's broker, which handles all
// creations.

// swapTime is the longest time for which a name is reserved.
const swapTime = 15 * time.Second

// swapNames has the ends of the reservations by name.
type swapNames struct {
	mu    sync.Mutex
	until map[string]time.Time
}

func (s *swapNames) reserve(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil {
		s.until = map[string]time.Time{}
	}
	now := time.Now()
	for other, until := range s.until {
		if now.After(until) {
			delete(s.until, other)
		}
	}
	s.until[name] = now.Add(swapTime)
}

func (s *swapNames) release(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.until, name)
}

// check returns the error for the creation of a topic with a reserved name.
func (s *swapNames) check(name string) cluster.APIError {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.until[name]) {
		return cluster.Errorf(cluster.TopicAlreadyExists, "Topic '%s' is being swapped with a deleted one.", name)
	}
	return cluster.APIError{}
}
