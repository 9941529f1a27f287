package web

import (
	"fmt"
	"net/http"

	"klamm/internal/security/acl"
	"klamm/internal/server/admin"
)

// withProbes answers probes for any host name, because a proxy may pass on its own. A foreign page could read these
// answers through a browser, so they have no details for a name that the address does not know.
func (s *Server) withProbes(others http.Handler) http.Handler {
	probes := s.probes()
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if probe := probes[r.URL.Path]; probe != nil && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
			probe(rw, r)
			return
		}
		others.ServeHTTP(rw, r)
	})
}

func (s *Server) probes() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{"/healthz": serveAlive, "/readyz": s.probe("ready", s.o.Health), "/insyncz": s.probe("in sync", s.o.CaughtUp)}
}

func serveAlive(rw http.ResponseWriter, _ *http.Request) { fmt.Fprintln(rw, "ok") }

func notReady(rw http.ResponseWriter, h admin.Health) {
	http.Error(rw, "not ready: "+h.Problem+"\nnext: "+h.Next, http.StatusServiceUnavailable)
}

func (s *Server) probe(passed string, check func() admin.Health) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		h := check()
		if !s.access.answersTo(r.Host) {
			if h.Notes = nil; h.Problem != "" {
				h.Problem, h.Next = "the reason is not shown for this host name", "ask for localhost, or add the name to web.hosts"
			}
		}
		if h.Problem != "" {
			notReady(rw, h)
			return
		}
		fmt.Fprintln(rw, passed)
		if len(h.Notes) > 0 {
			r.Header.Del("Authorization") // a probe never waits for a login
			v, _ := s.admit(r, openAPI)
			r = v.making(r)
		}
		for _, note := range h.Notes {
			if note.WithoutNames != "" && !s.access.mayDescribe(r, acl.Cluster, acl.ClusterName) {
				note.Text = note.WithoutNames
			}
			fmt.Fprintln(rw, note.Text)
		}
	}
}
