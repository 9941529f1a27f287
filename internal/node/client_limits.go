package node

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/memory"
	"klamm/internal/base/wait"
	"klamm/internal/broker/telemetry"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/server/api"
	"klamm/internal/storage/commitlog"
)

const (
	// The default parts of the process's memory. The heap may have 80 %, and also holds logs and metadata.
	requestsPercent = 25
	statePercent    = 40
	clientMemoryMin = 64 << 20

	// The memory of an idle connection.
	connectionMemory    = 24 << 10
	tlsConnectionMemory = 48 << 10

	// partitionMemory is the memory that the process needs for each partition. A partition keeps a fraction of it, but
	// elections need more for a moment, and the garbage collector and clients need room.
	partitionMemory = 32 << 10

	limitCheckInterval = 5 * time.Second
)

// memoryLimits are the limits that follow from the settings and the memory of the process.
type memoryLimits struct {
	requests    int64 // of all clients together
	oneRequest  int64
	state       int64
	connections int
}

func memoryLimitsOf(c *config.Broker, process int64) memoryLimits {
	m := memoryLimits{requests: c.ClientMemoryMax, state: c.StateMemoryMax}
	if m.requests == 0 {
		m.requests = max(process/100*requestsPercent, clientMemoryMin)
	}
	// A record within the configured sizes passes if the process can hold it.
	m.oneRequest = max(m.requests, min(wire.FrameMemory(c.SocketRequestMaxBytes), process/2))
	if m.state == 0 {
		m.state = max(process/100*statePercent, m.requests/2) // earlier releases took it from klamm.client.memory.max
	}
	each := int64(connectionMemory)
	if slices.ContainsFunc(c.Listeners, func(l config.Endpoint) bool { return strings.HasSuffix(l.Protocol, "SSL") }) {
		each = tlsConnectionMemory
	}
	m.connections = int(min(max(process/2/each, 1), math.MaxInt32))
	return m
}

// limitMemory applies the settings for the memory of clients, now and after each change.
func (b *state) limitMemory() {
	apply := func(c *config.Broker) {
		m := memoryLimitsOf(c, memory.Own())
		b.memory.SetMax(m.requests, m.oneRequest)
		b.stateMemory.SetMax(m.state)
		warnOfLargeRecords(b.log, c, m)
	}
	apply(b.dynamic.Broker())
	if b.cfg.ClientListsCPUPercent > 0 {
		b.log.Warn("klamm.client.lists.cpu.percent has no effect any more. Set the quota request_percentage instead")
	}
	b.dynamic.OnBroker(func(changed []string, now *config.Broker) {
		if slices.ContainsFunc(changed, func(key string) bool { return strings.HasSuffix(key, ".memory.max") || key == "message.max.bytes" }) {
			apply(now)
		}
	})
}

func warnOfLargeRecords(log *slog.Logger, c *config.Broker, m memoryLimits) {
	if need := wire.FrameMemory(min(c.LogDefaults.MaxMessageBytes, c.SocketRequestMaxBytes)); need > m.oneRequest {
		log.Warn("the memory cannot hold a record of message.max.bytes, so producers of such records get MESSAGE_TOO_LARGE. Give the process more memory",
			"needed", klammapi.Bytes(2*need).String(), "has", klammapi.Bytes(memory.Own()).String())
	}
}

// maxConnections returns the limit on open connections. It never exceeds their share of the open files. Unless
// max.connections is set, they must also fit into half of the memory.
func maxConnections(c *config.Broker, files fileShares) int {
	if c.IsSet("max.connections") {
		return min(c.MaxConnections, files.connections)
	}
	return min(memoryLimitsOf(c, memory.Own()).connections, files.connections)
}

// maxPartitions returns the default of klamm.partitions.max.
func maxPartitions() int { return int(min(memory.Own()/partitionMemory, math.MaxInt32)) }

// clientLimits watches the limits on clients.
type clientLimits struct {
	server    *wire.Server
	memory    *budget.Budget
	state     *budget.State
	logs      *commitlog.Manager
	handlers  *api.Handlers
	telemetry *telemetry.Table
	log       *slog.Logger

	refused atomic.Bool // the state's limit has refused a request since the check before the last
}

// now returns all limits.
func (c *clientLimits) now() []klammapi.Limit {
	open, most := c.server.ConnectionsFull()
	partitions, segments, changes := c.handlers.PartitionUsage(), c.logs.SmallSegments(), c.handlers.ChangeUsage()
	return append(fileLimits(c.logs), stateLimit(c.state, c.refused.Load()), klammapi.Limit{
		Name: "max.connections", Used: int64(open), Max: int64(most), Reached: open >= most, Client: c.server.LargestAddress(),
		Effect: "new connections wait, or replace idle ones",
		Remedy: "Close unused clients, or raise max.connections and the limit of open files.",
	}, klammapi.Limit{
		Name: "klamm.client.memory.max", Used: c.memory.Used(), Max: c.memory.Max(), InBytes: true, Reached: c.memory.Waiting() > 0,
		Kind: "requests and responses", Client: c.memory.LargestClient(),
		Effect: "clients wait for memory",
		Remedy: "Give the broker more memory, raise klamm.client.memory.max, or set a quota for the client.",
	}, klammapi.Limit{
		Name: "klamm.partitions.max", Used: int64(partitions.Used), Max: int64(partitions.Max),
		Reached: isReached(int64(partitions.Used), int64(partitions.Max), partitions.Reached),
		Effect:  "new topics and partitions are refused",
		Remedy:  "Delete topics, or give the brokers more memory, or raise klamm.partitions.max.",
	}, klammapi.Limit{
		Name: "klamm.small.segments.max", Used: int64(segments.Count), Max: int64(segments.Max), Reached: segments.Reached,
		Effect: "segments roll later than configured",
		Remedy: "Raise segment.ms and segment.bytes of the topics, or raise klamm.small.segments.max.",
	}, klammapi.Limit{
		Name: "the changes of one client", Used: changes.Used, Max: changes.Max, Reached: changes.Used >= changes.Max, Client: changes.Client,
		Effect: "its changes of topics, settings, ACLs, users and tokens wait",
		Remedy: "Check the client for a loop.",
	})
}

// isReached reports whether a limit refuses ordinary requests. One that is too large says nothing about the others.
func isReached(used, most int64, hasRefused bool) bool {
	return used >= most || hasRefused && klammapi.Limit{Used: used, Max: most}.IsNear()
}

// stateRemedies has the way to free each kind of state.
var stateRemedies = [budget.Kinds]string{
	budget.Producers:        "Reuse producers, or lower producer.id.expiration.ms.",
	budget.Offsets:          "Delete unused groups with klamm group delete, or set a short offsets.retention.minutes.",
	budget.Members:          "Stop unused consumers.",
	budget.TransactionalIDs: "Reuse transactional ids, or lower transactional.id.expiration.ms.",
	budget.Schemas:          "Delete unused subjects with klamm schema delete --permanent.",
	budget.ClientMetrics:    "Turn client metrics off with klamm client metrics off.",
}

func stateLimit(s *budget.State, hasRefused bool) klammapi.Limit {
	var largest budget.Kind
	for k := range budget.Kinds {
		if s.Of(k) > s.Of(largest) {
			largest = k
		}
	}
	return klammapi.Limit{
		Name: "klamm.state.memory.max", Used: s.Used(), Max: s.Max(), InBytes: true,
		Reached: isReached(s.Used(), s.Max(), hasRefused),
		Kind:    largest.String(), Client: s.LargestClient(),
		Effect: "new groups, producers and transactional ids are refused",
		Remedy: stateRemedies[largest] + " Or give the broker more memory, or raise klamm.state.memory.max.",
	}
}

// watch counts the producers, and frees old metrics of clients. It logs a line when a limit comes near, when it is
// reached, and when that has ended.
func (c *clientLimits) watch(ctx context.Context) error {
	producers := keptProducers{logs: c.logs, state: c.state, started: time.Now(), log: c.log}
	producers.check()
	before, refusals := map[string]klammapi.Limit{}, int64(0)
	wait.Every(ctx, limitCheckInterval, func(time.Time) {
		producers.check()
		c.telemetry.Expire(time.Now())
		n := c.state.Refusals()
		c.refused.Store(n > refusals)
		refusals = n
		for _, l := range c.now() {
			logLimit(c.log, before[l.Name], l)
			before[l.Name] = l
		}
	})
	return nil
}

func logLimit(log *slog.Logger, before, l klammapi.Limit) {
	args := []any{"setting", l.Name, "used", l.Used, "max", l.Max}
	why := slices.Concat(args, []any{"kind", l.Kind, "client", l.Client, "next", l.Remedy})
	switch {
	case l.Reached && !before.Reached:
		log.Warn("limit reached: "+l.Effect, why...)
	case !l.Reached && before.Reached:
		log.Info("limit no longer reached", args...)
	case l.IsNear() && !before.IsNear():
		log.Warn("limit almost reached, at which "+l.Effect, why...)
	}
}
