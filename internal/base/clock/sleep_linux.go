package clock

import "golang.org/x/sys/unix"

// Go's monotonic clock follows clockAwake.
const clockAwake, clockWithSleep = unix.CLOCK_MONOTONIC, unix.CLOCK_BOOTTIME
