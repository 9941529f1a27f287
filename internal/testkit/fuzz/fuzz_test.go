package fuzz

import "testing"

// recorder is a test that notes its failure and leaves its cleanup to the caller.
type recorder struct {
	testing.TB
	cleanup func()
	failed  bool
}

func (r *recorder) Cleanup(f func())      { r.cleanup = f }
func (r *recorder) Errorf(string, ...any) { r.failed = true }

var kept []byte

func TestOnlyAnAllocationOutOfProportionFails(t *testing.T) {
	for size, fails := range map[int]bool{10: true, 100_000: false} {
		r := &recorder{TB: t}
		LimitAllocations(r, Small, size)
		kept = make([]byte, 2*Small)
		if r.cleanup(); r.failed != fails {
			t.Errorf("%d bytes for an input of %d: failed is %v", len(kept), size, r.failed)
		}
	}
}
