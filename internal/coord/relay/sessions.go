package relay

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"klamm/internal/coord"
)

var errSessionLeft = fmt.Errorf("%w: it belongs to the store that the cluster has left", coord.ErrSessionExpired)

// sessions remembers the engines of sessions. A broker can open one just before a switch, and register with it
// afterwards. The next engine may know its id as that of another session.
type sessions struct {
	mu      sync.Mutex
	engines map[<-chan struct{}]*engine // by Done, which a session shares with its wrappers
}

func (s *sessions) add(session coord.Session, e *engine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.engines == nil {
		s.engines = map[<-chan struct{}]*engine{}
	}
	maps.DeleteFunc(s.engines, func(done <-chan struct{}, _ *engine) bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	})
	s.engines[session.Done()] = e
}

// haveLeft reports whether an operation has a session of another engine than e.
func (s *sessions) haveLeft(e *engine, ops []coord.Op) bool {
	return slices.ContainsFunc(ops, func(op coord.Op) bool {
		if op.Session == nil {
			return false
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		own := s.engines[op.Session.Done()]
		return own != nil && own != e
	})
}
