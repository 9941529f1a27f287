package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"klamm/internal/protocol/klammapi"
	"klamm/internal/security/acl"
	"klamm/internal/server/admin"
	"klamm/internal/web/metrics"
)

// The web address has no login. A client has the permissions of User:ANONYMOUS at its address.
func TestTheWebAddressFollowsTheAccessRules(t *testing.T) {
	metrics := prometheus.NewRegistry()
	for _, label := range []string{"topic", "consumergroup", "user", "clientId", "client_id", "client_software_name"} {
		g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "test_" + label}, []string{label})
		g.WithLabelValues("secret").Set(1)
		g.WithLabelValues("public").Set(1)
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
		for path, serve := range map[string]http.HandlerFunc{"/metrics": s.serveMetrics, "/readyz": s.probes()["/readyz"], "/api/v1/names": s.json(route)} {
			rec := httptest.NewRecorder()
			serve(rec, httptest.NewRequest(http.MethodGet, path, http.NoBody))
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
		s.serveMetrics(rec, httptest.NewRequest(http.MethodGet, "/metrics", http.NoBody))
		if strings.Contains(rec.Body.String(), "secret") != sees {
			t.Errorf("with %v on the cluster: %s", granted, rec.Body)
		}
	}
}
