// Package lifecycle makes a broker a member of its cluster. It registers the broker and remembers the session, compares
// the logs with the metadata store, removes replicas that were deleted or moved while the broker was away, reports
// failed log dirs, follows the controller, evicts crashed peers, and moves leaderships away before the broker stops.
//
// Each type does one of these tasks. Package node creates them, and starts and stops them in order.
package lifecycle

import (
	"log/slog"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Broker holds the parts of a broker that these tasks use.
type Broker struct {
	ID    cluster.BrokerID
	Store coord.Store
	Logs  *commitlog.Manager
	Log   *slog.Logger
	// Member is what the store remembers of the broker, without its log dirs.
	Member coord.KlammBroker
}
