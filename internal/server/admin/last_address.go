package admin

import (
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// lastAddress returns the address that Metadata gave this client while the broker ran, or "".
func (s *Server) lastAddress(r *request) (any, error) {
	id, err := r.broker()
	if err != nil {
		return nil, err
	}
	stored, err := coord.ReadKlammBroker(r, s.Store, id)
	if e, ok := (cluster.Broker{Endpoints: stored.Endpoints}).Endpoint(r.Listener); ok {
		return e.Addr(), nil
	}
	return "", err
}
