package testcluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
)

// isolatedVariable is set in the namespaces. It names a directory that is removed after them.
const isolatedVariable = "KLAMM_TEST_ISOLATED"

// MainIsolated is like Main, but the tests get a network, mounts and process ids of their own. So they can use any
// port, no packet leaves the machine, and no process or mount outlasts them. prepare runs there before the tests. It
// needs root.
func MainIsolated(m *testing.M, prepare func() error) {
	if os.Getenv(isolatedVariable) != "" {
		if err := prepareIsolation(prepare); err != nil {
			fmt.Fprintln(os.Stderr, "prepare the namespaces of the tests:", err)
			os.Exit(1)
		}
		Main(m)
	}
	withBinary(func(dir string) (int, error) {
		runtime.LockOSThread() // Pdeathsig follows the thread
		cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
		cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), isolatedVariable+"="+dir), os.Stdout, os.Stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID,
			Pdeathsig:  syscall.SIGKILL,
		}
		if err := cmd.Start(); err != nil {
			return 0, fmt.Errorf("these tests need root for their namespaces: %w", err)
		}
		return 0, cmd.Wait()
	})
}

func prepareIsolation(prepare func() error) error {
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return err
	}
	var own namespace
	if err := errors.Join(syscall.Mount("proc", "/proc", "proc", 0, ""), own.ip("link set lo up")); err != nil {
		return err
	}
	return prepare()
}
