package node

import "golang.org/x/sys/unix"

// fileTableMax limits the table's growth in advance. An entry takes eight bytes in the kernel.
const fileTableMax = 1 << 15

// growFileTable enlarges the process's table of open files in one step. Linux doubles it on demand, and each doubling
// holds up all threads that open a file for 10 to 20 ms. That would happen several times in a failover, when a broker
// opens the logs of the partitions that it takes over.
func growFileTable() {
	size := fileTableMax
	if limit := openFilesLimit(); limit > 0 {
		size = min(size, limit)
	}
	if fd, err := unix.FcntlInt(uintptr(unix.Stderr), unix.F_DUPFD_CLOEXEC, size-1); err == nil { // a failure only costs time
		_ = unix.Close(fd)
	}
}
