package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// stopOnSignal returns a context that ends at the first SIGTERM, SIGINT or SIGHUP, as a JVM stops at these. A further
// SIGTERM or SIGINT exits the process at once. SIGHUP does not, because a closed terminal may send it twice.
func stopOnSignal() (context.Context, func()) {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	if !signal.Ignored(syscall.SIGHUP) { // under nohup the process runs on
		signal.Notify(signals, syscall.SIGHUP)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for s := range signals {
			if ctx.Err() != nil && s != syscall.SIGHUP {
				exit(130)
			}
			cancel()
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(signals)
		<-done
		cancel()
	}
}

// surviveClosedOutput keeps the process running when the reader of its output has ended. By default, the next log line
// would end a broker before it has closed its logs. Unlike signal.Ignore, this does not affect child processes.
func surviveClosedOutput() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
}
