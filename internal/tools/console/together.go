package console

import (
	"fmt"
	"runtime/debug"
)

// background runs a function on a new goroutine. The channel receives nil when it returns, or its panic. The HTTP
// server only recovers the goroutines of its handlers, and a fault in a page must not end the broker.
func background(f func()) <-chan error {
	ended := make(chan error, 1)
	go func() {
		var err error
		defer func() {
			if v := recover(); v != nil {
				err = fmt.Errorf("%v\n%s", v, debug.Stack())
			}
			ended <- err
		}()
		f()
	}()
	return ended
}

// together runs several functions at the same time. If one panics, together panics after all have ended.
func together(all ...func()) {
	var running []<-chan error
	for _, f := range all {
		running = append(running, background(f))
	}
	await(running)
}

// await waits for functions in the background. If one has panicked, await panics after all have ended.
func await(running []<-chan error) {
	var fault error
	for _, ended := range running {
		if err := <-ended; err != nil {
			fault = err
		}
	}
	if fault != nil {
		panic(fault)
	}
}
