//go:build !linux

package zkdoctor

import (
	"io/fs"
	"time"
)

// changed returns the modification time. The time of a rename is only available on Linux.
func changed(info fs.FileInfo) time.Time { return info.ModTime() }
