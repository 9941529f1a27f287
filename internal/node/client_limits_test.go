package node

import (
	"errors"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"

	"klamm/internal/protocol/config"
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

func TestTheCollectorKnowsTheLimitOfTheProcess(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports the limit")
	}
	start(t, configure(t, t.TempDir(), nil))
	if got := debug.SetMemoryLimit(-1); got >= ownMemory() || got < ownMemory()/4*3 {
		t.Errorf("the collector's limit is %d bytes, and the process may use %d", got, ownMemory())
	}
}

func TestConnectionsLeaveFilesForLogs(t *testing.T) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	load := func(extra ...string) int {
		c, _, err := config.Load("", append([]string{"broker.id=1"}, extra...), nil)
		if err != nil {
			t.Fatal(err)
		}
		return maxConnections(c)
	}
	if got := load(); got > int(min(files.Cur, math.MaxInt32)/2) {
		t.Errorf("%d connections with %d open files, want at most half", got, files.Cur)
	}
	if got := load("max.connections=7"); got != 7 {
		t.Errorf("%d connections where 7 are set", got)
	}
}

func TestASmallBrokerHoldsAnOrdinaryFleetAndTheRecordsThatItsSettingsAllow(t *testing.T) {
	for process, warns := range map[int64]bool{512 << 20: false, 256 << 20: false, 128 << 20: true} {
		c, _, err := config.Load("", []string{"broker.id=1", "message.max.bytes=104857600"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		m := memoryLimitsOf(c, process)
		warnOfLargeRecords(slog.New(slog.NewTextHandler(&log, nil)), c, m)
		if strings.Contains(log.String(), "message.max.bytes") != warns || !warns && m.connections < 5000 {
			t.Errorf("%d MiB: %+v, and the log is %q", process>>20, m, &log)
		}
	}
}
