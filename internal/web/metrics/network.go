package metrics

import (
	"klamm/internal/base/budget"
	"klamm/internal/protocol/wire"
)

// Network covers the connections of clients and the memory that they take.
func Network(server *wire.Server, memory *budget.Budget) Source {
	return func(e emitter) { e.network(server, memory) }
}

func (e emitter) network(server *wire.Server, memory *budget.Budget) {
	s := server.Stats()
	for _, p := range []string{"kafka_server_socketservermetrics_", "kafka_server_socket_server_metrics_"} { // the exporter's rules differ
		for listener, n := range server.ConnectionsByListener() {
			e.gauge(p+"connection_count", "open connections", float64(n), "listener", listener)
		}
		for listener, rates := range server.ConnectionRates() {
			e.gauge(p+"connection_creation_rate", "connections accepted per second, in the last 30 to 60 seconds", rates.Opened, "listener", listener)
			e.gauge(p+"connection_close_rate", "connections closed per second, in the last 30 to 60 seconds", rates.Closed, "listener", listener)
		}
		e.counter(p+"connection_creation_total", "connections accepted", float64(s.ConnectionsAccepted.Load()))
	}
	e.counter("kafka_server_socketservermetrics_successful_authentication_total", "clients that authenticated, by SASL or a certificate", float64(s.Authenticated.Load()))
	e.counter("kafka_server_socketservermetrics_failed_authentication_total", "connections closed because their authentication failed", float64(s.AuthenticationFailed.Load()))
	e.gauge("klamm_client_memory_bytes", "memory for the requests, responses and sessions of clients, in bytes", float64(memory.Used()))
	e.gauge("klamm_client_memory_max_bytes", "klamm.client.memory.max", float64(memory.Max()))
	e.counter("klamm_client_memory_stalls_total", "number of times that a client had to wait for memory, or was refused", float64(memory.Stalls()))
	e.counter("klamm_client_list_delays_total", "always 0: long lists are not delayed", 0)
	_, most := server.ConnectionsFull()
	e.gauge("klamm_network_connections_max", "limit on open connections: max.connections, or half of the open files that the system allows", float64(most))
	e.counter("klamm_network_connections_overdue_total", "connections closed because an authentication, a request or a response took too long", float64(s.ConnectionsOverdue.Load()))
	e.counter("klamm_network_connections_refused_total", "connections refused by a limit", float64(s.ConnectionsRefused.Load()))
	e.counter("klamm_network_connections_delayed_total", "always 0", 0)
	e.counter("klamm_network_connections_throttled_total", "connections closed because their address opened too many per second", float64(s.ConnectionsThrottled.Load()))
	e.counter("klamm_network_throttle_milliseconds_total", "time for which connections were muted by quotas", float64(s.ThrottledTimeMs.Load()))
	e.counter("klamm_network_protocol_errors_total", "connections closed because of an invalid request", float64(s.ProtocolErrors.Load()))
	e.counter("klamm_network_handler_panics_total", "panics in request handlers, each of which closed one connection", float64(s.HandlerPanics.Load()))
}
