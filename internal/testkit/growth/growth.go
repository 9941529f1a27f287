// Package growth lets tests check that the cost of a change does not grow with the state beside it. It counts allocated
// bytes, which do not depend on the speed of the machine.
package growth

import (
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"
)

const (
	// Factor is the ratio between the two sizes that Flat compares.
	Factor = 20
	rounds = 21
)

// Flat fails the test if a change allocates more than twice as much beside Factor times as many others. prepare creates
// the others and returns the change, which is called with 0, 1, 2 and so on. The test must not be a parallel one,
// because the allocations of the whole process count.
func Flat(t *testing.T, others int, prepare func(others int) (change func(round int))) {
	t.Helper()
	few, many := allocated(prepare(others)), allocated(prepare(Factor*others))
	t.Logf("a change allocates %d bytes beside %d others, and %d beside %d", few, others, many, Factor*others)
	if many > 2*few {
		t.Error("the cost of a change grows with the number of others")
	}
}

// allocated returns the bytes of a typical round.
func allocated(change func(round int)) uint64 {
	var bytes [rounds]uint64
	var before, after runtime.MemStats
	for round := range bytes {
		runtime.ReadMemStats(&before)
		change(round)
		runtime.ReadMemStats(&after)
		bytes[round] = after.TotalAlloc - before.TotalAlloc
	}
	slices.Sort(bytes[:])
	return bytes[typicalRank]
}

// CPUTime returns the CPU time of this process. It exposes quadratic work that allocates nothing, and unlike a clock it
// does not run while other processes have the cores.
func CPUTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it only fails for wrong arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
