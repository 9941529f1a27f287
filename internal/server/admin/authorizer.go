package admin

import (
	"encoding/json"

	"klamm/internal/klammapi"
)

func (s *Server) authorizer(*request) (any, error) {
	a := s.Config.Broker().Authorizer
	return klammapi.Authorizer{DeniesByDefault: a.Enabled && !a.AllowEveryoneIfNoACL}, nil
}

func (s *Server) exemptions(r *request) (any, error) {
	if s.Rules == nil {
		return nil, noResource(r.Path)
	}
	var principal string
	err := json.Unmarshal(r.Body, &principal)
	var e klammapi.Exemptions
	e.SuperUser, e.WithoutACLs = s.Rules.Exemptions(principal)
	return e, err
}
