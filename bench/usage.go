//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"klamm/internal/base/wait"
)

// readText returns a file of /proc, or "" if its process has ended.
func readText(path string) string {
	b, _ := os.ReadFile(path)
	return string(b)
}

// numberAt returns a field of a text, or 0 if it has none.
func numberAt(text string, field int) (n int64) {
	if fields := strings.Fields(text); field < len(fields) {
		n, _ = strconv.ParseInt(fields[field], 10, 64)
	}
	return n
}

// totalCPU returns the user and system time of the servers.
func (c *cluster) totalCPU() (sum time.Duration) {
	for _, p := range c.processes() {
		var t unix.Timespec
		if unix.ClockGettime(int32(^p.Pid()<<3|2), &t) == nil { // the clock of clock_getcpuclockid(3)
			sum += time.Duration(t.Nano())
		}
	}
	return sum
}

// compilerCPU returns the part of totalCPU that Java's compilers have used.
func (c *cluster) compilerCPU() (sum time.Duration) {
	for _, p := range c.processes() {
		if p.Cmd.Args[0] != "java" {
			continue
		}
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", p.Pid()))
		for _, thread := range threads {
			if strings.Contains(readText(thread+"/comm"), "CompilerThre") {
				sum += time.Duration(numberAt(readText(thread+"/schedstat"), 0))
			}
		}
	}
	return sum
}

// cpu leaves the compilers out, because they have little to do in a broker that has run for days.
func (c *cluster) cpu() time.Duration {
	compilers := c.compilerCPU()
	return c.totalCPU() - compilers
}

// cpuFor returns the CPU time for some work, with what the servers do right afterwards.
func (c *cluster) cpuFor(ctx context.Context, work func() error) (time.Duration, error) {
	before := c.cpu()
	err := work()
	settle(ctx, c)
	return c.cpu() - before, err
}

// idleCPU waits, and returns the percentage of one core that the servers have used meanwhile.
func (c *cluster) idleCPU(ctx context.Context, d time.Duration) float64 {
	before := c.cpu()
	wait.Sleep(ctx, d)
	return 100 * share(c.cpu()-before, d)
}

func (c *cluster) rss() float64 { return c.memory("VmRSS:") }

// memory adds up a field of the status of all servers, in MiB.
func (c *cluster) memory(field string) (sum float64) {
	for _, p := range c.processes() {
		_, rest, _ := strings.Cut(readText(fmt.Sprintf("/proc/%d/status", p.Pid())), field)
		sum += float64(numberAt(rest, 0)) / 1024
	}
	return sum
}

// usage is the amount of some work, its time and the servers' CPU time.
type usage struct {
	n         int64
	took, cpu time.Duration
}

// meter begins a measurement of the work that count counts. The result ends it.
func (c *cluster) meter(count func() int64) func() usage {
	endProfile := c.profile()
	cpu, n, began := c.cpu(), count(), time.Now()
	return func() usage {
		used := c.cpu() - cpu
		u := usage{count() - n, time.Since(began), used}
		if err := endProfile(); err != nil {
			fmt.Println(c.turnName, "has no profile:", err)
		}
		return u
	}
}

func (u usage) microsEach() float64 { return 1000 * ms(u.cpu) / float64(u.n) }
func (u usage) perSecond() float64  { return float64(u.n) / u.took.Seconds() }

func share(part, whole time.Duration) float64 { return float64(part) / float64(whole) }
func ms(d time.Duration) float64              { return share(d, time.Millisecond) }
