package admin

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/quota"
	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

func (s *Server) ruleUses(r *request) (any, error) {
	if s.Rules == nil {
		return nil, noResource(r.Path)
	}
	var rule acl.Binding
	err := json.Unmarshal(r.Body, &rule)
	return klammapi.RuleUses{Ago: s.Rules.Uses(rule), Known: time.Since(s.Broker.Started)}, err
}

// Limits of the clients in an answer, and of the names that they give their software.
const (
	clientsMax  = 500
	softwareMax = 100
)

// clients counts the open connections by client.
func (s *Server) clients(*request) (any, error) {
	counts := map[klammapi.Connections]int{}
	for _, c := range s.Connections() {
		name, version := c.ClientSoftware()
		counts[klammapi.Connections{Principal: c.Principal(), Host: c.RemoteHost(), Software: loglevel.Clip(strings.TrimSpace(name+" "+version), softwareMax)}]++
	}
	out := []klammapi.Connections{}
	for c, n := range counts {
		c.Count = n
		out = append(out, c)
	}
	klammapi.SortConnections(out)
	return out[:min(len(out), clientsMax)], nil
}

// quotaUses returns the clients under a quota, the slowed down and busiest ones first.
func (s *Server) quotaUses(*request) (any, error) {
	all := s.Quotas.Usage(time.Now())
	slices.SortFunc(all, func(a, b quota.Usage) int {
		return cmp.Or(cmp.Compare(b.Throttle, a.Throttle), cmp.Compare(b.Rate, a.Rate))
	})
	out := []klammapi.QuotaUse{}
	for _, u := range all[:min(len(all), clientsMax)] {
		out = append(out, klammapi.QuotaUse{Key: u.Kind.Key(), User: u.Who.User, Client: u.Who.ID, Rate: u.Rate, Throttle: u.Throttle})
	}
	return out, nil
}

func (s *Server) identity(r *request) (any, error) {
	return klammapi.Identity{Principal: r.Principal, Host: r.Client}, nil
}

func (s *Server) writers(r *request) (any, error) { return s.Writers(r.args["topic"]), nil }
