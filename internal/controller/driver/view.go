package driver

import (
	"sync"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// view is the part of the controller's state that request goroutines may read without asking its goroutine. The active
// id of a view is fixed. The tables of the term change in place, and reading them takes no lock. A new view is stored
// when the active controller changes. At the end of a term its tables are empty.
type view struct {
	controller cluster.BrokerID
	active     bool                    // this broker is the active controller
	epoch      cluster.ControllerEpoch // 0 if not active
	topics     *sync.Map               // cluster.TopicID -> string; written by the owner only
	queued     *sync.Map               // topic name -> struct{}: queued for deletion; written by the owner only
}

func newView(id cluster.BrokerID) *view {
	return &view{controller: id, topics: &sync.Map{}, queued: &sync.Map{}}
}

// with returns a copy with another controller id and the same tables.
func (v *view) with(id cluster.BrokerID) *view {
	c := *v
	c.controller = id
	return &c
}

func (v *view) know(topics []controller.TopicRef) {
	for _, t := range topics {
		if !t.ID.IsZero() {
			v.topics.Store(t.ID, t.Name)
		}
	}
}

func (v *view) forget(topics []controller.TopicRef) {
	for _, t := range topics {
		if !t.ID.IsZero() {
			v.topics.Delete(t.ID)
		}
	}
}

// IsActive reports whether this broker is the active controller.
func (d *Driver) IsActive() bool { return d.view.Load().active }

// ActiveControllerID returns the broker in /controller as last read, or cluster.NoBroker.
func (d *Driver) ActiveControllerID() cluster.BrokerID { return d.view.Load().controller }

// TopicName resolves a topic id in the active controller's context. It returns false if this broker is not the active
// controller.
func (d *Driver) TopicName(id cluster.TopicID) (string, bool) {
	name, ok := d.view.Load().topics.Load(id)
	if !ok {
		return "", false
	}
	return name.(string), true
}

// IsTopicQueuedForDeletion reports whether the topic is queued for deletion. It returns false if this broker is not the
// active controller.
func (d *Driver) IsTopicQueuedForDeletion(topic string) bool {
	_, ok := d.view.Load().queued.Load(topic)
	return ok
}
