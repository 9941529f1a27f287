package web

import (
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"klamm/internal/security/acl"
	"klamm/internal/web/metrics"
)

// serveMetrics omits the metrics of topics and groups that the client may not describe. The metrics of quotas have
// names of users and client ids. They need the permission for DescribeClientQuotas. The software of clients needs the
// permission to describe the cluster, like the list of connections, and so does what they report. A client with
// web.metrics.token gets all, and a stranger no name.
func (s *Server) serveMetrics(rw http.ResponseWriter, r *http.Request) {
	v := visitorOf(r)
	gather := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := s.o.Metrics.Gather()
		countBuilt(rw, memoryOf(families))
		if v.hasToken || v.principal != "" && s.access.allows == nil {
			return append(families, hiddenLag(0)), err
		}
		seesQuotas := s.access.may(r, acl.DescribeConfigs, acl.Cluster, acl.ClusterName)
		seesCluster := s.access.mayDescribe(r, acl.Cluster, acl.ClusterName)
		hidden := func(m *dto.Metric) bool {
			return slices.ContainsFunc(m.GetLabel(), func(l *dto.LabelPair) bool {
				switch l.GetName() {
				case "topic":
					return !s.access.mayDescribe(r, acl.Topic, l.GetValue())
				case "consumergroup":
					return !s.access.mayDescribe(r, acl.Group, l.GetValue())
				case "user", "clientId", "client_id":
					return !seesQuotas
				case "client_software_name":
					return !seesCluster
				}
				return false
			})
		}
		lags := 0
		for _, f := range families {
			if strings.HasPrefix(f.GetName(), metrics.ReportedPrefix) { // their labels are not those of quotas
				if !seesCluster {
					f.Metric = nil
				}
				continue
			}
			if !seesCluster {
				withoutClients(f)
			}
			all := len(f.Metric)
			f.Metric = slices.DeleteFunc(f.Metric, hidden)
			if f.GetName() == "kafka_consumergroup_lag_sum" {
				lags = all - len(f.Metric)
			}
		}
		families = append(families, hiddenLag(lags))
		return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 }), err
	})
	promhttp.HandlerFor(gather, promhttp.HandlerOpts{DisableCompression: true}).ServeHTTP(rw, r)
}

// withoutClients empties the label that names the client which has reached a limit. The series stays, for its alert.
func withoutClients(f *dto.MetricFamily) {
	for _, m := range f.Metric {
		for i, l := range m.Label {
			if l.GetName() == "client" {
				m.Label[i] = &dto.LabelPair{Name: l.Name, Value: new("")}
			}
		}
	}
}

// memoryOf returns the approximate bytes of gathered metrics.
func memoryOf(families []*dto.MetricFamily) (n int) {
	const seriesCost = 600
	for _, f := range families {
		n += seriesCost * len(f.Metric)
	}
	return n
}

// hiddenLag tells a client that its alerts about consumer lag are blind.
func hiddenLag(series int) *dto.MetricFamily {
	return &dto.MetricFamily{
		Name: new("klamm_metrics_lag_denied"), Type: dto.MetricType_GAUGE.Enum(),
		Help:   new("pairs of a group and a topic whose consumer lag this client may not see"),
		Metric: []*dto.Metric{{Gauge: &dto.Gauge{Value: new(float64(series))}}},
	}
}
