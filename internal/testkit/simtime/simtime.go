//go:build simtime

package simtime

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"
	_ "unsafe" // for go:linkname
)

// Available reports whether this binary has the changed runtime.
const Available = true

const (
	// memoryLimit is also what a broker takes for the memory of its machine, so its budgets are the same everywhere.
	memoryLimit = 1280 << 20
	gcPercent   = 300
	// stallSeconds is the real time for which the simulated clock may stand still.
	stallSeconds = 60
)

// seedNextBubble makes the next synctest bubble a simulation. The overlay has its body.
//
//go:linkname seedNextBubble
func seedNextBubble(seed uint64)

// bubbleClock returns the simulated time, also outside the bubble. The overlay has its body.
//
//go:linkname bubbleClock
func bubbleClock() int64

func init() { time.Local = time.UTC }

// Run runs f in a synctest bubble that begins on 1 January 2027. The order of goroutines and all other chance depend
// only on the seed. Time advances while goroutines wait for mutexes. A run replays if it is the first of its process.
func Run(t *testing.T, seed uint64, f func(*testing.T)) {
	t.Helper()
	if n := runtime.GOMAXPROCS(0); n != 1 {
		t.Fatalf("simulated time needs one processor, and GOMAXPROCS is %d: leave out -test.cpu", n)
	}
	debug.SetGCPercent(gcPercent)
	debug.SetMemoryLimit(memoryLimit)
	cryptotest.SetGlobalRandom(t, seed)
	done := make(chan struct{})
	defer close(done)
	go watchClock(done)
	seedNextBubble(seed)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)))
		f(t)
	})
}

// watchClock ends the process with all stacks if the simulated clock stands still. It counts ticks, so that a stop in a
// debugger is not a stall.
func watchClock(done <-chan struct{}) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var last int64
	for still := 0; still < stallSeconds; still++ {
		select {
		case <-done:
			return
		case <-tick.C:
		}
		if now := bubbleClock(); now != last {
			last, still = now, 0
		}
	}
	debug.SetTraceback("all")
	panic(fmt.Sprintf("simulated time has stood at %s for %d s: look for a goroutine that is runnable, or whose wait is not durable",
		time.Unix(0, last).Format(time.RFC3339Nano), stallSeconds))
}
