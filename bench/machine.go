//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"klamm/internal/base/wait"
)

// tick is the unit of times in /proc.
const tick = 10 * time.Millisecond

// machineWatch notices other work on the machine. The values are shares of one core.
type machineWatch struct {
	before float64 // all work just before a suite, which includes that of other containers
	others float64 // other processes during the suite
	stolen float64 // by the hypervisor during the suite
	end    func()  // sets others and stolen; the suite's servers must have ended
}

func watchMachine(ctx context.Context, link int) *machineWatch {
	const look = 2 * time.Second
	machine := func(fields ...int) (sum time.Duration) {
		for _, field := range fields {
			sum += tick * time.Duration(numberAt(readText("/proc/stat"), field))
		}
		return sum
	}
	const user, nice, system, steal = 1, 2, 3, 8
	used := machine(user, nice, system)
	wait.Sleep(ctx, look)
	w := &machineWatch{before: share(machine(user, nice, system)-used, look)}
	others, stolen, began := othersCPU(link), machine(steal), time.Now()
	w.end = func() {
		w.others, w.stolen = share(othersCPU(link)-others, time.Since(began)), share(machine(steal)-stolen, time.Since(began))
	}
	return w
}

func (w *machineWatch) verdict() error {
	switch cores := float64(runtime.NumCPU()); {
	case w.before > 0.5 || w.others > 0.1:
		return fmt.Errorf("the machine is busy: other work uses %.0f %% of a core", 100*max(w.before, w.others))
	case w.stolen > 0.1*cores:
		return fmt.Errorf("the machine is busy: its hypervisor takes %.0f %% of the time", 100*w.stolen/cores)
	}
	return nil
}

// othersCPU returns the CPU time of all processes with their ended children, except for the benchmark and the kernel.
func othersCPU(link int) (sum time.Duration) {
	const flags, firstTime, kernelThread = 6, 11, 0x200000 // proc_pid_stat(5), counted from the state
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range files {
		stat := readText(file)
		pid, fields := int(numberAt(stat, 0)), stat[strings.LastIndexByte(stat, ')')+1:]
		if pid == os.Getpid() || pid == link || numberAt(fields, flags)&kernelThread != 0 {
			continue
		}
		for i := range 4 {
			sum += tick * time.Duration(numberAt(fields, firstTime+i))
		}
	}
	return sum
}

func describeMachine(bin string) string {
	word := func(i int, command ...string) string {
		text, _ := output(context.Background(), command...)
		if words := strings.Fields(text); i < len(words) {
			version, _, _ := strings.Cut(words[i], "-")
			return version
		}
		return "unknown"
	}
	_, model, _ := strings.Cut(readText("/proc/cpuinfo"), "model name\t: ")
	model, _, _ = strings.Cut(model, "\n")
	return fmt.Sprintf("Measured with klamm %s, %d cores (%s), %d GiB, "+
		"Linux %s with the congestion control %s, %s, Java %s.\n",
		word(1, bin, "version"), runtime.NumCPU(), model, numberAt(readText("/proc/meminfo"), 1)>>20, word(0, "uname", "-r"),
		strings.TrimSpace(readText("/proc/sys/net/ipv4/tcp_congestion_control")), runtime.Version(), word(1, "java", "--version"))
}

// evict removes the files that match a pattern from the page cache.
func evict(pattern string) error {
	files, _ := filepath.Glob(pattern)
	if len(files) == 0 {
		return fmt.Errorf("no file matches %s", pattern)
	}
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		if err := errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// sleepUntil is exact to microseconds, whereas Go's timers may be a millisecond late.
func sleepUntil(t time.Time) {
	for left := time.Until(t); left > 0; left = time.Until(t) {
		_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(left))), nil) // a signal ends it early
	}
}

// spreadBelow makes ext4 place each folder in dir in another part of the disk (chattr +T). Otherwise new folders use
// the area in which the last run has just removed its files. Without a journal, ext4 skips such inodes one by one for
// some minutes, so that creating a file takes ten times as long in all systems. On other file systems, spreadBelow does
// nothing.
func spreadBelow(dir string) {
	f, err := os.Open(dir)
	if err != nil {
		return
	}
	defer f.Close()
	flags, err := unix.IoctlGetInt(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	if err != nil {
		return
	}
	const topDir = 0x00020000 // FS_TOPDIR_FL
	_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, flags|topDir)
}
