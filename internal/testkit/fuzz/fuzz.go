// Package fuzz has a check that all fuzz tests share. Its directory also has the script that runs them.
package fuzz

import (
	"runtime/metrics"
	"testing"
)

const (
	// Small is the allowance of a test that only decodes. The runtime counts small objects late, so it cannot be zero.
	Small = 2 << 20
	// perByte limits the allocations for each byte of input. One byte can become a struct in a growing slice, and tests
	// decode their input several times.
	perByte = 1 << 10
)

// LimitAllocations fails the test at its end if the process has allocated out of proportion to the size of the input.
// allowance is the number of bytes that any input may cost, such as the buffers of a decompressor.
func LimitAllocations(t testing.TB, allowance, size int) {
	before := allocated()
	t.Cleanup(func() {
		if got, limit := allocated()-before, uint64(allowance+perByte*size); got > limit {
			t.Errorf("an input of %d bytes has caused allocations of %d bytes; the limit is %d", size, got, limit)
		}
	})
}

func allocated() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
