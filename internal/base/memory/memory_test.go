package memory

import (
	"errors"
	"math"
	"testing"
)

func TestTheProcessMayUseTheLeastOfItsLimits(t *testing.T) {
	const total = "MemTotal:       16777216 kB\nMemFree: 1 kB\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"machine": {map[string]string{"/proc/meminfo": total}, 16 << 30},
		"control group": {map[string]string{"/proc/meminfo": total, "/proc/self/cgroup": "0::/pod/klamm\n",
			"/sys/fs/cgroup/pod/klamm/memory.max": "max\n", "/sys/fs/cgroup/pod/memory.max": "1073741824\n"}, 1 << 30},
		"container with a view of its own": {map[string]string{"/proc/meminfo": total, "/proc/self/cgroup": "0::/\n",
			"/sys/fs/cgroup/memory.max": "536870912\n"}, 512 << 20},
		"MemoryHigh of systemd": {map[string]string{"/proc/meminfo": total, "/proc/self/cgroup": "0::/\n",
			"/sys/fs/cgroup/memory.max": "max\n", "/sys/fs/cgroup/memory.high": "536870912\n"}, 512 << 20},
		"control group v1": {map[string]string{"/proc/meminfo": total, "/proc/self/cgroup": "5:cpu:/a\n4:memory:/a\n",
			"/sys/fs/cgroup/memory/a/memory.limit_in_bytes": "2147483648\n"}, 2 << 30},
		"nothing known": {nil, 4 << 30},
	} {
		got := processMemory(math.MaxInt64, func(name string) ([]byte, error) {
			if text, ok := c.files[name]; ok {
				return []byte(text), nil
			}
			return nil, errors.New("no such file")
		})
		if got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}

func TestBackgroundWorkShrinksWithTheMemory(t *testing.T) {
	for _, c := range []struct{ usual, process, want int64 }{
		{128 << 20, math.MaxInt64, 128 << 20},
		{128 << 20, 1 << 30, 128 << 20},
		{128 << 20, 256 << 20, 32 << 20},
		{128 << 20, 1, 16 << 20},
		{4, 256 << 20, 1},
		{4, 1, 1},
	} {
		if got := fit(c.usual, c.process); got != c.want {
			t.Errorf("%d in a process of %d bytes becomes %d, want %d", c.usual, c.process, got, c.want)
		}
	}
}
