package metrics

import (
	"strings"

	"klamm/internal/broker/telemetry"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
)

// ReportedPrefix begins the names of the metrics whose values come from clients.
const ReportedPrefix = "klamm_client_reported_"

// Reported covers the metrics that clients push to this broker.
func Reported(table *telemetry.Table) Source {
	return func(e emitter) {
		all, instances := table.Series()
		e.gauge("klamm_client_metrics_instances", "producers and consumers whose last push of metrics this broker keeps",
			float64(instances))
		for labels, values := range all {
			user, id := coord.SanitizeName(labels.User), labels.ClientID
			if labels == (telemetry.Labels{}) {
				user, id = "(other)", "(other)" // no user can have it, because its brackets would be escaped
			}
			for m, v := range values.All() {
				write := e.gauge
				if m.Unit == klammapi.Events {
					write = e.counter
				}
				if m.Unit == klammapi.Milliseconds {
					v /= 1000
				}
				name, help := reportedFamily(m)
				write(name, help, v, "user", user, "client_id", id)
			}
		}
	}
}

func reportedFamily(m klammapi.ClientMetric) (name, help string) {
	name, help = ReportedPrefix+strings.ReplaceAll(m.Name, ".", "_"), "reported by the client: "+m.Label
	if m.Unit == klammapi.Milliseconds {
		name += "_seconds"
	}
	if m.Unit != klammapi.Events {
		help += "; the worst of its instances"
	}
	return name, help
}
