package web

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
	"klamm/internal/server/admin"
	"klamm/internal/web/metrics"
)

// fromThisMachine returns a request without a login, which has the permissions of User:ANONYMOUS.
func fromThisMachine(path string) *http.Request {
	ctx := context.WithValue(context.Background(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv6loopback})
	return httptest.NewRequestWithContext(ctx, http.MethodGet, path, http.NoBody)
}

func TestTheWebAddressFollowsTheAccessRules(t *testing.T) {
	metrics := prometheus.NewRegistry()
	for _, label := range []string{"topic", "consumergroup", "user", "clientId", "client_id", "client_software_name", "client"} {
		g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "test_" + label}, []string{label})
		g.WithLabelValues("secret").Set(1)
		if label != "client" { // a limit has one
			g.WithLabelValues("public").Set(1)
		}
		metrics.MustRegister(g)
	}
	route := admin.Route{Get: func(_ context.Context, c klammapi.Call) (any, error) {
		if c.SeesCluster || c.Sees("secret") || c.SeesGroup("secret") || c.SeesTransaction("secret") {
			return "secret", nil
		}
		return "public", nil
	}}
	for _, seesAll := range []bool{false, true} {
		s := &Server{o: Options{
			Metrics: metrics,
			Health: func() admin.Health {
				return admin.Health{Notes: []admin.Note{{Text: "topic secret", WithoutNames: "a topic"}}}
			},
		}}
		s.access.allows = func(_, _ string, _ acl.Operation, kind acl.ResourceType, name string) bool {
			return seesAll || kind != acl.Cluster && name != "secret"
		}
		for path, serve := range map[string]http.HandlerFunc{"/metrics": s.forScrapers(s.serveMetrics), "/readyz": s.probes()["/readyz"],
			"/api/v1/names": s.forVisitors(s.json(route))} {
			rec := httptest.NewRecorder()
			serve(rec, fromThisMachine(path))
			if body := rec.Body.String(); rec.Code != http.StatusOK || strings.Contains(body, "secret") != seesAll {
				t.Errorf("%s, everything allowed: %v, status %d:\n%s", path, seesAll, rec.Code, body)
			}
		}
	}
}

func TestOnlyThoseWhoSeeAllClientsSeeWhatTheyReport(t *testing.T) {
	registry := prometheus.NewRegistry()
	g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: metrics.ReportedPrefix + "test"}, []string{"client_id"})
	g.WithLabelValues("secret").Set(1)
	registry.MustRegister(g)
	for granted, sees := range map[acl.Operation]bool{acl.Describe: true, acl.DescribeConfigs: false} {
		s := &Server{o: Options{Metrics: registry}}
		s.access.allows = func(_, _ string, op acl.Operation, _ acl.ResourceType, _ string) bool { return op == granted }
		rec := httptest.NewRecorder()
		s.forScrapers(s.serveMetrics)(rec, fromThisMachine("/metrics"))
		if strings.Contains(rec.Body.String(), "secret") != sees {
			t.Errorf("with %v on the cluster: %s", granted, rec.Body)
		}
	}
}
