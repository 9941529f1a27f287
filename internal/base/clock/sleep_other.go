//go:build !linux && !darwin

package clock

import "time"

func sleepTime() time.Duration { return 0 }
