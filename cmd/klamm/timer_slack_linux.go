package main

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// While any goroutine runs, Go's monitor thread sleeps for 20 µs at a time, which Linux extends by the thread's timer
// slack. Those wake-ups take a tenth of a busy broker's CPU in a virtual machine, and interrupt its requests. The
// broker's own timers have a millisecond or more, and need not be so exact.
const (
	defaultTimerSlack = 50 * time.Microsecond // of Linux
	timerSlack        = 300 * time.Microsecond
)

// relaxTimers raises the timer slack of all threads, unless the user has set one, as systemd's TimerSlackNSec= does.
// Later threads inherit it. A build with cgo needs timer_slack_cgo_linux.go instead.
//
// It must run before the broker uses a disk: all goroutines stand still until each thread has left its system call.
func relaxTimers() {
	if hasDefaultTimerSlack() {
		_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
	}
}

func hasDefaultTimerSlack() bool {
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return err == nil && time.Duration(slack) == defaultTimerSlack
}
