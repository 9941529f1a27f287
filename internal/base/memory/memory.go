// Package memory knows how much memory the process may use, and fits the sizes of background work to it.
package memory

import (
	"math"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
)

// heapPercent is the part of the process's memory for the Go runtime. The rest is for the binary and etcd's database,
// which are mapped files.
const heapPercent = 80

// Own returns the bytes that this process may use: the smallest of the machine's memory, its cgroup limits and
// GOMEMLIMIT. If none is known, it returns 4 GiB.
func Own() int64 { return own() }

// own keeps the value from before LimitHeap.
var own = sync.OnceValue(func() int64 { return processMemory(debug.SetMemoryLimit(-1), os.ReadFile) })

// LimitHeap makes the collector run more often near the limit of the process. Go does not read the memory limit of a
// container, and lets the heap grow to twice its live data. Only Linux reports the limit.
func LimitHeap() {
	if runtime.GOOS == "linux" {
		debug.SetMemoryLimit(Own() / 100 * heapPercent)
	}
}

func processMemory(goLimit int64, read func(string) ([]byte, error)) int64 {
	least := goLimit
	consider := func(n int64, err error) {
		if err == nil && n > 0 {
			least = min(least, n)
		}
	}
	if info, err := read("/proc/meminfo"); err == nil {
		if f := strings.Fields(string(info)); len(f) > 1 && f[0] == "MemTotal:" {
			kib, err := strconv.ParseInt(f[1], 10, 64)
			consider(kib<<10, err)
		}
	}
	groups, _ := read("/proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		root, files := "/sys/fs/cgroup", []string{"memory.max", "memory.high"}
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(parts) != 3:
			continue
		case parts[1] == "memory": // cgroup v1
			root, files = "/sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		case parts[1] != "":
			continue
		}
		for at := path.Clean("/" + parts[2]); ; at = path.Dir(at) {
			for _, file := range files {
				if text, err := read(path.Join(root, at, file)); err == nil {
					consider(strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)) // "max" is no limit
				}
			}
			if at == "/" {
				break
			}
		}
	}
	if least == math.MaxInt64 {
		return 4 << 30
	}
	return least
}
