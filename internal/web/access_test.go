package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/storage/commitlog"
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
	for _, seesAll := range []bool{false, true} {
		s := &Server{o: Options{
			Metrics: metrics,
			Health:  func() Health { return Health{Notes: []Note{{Text: "topic secret", WithoutNames: "a topic"}}} },
			OpenTransactions: func() []replica.OpenTransaction {
				return []replica.OpenTransaction{{TP: cluster.TopicPartition{Topic: "secret"}, OpenTxn: commitlog.OpenTxn{TransactionalID: "mine"}}, {TP: cluster.TopicPartition{Topic: "public"}, OpenTxn: commitlog.OpenTxn{TransactionalID: "secret"}}}
			},
		}}
		s.access.allows = func(_, _ string, _ acl.Operation, kind acl.ResourceType, name string) bool {
			return seesAll || kind != acl.Cluster && name != "secret"
		}
		for path, serve := range map[string]http.HandlerFunc{"/metrics": s.serveMetrics, "/readyz": s.serveReady, "/api/v1/transactions/open": s.json(s.openTransactions)} {
			rec := httptest.NewRecorder()
			serve(rec, httptest.NewRequest(http.MethodGet, path, http.NoBody))
			if body := rec.Body.String(); rec.Code != http.StatusOK || strings.Contains(body, "secret") != seesAll {
				t.Errorf("%s, everything allowed: %v, status %d:\n%s", path, seesAll, rec.Code, body)
			}
		}
	}
}
