package metrics

import (
	"strconv"
	"strings"

	"klamm/internal/controller/driver"
)

// Controller covers the controller of this broker, which is idle on all brokers but one.
func Controller(d *driver.Driver) Source { return func(e emitter) { e.controller(d.Metrics()) } }

func (e emitter) controller(m driver.Metrics) {
	const p = "kafka_controller_kafkacontroller_"
	c := m.Core
	e.gauge(p+"activecontrollercount", "1 on the active controller", float64(m.ActiveControllerCount))
	e.gauge(p+"controllerstate", "kind of the event that the controller handles; 0 if it is idle", float64(m.ControllerState))
	e.gauge(p+"offlinepartitionscount", "partitions without a leader", float64(c.OfflinePartitionsCount))
	e.gauge(p+"preferredreplicaimbalancecount", "partitions not led by their first replica", float64(c.PreferredReplicaImbalanceCount))
	e.gauge(p+"globaltopiccount", "topics", float64(c.GlobalTopicCount))
	e.gauge(p+"globalpartitioncount", "partitions that have had a leader", float64(c.GlobalPartitionCount))
	e.gauge(p+"topicstodeletecount", "topics queued for deletion", float64(c.TopicsToDeleteCount))
	e.gauge(p+"replicastodeletecount", "replicas of queued topics that are not deleted yet", float64(c.ReplicasToDeleteCount))
	e.gauge(p+"topicsineligibletodeletecount", "queued topics whose deletion waits", float64(c.TopicsIneligibleToDeleteCount))
	e.gauge(p+"replicasineligibletodeletecount", "replicas whose deletion has to wait", float64(c.ReplicasIneligibleToDeleteCount))
	e.gauge(p+"activebrokercount", "registered brokers", float64(c.ActiveBrokerCount))
	e.gauge(p+"fencedbrokercount", "always 0: brokers are not fenced in this mode", 0)
	e.gauge(p+"zkmigrationstate", "always 4 (ZK): no migration to KRaft", 4)
	const em = "kafka_controller_controllereventmanager_"
	e.gauge(em+"eventqueuesize", "events waiting", float64(m.EventQueueSize))
	e.summary(em+"eventqueuetimems", "time that events waited", m.EventQueueTime)
	for name, t := range m.StateTimes {
		e.summary("kafka_controller_controllerstats_"+strings.ToLower(name)+"rateandtimems", "time to handle events of this kind", t)
	}
	e.perSec("kafka_controller_controllerstats_uncleanleaderelections", "leaders elected outside the ISR", float64(c.UncleanLeaderElections))
	const cm = "kafka_controller_controllerchannelmanager_"
	e.gauge(cm+"totalqueuesize", "requests to all brokers that are not sent yet", float64(m.TotalQueueSize))
	for _, b := range m.Brokers {
		id := strconv.Itoa(int(b.Broker))
		e.gauge(cm+"queuesize", "requests to a broker that are not sent yet", float64(b.QueueSize), "broker_id", id)
		e.summary(cm+"requestrateandqueuetimems", "time that requests to a broker waited", b.RequestRateAndQueueTime, "broker_id", id)
		e.counter("klamm_controller_broker_resends_total", "repeated requests to a broker", float64(b.Resends), "broker_id", id)
	}
	e.counter("klamm_controller_core_panics_total", "faults in the controller that ended its term", float64(m.CorePanics))
	e.counter("klamm_controller_broker_queue_overflows_total", "number of times that all requests to a broker were dropped, because too many were unanswered", float64(m.QueueOverflows))
	e.counter("klamm_controller_requests_refused_total", "requests refused because the event queue was full", float64(m.EventsRefused))
	e.summary("klamm_controller_store_operation_time_ms", "time of the controller's operations in the metadata store", m.StoreTime)
}
