//go:build linux || darwin

package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// sleepTime returns how long the machine has slept since its boot, or 0 if the system does not tell.
func sleepTime() time.Duration {
	var awake, all unix.Timespec
	if unix.ClockGettime(clockAwake, &awake) != nil || unix.ClockGettime(clockWithSleep, &all) != nil {
		return 0
	}
	return time.Duration(all.Nano() - awake.Nano())
}
