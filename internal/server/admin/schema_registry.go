package admin

import (
	"encoding/json"
	"net/http"

	"klamm/internal/broker/registry/coordinator"
	"klamm/internal/klammapi"
)

var errNoRegistry = &klammapi.Refusal{Status: http.StatusNotFound,
	Text: "the schema registry is off. Set schema.registry.listen in the broker's file, or run klamm dev --registry"}

// responseCost is the memory of a byte in the registry's response, with its copies in base64 and in the frame.
const responseCost = 4

// schemaRegistry serves a request of the registry's REST API, which checks the ACLs itself.
func (s *Server) schemaRegistry(r *request) (any, error) {
	if !s.Registry.IsOn() {
		return nil, errNoRegistry
	}
	var q klammapi.RegistryRequest
	if json.Unmarshal(r.Body, &q) != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "want an object with the fields method and uri"}
	}
	to := coordinator.Receiver{Reserve: func(bytes int) error { return r.Reserve(responseCost * bytes) }}
	return s.Registry.Do(r, coordinator.Client{Principal: r.Principal, Host: r.Client, ID: r.ClientID}, q, to), nil
}

func (s *Server) forwardedToRegistry(r *request) (any, error) {
	return respond(s.Registry.ServeForwarded(r, r.Body))
}

func (s *Server) registryWriters(r *request) (any, error) {
	return respond(s.Registry.ServeWriters(r, r.Body))
}
