package admin

import (
	"encoding/json"
	"net/http"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/server/clients"
)

// applications returns a page of the clients that the viewer may see.
func (s *Server) applications(r *request) (any, error) {
	var q klammapi.ClientsQuery
	if len(r.Body) > 0 && json.Unmarshal(r.Body, &q) != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "the body is not the JSON of this request"}
	}
	return s.Clients.Page(q, clients.Viewer{Principal: r.Principal, Host: r.Client, SeesCluster: r.SeesCluster,
		SeesTopic: r.Sees, SeesGroup: r.SeesGroup, SeesTransaction: r.SeesTransaction}), nil
}

// OwnClients returns the clients with their problems, as far as this broker alone can tell.
func (s *Server) OwnClients() []klammapi.Client { return s.judgeOwn(klammapi.ClientsQuery{}) }

// failingClients is enough for the warnings, which do not depend on the other rows.
func (s *Server) failingClients() []klammapi.Client {
	return s.judgeOwn(klammapi.ClientsQuery{Troubled: true})
}

func (s *Server) judgeOwn(q klammapi.ClientsQuery) []klammapi.Client {
	return finding.JudgeClients(finding.ClientFacts{Reports: []klammapi.ClientsPage{s.Clients.All(q, clients.Everyone())},
		Complete: len(s.Topics.Image().Brokers()) == 1}).Clients
}
