//go:build !linux

package etcdmember

import "time"

// setUserTimeout does nothing on systems without this option. There connections end after TCP's own retries.
func setUserTimeout(int, time.Duration) error { return nil }
