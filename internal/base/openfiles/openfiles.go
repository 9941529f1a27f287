// Package openfiles knows how many files and connections the process may open, and divides them among its parts.
//
// Nothing that clients can make grow may be left out of this division. etcd ends the process if it cannot open a file,
// so the spare ones must stay free, whatever the clients do.
package openfiles

import (
	"math"
	"os"
	"syscall"
)

// unlimited stands for a limit that is unknown or infinite.
const unlimited = math.MaxInt32

// Limit returns the number of files that the process may open.
func Limit() int {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return unlimited
	}
	return int(min(uint64(r.Cur), unlimited))
}

// Count returns the number of open files and connections of the process, or 0 if it is unknown.
func Count() int {
	d, err := os.Open("/proc/self/fd")
	if err != nil {
		return 0
	}
	defer func() { _ = d.Close() }() // only read
	// From Linux 6.2 on the size is the count. Listing thousands of files takes milliseconds.
	if info, err := d.Stat(); err == nil && info.Size() > 0 {
		return int(info.Size())
	}
	names, _ := d.Readdirnames(-1)
	return len(names)
}

// Shares has the files that each part of a process may keep open. docs/reference/limits.md lists them.
type Shares struct {
	Web      int // connections to web.listen
	Console  int // connections of the console to brokers
	Registry int // connections to schema.registry.listen
	Etcd     int // connections to the etcd member
	// Spare is for etcd's files, the connections to other brokers, and files that are open for a moment.
	Spare int

	limit int
}

// Own returns the shares of this process.
func Own() Shares { return Divide(Limit()) }

// Divide returns the shares of a limit.
func Divide(limit int) Shares {
	const usualLeast = 1024 // below this limit, even the least shares shrink
	share := func(divisor, least, most int) int {
		return min(max(limit/divisor, least*min(limit, usualLeast)/usualLeast, 1), most)
	}
	return Shares{Web: share(32, 32, 128), Console: share(32, 64, 4096), Registry: share(32, 64, 2048),
		Etcd: share(32, 128, 1024), Spare: share(16, 128, 4096), limit: limit}
}

// Broker divides the rest between the Kafka connections and the logs of each of the process's brokers. Connections get
// half of the limit, or more if they are wanted. Logs can do with few files, because they close and open them.
func (s Shares) Broker(brokers, wantedConnections int) (connections, logs int) {
	limit, rest := s.limit/brokers, (s.limit-s.Web-s.Console-s.Registry-s.Etcd-s.Spare)/brokers
	connections = max(limit/2, min(wantedConnections, rest-limit/16), 1)
	return connections, max(rest-connections, 1)
}
