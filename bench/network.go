//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"klamm/internal/testkit/testproc"
)

// The benchmark has a network namespace, in which the address 10.0.0.N is the own host at a round trip of N
// milliseconds. A process behind a tun device holds each packet for half of that time, and returns it with the two
// addresses swapped. So TCP's windows work as on a real link, and the kernel needs no netem.
const loopback, linkDevice, linkAddress = "127.0.0.1", "link", "10.0.0.254/24"

func distantHost(roundTrip int) string { return fmt.Sprint("10.0.0.", roundTrip) }

// withRole returns a command that runs this program.
func withRole(role string, args ...string) []string {
	return append([]string{"env", roleVariable + "=" + role, fmt.Sprintf("/proc/%d/exe", os.Getpid())}, args...)
}

// runIsolated measures in new namespaces for the network and for mounts.
func runIsolated(ctx context.Context, args []string) error {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), roleVariable+"=measure"), os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS,
		Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("the benchmark needs root for its namespaces: %w", err)
	}
	return cmd.Wait()
}

func startNetwork(ctx context.Context, dir string) (*testproc.Process, error) {
	log := filepath.Join(dir, "link.log")
	link, err := startProcess(log, withRole("link")...)
	if err != nil {
		return nil, err
	}
	err = await(ctx, 10*time.Millisecond, func() (bool, error) {
		if !link.Running() {
			return false, errors.New(testproc.EndOf(log))
		}
		_, err := net.InterfaceByName(linkDevice)
		return err == nil, nil
	})
	for _, command := range []string{"ip link set lo up", "ip address add " + linkAddress + " dev " + linkDevice,
		"ip link set dev " + linkDevice + " txqueuelen 10000 up"} {
		if err == nil {
			_, err = output(ctx, strings.Fields(command)...)
		}
	}
	return link, err
}

// packet has the header of virtio, which lets TCP pass 64 KiB at a time, as to a network card.
type packet struct {
	due time.Time
	n   int
	b   [virtioHeader + 1<<16]byte
}

const virtioHeader = 10

func serveLink() error {
	runtime.GOMAXPROCS(8) // no goroutine may wait for another one that is in a system call
	tun, err := unix.Open("/dev/net/tun", unix.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("open /dev/net/tun: %w", err)
	}
	device, _ := unix.NewIfreq(linkDevice) // only a long name fails
	device.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	err = errors.Join(unix.IoctlIfreq(tun, unix.TUNSETIFF, device),
		unix.IoctlSetInt(tun, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4),
		unix.Setpriority(unix.PRIO_PGRP, 0, -10)) // a busy broker does not slow a real link down
	if err != nil {
		return fmt.Errorf("create a tun device: %w", err)
	}
	free := sync.Pool{New: func() any { return new(packet) }}
	deliver := func(queue <-chan *packet) {
		for p := range queue {
			sleepUntil(p.due)
			_, _ = unix.Write(tun, p.b[:p.n]) // TCP repeats a lost packet
			free.Put(p)
		}
	}
	var queues [256]chan *packet
	for {
		p := free.Get().(*packet)
		if p.n, err = unix.Read(tun, p.b[:]); err != nil {
			return err
		}
		ip := p.b[virtioHeader:p.n]
		if ip[0]>>4 != 4 {
			continue
		}
		from, to := (*[4]byte)(ip[12:]), (*[4]byte)(ip[16:])
		roundTrip := to[3]
		*from, *to = *to, *from // checksums do not depend on the order
		if queues[roundTrip] == nil {
			queues[roundTrip] = make(chan *packet, 10_000)
			go deliver(queues[roundTrip])
		}
		p.due = time.Now().Add(time.Duration(roundTrip) * time.Millisecond / 2)
		queues[roundTrip] <- p
	}
}
