package metrics

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/protocol/wire"
)

// Clients choose the names of their software. A name keeps its place for some time after its last connection, so that
// changing names cannot create new series with each scrape.
const (
	softwareInMetrics = 100
	softwareKept      = time.Hour
	otherSoftware     = "(other)" // the protocol does not allow this name
)

// Software covers the open connections by the software of their clients (KIP-511).
func Software(count func() map[wire.Software]int) Source {
	names := &softwareNames{seen: map[wire.Software]time.Time{}}
	return func(e emitter) {
		for s, n := range names.bound(count(), time.Now()) {
			e.gauge("kafka_server_socketservermetrics_connections", "open connections, by the software of the client", float64(n),
				"listener", s.Listener, "client_software_name", s.Name, "client_software_version", s.Version)
		}
	}
}

// softwareNames remembers the software that has a series of its own.
type softwareNames struct {
	mu   sync.Mutex
	seen map[wire.Software]time.Time // when it last had a connection
}

// bound sums the connections of software that has no place. Free places go to the software with most connections.
func (n *softwareNames) bound(counts map[wire.Software]int, now time.Time) map[wire.Software]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.seen, func(s wire.Software, at time.Time) bool { return counts[s] == 0 && now.Sub(at) > softwareKept })
	out := map[wire.Software]int{}
	for _, s := range slices.SortedFunc(maps.Keys(counts), func(a, b wire.Software) int { return cmp.Compare(counts[b], counts[a]) }) {
		if _, placed := n.seen[s]; placed || len(n.seen) < softwareInMetrics {
			n.seen[s], out[s] = now, counts[s]
		} else {
			out[wire.Software{Listener: s.Listener, Name: otherSoftware, Version: otherSoftware}] += counts[s]
		}
	}
	return out
}
