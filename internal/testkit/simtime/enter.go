//go:build simtime

package simtime

import (
	"context"
	"errors"
	"net"
	"runtime/pprof"
	"sync"
	"unsafe"
)

// systems has a System for each set of profiler labels, which a goroutine passes on to those that it starts.
var systems sync.Map

//go:linkname labels runtime/pprof.runtime_getProfLabel
func labels() unsafe.Pointer

// Enter gives s to this goroutine, and to all that it starts from now on. It needs the runner's systemEdits.
func Enter(name string, s System) {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("process", name)))
	systems.Store(labels(), s)
}

// Only the overlay calls these.
var _, _, _ = dial, listen, syncFile

var errNoSystem = errors.New("this goroutine has not called simtime.Enter")

//go:linkname dial
func dial(ctx context.Context, address string) (net.Conn, error) {
	if s, ok := systems.Load(labels()); ok {
		return s.(System).Dial(ctx, address)
	}
	return nil, errNoSystem
}

//go:linkname listen
func listen(address string) (net.Listener, error) {
	if s, ok := systems.Load(labels()); ok {
		return s.(System).Listen(address)
	}
	return nil, errNoSystem
}

//go:linkname syncFile
func syncFile() bool {
	s, ok := systems.Load(labels())
	if ok {
		s.(System).Sync()
	}
	return ok
}
