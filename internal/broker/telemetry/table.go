package telemetry

import (
	"sync"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// An instance expires after some intervals without a push, but not before keptAtLeast.
const (
	keptIntervals = 3
	keptAtLeast   = time.Minute
)

// A Table has the values that clients have pushed to one broker. It is safe for concurrent use.
type Table struct {
	memory *budget.State

	mu        sync.Mutex // guards the fields below
	instances instances
	series    series
}

// NewTable returns an empty table, whose instances count in memory. That may be nil.
func NewTable(memory *budget.State) *Table { return &Table{memory: memory} }

// A Push is a PushTelemetry request, with what the broker knows of its sender.
type Push struct {
	Instance
	Client string // its name in the limits of memory
	Plan   Plan   // that it should follow
	At     time.Time

	SubscriptionID int32
	Terminating    bool
	Codec          record.Codec
	Size           int // of the payload
}

// Check returns Kafka's error for a push whose payload need not be decoded.
func (t *Table) Check(p Push, maxBytes int) cluster.ErrorCode {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.instances.byID[p.hash()]
	switch {
	case p.InstanceID == [16]byte{} || p.InstanceID == [16]byte{15: 1}: // Kafka reserves them
		return cluster.InvalidRequest
	case k != nil && k.terminated:
		return cluster.InvalidRequest
	case p.SubscriptionID != p.Plan.ID:
		return cluster.UnknownSubscriptionID
	// Clients send their first push after half an interval or more. Allowing that always saves remembering who has just
	// asked for the subscription, and a late push does not get the next one refused, whose events would be lost.
	case k != nil && k.plan == p.Plan.ID && !p.Terminating && p.At.Sub(k.pushed) < p.Plan.Interval/2:
		return cluster.ThrottlingQuotaExceeded
	case p.Codec < record.None || p.Codec > record.Zstd:
		return cluster.UnsupportedCompressionType
	case p.Size > maxBytes:
		return cluster.TelemetryTooLarge
	}
	return cluster.None
}

// Keep notes a push that has passed Check. Without memory for a new instance, it only counts the events. That is no
// error, because Java would stop pushing for good.
func (t *Table) Keep(p Push, values Values) {
	expires := p.At.Add(max(keptIntervals*p.Plan.Interval, keptAtLeast))
	t.mu.Lock()
	defer t.mu.Unlock()
	t.series.count(p.ClientKey, values, expires)
	k := t.instances.byID[p.hash()]
	if k == nil {
		if !t.memory.Admits(p.Client, budget.ClientMetrics, false) {
			return
		}
		before := t.instances.bytes
		k = t.instances.add(p.Instance)
		t.memory.Change(p.Client, budget.ClientMetrics, int64(t.instances.bytes-before))
	}
	k.gauges, k.pushed, k.expires, k.plan, k.terminated = values.gauges(), p.At, expires, p.Plan.ID, p.Terminating
	k.owner.instances.MoveToBack(k.place)
}

// Expire frees what has not been pushed for long. Call it every few seconds.
func (t *Table) Expire(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.instances.bytes
	t.instances.expire(now)
	t.series.expire(now)
	t.memory.Change("", budget.ClientMetrics, int64(t.instances.bytes-before))
}

// Gauges returns the worst values among the instances of those applications that are wanted. It has no events.
func (t *Table) Gauges(wanted []klammapi.ClientKey) map[klammapi.ClientKey]*Values {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.instances.byID) == 0 || len(wanted) == 0 {
		return nil
	}
	out := make(map[klammapi.ClientKey]*Values, len(wanted))
	for _, key := range wanted {
		out[key] = &Values{}
	}
	for _, k := range t.instances.byID {
		if worst := out[k.ClientKey]; worst != nil {
			worst.Join(k.gauges)
		}
	}
	return out
}

// Series returns the values for the metrics, and the number of instances.
func (t *Table) Series() (all map[Labels]*Values, instances int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all = map[Labels]*Values{{}: new(t.series.rest.events.Values())}
	for labels, c := range t.series.named {
		all[labels] = new(c.events.Values())
	}
	for _, k := range t.instances.byID {
		values := all[labelsOf(k.ClientKey)]
		if values == nil {
			values = all[Labels{}]
		}
		values.Join(k.gauges)
	}
	return all, len(t.instances.byID)
}
