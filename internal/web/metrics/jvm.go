package metrics

import (
	"runtime/debug"
	runtimemetrics "runtime/metrics"

	"github.com/prometheus/client_golang/prometheus"
)

// jvm writes the figures of Go's runtime under the names of the JMX exporter. Dashboards for Kafka have panels for the
// memory, the collections and the threads of a broker, which would be empty otherwise.
func jvm(e emitter) {
	samples := []runtimemetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"}, {Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/sched/threads/total:threads"}}
	runtimemetrics.Read(samples)
	value := func(i int) float64 { return float64(samples[i].Value.Uint64()) }
	heap, total, reserved, threads := value(0), value(1), value(2)+value(3)+value(4), value(5)
	const memory = "memory of Go's runtime in use; klamm has no JVM"
	e.gauge("jvm_memory_bytes_used", memory, heap, "area", "heap")
	e.gauge("jvm_memory_bytes_used", memory, total-heap-reserved, "area", "nonheap")
	e.gauge("jvm_threads_current", "threads of Go's runtime; klamm has no JVM", threads)
	var gc debug.GCStats
	debug.ReadGCStats(&gc)
	pauses := e.describe("jvm_gc_collection_seconds", "pauses of Go's garbage collector; klamm has no JVM", []string{"gc"})
	e.ch <- prometheus.MustNewConstSummary(pauses, uint64(gc.NumGC), gc.PauseTotal.Seconds(), nil, "Go")
}
