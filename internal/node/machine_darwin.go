package node

import "golang.org/x/sys/unix"

// systemSharedDir is empty, because macOS has no file system in memory.
const systemSharedDir = ""

// bootID returns the id of the machine's current boot, or "". Unlike kern.boottime, it stays when the clock is set.
func bootID() string {
	id, err := unix.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return ""
	}
	return id
}
