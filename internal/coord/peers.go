package coord

import (
	"context"
	"fmt"

	"klamm/internal/protocol/cluster"
)

// Peer is another broker that has a say in what is deleted.
type Peer struct {
	Shared map[string]string // see KlammBroker; nil if its node cannot be read
	// Registration differs after each start. It is 0 while the broker is not registered, and there are no Endpoints.
	Registration int64
	Endpoints    []cluster.Endpoint
}

// ReadPeers returns the other brokers that have stored their shared settings, also those that are down. It leaves out
// those that were forgotten, as at the end of a decommission, and those that run Kafka again.
func ReadPeers(ctx context.Context, s Store, self cluster.BrokerID) (map[cluster.BrokerID]Peer, error) {
	var reads Reads
	known, err := readKlammBrokers(ctx, s, &reads)
	if err != nil {
		return nil, err
	}
	delete(known, self)
	registrations := Registrations{}
	for id := range known {
		registrations[id] = reads.Broker(id)
	}
	if err := reads.Do(ctx, s); err != nil {
		return nil, fmt.Errorf("read the brokers that run klamm: %w", err)
	}
	peers := map[cluster.BrokerID]Peer{}
	for id, b := range known {
		switch r := registrations[id]; {
		case !b.Exists(), b.Err == nil && (b.Value.Shared == nil || b.Value.Forgotten):
		case r.Err == nil && r.Value.Klamm == nil:
		default:
			peers[id] = Peer{b.Value.Shared, r.Stat.Czxid, r.Value.Endpoints}
		}
	}
	return peers, nil
}
