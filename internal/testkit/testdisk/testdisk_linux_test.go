package testdisk

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func TestDirectoriesOfDeadProcessesAreRemoved(t *testing.T) {
	if !strings.HasPrefix(t.TempDir(), memory) {
		t.Skip("this machine has no room in " + memory)
	}
	gone := exec.Command("true")
	if err := gone.Run(); err != nil {
		t.Skip(err)
	}
	left := filepath.Join(memory, dirPrefix+strconv.Itoa(gone.Process.Pid))
	if err := os.MkdirAll(filepath.Join(left, "a"), 0o700); err != nil {
		t.Fatal(err)
	}
	removeAbandoned()
	if _, err := os.Stat(left); !os.IsNotExist(err) {
		t.Errorf("the directory of a dead process: %v", err)
	}
	if _, err := os.Stat(os.Getenv("TMPDIR")); err != nil {
		t.Errorf("the directory of this process: %v", err)
	}
}
