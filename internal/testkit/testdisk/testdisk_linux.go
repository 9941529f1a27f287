package testdisk

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

const (
	memory    = "/dev/shm"
	freeMin   = 4 << 30 // an etcd allocates 64 MiB for each log file
	dirPrefix = "klamm-test-"
)

// roomy reports whether a directory is on a file system with enough free space.
func roomy(dir string) bool {
	var s syscall.Statfs_t
	return syscall.Statfs(dir, &s) == nil && int64(s.Bavail)*s.Bsize >= freeMin
}

func init() {
	if os.Getenv("TMPDIR") != "" || !roomy(memory) {
		return
	}
	removeAbandoned()
	dir := filepath.Join(memory, dirPrefix+strconv.Itoa(os.Getpid()))
	if os.MkdirAll(dir, 0o700) == nil {
		_ = os.Setenv("TMPDIR", dir) // which testing.T.TempDir reads
	}
}

// removeAbandoned removes the directories of test processes that are gone: a process cannot remove its own.
func removeAbandoned() {
	entries, _ := os.ReadDir(memory)
	for _, e := range entries {
		pid, err := strconv.Atoi(strings.TrimPrefix(e.Name(), dirPrefix))
		if err == nil && strings.HasPrefix(e.Name(), dirPrefix) && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			_ = os.RemoveAll(filepath.Join(memory, e.Name()))
		}
	}
}
