// Package startup postpones the first garbage collection of the process. Without it, the collector runs while packages
// are initialised, which costs a short command a fifth of its time. It must import nothing but the standard library,
// so that it is initialised early.
package startup

import (
	"os"
	"runtime"
	"runtime/debug"
)

const (
	defaultPercent = 100
	// startPercent lets the heap grow to 32 MiB. GOMEMLIMIT still applies.
	startPercent = 800
)

func init() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(startPercent)
		runtime.AddCleanup(new([64]byte), func(struct{}) { End() }, struct{}{}) // runs after the first collection
	}
}

// End lets the collector work as usual. Processes that run for long call it when they have started.
func End() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(defaultPercent)
	}
}
