package web_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

// Dashboards for Kafka use series with these names and labels. The JMX exporter has two ways to name meters, and both
// exist.
func TestBoardsForKafkaFindTheirSeries(t *testing.T) {
	t.Parallel()
	cert := testcluster.NewCA(t).Issue("broker")
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.tls.cert": cert.CertFile, "web.tls.key": cert.KeyFile,
		"bucket.url": "file://" + t.TempDir()}))
	client := r.Client(t, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"), kgo.DefaultProduceTopic("orders"))
	adm := kadm.NewClient(client)
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	if err := adm.CommitAllOffsets(t.Context(), "others", offsets); err != nil {
		t.Fatal(err)
	}
	r.ReadValues(t, "orders", 3)
	fetchAsFollower(t, r)
	_, body := r.Get(t, "/metrics")
	scraped := limitClients(t, r, adm, client)
	checkBoards(t, scraped)
	checkMetricsAreDocumented(t, scraped)
	for _, file := range []string{"klamm.rules.yml", "klamm-board.json"} {
		text, err := os.ReadFile(filepath.Join("..", "..", "docs", "monitoring", file))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range regexp.MustCompile(`\b(kafka|klamm)_[a-z_]+`).FindAllString(string(text), -1) {
			if name != "klamm_findings" && !strings.Contains(body, "\n"+name) { // a healthy broker has no finding
				t.Errorf("%s asks for %s, which is not there", file, name)
			}
		}
	}
	for _, want := range []string{
		`kafka_server_brokertopicmetrics_messagesin_total{topic="orders"} 3`, `kafka_server_brokertopicmetrics_messagesinpersec{topic="orders"} 3`,
		`kafka_server_brokertopicmetrics_bytesinpersec{topic="orders"}`, `kafka_server_brokertopicmetrics_bytesin_total{topic="orders"}`,
		`kafka_network_requestmetrics_requestspersec{request="Produce",version="`, `kafka_network_requestmetrics_requests_total{request="FetchFollower",version="7"} 1`,
		`kafka_network_requestmetrics_requests_total{request="Fetch",version="7"} 1`,
		`kafka_network_requestmetrics_errors_total{error="FETCH_SESSION_ID_NOT_FOUND",request="Fetch"} 1`,
		`klamm_request_duration_seconds_bucket{phase="local",request="FetchFollower",le="+Inf"} 1`,
		`klamm_request_duration_seconds_bucket{phase="total",request="Produce",le="0.005"}`,
		`kafka_server_socketservermetrics_connections{client_software_name="kgo",`,
		`kafka_network_requestmetrics_totaltimems{quantile="0.99",request="Produce"}`, `kafka_network_requestmetrics_totaltimems_count{request="Produce"}`,
		`kafka_network_requestmetrics_requestqueuetimems{quantile="0.50",request="Produce"}`, `kafka_network_requestmetrics_localtimems{quantile="0.95",request="Produce"}`,
		`kafka_network_requestmetrics_remotetimems{quantile="0.999",request="Produce"}`, `kafka_network_requestmetrics_responsesendtimems{quantile="0.99",request="Produce"}`,
		"kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", "kafka_network_socketserver_networkprocessoravgidle_percent",
		`kafka_log_log_size{partition="0",topic="orders"}`, `kafka_log_log_logendoffset{partition="0",topic="orders"} 3`,
		`kafka_cluster_partition_underminisr{partition="0",topic="orders"} 0`, `kafka_cluster_partition_insyncreplicascount{partition="0",topic="orders"} 1`,
		"kafka_server_socket_server_metrics_connection_count", "kafka_server_socketservermetrics_connection_count",
		"kafka_brokers 1", `kafka_topic_partitions{topic="orders"} 1`, `kafka_topic_partition_current_offset{partition="0",topic="orders"} 3`,
		`kafka_consumergroup_current_offset{consumergroup="others",partition="0",topic="orders"} 1`,
		`kafka_consumergroup_lag{consumergroup="others",partition="0",topic="orders"} 2`, `kafka_consumergroup_lag_sum{consumergroup="others",topic="orders"} 2`,
		`klamm_consumergroup_lag_seconds{consumergroup="others",topic="orders"}`,
	} {
		if !strings.Contains(body, "\n"+want) {
			t.Errorf("no series %s", want)
		}
	}
}

// fetchAsFollower sends a fetch with the id of a replica, in a session that does not exist.
func fetchAsFollower(t *testing.T, r *testbroker.Broker) {
	t.Helper()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Fetch), 7)
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionID, req.SessionEpoch = 2, 12345, 1
	if _, err := req.RequestWith(t.Context(), r.Client(t, kgo.MaxVersions(versions)).SeedBrokers()[0]); err != nil {
		t.Fatal(err)
	}
}

// limitClients sets quotas that no client reaches, because brokers measure only clients with a quota. It writes
// and reads until the broker has measured all of them, and returns the metrics.
func limitClients(t *testing.T, r *testbroker.Broker, adm *kadm.Client, client *kgo.Client) string {
	t.Helper()
	quotas := []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{
		{Key: "producer_byte_rate", Value: 1e9}, {Key: "consumer_byte_rate", Value: 1e9}, {Key: "request_percentage", Value: 1e4}}}}
	if set, err := adm.AlterClientQuotas(t.Context(), quotas); err != nil || set[0].Err != nil {
		t.Fatal(set, err)
	}
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); {
		if err := client.ProduceSync(t.Context(), kgo.StringRecord("more")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := client.PollFetches(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
		_, body := r.Get(t, "/metrics")
		missing := func(kind string) bool { return !strings.Contains(body, "\nkafka_server_"+kind+"_throttle_time{") }
		if !slices.ContainsFunc([]string{"produce", "fetch", "request"}, missing) {
			return body
		}
	}
	t.Fatal("the broker does not measure clients with a quota")
	return ""
}

// checkBoards compares the metrics with the series in testdata/boards.txt.
func checkBoards(t *testing.T, metrics string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", "boards.txt"))
	if err != nil {
		t.Fatal(err)
	}
	series := map[string][]string{} // labels by name
	for _, m := range regexp.MustCompile(`(?m)^(\w+)(\{.*\})? `).FindAllStringSubmatch(metrics, -1) {
		series[m[1]] = append(series[m[1]], m[2])
	}
	for _, line := range strings.Split(string(text), "\n") {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			if !slices.ContainsFunc(series[words[0]], func(labels string) bool { return hasLabels(labels, words[1:]) }) {
				t.Errorf("%s: there is no such series", line)
			}
		}
	}
}

// hasLabels reports whether a series has labels, some of them with a value: topic, request=Produce.
func hasLabels(series string, labels []string) bool {
	return !slices.ContainsFunc(labels, func(label string) bool {
		name, value, valued := strings.Cut(label, "=")
		want := name + `="`
		if valued {
			want += value + `"`
		}
		return !strings.Contains(series, "{"+want) && !strings.Contains(series, ","+want)
	})
}
