package zkdoctor

import (
	"io/fs"
	"syscall"
	"time"
)

// changed returns the time of the last change of a file's name, size or permissions. A rename does not change the
// modification time.
func changed(info fs.FileInfo) time.Time {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return time.Unix(s.Ctim.Unix())
	}
	return info.ModTime()
}
