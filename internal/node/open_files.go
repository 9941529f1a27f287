package node

import (
	"os"
	"syscall"

	"klamm/internal/klammapi"
	"klamm/internal/storage/commitlog"
)

const (
	// logFilesShare is the share of the process's open files for logs, in sixteenths. Connections may use half; the
	// rest is for etcd and files that are open for a short time.
	logFilesShare = 7
	logFilesMin   = 64
	// filesReserve is the divisor for the part of the limit that must stay free. With less, connections may soon be
	// refused.
	filesReserve = 16
)

// openFilesLimit returns the number of files that the process may open. It returns 0 if there is no limit or it is
// unknown.
func openFilesLimit() int {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil || uint64(r.Cur) >= 1<<31 {
		return 0
	}
	return int(r.Cur)
}

// maxLogFiles returns the number of files that logs may keep open.
func maxLogFiles(limit int) int {
	if limit == 0 {
		return 0
	}
	return max(limit*logFilesShare/16, logFilesMin)
}

// openFiles returns the number of open files and connections of the process, or 0 if it is unknown.
func openFiles() int {
	d, err := os.Open("/proc/self/fd")
	if err != nil {
		return 0
	}
	defer func() { _ = d.Close() }()                          // only read
	if info, err := d.Stat(); err == nil && info.Size() > 0 { // from Linux 6.2; listing thousands of files takes milliseconds
		return int(info.Size())
	}
	names, _ := d.Readdirnames(-1)
	return len(names)
}

// fileLimits returns the limits on open files: the one for logs, and the reserve for connections and etcd.
func fileLimits(logs *commitlog.Manager) []klammapi.Limit {
	const remedy = "Raise the limit of open files (ulimit -n, LimitNOFILE=)."
	limit := openFilesLimit()
	if limit == 0 {
		return nil
	}
	files, all := logs.OpenFiles(), openFiles()
	return []klammapi.Limit{{
		Name: "the open files for logs", Used: int64(files.Open), Max: int64(files.Max), Reached: files.Reached, Remedy: remedy,
		Effect: "the broker closes log files and opens them again, which slows producers and consumers",
	}, {
		Name: "the open files of the process", Used: int64(all), Max: int64(limit), Reached: all > limit-limit/filesReserve, Remedy: remedy,
		Effect: "connections may be refused",
	}}
}
