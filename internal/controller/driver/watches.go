package driver

import (
	"context"
	"strings"
	"sync"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// watches sets the core's watches in the store and turns their notifications into events.
type watches struct {
	watcher coord.Watcher
	mu      struct {
		sync.Mutex
		armed map[coord.WatchEvent]controller.Event // the core's event for each event of the store
	}
}

func newWatches(s coord.Store) *watches {
	w := &watches{watcher: s.NewWatcher()}
	w.mu.armed = map[coord.WatchEvent]controller.Event{}
	return w
}

// target returns the store's watch for a watch of the core, and the event that it causes.
func target(w controller.Watched) (coord.WatchEvent, controller.Event) {
	children := func(path string) coord.WatchEvent { return coord.WatchEvent{Path: path, Kind: coord.WatchChildren} }
	node := func(path string) coord.WatchEvent { return coord.WatchEvent{Path: path, Kind: coord.WatchNode} }
	switch w.Kind {
	case controller.WatchController:
		return node(coord.ControllerPath), controller.ControllerChange{}
	case controller.WatchBrokers:
		return children(coord.BrokerIDsPath), controller.BrokerChange{}
	case controller.WatchBroker:
		return node(coord.BrokerPath(w.Broker)), controller.BrokerModifications{Broker: w.Broker}
	case controller.WatchTopics:
		return children(coord.TopicsPath), controller.TopicChange{}
	case controller.WatchTopic:
		return node(coord.TopicPath(w.Topic)), controller.PartitionModifications{Topic: w.Topic}
	case controller.WatchMarkers:
		return children(coord.DeleteTopicsPath), controller.TopicDeletion{}
	case controller.WatchLogDirEvents:
		return children(coord.LogDirEventPath), controller.LogDirEventNotification{}
	case controller.WatchISRChanges:
		return children(coord.ISRChangePath), controller.ISRChangeNotification{}
	case controller.WatchPartition:
		tp := cluster.TopicPartition{Topic: w.Topic, Partition: w.Partition}
		return node(coord.PartitionStatePath(tp)), controller.ReassignmentISRChange{TopicPartition: tp}
	case controller.WatchReassignments:
		return node(coord.ReassignPartitionsPath), controller.PartitionReassignmentChange{}
	case controller.WatchPreferredElection:
		return node(coord.PreferredElectionPath), controller.PreferredReplicaElection{}
	}
	panic("watch of unknown kind")
}

func (w *watches) add(what controller.Watched) {
	at, ev := target(what)
	w.mu.Lock()
	w.mu.armed[at] = ev
	w.mu.Unlock()
	w.watcher.Add(at.Path, at.Kind)
}

func (w *watches) remove(what controller.Watched) {
	at, _ := target(what)
	w.mu.Lock()
	_, armed := w.mu.armed[at]
	delete(w.mu.armed, at)
	w.mu.Unlock()
	if armed {
		w.watcher.Remove(at.Path, at.Kind)
	}
}

// removeTerm removes all watches except the one on /controller, which every broker keeps.
func (w *watches) removeTerm() {
	keep, _ := target(controller.Watched{Kind: controller.WatchController})
	w.mu.Lock()
	drop := make([]coord.WatchEvent, 0, len(w.mu.armed))
	for at := range w.mu.armed {
		if at != keep {
			drop = append(drop, at)
			delete(w.mu.armed, at)
		}
	}
	w.mu.Unlock()
	for _, at := range drop {
		w.watcher.Remove(at.Path, at.Kind)
	}
}

// run feeds the queue until ctx ends or the watcher is closed. If the queue is full it waits, and the watcher coalesces
// changes.
func (w *watches) run(ctx context.Context, q *eventQueue) {
	for {
		fired, err := w.watcher.Next(ctx)
		if err != nil {
			// Next returns an error only if ctx ended or the watcher was closed.
			return
		}
		for _, at := range fired {
			w.mu.Lock()
			ev, armed := w.mu.armed[at]
			w.mu.Unlock()
			if armed && !q.put(ctx, ev) {
				return
			}
		}
	}
}

// withNames adds the names of the changed topics to a TopicChange, if the store knows them. It is called when the event
// leaves the queue, so that one event has all changes that happened while it waited. It returns false if an earlier
// event has had all of them.
func (w *watches) withNames(ev controller.Event) (_ controller.Event, needed bool) {
	if _, ok := ev.(controller.TopicChange); !ok {
		return ev, true
	}
	names, known := w.watcher.TakeChildren(coord.TopicsPath)
	return controller.TopicChange{Only: strings.Join(names, "/")}, !known || len(names) > 0
}

func (w *watches) close() { w.watcher.Close() }
