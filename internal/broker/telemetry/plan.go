// Package telemetry takes the metrics that clients push (KIP-714; Kafka: ClientMetricsManager and its plug-in). It
// keeps the last values of a fixed set in memory, and does no IO. docs/guide/clients.md lists them.
package telemetry

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"klamm/internal/config"
	"klamm/internal/klammapi"
)

// A Plan tells one instance of a client what to push.
type Plan struct {
	// ID is the subscription id. It follows from the other fields and the instance, so every broker can check it.
	ID       int32
	Metrics  []string // prefixes, or only "*"; none if the client need not push
	Interval time.Duration
}

// PlanFor returns the union of the subscriptions that select a client, with their shortest interval.
func PlanFor(subscriptions map[string]*config.Subscription, client *config.Selectee) Plan {
	var p Plan
	for _, s := range subscriptions {
		if !s.Selects(client) {
			continue
		}
		p.Metrics = append(p.Metrics, s.Metrics...)
		if p.Interval == 0 || s.Interval < p.Interval {
			p.Interval = s.Interval
		}
	}
	switch {
	case p.Interval == 0:
		p.Interval = config.DefaultPushInterval
	case slices.Contains(p.Metrics, "*"):
		p.Metrics = []string{"*"}
	case len(p.Metrics) > 0:
		// librdkafka 2.5.0 aborts its process if it supports no metric of the subscription.
		p.Metrics = append(p.Metrics, klammapi.ClientMetricPrefix+klammapi.ProducerConnections,
			klammapi.ClientMetricPrefix+klammapi.ConsumerConnections)
		slices.Sort(p.Metrics)
		p.Metrics = slices.Compact(p.Metrics)
	}
	p.ID = int32(crc32.ChecksumIEEE(fmt.Appendf(nil, "%s %d %q", client.InstanceID, p.Interval.Milliseconds(), p.Metrics)))
	return p
}
