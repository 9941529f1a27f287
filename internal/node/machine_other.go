//go:build !darwin

package node

import (
	"os"
	"strings"
)

const systemSharedDir = "/dev/shm"

// bootID returns Linux's id of the machine's current boot, or "" on other systems.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}
