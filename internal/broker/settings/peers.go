package settings

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// The dynamic settings of other brokers take the same way as this broker's own. So an undo entry covers their changes.

// ReadPeers reads the brokers that have a say in what this one deletes, and applies their settings. If the file of one
// is unknown, its last known one counts. Calls must not overlap.
func (f *Follower) ReadPeers(ctx context.Context) (map[cluster.BrokerID]coord.Peer, error) {
	peers, err := coord.ReadPeers(ctx, f.o.Store, f.o.BrokerID)
	if err == nil {
		err = f.read(ctx, brokerEntities(peers))
	}
	if err != nil {
		return nil, err
	}
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	next := config.Peers{}
	for id, p := range peers {
		if next[id] = f.o.Config.Peers()[id]; p.Shared != nil {
			next[id] = config.Peer{File: p.Shared}
		}
	}
	f.applyPeersLocked(next)
	return peers, nil
}

// applyPeersLocked adds their dynamic settings to peers, and applies them.
func (f *Follower) applyPeersLocked(peers config.Peers) {
	next := config.Peers{}
	for id, p := range peers {
		if stored, ok := f.others[brokerEntity(id)]; ok {
			p = p.WithStored(stored)
		}
		next[id] = p
	}
	if last := f.o.Config.Peers(); len(next)+len(last) > 0 && !reflect.DeepEqual(next, last) {
		f.o.Config.ApplyPeers(next)
	}
}

// unknownPeers returns the peers whose dynamic settings were never read.
func (f *Follower) unknownPeers() []Entity {
	peers := maps.Clone(f.o.Config.Peers())
	maps.DeleteFunc(peers, func(_ cluster.BrokerID, p config.Peer) bool { return p.Stored != nil })
	return brokerEntities(peers)
}

func (f *Follower) isOtherBroker(e Entity) bool {
	_, isID := coord.ParseBrokerName(e.Name)
	return e.Kind == coord.BrokerConfigs && isID && e != f.thisBroker()
}

func brokerEntity(id cluster.BrokerID) Entity { return Broker(strconv.Itoa(int(id))) }

func brokerEntities[V any](brokers map[cluster.BrokerID]V) (out []Entity) {
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		out = append(out, brokerEntity(id))
	}
	return out
}

// PeersInForce returns the values of the other brokers as if each had set them for itself, so that they can be applied
// without the store.
func (f *Follower) PeersInForce() config.Peers {
	out := config.Peers{}
	for id, values := range f.o.Config.SharedByBroker() {
		out[id] = config.Peer{File: config.Shared{}, Stored: values}
	}
	delete(out, f.o.BrokerID)
	return out
}
