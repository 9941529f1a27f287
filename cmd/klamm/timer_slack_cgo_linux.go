//go:build cgo

package main

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// A plain go build links the C library wherever a C compiler is installed. Go then refuses a system call on all
// threads, and only a privileged process may set the timer slack of another thread. So a broker raises that of its
// first thread, and executes itself again: the new runtime's threads all inherit it.
//
// Only init is sure to run on the first thread, whose signal for the death of the parent must survive. It also comes
// before main changes the environment.
func init() {
	if len(os.Args) < 2 || os.Args[1] != "serve" || !hasDefaultTimerSlack() {
		return
	}
	self, err := os.Executable()
	if err == nil && unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0) == nil && !hasDefaultTimerSlack() {
		_ = syscall.Exec(self, os.Args, os.Environ()) // after a failure, the broker only needs more CPU
	}
}
