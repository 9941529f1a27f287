package web_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/testbroker"
)

// controllerMetrics are the MBeans of Kafka's controller in ZooKeeper mode, with the names from the usual rules of the
// Prometheus JMX exporter: in lower case, meters with the suffix _total, and histograms as summaries.
var controllerMetrics = []struct{ name, kind string }{
	{"kafka_controller_kafkacontroller_activecontrollercount", "gauge"},
	{"kafka_controller_kafkacontroller_controllerstate", "gauge"},
	{"kafka_controller_kafkacontroller_offlinepartitionscount", "gauge"},
	{"kafka_controller_kafkacontroller_preferredreplicaimbalancecount", "gauge"},
	{"kafka_controller_kafkacontroller_globaltopiccount", "gauge"},
	{"kafka_controller_kafkacontroller_globalpartitioncount", "gauge"},
	{"kafka_controller_kafkacontroller_topicstodeletecount", "gauge"},
	{"kafka_controller_kafkacontroller_replicastodeletecount", "gauge"},
	{"kafka_controller_kafkacontroller_topicsineligibletodeletecount", "gauge"},
	{"kafka_controller_kafkacontroller_replicasineligibletodeletecount", "gauge"},
	{"kafka_controller_kafkacontroller_activebrokercount", "gauge"},
	{"kafka_controller_kafkacontroller_fencedbrokercount", "gauge"},
	{"kafka_controller_kafkacontroller_zkmigrationstate", "gauge"},
	{"kafka_controller_controllereventmanager_eventqueuesize", "gauge"},
	{"kafka_controller_controllereventmanager_eventqueuetimems", "summary"},
	{"kafka_controller_controllerchannelmanager_totalqueuesize", "gauge"},
	{"kafka_controller_controllerchannelmanager_queuesize", "gauge"},
	{"kafka_controller_controllerchannelmanager_requestrateandqueuetimems", "summary"},
	{"kafka_controller_controllerstats_uncleanleaderelections_total", "counter"},
	{"kafka_controller_controllerstats_uncleanleaderelectionspersec", "counter"}, // the same by other rules of the exporter
	{"kafka_controller_controllerstats_controllerchangerateandtimems", "summary"},
	{"kafka_controller_controllerstats_leaderelectionrateandtimems", "summary"},
	{"kafka_controller_controllerstats_topicchangerateandtimems", "summary"},
	{"kafka_controller_controllerstats_topicdeletionrateandtimems", "summary"},
	{"kafka_controller_controllerstats_partitionreassignmentrateandtimems", "summary"},
	{"kafka_controller_controllerstats_autoleaderbalancerateandtimems", "summary"},
	{"kafka_controller_controllerstats_manualleaderbalancerateandtimems", "summary"},
	{"kafka_controller_controllerstats_controlledshutdownrateandtimems", "summary"},
	{"kafka_controller_controllerstats_isrchangerateandtimems", "summary"},
	{"kafka_controller_controllerstats_leaderandisrresponsereceivedrateandtimems", "summary"},
	{"kafka_controller_controllerstats_logdirchangerateandtimems", "summary"},
	{"kafka_controller_controllerstats_controllershutdownrateandtimems", "summary"},
	{"kafka_controller_controllerstats_uncleanleaderelectionenablerateandtimems", "summary"},
	{"kafka_controller_controllerstats_topicuncleanleaderelectionenablerateandtimems", "summary"},
	{"kafka_controller_controllerstats_listpartitionreassignmentrateandtimems", "summary"},
	{"kafka_controller_controllerstats_updatefeaturesrateandtimems", "summary"},
}

func TestTheControllersMetricsHaveKafkasNamesAndMeanings(t *testing.T) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopic(t.Context(), 3, 1, nil, "measured"); err != nil {
		t.Fatal(err)
	}
	const sent = `kafka_controller_controllerchannelmanager_queuesize{broker_id="1"} 0`
	_, body := r.AwaitPage(t, "/metrics", "globaltopiccount 1\n", "globalpartitioncount 3\n", "offlinepartitionscount 0\n", sent)
	for _, m := range controllerMetrics {
		if !strings.Contains(body, fmt.Sprintf("# TYPE %s %s\n", m.name, m.kind)) {
			t.Errorf("%s is no %s", m.name, m.kind)
		}
	}
	// These families must not contain names that Kafka does not have.
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (kafka_controller_\S+)`).FindAllStringSubmatch(body, -1) {
		known := false
		for _, want := range controllerMetrics {
			known = known || want.name == m[1]
		}
		if !known {
			t.Errorf("%s is not Kafka's", m[1])
		}
	}
	for name, want := range map[string]int{
		"activecontrollercount": 1, "globaltopiccount": 1, "globalpartitioncount": 3, "offlinepartitionscount": 0, "activebrokercount": 1,
		"topicstodeletecount": 0, "replicastodeletecount": 0, "topicsineligibletodeletecount": 0, "replicasineligibletodeletecount": 0,
		"preferredreplicaimbalancecount": 0, "fencedbrokercount": 0, "zkmigrationstate": 4,
	} {
		if line := fmt.Sprintf("\nkafka_controller_kafkacontroller_%s %d\n", name, want); !strings.Contains(body, line) {
			t.Errorf("lacks %q", line)
		}
	}
}

func TestTheControllerPageShowsTheLastHundredEvents(t *testing.T) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	adm := kadm.NewClient(r.Client(t))
	for i := range 40 {
		if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, fmt.Sprint("t", i)); err != nil {
			t.Fatal(err)
		}
	}
	_, body := r.Get(t, "/api/v1/controller")
	var page struct {
		Broker, Controller, Epoch int
		Active                    bool
		State                     string
		EventQueueSize            *int
		Brokers                   []struct {
			Broker    int
			Connected bool
		}
		Events []struct {
			Name, State             string
			Enqueued                time.Time
			QueueTimeNs, DurationNs *int64
			StoreOperations         int
		}
	}
	if err := json.Unmarshal([]byte(body), &page); err != nil {
		t.Fatal(err)
	}
	if page.Broker != 1 || page.Controller != 1 || page.Epoch != 1 || !page.Active || page.State == "" || page.EventQueueSize == nil ||
		len(page.Brokers) != 1 || !page.Brokers[0].Connected || len(page.Events) != 100 {
		t.Errorf("page %.400s", body)
	}
	operations := 0
	for i, e := range page.Events {
		operations += e.StoreOperations
		if e.Name == "" || e.State == "" || e.QueueTimeNs == nil || e.DurationNs == nil || i > 0 && e.Enqueued.After(page.Events[i-1].Enqueued.Add(time.Second)) {
			t.Errorf("event %d: %+v", i, e)
		}
	}
	if operations == 0 {
		t.Error("no event used the store")
	}
}
