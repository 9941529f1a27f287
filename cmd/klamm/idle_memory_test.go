package main

import "testing"

func TestMemoryIsReturnedOnceAfterABurstOfWork(t *testing.T) {
	const mib, live = 1 << 20, 400 << 20
	var m idleMemory
	for i, c := range []struct {
		allocated uint64
		want      bool
	}{{900 * mib, false}, {1500 * mib, false}, {1501 * mib, true}, {1502 * mib, false}, {1550 * mib, false}, {1551 * mib, false}, {1650 * mib, false}, {1651 * mib, true}} {
		if got := m.isDue(c.allocated, live); got != c.want {
			t.Errorf("check %d: %t", i, got)
		}
	}
}
