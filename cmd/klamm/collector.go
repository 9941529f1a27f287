package main

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// Go lets the heap grow to twice its live data, and keeps that memory while nothing is allocated. After a start with
// many partitions, or after a burst of work, that is half of what the broker seems to need.
const (
	memoryCheckEvery = 2 * time.Second
	// idleBytes is the most that an idle broker allocates between two checks.
	idleBytes = 2 << 20
	// Memory is returned after the allocation of a quarter of the live heap, and at least returnBytes. That limits the
	// time for the collections.
	returnShare = 4
	returnBytes = 8 << 20
)

// idleMemory decides when to return unused memory to the system. Its fields count allocated bytes since the start.
type idleMemory struct{ checked, returned uint64 }

func (m *idleMemory) isDue(allocated, live uint64) bool {
	isIdle := allocated-m.checked < idleBytes
	m.checked = allocated
	if !isIdle || allocated-m.returned < max(returnBytes, live/returnShare) {
		return false
	}
	m.returned = allocated
	return true
}

// The live heap of a small broker or a command has a few megabytes, so under load the collector would run many times a
// second.
const (
	busyBytes                  = 16 << 20 // allocated between two checks
	busyGarbage                = 32 << 20 // what may then accumulate between two collections
	usualPercent, percentLimit = 100, 400
)

// gcPercent returns the value of GOGC after the allocation of some bytes since the last check.
func gcPercent(allocated, live uint64) int {
	if allocated < busyBytes {
		return usualPercent
	}
	// Round down to a multiple of 100, because each call of SetGCPercent stops the world.
	return int(min(max(100*busyGarbage/max(live, 1), usualPercent), percentLimit)) / 100 * 100
}

// tuneCollector collects less often under load, and returns unused memory whenever the process has become idle. It
// leaves the collector alone if the user has tuned it.
func tuneCollector() {
	if os.Getenv("GOGC") != "" {
		return
	}
	var m idleMemory
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/gogc:percent"}}
	for range time.Tick(memoryCheckEvery) {
		metrics.Read(samples)
		allocated, live := samples[0].Value.Uint64(), samples[1].Value.Uint64()
		if percent := gcPercent(allocated-m.checked, live); uint64(percent) != samples[2].Value.Uint64() {
			debug.SetGCPercent(percent)
		}
		if m.isDue(allocated, live) {
			debug.FreeOSMemory()
		}
	}
}
