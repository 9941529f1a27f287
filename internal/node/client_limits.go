package node

import (
	"context"
	"log/slog"
	"math"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/wait"
	"klamm/internal/broker/topics"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/commitlog"
)

const (
	// clientMemoryShare is the divisor for the memory that clients may use. Go's collector lets the heap grow to twice
	// the live data, and logs, metadata and coordination need memory too.
	clientMemoryShare = 4
	clientMemoryMin   = 64 << 20

	limitCheckInterval = 5 * time.Second
)

// clientMemory returns the number of bytes that all clients together may use.
func clientMemory(c *config.Broker) int64 {
	if c.ClientMemoryMax > 0 {
		return c.ClientMemoryMax
	}
	return max(ownMemory()/clientMemoryShare, clientMemoryMin)
}

// clientBudget returns the limits for the memory and the processor time of clients.
func clientBudget(c *config.Broker) *budget.Budget {
	b := budget.New(clientMemory(c))
	b.Work().SetShare(float64(runtime.GOMAXPROCS(0)*c.ClientListsCPUPercent) / 100)
	return b
}

// connectionMemory is the approximate memory of an idle connection with TLS.
const connectionMemory = 64 << 10

// maxConnections returns the limit on open connections. The default is half of the open files that the system allows,
// so that logs can open theirs, and no more than fit into the clients' memory.
func maxConnections(c *config.Broker) int {
	if _, set := c.Explicit()["max.connections"]; set {
		return c.MaxConnections
	}
	most := clientMemory(c) / connectionMemory
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err == nil {
		most = min(most, int64(min(files.Cur, math.MaxInt32))/2)
	}
	return int(min(max(most, 1), math.MaxInt32))
}

// partitionMemory is the memory that the process needs for each partition. A partition keeps a fraction of it, but
// elections need more for a moment, and the garbage collector and clients need room.
const partitionMemory = 32 << 10

// maxPartitions returns the default of klamm.partitions.max.
func maxPartitions() int { return int(min(ownMemory()/partitionMemory, math.MaxInt32)) }

// heapPercent is the part of the process's memory for the Go runtime. The rest is for the binary and etcd's database,
// which are mapped files.
const heapPercent = 80

// ownMemory returns processMemory as it was before limitHeap.
var ownMemory = sync.OnceValue(func() int64 { return processMemory(debug.SetMemoryLimit(-1), os.ReadFile) })

// limitHeap makes the collector run more often near the limit of the process. Go does not read the memory limit of a
// container, and lets the heap grow to twice its live data. Only Linux reports the limit.
func limitHeap() {
	if runtime.GOOS == "linux" {
		debug.SetMemoryLimit(ownMemory() / 100 * heapPercent)
	}
}

// processMemory returns the memory that this process may use: the smallest of the machine's memory, its cgroup limits
// and GOMEMLIMIT. If none is known, it returns 4 GiB.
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
		root, file := "/sys/fs/cgroup", "memory.max"
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(parts) != 3:
			continue
		case parts[1] == "memory": // cgroup v1
			root, file = "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
		case parts[1] != "":
			continue
		}
		for at := path.Clean("/" + parts[2]); ; at = path.Dir(at) {
			if text, err := read(path.Join(root, at, file)); err == nil {
				consider(strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)) // "max" is no limit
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

// clientLimit is a limit on clients, as the log and /readyz report it.
type clientLimit struct {
	setting string
	effect  string // the consequence for clients when it is reached
	reached bool
	used    int64
	max     int64
}

// clientLimits watches the limits on clients.
type clientLimits struct {
	server       *wire.Server
	memory       *budget.Budget
	logs         *commitlog.Manager
	partitions   func() topics.PartitionUsage
	listsPercent int64
	log          *slog.Logger
}

// now returns all limits, and whether each is reached.
func (c *clientLimits) now() []clientLimit {
	open, most := c.server.ConnectionsFull()
	partitions, segments := c.partitions(), c.logs.SmallSegments()
	return append(fileLimits(c.logs), []clientLimit{
		{"max.connections", "new connections wait, or replace idle ones", open >= most, int64(open), int64(most)},
		{"klamm.client.memory.max", "clients wait for memory", c.memory.Waiting() > 0, c.memory.Used(), c.memory.Max()},
		{"klamm.client.lists.cpu.percent", "large requests of a client wait", c.memory.Work().Ahead() > 0, c.listsPercent, c.listsPercent},
		{"klamm.partitions.max", "new topics and partitions are refused", partitions.Reached, int64(partitions.Used), int64(partitions.Max)},
		{"klamm.small.segments.max", "logs start new segments later than their settings say", segments.Reached, int64(segments.Count), int64(segments.Max)},
	}...)
}

// watch logs a line when a limit is reached and another when it no longer is.
func (c *clientLimits) watch(ctx context.Context) error {
	told := map[string]bool{}
	wait.Every(ctx, limitCheckInterval, func(time.Time) {
		for _, l := range c.now() {
			switch {
			case l.reached && !told[l.setting]:
				c.log.Warn("limit reached: "+l.effect, "setting", l.setting, "used", l.used, "max", l.max)
			case !l.reached && told[l.setting]:
				c.log.Info("limit no longer reached", "setting", l.setting, "used", l.used, "max", l.max)
			}
			told[l.setting] = l.reached
		}
	})
	return nil
}
