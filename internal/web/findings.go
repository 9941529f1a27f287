package web

import (
	"context"
	"net/http"
	"strings"
	"time"

	"klamm/internal/cluster"
	"klamm/internal/commitlog"
	"klamm/internal/metadata"
	"klamm/internal/ops"
)

// findingsTimeout limits the time to read the controller's deletions.
const findingsTimeout = time.Second

// Findings returns those findings of `klamm doctor` that this broker reports. Each finding is reported by one broker:
// the controller reports partitions and deletions, and every broker its own disks.
func (s *Resources) Findings(topics *metadata.Cache, logs *commitlog.Manager) []ops.Finding {
	return s.findings(context.Background(), topics, logs, s.Controller.IsActive(), true, func(string) bool { return true })
}

// findings answers for the whole cluster, except for the disks of other brokers.
func (s *Server) findings(r *http.Request) (any, error) {
	found := s.o.Resources.findings(r.Context(), s.o.Topics, s.o.Broker.Logs, true, false, s.access.topicsFor(r))
	return append([]ops.Finding{}, found...), nil
}

// findings examines this broker's disks, and with whole also the topics that the client sees. local keeps it from
// asking another broker for the deletions.
func (s *Resources) findings(ctx context.Context, topics *metadata.Cache, logs *commitlog.Manager, whole, local bool, sees func(string) bool) []ops.Finding {
	image := topics.Image()
	own := Status(logs)
	state := ops.State{Brokers: []ops.Broker{{ID: int32(s.Broker), Address: "here", Controller: image.Controller() != cluster.NoBroker,
		Bytes: own.Bytes, Free: own.Free, Dirs: strings.Join(own.FailedDirs, ", ")}}}
	if whole {
		for _, b := range image.Brokers() {
			if b.ID != s.Broker {
				state.Brokers = append(state.Brokers, ops.Broker{ID: int32(b.ID), Address: "there", Bytes: -1, Free: -1})
			}
		}
		state.Partitions = countPartitions(image, sees)
		addAbsent(&state)
		ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
		defer cancel()
		state.Deletions, _ = s.Deletions(ctx, local, sees) // a busy controller reports them later
	}
	return state.Findings()
}

// addAbsent adds the brokers that have replicas but are not registered.
func addAbsent(s *ops.State) {
	known := map[int32]bool{}
	for _, b := range s.Brokers {
		known[b.ID] = true
	}
	for id := range s.Partitions.Brokers {
		if !known[id] {
			s.Brokers = append(s.Brokers, ops.Broker{ID: id, Address: ops.AwayAddress, Bytes: -1, Free: -1})
		}
	}
}
