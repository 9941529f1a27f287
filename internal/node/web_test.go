package node

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"klamm/internal/stores"
	"klamm/internal/web/metrics"
)

func TestAClientOfZooKeeperIsMeasuredUnderKafkasNames(t *testing.T) {
	z := &stores.ZooKeeperStats{}
	z.Connects.Add(3)
	z.Disconnects.Add(2)
	z.Expires.Add(1)
	z.Timer.Observe(4 * time.Millisecond)
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(metrics.Collector{metrics.ZooKeeper(func() metrics.ZooKeeperClient { return zooKeeperFigures(z) })})
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			got[f.GetName()] = m.GetCounter().GetValue()
			if s := m.GetSummary(); s != nil {
				got[f.GetName()] = s.GetSampleSum()
			}
		}
	}
	for name, want := range map[string]float64{
		"kafka_server_zookeeperclientmetrics_zookeeperrequestlatencyms":         4,
		"kafka_server_sessionexpirelistener_zookeepersyncconnects_total":        3,
		"kafka_server_sessionexpirelistener_zookeeperdisconnects_total":         2,
		"kafka_server_sessionexpirelistener_zookeeperexpires_total":             1,
		"kafka_server_sessionexpirelistener_zookeeperauthfailures_total":        0,
		"kafka_server_sessionexpirelistener_zookeepersaslauthentications_total": 0,
		"kafka_server_sessionexpirelistener_zookeeperreadonlyconnects_total":    0,
	} {
		if v, ok := got[name]; !ok || v != want {
			t.Errorf("%s is %v (there: %t), want %v", name, v, ok, want)
		}
	}
}
