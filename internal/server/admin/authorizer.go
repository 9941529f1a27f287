package admin

import "klamm/internal/klammapi"

func (s *Server) authorizer(*request) (any, error) {
	a := s.Config.Broker().Authorizer
	return klammapi.Authorizer{DeniesByDefault: a.Enabled && !a.AllowEveryoneIfNoACL}, nil
}
