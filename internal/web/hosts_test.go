package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"klamm/internal/server/admin"
)

// A foreign page can point its own name to the broker's address, and then use the pages that need no login.
func TestAConsoleWithoutALoginOnlyAnswersForNamesThatNoOtherSiteCanHave(t *testing.T) {
	console := http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(http.StatusOK) })
	open, named := access{own: []string{"kafka-1.example.org"}}, access{hosts: []string{"console.example.org"}}
	for _, c := range []struct {
		access access
		host   string
		want   int
	}{
		{open, "10.1.2.3:8080", http.StatusOK},
		{open, "[fd00::1]:8080", http.StatusOK},
		{open, "localhost:8080", http.StatusOK},
		{open, "klamm:8080", http.StatusOK},
		{open, "klamm.kafka.svc.cluster.local", http.StatusOK},
		{open, "Kafka-1.example.org:8080", http.StatusOK},
		{open, "evil.example.com:8080", http.StatusMisdirectedRequest},
		{open, "kafka-1.example.org.evil.example.com", http.StatusMisdirectedRequest},
		{named, "console.example.org", http.StatusOK}, // forHosts rejects the others
	} {
		r := httptest.NewRequest(http.MethodGet, "/", http.NoBody)
		r.Host = c.host
		rec := httptest.NewRecorder()
		c.access.forOurHosts(console).ServeHTTP(rec, r)
		if rec.Code != c.want {
			t.Errorf("%s: status %d, want %d", c.host, rec.Code, c.want)
		}
	}
}

// A proxy on this machine passes on the name that it was asked for.
func TestProbesGiveTheirStatusToAnyHostNameButNoDetails(t *testing.T) {
	for _, h := range []admin.Health{{Notes: []admin.Note{{Text: "detail"}}}, {Problem: "detail"}} {
		check := func() admin.Health { return h }
		s := &Server{o: Options{Health: check, CaughtUp: check}, access: access{loopback: true}}
		for path := range s.probes() {
			want := http.StatusOK
			if h.Problem != "" && path != "/healthz" {
				want = http.StatusServiceUnavailable
			}
			rec := httptest.NewRecorder()
			s.withProbes(http.NotFoundHandler()).ServeHTTP(rec, httptest.NewRequest(http.MethodGet, "http://kafka1.example.net"+path, http.NoBody))
			if rec.Code != want || strings.Contains(rec.Body.String(), "detail") {
				t.Errorf("%s: status %d, want %d: %s", path, rec.Code, want, rec.Body)
			}
		}
	}
}
