package driver

import (
	"slices"
	"sync"

	"klamm/internal/controller"
)

// refusals holds the listeners for refused deletions. It is safe for concurrent use.
type refusals struct {
	mu struct {
		sync.Mutex
		listening []*refusalListener
	}
}

// refusalListener wraps a callback, so that it can be found again when it is removed.
type refusalListener struct {
	refused func(topic string, czxid int64)
}

func (r *refusals) notify(markers []controller.NodeRef) {
	r.mu.Lock()
	listening := slices.Clone(r.mu.listening)
	r.mu.Unlock()
	for _, l := range listening {
		for _, k := range markers {
			l.refused(k.Topic, k.Czxid)
		}
	}
}

// OnDeletionRefused calls refused for each deletion marker that this broker's controller removes because
// delete.topic.enable is false, with the topic's name and the marker's creation id. It does so on the controller's
// goroutine, so refused must not block. A call may still be running when stop returns.
func (d *Driver) OnDeletionRefused(refused func(topic string, czxid int64)) (stop func()) {
	l := &refusalListener{refused}
	r := &d.refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.listening = append(r.mu.listening, l)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.mu.listening = slices.DeleteFunc(r.mu.listening, func(o *refusalListener) bool { return o == l })
	}
}
