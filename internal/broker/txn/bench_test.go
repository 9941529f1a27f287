package txn

import (
	"fmt"
	"runtime"
	"testing"
)

// BenchmarkLoad loads 100,000 transactional ids, like a new coordinator of a partition.
func BenchmarkLoad(b *testing.B) {
	const ids = 100_000
	records := make([]Record, ids)
	for i := range records {
		s := newStatus()
		s.state, s.producerID, s.epoch, s.timeoutMs = CompleteCommit, int64(i), 3, 60_000
		records[i] = stateRecord(fmt.Sprint("transactional-id-", i), &s, flexible)
	}
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	var c *Core
	for b.Loop() {
		c = New(Config{MaxTimeoutMs: 1000, ExpirationMs: 1000, Version: 2})
		for _, r := range records {
			c.Step(1, LoadRecord(r))
		}
		c.Step(1, Loaded{})
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/(1<<20), "MiB")
	runtime.KeepAlive(c)
	runtime.KeepAlive(records)
}
