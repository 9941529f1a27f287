package web

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
)

// visitor is the client of the API, the metrics or the probes. The zero value is a stranger, who sees no name.
type visitor struct {
	principal string
	hasToken  bool // web.metrics.token
}

type visitorKey struct{}

func visitorOf(r *http.Request) visitor {
	v, _ := r.Context().Value(visitorKey{}).(visitor)
	return v
}

func (v visitor) making(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), visitorKey{}, v))
}

// The entries of web.open.
const openAPI, openMetrics = "api", "metrics"

// isLocal reports whether a request certainly comes from this machine. A proxy on it may pass on those of any other.
func (s *Server) isLocal(r *http.Request) bool {
	isProxied := s.o.Console.URL != "" || r.Header.Get("Forwarded") != "" || r.Header.Get("X-Forwarded-For") != ""
	return connectedTo(r).IsLoopback() && !isProxied
}

// checkTLS refuses a request in clear if the listener has TLS.
func (s *Server) checkTLS(r *http.Request) error {
	if s.gate.lacksTLS(r) && !s.o.WithoutTLS {
		return refusal(http.StatusForbidden, "this needs TLS, as the Kafka listener %s does: use https://", s.gate.used.Name)
	}
	return nil
}

// admit returns the visitor of a part that web.open can name. This machine needs no login, and neither does anybody if
// the part is open. They are User:ANONYMOUS then.
func (s *Server) admit(r *http.Request, part string) (visitor, error) {
	err := s.gate.checkReach(r, "this address", "web.open="+part)
	if err == nil {
		err = s.checkTLS(r)
	}
	var v visitor
	if err == nil {
		v.principal, err = s.gate.identify(r)
	}
	hasLogin := s.gate.logins != nil && r.Header.Get("Authorization") != ""
	if err != nil && (slices.Contains(s.o.Open, part) || s.isLocal(r) && !hasLogin) {
		return visitor{principal: cluster.AnonymousPrincipal}, nil
	}
	return v, err
}

// forVisitors refuses strangers. It runs before a request takes a turn, because a wrong password is answered late.
func (s *Server) forVisitors(next http.HandlerFunc) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		v, err := s.admit(r, openAPI)
		if err == nil {
			next(rw, v.making(r))
			return
		}
		status, answer := errorAnswer(err)
		challenge(rw, status)
		rw.Header().Set("Content-Type", "application/json")
		rw.WriteHeader(status)
		_ = json.NewEncoder(rw).Encode(answer) // the client has gone
	}
}

// forScrapers admits strangers, too. A token that does not work is an error, or alerts would be blind in silence.
func (s *Server) forScrapers(next http.HandlerFunc) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		token, isBearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if !isBearer || s.o.MetricsToken == "" {
			v, _ := s.admit(r, openMetrics)
			next(rw, v.making(r))
			return
		}
		if subtle.ConstantTimeCompare([]byte(token), []byte(s.o.MetricsToken)) != 1 {
			rw.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(rw, "the token is not web.metrics.token of this broker", http.StatusUnauthorized)
		} else if err := s.checkTLS(r); err != nil && !slices.Contains(s.o.Open, openMetrics) {
			http.Error(rw, err.Error(), http.StatusForbidden)
		} else {
			next(rw, visitor{hasToken: true}.making(r))
		}
	}
}

// forOperators guards the profiles. Their address is on loopback, but a proxy may lead there.
func (s *Server) forOperators(next http.HandlerFunc) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		if !s.isLocal(r) {
			principal, err := s.gate.identify(r)
			if err != nil || !s.access.may(visitor{principal: principal}.making(r), acl.Alter, acl.Cluster, acl.ClusterName) {
				http.Error(rw, "through a proxy, profiles need a login with ALTER on the cluster", http.StatusForbidden)
				return
			}
		}
		next(rw, r)
	}
}
